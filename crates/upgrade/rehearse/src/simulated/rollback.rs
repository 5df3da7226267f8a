//! Simulates and times a rollback from a step, followed by a second upgrade.

use crate::addons::restarted_workloads;
use crate::findings::{rollback_losses, undo_failed};
use crate::plan::duration_text;
use crate::simulated::runner::{ClusterCopy, Runner, UNDISTURBED, drain_of, took, violations};
use crate::{PlanStep, Release};
use object::{Value, value};
use report::{Finding, Table, duration, plural};
use rules::harm::Outage;
use rules::property::Violation;
use scenario::simulation::SimulationError;
use std::time::Duration;

/// How long etcd is down during a restore.
const ETCD_DOWN: Duration = Duration::from_secs(30);

/// The components that Kubernetes's documentation says to stop during a restore, because their caches would
/// be stale.
const STOPPED: [&str; 3] = ["kube-apiserver-0", "kube-controller-manager-0", "kube-scheduler-0"];

/// The state from which a rollback starts.
pub(crate) struct RollbackPoint {
    /// The name of the last completed step.
    pub(crate) step: String,
    /// The copy after that step.
    pub(crate) copy: ClusterCopy,
    /// The waves of nodes that were upgraded so far, each with its drain time. They are rolled back first,
    /// because a kubelet must not be newer than the API server.
    pub(crate) waves: Vec<(Vec<String>, Duration)>,
    /// The steps that upgraded add-ons so far.
    pub(crate) addons: Vec<PlanStep>,
    /// The version to roll back to.
    pub(crate) to: Release,
}

/// One row of the rollback table.
pub(crate) struct RollbackResult {
    pub(crate) step: String,
    drained: Option<Duration>,
    /// Whether a drain of the rollback does not finish.
    pub(crate) is_blocked: bool,
    /// The workloads that the rollback restarts.
    pub(crate) restarted: Vec<Violation>,
    /// The number of workloads that the `back` steps of add-ons restart.
    restarted_add_ons: usize,
    restarted_on_retry: usize,
    pub(crate) findings: Vec<Finding>,
    pub(crate) outages: Vec<Outage>,
    /// The copy after the rollback.
    pub(crate) ended_on: ClusterCopy,
}

impl Runner<'_> {
    /// Rolls back a step and all earlier ones, monitors the cluster, and upgrades it again.
    pub(crate) fn roll_back(&self, point: &RollbackPoint) -> Result<RollbackResult, SimulationError> {
        let RollbackPoint { step, copy, waves, addons, to } = point;
        let mut simulation = self.start(copy);
        let mut drained = Duration::ZERO;
        let mut is_blocked = false;
        let mut outages = Vec::new();
        for (at, (nodes, upgrade_time)) in waves.iter().enumerate() {
            // Only the first wave is simulated. The others are assumed to take as long as their upgrade did.
            if at == 0 {
                let run = simulation.drain(nodes, &value!([]))?;
                is_blocked =
                    nodes.iter().filter_map(|node| drain_of(&run, node)).any(|drain| drain.failure.is_some());
                drained += took(&run);
                outages = run.outages;
            } else {
                drained += *upgrade_time;
            }
            simulation.set_kubelets(*to, nodes);
        }

        let mut findings = Vec::new();
        let with_new_add_ons = simulation.copy().state.view();
        // Add-ons are rolled back while the new API servers still serve all their fields.
        for addon in addons.iter().rev().filter(|addon| !addon.back.is_empty()) {
            let (run, failed) = simulation.run_steps(&addon.back, &value!([]))?;
            outages.extend(run.outages);
            findings.extend(failed.iter().map(|error| undo_failed(addon, step, error)));
        }
        let restarted_add_ons = restarted_workloads(&with_new_add_ons, &simulation.copy().state.view());

        let (old, unread) = simulation.copy().served_by(*to, *to);
        findings.extend(rollback_losses(&unread, step));
        simulation = self.start_after_rollback(&old, Some(copy.components));
        let back = simulation.soak(&value!([]))?;
        outages.extend_from_slice(&back.outages);
        let ended_on = simulation.copy();

        // Upgrade again, to see which pods a second attempt would restart.
        let (again, _) = ended_on.served_by(copy.apis, copy.components);
        let steps: Value = addons.iter().flat_map(|addon| addon.steps.items()).cloned().collect();
        simulation = self.start(&again);
        let (forward, _) = simulation.run_steps(&steps, &value!([]))?;

        Ok(RollbackResult {
            step: step.clone(),
            drained: (!waves.is_empty()).then_some(drained),
            is_blocked,
            restarted: violations(&back, UNDISTURBED),
            restarted_add_ons,
            restarted_on_retry: violations(&forward, UNDISTURBED).len() + restarted_add_ons,
            findings,
            outages,
            ended_on,
        })
    }

    /// Upgrades `nodes`, then restores etcd from a snapshot taken before the upgrade. Returns the resulting
    /// copy and the outages.
    pub(crate) fn restore_etcd(
        &self,
        before: &ClusterCopy,
        nodes: &[String],
    ) -> Result<(ClusterCopy, Vec<Outage>), SimulationError> {
        let timeout = duration_text(self.plan.drain_timeout);
        let steps = nodes.iter().flat_map(|node| {
            let drain = value!({"node": node.as_str(), "timeout": timeout.as_str()});
            [value!({"drain": drain}), value!({"uncordon": node.as_str()})]
        });
        let begin = |fault: &str| value!({"fault": fault});
        let steps = steps.chain([value!({"sleep": duration_text(self.settle)})]);
        let steps = steps.chain(STOPPED.into_iter().chain(["restore"]).map(begin));
        // This corresponds to `etcdutl snapshot restore --bump-revision 1000000000 --mark-compacted`.
        let restore = value!({"takenAt": "0s", "bump": 1_000_000_000, "down": duration_text(ETCD_DOWN)});
        let restore = value!({"name": "restore", "at": "step", "restoreEtcd": restore});
        let stop = |process: &str| {
            let crash = value!({"process": process});
            value!({"name": process, "at": "step", "for": duration_text(ETCD_DOWN), "crash": crash})
        };
        let faults: Value = STOPPED.into_iter().map(stop).chain([restore]).collect();
        let nodes = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
        let length = self.plan.drain_timeout * nodes + 2 * self.settle + self.plan.soak;
        let mut simulation = self.start(before);
        let run = simulation.run(&steps.collect(), &faults, length)?;
        Ok((simulation.copy(), run.outages))
    }
}

/// Returns the table that shows the cost of a rollback from each step.
pub(crate) fn rollback_table(rows: &[RollbackResult]) -> Table {
    let columns = ["after step", "drain time", "restarts", "on retry", "data lost"];
    let mut table = Table::new(
        "Cost of a rollback (restarts: workloads that restart; on retry: when you upgrade again)",
        columns,
    );
    for of in rows {
        let drained = of.drained.map_or("none".to_owned(), duration::rounded_up);
        let lost = match of.findings.len() {
            0 => "none".to_owned(),
            count => format!("see {}", plural(count, "finding")),
        };
        table.row([
            of.step.clone(),
            drained,
            (of.restarted.len() + of.restarted_add_ons).to_string(),
            of.restarted_on_retry.to_string(),
            lost,
        ]);
    }
    table
}
