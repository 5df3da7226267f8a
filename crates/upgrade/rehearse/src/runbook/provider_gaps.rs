//! What a provider may refuse, delay or restart in a pool, although the simulated upgrade succeeds.

use super::coverage::kubelet_version;
use crate::simulated::fargate;
use crate::{Plan, PlanStep};
use object::{ObjectExt, Value};
use report::{Gap, GapKind};
use rules::{ClusterVersion, Pool};
use std::collections::BTreeSet;
use view::View;

const SAFE_TO_EVICT: &str = "cluster-autoscaler.kubernetes.io/safe-to-evict";

pub(super) fn of_pool(view: &View, plan: &Plan, pool: &Pool<'_>) -> Vec<Gap> {
    let mut gaps = Vec::new();

    if plan.target().minor != plan.from.minor {
        gaps.extend(old_kubelet(view, plan, pool));
    }

    let pods = pool.nodes.iter().flat_map(|node| view.pods_on_node(node));
    let mut of_pods = BTreeSet::new();
    for pod in pods.filter(|pod| steps::is_evicted_by_drain(pod)) {
        if pool.is("fargate") {
            of_pods.extend(fargate::downtime(view, pod));
        }
        if pool.is("gke-autopilot") {
            of_pods.extend(extended_duration(view, pod));
        }
        if pool.is("aks-spot") {
            let budgets = view.budgets_selecting(pod.namespace(), pod.labels());
            of_pods.extend(budgets.into_iter().filter_map(refused_budget));
        }
    }

    gaps.extend(of_pods);
    gaps
}

/// EKS asks for equal versions, but also allows the skew of Kubernetes, so a refusal is not certain
/// (<https://docs.aws.amazon.com/eks/latest/userguide/update-cluster.html>).
fn old_kubelet(view: &View, plan: &Plan, pool: &Pool<'_>) -> Option<Gap> {
    if !pool.is("eks") && !pool.is("fargate") {
        return None;
    }

    let early_steps = plan.steps.iter().filter(|step| step.to.minor == plan.from.minor);
    let upgraded: BTreeSet<&str> = early_steps.flat_map(PlanStep::nodes).map(String::as_str).collect();
    let others = pool.nodes.iter().copied().filter(|name| !upgraded.contains(name));

    let current = rules::cluster_version(view)?;
    let old = others
        .filter_map(|name| ClusterVersion::parse(kubelet_version(view.get("nodes", "", name)?)))
        .find(|version| version.minor < current.minor)?;

    let reason =
        format!("EKS may refuse to upgrade a control plane of {current} while these nodes run {old}");
    let gap = Gap::new(GapKind::NotVerified, format!("the old kubelets of pool {}", pool.id()), reason);
    Some(
        gap.remedy(format!(
            "first bring them to {current}: update the node group, or restart the Fargate pods"
        )),
    )
}

/// See <https://cloud.google.com/kubernetes-engine/docs/how-to/extended-duration-pods>.
fn extended_duration(view: &View, pod: &Value) -> Option<Gap> {
    // Users cannot run pods in Autopilot's kube-system.
    if pod.annotation(SAFE_TO_EVICT) != Some("false") || pod.namespace() == "kube-system" {
        return None;
    }

    let subject = format!("the extended duration of {}", rules::workload_of(view, pod));
    let reason =
        "Autopilot delays the upgrade of its nodes by up to 7 days, which the window does not include";
    let remedy = format!("remove the annotation {SAFE_TO_EVICT}, or accept this gap");
    Some(Gap::new(GapKind::NotSimulated, subject, reason).remedy(remedy))
}

/// In other pools, such a PDB blocks the simulated drain (<https://learn.microsoft.com/azure/aks/upgrade-cluster>).
fn refused_budget(budget: &Value) -> Option<Gap> {
    let status = &budget["status"];
    if status["expectedPods"].int() > status["desiredHealthy"].int() {
        return None;
    }

    let subject = format!("the validation of PodDisruptionBudget {}", budget.full_name());
    let reason = "its status allows no eviction, so AKS may refuse the upgrade even of a Spot pool";
    Some(Gap::new(GapKind::NotVerified, subject, reason).remedy("let the PDB allow at least one disruption"))
}
