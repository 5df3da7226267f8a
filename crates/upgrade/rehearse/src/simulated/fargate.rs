//! Fargate pods are not drained. They get the new kubelet by a restart, and a rollback removes them.

use super::runner::{ClusterCopy, Runner};
use crate::plan::duration_text;
use object::{ObjectExt, Value, try_int_or_percent, value};
use report::claims::{ClaimResult, Proof};
use report::{Chapter, Gap, GapKind, ObjectRef};
use scenario::simulation::SimulationError;
use std::collections::BTreeMap;
use view::View;
use view::externally_managed::is_fargate_node;

const COMPUTE_TYPE: &str = "eks.amazonaws.com/compute-type";

impl Runner<'_> {
    /// Restarts the workloads on Fargate as the runbook does, and leaves those unknown whose pods are not replaced.
    pub(super) fn restart_on_fargate(
        &self,
        chapter: &mut Chapter,
        upgraded: &ClusterCopy,
    ) -> Result<(), SimulationError> {
        // The others have the gap of `downtime`.
        let mut workloads = pods_by_workload(self.input);
        workloads.retain(|workload, _| keeps_a_pod_in_rollout(self.input, workload).is_some());
        let Some(most_pods) = workloads.values().map(Vec::len).max() else { return Ok(()) };

        let timeout = self.plan.drain_timeout + self.settle * u32::try_from(most_pods).unwrap_or(u32::MAX);
        let mut restarts: Vec<Value> = Vec::new();
        for (at, workload) in workloads.keys().enumerate() {
            let steps = restart_steps(workload, &duration_text(timeout));
            restarts.extend(steps.into_iter().map(|step| step.with(&["as"], format!("restart-{at}"))));
        }

        // A sample may lack these workloads.
        let mut copy = upgraded.clone();
        if self.sample.is_some() {
            copy.state = self.whole.clone();
            copy = copy.served_by(upgraded.apis, upgraded.components).0;
        }

        let mut simulation = self.start(&copy);
        let run = simulation.run(&restarts.into(), &value!([]), timeout + self.settle)?;
        let after = simulation.copy().state.view();
        let new_pods = pods_by_workload(&after);

        for (workload, old) in workloads {
            let name = step_name(&workload);
            let step = run.steps.iter().find(|step| step.name == name);
            let new = new_pods.get(&workload).map(Vec::as_slice).unwrap_or_default();

            let doubt = match step {
                Some(step) if step.failure.is_some() => step.failure.as_deref(),
                Some(step) if step.at.is_some() && !lacks_ready_pods(&after, &workload) => {
                    doubt_about_pods(&old, new)
                }
                _ => Some("the rollout does not finish"),
            };

            if let Some(doubt) = doubt {
                let reason = format!("they need a restart to get the new version, but {doubt}");
                let gap = Gap::new(GapKind::NotVerified, format!("the Fargate pods of {workload}"), reason)
                    .remedy("check that `kubectl rollout restart` replaces all of them with Ready pods");
                chapter.gaps.push(gap.about(workload));
            } else if let Some(claim) = chapter.claims.as_mut().and_then(|claims| claims.get_mut(&workload)) {
                claim.prove(Proof::Replaced(old.len()));
            }
        }
        Ok(())
    }
}

/// The step `restart` takes only Deployments.
fn restart_steps(workload: &ObjectRef, timeout: &str) -> Vec<Value> {
    let last = value!({"name": step_name(workload)});
    let target = value!({
        "kind": workload.kind.as_str(), "namespace": workload.namespace.as_str(), "name": workload.name.as_str(),
    });
    if workload.kind == "Deployment" {
        return vec![last.with(&["restart"], target.with(&["timeout"], timeout))];
    }

    let path = ["merge", "spec", "template", "metadata", "annotations", "kubectl.kubernetes.io/restartedAt"];
    vec![value!({"patch": target.with(&path, "after-upgrade")}), last.with(&["sleep"], timeout)]
}

/// Checks a StatefulSet, for whose rollout no step waits.
fn lacks_ready_pods(view: &View, workload: &ObjectRef) -> bool {
    let is_short =
        |set: &Value| set["status"]["readyReplicas"].int() < set["spec"]["replicas"].as_i64().unwrap_or(1);

    workload.kind == "StatefulSet"
        && view.get("statefulsets.apps", &workload.namespace, &workload.name).is_none_or(is_short)
}

