//! The way back: from a step it is walked, timed, and walked forward again.

use crate::findings::{ControlBaseline, rollback_losses, undo_failed};
use crate::plan::duration_text;
use crate::simulated::runner::{ClusterCopy, Runner, UNDISTURBED, took, violations};
use crate::{PlanStep, Release, format};
use object::{Value, value};
use report::{Finding, Table, duration};
use scenario::Silence;
use scenario::simulation::SimulationError;
use std::time::Duration;

/// How long etcd is away while it is restored.
const ETCD_DOWN: Duration = Duration::from_secs(30);

/// What is stopped meanwhile, as Kubernetes's own instructions say it: these would go on with what they remember.
const STOPPED: [&str; 3] = ["kube-apiserver-0", "kube-controller-manager-0", "kube-scheduler-0"];

/// A step that is to be undone.
pub(crate) struct RollbackPoint {
    /// The step.
    pub(crate) step: String,
    /// The copy after it.
    pub(crate) copy: ClusterCopy,
    /// The nodes that were upgraded so far, wave by wave, each with how long it took to empty them. No kubelet may be newer
    /// than its API server, so they go first.
    pub(crate) waves: Vec<(Vec<String>, Duration)>,
    /// The steps that upgraded add-ons so far.
    pub(crate) addons: Vec<PlanStep>,
    /// The release to go back to.
    pub(crate) to: Release,
}

/// What a walk showed: a row of the ledger.
pub(crate) struct RollbackResult {
    step: String,
    drained: Option<Duration>,
    restarted: (usize, usize),
    pub(crate) findings: Vec<Finding>,
}

impl Runner<'_> {
    /// Undoes a step and all before it, watches the cluster, and does them again.
    pub(crate) fn roll_back(&self, point: &RollbackPoint) -> Result<RollbackResult, SimulationError> {
        let RollbackPoint { step, copy, waves, addons, to } = point;
        let (mut present, mut drained) = (copy.clone(), Duration::ZERO);
        for (at, (nodes, there)) in waves.iter().enumerate() {
            // The other waves go back as they came.
            if at == 0 {
                let run = self.drain(&present, nodes, &value!([]))?;
                drained += took(&run);
                present = present.after(&run);
            } else {
                drained += *there;
            }
            present = present.with_kubelets(*to, nodes);
        }
        let mut findings = Vec::new();
        // The new API servers still know what the add-ons have, so these go first.
        for addon in addons.iter().rev().filter(|addon| !addon.back.is_empty()) {
            let (run, failed) = self.run_steps(&present, &addon.back, &value!([]))?;
            findings.extend(failed.iter().map(|why| undo_failed(addon, step, why)));
            present = present.after(&run);
        }
        let (old, unread) = present.served_by(*to, *to);
        findings.extend(rollback_losses(&unread, step));
        let back = self.soak(&old, &value!([]))?;
        let (again, _) = old.after(&back).served_by(copy.apis, copy.components);
        let steps: Value = addons.iter().flat_map(|addon| addon.steps.items()).cloned().collect();
        let (forward, _) = self.run_steps(&again, &steps, &value!([]))?;
        Ok(RollbackResult {
            step: step.clone(),
            drained: (!waves.is_empty()).then_some(drained),
            restarted: (violations(&back, UNDISTURBED).len(), violations(&forward, UNDISTURBED).len()),
            findings,
        })
    }
    /// Restores etcd from a snapshot of before the upgrade, once nodes were upgraded; gives the cluster after it, and the
    /// Services that do not answer then and did before.
    pub(crate) fn restore_etcd(
        &self,
        before: &ClusterCopy,
        baseline: &ControlBaseline,
        nodes: &[String],
    ) -> Result<(ClusterCopy, Vec<Silence>), SimulationError> {
        let timeout = duration_text(self.plan.drain_timeout);
        let steps = nodes.iter().flat_map(|node| {
            let drain = value!({"node": node.as_str(), "timeout": timeout.as_str()});
            [value!({"drain": drain}), value!({"uncordon": node.as_str()})]
        });
        let begin = |fault: &str| value!({"fault": fault});
        let steps = steps.chain([value!({"sleep": duration_text(self.settle)})]);
        let steps = steps.chain(STOPPED.into_iter().chain(["restore"]).map(begin));
        // As etcdutl snapshot restore --bump-revision 1000000000 --mark-compacted does it.
        let restore = value!({"takenAt": "0s", "bump": 1_000_000_000, "down": duration_text(ETCD_DOWN)});
        let restore = value!({"name": "restore", "at": "step", "restoreEtcd": restore});
        let stop = |process: &str| {
            let crash = value!({"process": process});
            value!({"name": process, "at": "step", "for": duration_text(ETCD_DOWN), "crash": crash})
        };
        let faults: Value = STOPPED.into_iter().map(stop).chain([restore]).collect();
        let nodes = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
        let length = self.plan.drain_timeout * nodes + 2 * self.settle + self.plan.soak;
        let run = self.run(before, &steps.collect(), &faults, length)?;
        Ok((before.after(&run), baseline.new_silences(&run)))
    }
}

/// Writes the ledger: what it costs to go back.
pub(crate) fn rollback_table(rows: &[RollbackResult]) -> Table {
    let columns = ["after", "nodes emptied again", "on the way back", "and forward again", "what is lost"];
    let mut table = Table::new("The way back", columns);
    for of in rows {
        let drained = of.drained.map_or("none".to_owned(), duration::rounded_up);
        let restarted = |count| format::workloads(count, "restarted");
        let lost = match of.findings.len() {
            0 => "nothing".to_owned(),
            1 => "one thing, see below".to_owned(),
            several => format!("{several} things, see below"),
        };
        table.row([of.step.clone(), drained, restarted(of.restarted.0), restarted(of.restarted.1), lost]);
    }
    table
}
