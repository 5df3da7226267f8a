//! Whether the rollouts of a change complete, as `kubectl rollout status` and `helm --wait` see it.

use super::apply::Comparison;
use super::limitations::NO_NODES;
use super::plan::Plan;
use super::requests::Item;
use super::results::{Doubt, Results};
use crate::codes;
use object::{ObjectExt, Selector, Value};
use rehearse::WorkloadTimes;
use report::{Chapter, Finding, ObjectRef, Observation, ObservationKind, Outcome, Table, plural};
use scenario::InitialState;
use std::time::Duration;
use view::{Replicas, View, Workload};

/// The kinds that must have Ready pods.
pub(super) const WITH_PODS: [&str; 5] = ["DaemonSet", "Deployment", "Pod", "ReplicaSet", "StatefulSet"];

/// A rollout is stuck if it starts no pod for this long, beyond the start-up time. It is the default progress deadline.
const PROGRESS_DEADLINE: Duration = Duration::from_mins(10);

/// The pods of a workload.
pub(super) struct Rollout {
    pub(super) desired: i64,
    ready: i64,
    /// The pods that have the new template.
    pub(super) updated: i64,
    pub(super) is_complete: bool,
}

impl Rollout {
    /// Returns `None` unless the view has the object, and it is a workload.
    pub(super) fn of(item: &Item, view: &View) -> Option<Self> {
        let workload = Workload::of(item.find(view).filter(|it| WITH_PODS.contains(&it.kind()))?)?;
        let Replicas { desired, ready, updated, .. } = workload.replicas();

        // Applying a change does not start a manual update, so there is nothing to wait for.
        let is_complete =
            if workload.is_updated_manually() { workload.is_ready() } else { workload.is_rolled_out() };
        Some(Self { desired, ready, updated, is_complete })
    }

    fn describe(&self) -> String {
        let ready = format!("{} of {} ready", self.ready, plural(self.desired.max(0) as usize, "pod"));
        if self.is_complete || self.ready < self.desired {
            ready
        } else {
            format!("{ready}, but the rollout is stuck with {} updated", self.updated)
        }
    }
}

/// Returns whether a rollout is incomplete, but has started a pod recently or waits for `minReadySeconds`.
pub(super) fn is_progressing(item: &Item, view: &View, times: &WorkloadTimes<'_>) -> bool {
    if Rollout::of(item, view).is_none_or(|rollout| rollout.is_complete) {
        return false;
    }

    let is_becoming_available = item.find(view).is_some_and(|workload| {
        let replicas = Replicas::of(workload);
        workload["spec"]["minReadySeconds"].int() > 0 && replicas.ready > replicas.available
    });
    let is_starting = |pod: &Value| {
        pod.phase() == "Running"
            && view.age(pod) < PROGRESS_DEADLINE + times.restart(&item.name(), pod).longest
    };

    is_becoming_available || pods_of(item, view).into_iter().any(is_starting)
}

/// Returns whether a pod of a workload does not fit on the nodes that stand in for unknown ones.
pub(super) fn lacks_nodes(state: &InitialState, workload: &ObjectRef) -> bool {
    let view = state.view();
    let mut pods = view.list_in("pods", &workload.namespace);

    state.made_nodes() > 0
        && pods.any(|pod| pod.node_name().is_empty() && rules::workload_of(&view, pod) == *workload)
}

fn pods_of<'a>(item: &Item, view: &'a View) -> Vec<&'a Value> {
    if item.object.kind() == "Pod" {
        return Vec::from_iter(item.find(view));
    }

    let Ok(selector) = Selector::from_label_selector(&item.object["spec"]["selector"]) else {
        return Vec::new();
    };
    view.list_in("pods", item.object.namespace()).filter(|pod| selector.matches(pod.labels())).collect()
}

/// Lists the state of each workload, and reports the rollouts that are stuck without another finding.
pub(super) fn judge(plan: &Plan<'_>, comparison: &Comparison, results: &mut Results, chapter: &mut Chapter) {
    let mut table = Table::new("Workloads after the change", ["workload", "state"]);

    for item in plan.objects.iter().filter(|item| comparison.reached.contains(&item.name())) {
        let Some(rollout) = Rollout::of(item, &comparison.after) else { continue };
        let name = item.name();
        table.row([name.to_string(), rollout.describe()]);
        if rollout.is_complete || results.explained.contains(&name) || results.is_unverified(&name) {
            continue;
        }

        let spec = |view| item.find(view).map(|workload| &workload["spec"]);
        let is_same = spec(&comparison.before) == spec(&comparison.after);
        let was_stuck = Rollout::of(item, &comparison.control).is_some_and(|control| !control.is_complete);

        // Manifests do not show the nodes, volumes and operators that such a workload may have in its cluster.
        if was_stuck && item.find(plan.cluster).is_some_and(|old| !apiserver::was_stored(old)) {
            if !is_same {
                let reason = if lacks_nodes(&comparison.changed, &name) {
                    NO_NODES
                } else {
                    "its pods do not become Ready without the change either"
                };
                results.doubt(Doubt::NotSimulated, name, reason);
            }
            continue;
        }

        let (outcome, title) = if !is_same || !was_stuck {
            (Outcome::Fail, format!("would have {}", rollout.describe()))
        } else if plan.unit_of(&name).tool.is_helm() {
            (
                Outcome::Warn,
                format!("has {} even without the change, so helm --wait would time out", rollout.describe()),
            )
        } else {
            continue;
        };

        let mut finding = Finding::new(codes::ARRIVAL_NOT_READY, outcome, name.clone(), title)
            .because("its rollout does not complete, so kubectl rollout status and helm --wait would time out")
            .remedy(
                "to inspect the pods with kubectl, serve a dump of the cluster with `seaworthy up -f DUMP` and \
                 apply the manifests there",
            );
        let cause = results.causes.get(&name).cloned().or_else(|| scheduler_message(item, &comparison.after));
        finding.diagnosis.extend(cause.map(|cause| Observation::new(ObservationKind::Cause, cause)));

        results.explained.insert(name);
        results.findings.push(finding);
    }

    if !table.rows.is_empty() {
        chapter.tables.push(table);
    }
}

fn scheduler_message(item: &Item, view: &View) -> Option<String> {
    pods_of(item, view)
        .into_iter()
        .find_map(|pod| pod.condition("PodScheduled")["message"].as_str().map(str::to_owned))
}