fn step_name(workload: &ObjectRef) -> String {
    format!("restart {workload}")
}

/// Returns why a finished rollout proves nothing.
fn doubt_about_pods(old: &[&Value], new: &[&Value]) -> Option<&'static str> {
    for pod in new {
        if old.iter().any(|old| old.uid() == pod.uid()) {
            return Some("the rollout leaves old pods running");
        }

        // The simulation puts them on Fargate anyway (https://docs.aws.amazon.com/eks/latest/userguide/fargate-getting-started.html).
        if pod.annotation(COMPUTE_TYPE) == Some("ec2") {
            return Some("the annotation eks.amazonaws.com/compute-type: ec2 keeps new pods off Fargate");
        }
    }
    None
}

/// Returns the long-running pods on Fargate.
fn pods_by_workload(view: &View) -> BTreeMap<ObjectRef, Vec<&Value>> {
    let mut found: BTreeMap<ObjectRef, Vec<&Value>> = BTreeMap::new();

    for node in view.list("nodes").filter(|node| is_fargate_node(node)) {
        for pod in view.pods_on_node(node.name()) {
            let has_ended =
                pod.is_deleting() || matches!(pod["status"]["phase"].str(), "Succeeded" | "Failed");
            if steps::is_evicted_by_drain(pod) && !has_ended && !runs_to_completion(pod) {
                found.entry(rules::workload_of(view, pod)).or_default().push(pod);
            }
        }
    }
    found
}

fn runs_to_completion(pod: &Value) -> bool {
    matches!(pod["spec"]["restartPolicy"].str(), "Never" | "OnFailure")
}

/// Records that the workloads on Fargate are down during a rollback, and returns whether there are any.
pub(super) fn stop_for_rollback(back: &mut Chapter, view: &View) -> bool {
    let workloads = pods_by_workload(view);

    for workload in workloads.keys() {
        if let Some(claim) = back.claims.as_mut().and_then(|claims| claims.get_mut(workload)) {
            claim.violate(ClaimResult::Down, "its Fargate pods are removed until the rollback ends", None);
        }
    }
    !workloads.is_empty()
}

/// Returns a gap if the restart of a Fargate pod's workload may stop all its pods.
pub(crate) fn downtime(view: &View, pod: &Value) -> Option<Gap> {
    let workload = rules::workload_of(view, pod);
    if runs_to_completion(pod) || keeps_a_pod_in_rollout(view, &workload) == Some(true) {
        return None;
    }

    let reason = "its Fargate pods must be recreated to get the new version, and may all be down at once";
    let gap = Gap::new(GapKind::NotSimulated, format!("the restart of {workload}"), reason).remedy(
        "use a rolling update that keeps a pod running, or plan for the downtime and accept this gap",
    );

    // Other kinds may have no claim of their own.
    Some(if matches!(workload.kind.as_str(), "Deployment" | "StatefulSet") {
        gap.about(workload)
    } else {
        gap
    })
}

/// Returns `None` if the workload's strategy is unknown.
fn keeps_a_pod_in_rollout(view: &View, workload: &ObjectRef) -> Option<bool> {
    let (resource, field, default) = match workload.kind.as_str() {
        "Deployment" => ("deployments.apps", "strategy", 0),
        "StatefulSet" => ("statefulsets.apps", "updateStrategy", 1),
        _ => return None,
    };

    let spec = &view.get(resource, &workload.namespace, &workload.name)?["spec"];
    let replicas = spec["replicas"].as_i64().unwrap_or(1);
    let rolling = &spec[field]["rollingUpdate"];
    let unavailable = try_int_or_percent(&rolling["maxUnavailable"], replicas, false).unwrap_or(default);

    // Without a surge, at least one pod stops first.
    let has_no_surge = matches!(try_int_or_percent(&rolling["maxSurge"], replicas, true), Ok(0));
    let least = if has_no_surge { 1 } else { default };
    Some(spec[field]["type"] != "Recreate" && unavailable.max(least) < replicas)
}
