//! What the canary has shown about each workload.

use super::{Nodes, choice};
use crate::Release;
use crate::codes;
use report::{Chapter, Finding, ObjectRef, Outcome, Table, abbreviate, plural};
use std::collections::BTreeMap;
use view::View;

/// How many workloads a sentence names.
const NAMED_MAX: usize = 3;

#[derive(PartialEq, Eq)]
pub(super) enum Trial {
    /// A replica was ready on an upgraded node while others ran on old ones.
    Ready,
    Failed,
    NotTried(String),
}

#[derive(Default)]
pub(in crate::live) struct CanaryResults(BTreeMap<ObjectRef, Trial>);

impl CanaryResults {
    pub(super) fn set(&mut self, workload: ObjectRef, trial: Trial) {
        self.0.insert(workload, trial);
    }

    pub(super) fn has(&self, workload: &ObjectRef) -> bool {
        self.0.contains_key(workload)
    }

    pub(super) fn has_failed(&self, workload: &ObjectRef) -> bool {
        self.0.get(workload) == Some(&Trial::Failed)
    }

    /// Groups the workloads by what the canary has shown about them.
    fn by_result(&self) -> BTreeMap<String, Vec<String>> {
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (workload, trial) in &self.0 {
            let result = match trial {
                Trial::Ready => "ready".to_owned(),
                Trial::Failed => "failed".to_owned(),
                Trial::NotTried(reason) => format!("not tried: {reason}"),
            };
            groups.entry(result).or_default().push(workload.to_string());
        }
        groups
    }

    /// Returns a line of progress for each result, so that the user can interrupt the run before the next drain.
    pub(in crate::live) fn progress(&self) -> impl Iterator<Item = String> {
        let groups = self.by_result().into_iter();
        groups.map(|(result, workloads)| format!("canary: {}: {result}", abbreviate(workloads, NAMED_MAX)))
    }

    /// Adds the table of results. If the run is complete, it also warns about the workloads that still run only on old nodes.
    pub(in crate::live) fn report(
        &self,
        chapter: &mut Chapter,
        view: &View,
        release: Release,
        is_complete: bool,
    ) {
        let mut table = Table::new("Canary", ["result", "workloads"]);
        for (result, workloads) in self.by_result() {
            table.row([result, workloads.join(", ")]);
        }
        chapter.tables.extend((!table.rows.is_empty()).then_some(table));

        let nodes = Nodes::of(view, release);
        let mut untried = choice::workloads(view);
        untried.retain(|workload, pods| {
            self.0.contains_key(workload) && !pods.iter().any(|pod| nodes.hosts(pod))
        });
        if !is_complete || untried.is_empty() {
            return;
        }

        let names = abbreviate(untried.keys().map(ToString::to_string), NAMED_MAX);
        let title = format!("{} did not run on an upgraded node: {names}", plural(untried.len(), "workload"));
        let object = ObjectRef::new("", "Component", "", "nodes");
        let finding = Finding::new(codes::UPGRADE_CANARY_INCOMPLETE, Outcome::Warn, object, title)
            .because("the plan leaves their nodes on the old version, so nothing shows that they work on the new one")
            .remedy("add their nodes to the plan, or remove the obstacle that the table Canary names");
        chapter.findings.push(finding.affecting(untried.into_keys()));
    }
}
