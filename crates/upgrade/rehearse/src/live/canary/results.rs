//! What the canary has shown about each workload.

use super::{Canary, Enforcement, Nodes, choice};
use crate::codes;
use crate::live::LiveClient;
use object::{ObjectExt, Value};
use report::claims::{Event, Proof};
use report::{Chapter, Finding, Gap, GapKind, ObjectRef, Outcome, Table, abbreviate, plural};
use scenario::simulation::claims;
use std::collections::{BTreeMap, BTreeSet};
use steps::BoxError;
use view::View;

/// How many workloads a sentence names.
const NAMED_MAX: usize = 3;

#[derive(PartialEq, Eq)]
pub(super) enum Trial {
    /// A replica was ready on an upgraded node while others ran on old ones.
    Ready,
    /// A CronJob did the same on an upgraded node as on an old one.
    Completed,
    Failed,
    NotTried(String),
}

#[derive(Default)]
pub(super) struct CanaryResults {
    trials: BTreeMap<ObjectRef, Trial>,
    /// What could not be compared between the runs of CronJobs.
    pub(super) gaps: Vec<Gap>,
    /// The test of NetworkPolicies on each upgraded node.
    pub(super) enforcement: BTreeMap<String, Result<Enforcement, BoxError>>,
    /// The lines of progress so far.
    shown: BTreeSet<String>,
}

impl CanaryResults {
    /// Starts with the workloads that cannot be tried, each with the reason.
    pub(super) fn new(skipped: &BTreeMap<ObjectRef, String>) -> Self {
        let mut results = Self::default();
        for (workload, reason) in skipped {
            results.skip(workload.clone(), reason);
        }
        results
    }

    pub(super) fn set(&mut self, workload: ObjectRef, trial: Trial) {
        self.trials.insert(workload, trial);
    }

    /// Records why a workload is not tried, unless it was on another node.
    pub(super) fn skip(&mut self, workload: ObjectRef, reason: impl Into<String>) {
        if !self.was_tried(&workload) {
            self.set(workload, Trial::NotTried(reason.into()));
        }
    }

    pub(super) fn was_tried(&self, workload: &ObjectRef) -> bool {
        !matches!(self.trials.get(workload), None | Some(Trial::NotTried(_)))
    }

    pub(super) fn has(&self, workload: &ObjectRef) -> bool {
        self.trials.contains_key(workload)
    }

    pub(super) fn has_failed(&self, workload: &ObjectRef) -> bool {
        self.trials.get(workload) == Some(&Trial::Failed)
    }

    /// Groups the workloads by what the canary has shown about them.
    fn by_result(&self) -> BTreeMap<String, Vec<String>> {
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for (workload, trial) in &self.trials {
            let result = match trial {
                Trial::Ready => "ready".to_owned(),
                Trial::Completed => "completed".to_owned(),
                Trial::Failed => "failed".to_owned(),
                Trial::NotTried(reason) => format!("not tried: {reason}"),
            };
            groups.entry(result).or_default().push(workload.to_string());
        }
        groups
    }

    /// Returns a line of progress for each new result, so that the user can interrupt the run before the next drain.
    pub(super) fn new_progress(&mut self) -> Vec<String> {
        let mut lines = Vec::new();
        for (result, workloads) in self.by_result() {
            lines.push(format!("canary: {}: {result}", abbreviate(workloads, NAMED_MAX)));
        }

        lines.retain(|line| self.shown.insert(line.clone()));
        lines
    }
}

impl<C: LiveClient> Canary<'_, C> {
    /// Adds the table of results, and a gap for each pod template that has not started on an upgraded node.
    pub(in crate::live) fn report(
        &mut self,
        chapter: &mut Chapter,
        start: &View,
        now: &View,
        is_complete: bool,
    ) {
        self.note(now);

        let mut table = Table::new("Canary", ["result", "workloads"]);
        for (result, workloads) in self.results.by_result() {
            table.row([result, workloads.join(", ")]);
        }
        chapter.tables.extend((!table.rows.is_empty()).then_some(table));
        chapter.gaps.append(&mut self.results.gaps);
        chapter.gaps.extend(self.isolation_gaps(now));
        chapter.gaps.extend(self.pool_gaps(now));

        let nodes = Nodes::of(now, self.release);
        let pods = rules::harm::by_workload(now, now.list("pods"));
        let mut unstarted = self.unstarted(start, now);
        for workload in &unstarted {
            let reason = match self.results.trials.get(workload) {
                Some(Trial::NotTried(reason)) => reason.as_str(),
                _ if !is_complete => "the upgrade has stopped",
                _ => self.why_unstarted(workload, pods.get(workload).map_or(&[], Vec::as_slice), &nodes),
            };

            let reason = format!("not started on an upgraded node: {reason}");
            chapter
                .gaps
                .push(Gap::new(GapKind::NotVerified, workload.to_string(), reason).about(workload.clone()));
        }

        // Idle workloads and static pods are only gaps, because no canary could start them.
        unstarted.retain(|workload| self.results.has(workload));
        if is_complete && !unstarted.is_empty() {
            chapter.findings.push(incomplete(unstarted));
        }
    }

    /// Returns the workloads that have neither started nor failed on an upgraded node.
    fn unstarted(&self, start: &View, now: &View) -> Vec<ObjectRef> {
        let mut claims = claims::list(Event::Upgrade, now);

        // A name in the plan may be misspelled, and a drain deletes a pod that has no controller.
        let at_start = claims::list(Event::Upgrade, start);
        let unmanaged = at_start.iter().map(|claim| &claim.object).filter(|object| object.kind == "Pod");
        for workload in self.plan.cron_jobs.iter().chain(unmanaged) {
            claims.entry(workload);
        }

        for workload in self.state.started.on(self.release) {
            claims.entry(workload).prove(Proof::Replaced(1));
        }

        claims.retain(&|claim| claim.result().is_none() && !self.results.has_failed(&claim.object));
        claims.iter().map(|claim| claim.object.clone()).collect()
    }

    fn why_unstarted(&self, workload: &ObjectRef, pods: &[&Value], nodes: &Nodes) -> &'static str {
        if workload.kind == "CronJob" {
            let is_listed = self.plan.cron_jobs.contains(workload);
            return if is_listed {
                "no canary has run it"
            } else {
                "the plan's `runCronJobs` does not name it"
            };
        }

        match pods.iter().find(|pod| nodes.hosts(pod)) {
            Some(_) if workload.kind == "Job" => "it has not finished",
            Some(pod) if pod.is_ready() => choice::KEPT_RUNNING,
            Some(_) => "its pod is not ready",
            None if pods.is_empty() => "it runs no pods",
            None => "it has no pod there",
        }
    }
}

fn incomplete(workloads: Vec<ObjectRef>) -> Finding {
    let names = abbreviate(workloads.iter().map(ToString::to_string), NAMED_MAX);
    let title = format!("{} did not start on an upgraded node: {names}", plural(workloads.len(), "workload"));
    let object = ObjectRef::new("", "Component", "", "nodes");

    Finding::new(codes::UPGRADE_CANARY_INCOMPLETE, Outcome::Warn, object, title)
        .because("nothing shows that they can start on the new version")
        .remedy("remove the obstacle that the table Canary names, or add their nodes to the plan")
        .affecting(workloads)
}
