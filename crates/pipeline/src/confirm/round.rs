//! One round of the second read: its limits, its requests, and which responses are used.

use super::queries;
use crate::frontend::Frontend;
use object::{ObjectExt, OrderBy, Value};
use report::{Finding, plural};
use source::{Query, Rereader};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// The limit for the findings of one round.
const FINDINGS_MAX: usize = 50;
/// The limit for the queries of one round. It is the client's burst, and more than the pods of a node.
const QUERIES_MAX: usize = 300;

/// The current objects of a query whose result has changed.
pub(super) struct Update {
    pub(super) query: Query,
    pub(super) objects: Vec<Value>,
}

/// The queries of one round.
#[derive(Default)]
pub(super) struct Round {
    pub(super) all: Vec<Query>,
    /// The queries whose responses are used together or not at all.
    groups: Vec<Group>,
}

pub(super) struct Group {
    /// The identities of the findings that stay unconfirmed without it.
    pub(super) findings: Vec<String>,
    pub(super) queries: Vec<Query>,
}

/// Why the objects of a finding were not read again, by its identity.
pub(super) type Unconfirmed = BTreeMap<String, String>;

impl Round {
    /// Starts with the objects that the findings name.
    pub(super) fn of(
        findings: &[&Finding],
        view: &View,
        rereader: &Rereader,
        unconfirmed: &mut Unconfirmed,
    ) -> Self {
        let mut round = Self::default();

        for (at, finding) in comparisons(findings, view).into_iter().enumerate() {
            let identity = finding.identity.clone();
            if at < FINDINGS_MAX {
                let queries = queries::of(finding, view, rereader);
                round.add(Group { findings: vec![identity], queries }, unconfirmed);
            } else {
                unconfirmed.insert(identity, limits());
            }
        }
        round
    }

    pub(super) fn add(&mut self, group: Group, unconfirmed: &mut Unconfirmed) {
        if group.queries.is_empty() {
            return;
        }
        if self.all.len() + group.queries.len() > QUERIES_MAX {
            return group.give_up(&limits(), unconfirmed);
        }

        for query in &group.queries {
            if !self.all.contains(query) {
                self.all.push(query.clone());
            }
        }
        self.groups.push(group);
    }

    /// Sends the queries, and returns what has changed.
    pub(super) fn read(
        self,
        view: &View,
        rereader: &Rereader,
        frontend: &dyn Frontend,
        unconfirmed: &mut Unconfirmed,
    ) -> Vec<Update> {
        let Self { all, groups } = self;
        if all.is_empty() {
            return Vec::new();
        }

        let findings: BTreeSet<&String> = groups.iter().flat_map(|group| &group.findings).collect();
        let count = plural(findings.len(), "finding");
        frontend.detail(&format!("confirming {count} with {}", plural(all.len(), "request")));
        let responses = frontend.block_on(rereader.read(&all, view));

        // Half of a second read could hide a real failure, so a group with a failed query keeps all its objects.
        let mut withheld: Vec<&Query> = Vec::new();
        for group in &groups {
            let mut own = all.iter().zip(&responses).filter(|(query, _)| group.queries.contains(query));
            if let Some(reason) = own.find_map(|(_, response)| response.as_ref().err()) {
                group.give_up(reason, unconfirmed);
                withheld.extend(&group.queries);
            }
        }

        let mut updates = Vec::new();
        for (query, response) in all.into_iter().zip(responses) {
            let Ok(mut objects) = response else { continue };
            objects.order_by(|a, b| a.name().cmp(b.name()));

            if !withheld.contains(&&query) && !query.select(view).into_iter().eq(&objects) {
                updates.push(Update { query, objects });
            }
        }
        updates
    }
}

impl Group {
    fn give_up(&self, reason: &str, unconfirmed: &mut Unconfirmed) {
        for identity in &self.findings {
            unconfirmed.insert(identity.clone(), reason.to_owned());
        }
    }
}

fn limits() -> String {
    format!("it is limited to {FINDINGS_MAX} findings and {QUERIES_MAX} requests")
}

/// Returns the findings that may compare two lists, and first those that are known to.
fn comparisons<'f>(findings: &[&'f Finding], view: &View) -> Vec<&'f Finding> {
    let (mut known, others): (Vec<_>, Vec<_>) =
        findings.iter().copied().partition(|finding| !queries::counterparts(finding, view).is_empty());
    known.order_by_key(|finding| finding.affected.len());

    // A pod's own status needs no confirmation, and a second read could catch a crash loop between two crashes.
    known.extend(others.into_iter().filter(|finding| finding.object.kind != "Pod"));
    known
}
