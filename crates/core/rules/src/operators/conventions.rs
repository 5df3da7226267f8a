//! Applies the conventions to the objects of one custom resource.

use std::collections::{BTreeMap, BTreeSet};

use object::{GroupResource, ObjectExt, Value};
use report::{Code, Evidence, Finding, Outcome, count_of};

use super::status::{self, Problem};
use super::words::ends_with;
use super::{DELETION_GRACE, GRACE, is_paused, runs};
use crate::context::CheckContext;
use crate::format::{agreeing, quoted_names, span};

/// The last words of kinds whose status is data about other objects.
const REPORTS: &[&str] = &["event", "log", "report", "result", "review"];

/// How the objects of a resource are checked, apart from their deletion.
#[derive(Clone, Copy)]
pub(super) struct Plan<'p> {
    /// Whether the conventions read the status.
    pub(super) reads_status: bool,
    /// Whether a built-in rule applies to the kind.
    pub(super) has_rules: bool,
    /// The namespaces and names of the objects that a rule has reported.
    pub(super) reported: &'p BTreeSet<(&'p str, &'p str)>,
}

/// Returns the findings on a resource, and the number of its objects that were checked.
pub(super) fn check(
    context: &mut CheckContext<'_>,
    resource: &GroupResource,
    plan: Plan<'_>,
) -> (Vec<Finding>, usize) {
    let view = context.view();
    let grace = context.duration(&GRACE);
    let is_report = view.list(resource).next().is_some_and(|first| ends_with(first.kind(), REPORTS));
    let mut findings = Vec::new();
    let mut failed_runs = Vec::new();
    let mut checked = 0;
    let mut first_by_message = BTreeMap::new();

    for object in view.list(resource) {
        if plan.reported.contains(&(object.namespace(), object.name())) {
            checked += 1;
        } else if object.is_deleting() {
            checked += 1;
            findings.extend(stuck_deletion(context, object));
        } else {
            let reading = if plan.reads_status && !is_report {
                status::read(view, object, grace)
            } else {
                status::Reading::default()
            };
            let is_judged_by_rules = plan.has_rules && !object["status"].is_empty();
            checked += usize::from(reading.is_understood || is_judged_by_rules);
            match reading.problem.filter(|_| !is_paused(object)) {
                Some(_) if runs::is_superseded_migration(view, resource, object) => {
                    context.note_on(
                        object,
                        format!(
                            "{} {} failed, but another one for its resource succeeded",
                            object.kind(),
                            object.full_name()
                        ),
                    );
                }
                Some(problem) if runs::is_run(object, &problem) => failed_runs.push((object, problem)),
                Some(problem) => {
                    let message = problem.message.clone();
                    let mut finding = finding(context, object, problem);

                    // Objects with the same error are one problem, as when each node has its own object.
                    if !message.is_empty() {
                        let key = (object.namespace(), finding.outcome, message);
                        let first = first_by_message.entry(key).or_insert_with(|| finding.identity.clone());
                        finding.caused_by = (*first != finding.identity).then(|| first.clone());
                    }
                    findings.push(finding);
                }
                None => {}
            }
        }
    }
    if !failed_runs.is_empty() {
        findings.extend(recent_runs(context, resource, failed_runs));
    }
    (findings, checked)
}

fn finding(context: &CheckContext<'_>, object: &Value, problem: Problem) -> Finding {
    let mut finding = context.finding(problem.code, object, problem.title).evidence(problem.evidence);
    finding.outcome = problem.outcome;
    finding.about([&*subject(object)])
}

/// Returns a warning for each failed run that is recent and the last of its series.
fn recent_runs(
    context: &mut CheckContext<'_>,
    resource: &GroupResource,
    failed: Vec<(&Value, Problem)>,
) -> Vec<Finding> {
    let last = runs::last_runs(context.view(), resource);
    let count = failed.len();
    let mut findings = Vec::new();
    for (run, problem) in failed {
        let series = runs::series(run);
        let is_last = last.get(&(run.namespace(), series)).is_some_and(|last| last.name() == run.name());
        if is_last && context.since(runs::last_change(run)).may_be_within(runs::WINDOW) {
            let finding = finding(context, run, Problem { outcome: Outcome::Warn, ..problem });
            findings.push(finding.about([&*resource.to_string(), run.namespace(), series]));
        }
    }
    let old = count - findings.len();
    if old > 0 {
        context.note(format!(
            "{} of {resource} {} not reported: older than {}, or followed by a later run",
            count_of(old as u64, "failed run"),
            agreeing(old, "is", "are"),
            span(runs::WINDOW)
        ));
    }
    findings
}

fn stuck_deletion(context: &CheckContext<'_>, object: &Value) -> Option<Finding> {
    let age = context.since(object["metadata"]["deletionTimestamp"].as_time());
    let finalizers: Vec<&str> = object["metadata"]["finalizers"].items().iter().map(Value::str).collect();
    if finalizers.is_empty() || age.is_within(context.duration(&DELETION_GRACE)) {
        return None;
    }
    let mut title = format!(
        "the deletion was requested {} and still waits for {}",
        age.ago(),
        quoted_names("finalizer", &finalizers)
    );
    if let Some(problem) = status::read(context.view(), object, context.duration(&GRACE)).problem {
        title = format!("{title}; {}", problem.title);
    }
    let evidence = Evidence::new("/metadata/finalizers", finalizers.join(", ")).expected("none");
    Some(
        context
            .finding(Code::CUSTOM_RESOURCE_STUCK_DELETING, object, title)
            .evidence(evidence)
            .about([&*subject(object)]),
    )
}

/// Returns the subject of a finding. It has the API group, because kinds such as Cluster exist in many groups.
fn subject(object: &Value) -> String {
    format!("{}.{} {}", object.kind(), schema::split_api_version(object.api_version()).0, object.full_name())
}
