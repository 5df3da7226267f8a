//! Confirms the failures of a live cluster by reading their objects again.
//!
//! Each resource is listed at another moment, so during a scale-down an EndpointSlice can name a pod that the list of
//! pods lacks. No grace period covers that, because a deleted object leaves no timestamp. This stage never removes a
//! finding itself: it updates the views, and the checks run again if an object has changed.

mod queries;

use crate::frontend::Frontend;
use crate::load::{LoadedCluster, namespaces};
use crate::stages::Pipeline;
use object::{ObjectExt, OrderBy, Value};
use report::{Chapter, CheckResult, Draft, Finding, Outcome, Source, plural};
use source::{Query, Rereader};
use std::collections::BTreeSet;
use store::Indexes;
use view::View;

/// An updated object can disagree with a third one, which the next round reads.
const ROUNDS_MAX: usize = 3;
/// The limit for the findings of one round.
const FINDINGS_MAX: usize = 50;
/// The limit for the queries of one round. It is the client's burst, and more than the pods of a node.
const QUERIES_MAX: usize = 300;

/// The current objects of a query whose result has changed.
struct Update {
    query: Query,
    objects: Vec<Value>,
}

/// The result of one round.
#[derive(Default)]
struct SecondRead {
    updates: Vec<Update>,
    /// One reason for each finding whose objects were not read again.
    errors: Vec<String>,
}

impl Pipeline {
    /// Runs the checks on a live cluster, and updates the objects of their failures. Returns the results for the
    /// updated views, or `None` if the input is not live.
    pub(crate) fn confirm(
        &self,
        checks: &[&str],
        cluster: &mut LoadedCluster,
        frontend: &dyn Frontend,
    ) -> Option<Vec<CheckResult>> {
        let LoadedCluster { loaded, views, draft, .. } = cluster;
        let rereader = loaded.rereader.as_ref()?;
        let run_checks = |views: &[View], all: &View| {
            let results =
                views.iter().map(|view| rules::run_all(view, None, &self.config.parameters, checks));
            namespaces::merge(results, all)
        };

        let mut results = run_checks(views, &loaded.view);
        let mut seen = BTreeSet::new();
        let mut errors = Vec::new();

        for round in 0..ROUNDS_MAX {
            let mut findings = self.reported(&results, &loaded.view);
            findings.retain(|finding| seen.insert((finding.identity.clone(), finding.outcome)));
            // A warning that appears in a later round may be caused by the update itself.
            findings.retain(|finding| finding.outcome == Outcome::Fail || self.options.strict || round > 0);

            let read = read_again(&findings, &loaded.view, rereader, frontend);
            errors.extend(read.errors);
            if read.updates.is_empty() {
                break;
            }

            for view in views.iter_mut().chain([&mut loaded.view]) {
                *view = updated(view, &read.updates);
            }
            results = run_checks(views, &loaded.view);
        }

        if let Some(reason) = errors.first() {
            let findings = plural(errors.len(), "finding");
            draft.notes.push(format!("{findings} could not be confirmed by a second read: {reason}"));
        }
        Some(results)
    }

    /// Returns the findings that the selection covers, with the user's severities.
    fn reported(&self, results: &[CheckResult], view: &View) -> Vec<Finding> {
        let with_findings = results.iter().filter(|result| !result.findings.is_empty());
        let mut chapter = Chapter::of_checks("", "", with_findings.cloned());
        if chapter.checks.is_empty() {
            return Vec::new();
        }

        // If this fails, it does so again for the report.
        let Ok(scope) = self.selection.resolve(view, &mut Draft::new("", Source::default())) else {
            return Vec::new();
        };
        scope.filter(&mut chapter);
        self.config.set_severities(&mut chapter);
        chapter.checks.into_iter().flat_map(|result| result.findings).collect()
    }
}

/// Returns the findings that may compare two lists, and first those that are known to.
fn comparisons<'f>(findings: &'f [Finding], view: &View) -> Vec<&'f Finding> {
    let (mut known, others): (Vec<_>, Vec<_>) =
        findings.iter().partition(|finding| !queries::counterparts(finding, view).is_empty());
    known.order_by_key(|finding| finding.affected.len());

    // A pod's own status needs no confirmation, and a second read could catch a crash loop between two crashes.
    known.extend(others.into_iter().filter(|finding| finding.object.kind != "Pod"));
    known
}

fn read_again(findings: &[Finding], view: &View, rereader: &Rereader, frontend: &dyn Frontend) -> SecondRead {
    let mut read = SecondRead::default();
    let mut all: Vec<Query> = Vec::new();
    let mut by_finding = Vec::new();

    for (at, finding) in comparisons(findings, view).into_iter().enumerate() {
        let queries = (at < FINDINGS_MAX).then(|| queries::of(finding, view, rereader));
        let Some(queries) = queries.filter(|queries| all.len() + queries.len() <= QUERIES_MAX) else {
            read.errors.push(format!("it is limited to {FINDINGS_MAX} findings and {QUERIES_MAX} requests"));
            continue;
        };

        for query in &queries {
            if !all.contains(query) {
                all.push(query.clone());
            }
        }
        by_finding.push(queries);
    }
    if all.is_empty() {
        return read;
    }

    let count = plural(by_finding.len(), "finding");
    frontend.detail(&format!("confirming {count} with {}", plural(all.len(), "request")));
    let responses = frontend.block_on(rereader.read(&all, view));

    // Half of a second read could hide a real failure, so a finding with a failed query keeps all its objects.
    let mut withheld: Vec<&Query> = Vec::new();
    for queries in &by_finding {
        let mut own = all.iter().zip(&responses).filter(|(query, _)| queries.contains(query));
        if let Some(reason) = own.find_map(|(_, response)| response.as_ref().err()) {
            read.errors.push(reason.clone());
            withheld.extend(queries);
        }
    }

    for (query, response) in all.into_iter().zip(responses) {
        let Ok(mut objects) = response else { continue };
        objects.order_by(|a, b| a.name().cmp(b.name()));

        if !withheld.contains(&&query) && !query.select(view).into_iter().eq(&objects) {
            read.updates.push(Update { query, objects });
        }
    }
    read
}

fn updated(view: &View, updates: &[Update]) -> View {
    let is_in_view = |update: &&Update| {
        let namespace = update.query.namespace.as_str();
        namespace.is_empty() || view.namespace().is_none_or(|only| only == namespace)
    };
    let indexes = Indexes::kubernetes();
    let mut snapshot = view.snapshot().clone();

    // All removals come first, because new labels can move an object from one query to another.
    for Update { query, .. } in updates.iter().filter(is_in_view) {
        for object in query.select(view) {
            snapshot.remove(&query.resource, object.namespace(), object.name());
        }
    }

    for Update { query, objects } in updates.iter().filter(is_in_view) {
        for object in objects {
            // A response with an invalid name is no reason to trust the second read over the first.
            if snapshot.insert(&query.resource, object.clone(), &indexes).is_err() {
                return view.clone();
            }
        }
    }
    view.clone().with_snapshot(snapshot)
}
