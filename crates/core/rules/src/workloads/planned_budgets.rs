//! PDBs in manifests. They have no status, so the workloads that they select say how many pods to expect.

use std::collections::BTreeMap;

use object::{ObjectExt, Selector, Value, int_or_percent};
use report::{Evidence, Gap, GapKind, ObjectRef, count_of};
use view::View;
use view::externally_managed::on_cordon;

use crate::codes;
use crate::context::CheckContext;
use crate::workload::{self, DesiredState, Template};

/// Stands for a number of pods that the manifests do not limit.
const UNLIMITED: i64 = 1_000_000;

/// By the namespace, kind and name of their target.
type Autoscalers<'a> = BTreeMap<(&'a str, &'a str, &'a str), &'a Value>;

#[derive(Default)]
struct PodRange {
    min: i64,
    max: i64,
}

/// Returns how many of the `expected` pods a PDB keeps healthy, or `None` if it sets no limit.
pub fn desired_healthy(budget: &Value, expected: i64) -> Option<i64> {
    match (&budget["spec"]["maxUnavailable"], &budget["spec"]["minAvailable"]) {
        (Value::Null, Value::Null) => None,
        (Value::Null, min) => Some(int_or_percent(min, expected, true)),
        (max, _) => Some(expected.saturating_sub(int_or_percent(max, expected, true)).max(0)),
    }
}

/// Returns whether a PDB allows no eviction from this many Ready pods.
pub fn blocks_eviction(budget: &Value, pods: i64) -> bool {
    pods > 0 && desired_healthy(budget, pods).is_some_and(|desired| desired >= pods)
}

/// `kubectl create --dry-run` writes a status of zeros.
pub(super) fn is_manifest(budget: &Value) -> bool {
    let status = &budget["status"];
    budget.uid().is_empty() && status["observedGeneration"].int() == 0 && status["expectedPods"].int() == 0
}

/// Returns the selected templates whose pods keep running.
pub(super) fn templates<'a>(
    context: &CheckContext<'a>,
    budget: &Value,
    selector: &Selector,
) -> Vec<Template<'a>> {
    let mut templates = context.indexes().templates(budget.namespace(), selector);
    templates.retain(|template| template.wants == DesiredState::Pods && template.workload.kind() != "Job");
    templates
}

pub(super) fn autoscalers(view: &View) -> Autoscalers<'_> {
    let mut by_target = Autoscalers::new();

    for autoscaler in workload::AUTOSCALERS.into_iter().flat_map(|resource| view.list(resource)) {
        let (kind, name) = workload::scale_target(autoscaler);
        by_target.insert((autoscaler.namespace(), kind, name), autoscaler);
    }
    by_target
}

pub(super) fn judge(context: &mut CheckContext<'_>, budget: &Value, autoscalers: &Autoscalers<'_>) {
    let spec = &budget["spec"];
    let Ok(selector) = Selector::from_label_selector(&spec["selector"]) else { return };

    // `manifest-validation` reports a limit that is neither a number nor a percentage.
    let field = if spec["maxUnavailable"].is_null() { "minAvailable" } else { "maxUnavailable" };
    if object::try_int_or_percent(&spec[field], 1, true).is_err() {
        return;
    }

    let mut pods = PodRange::default();
    let mut workloads = Vec::new();
    for Template { workload, .. } in templates(context, budget, &selector) {
        let autoscaler = autoscalers.get(&(workload.namespace(), workload.kind(), workload.name()));
        let range = pod_range(workload, autoscaler.copied());

        pods.min += range.min;
        pods.max += range.max;
        workloads.push(ObjectRef::of(workload));
    }
    if !blocks_eviction(budget, pods.min) {
        return;
    }

    let fewest = count_of(pods.min.unsigned_abs(), "pod");
    if !blocks_eviction(budget, pods.max) || on_cordon(budget).is_some() {
        let budget = ObjectRef::of(budget);
        let reason = format!(
            "it allows 0 disruptions with {fewest}, and the manifests do not show whether that lasts during a drain"
        );
        return context.not_covered(Gap::new(GapKind::NotVerified, budget.to_string(), reason).about(budget));
    }

    let workloads = report::abbreviate(workloads.iter(), 3);
    let title =
        format!("PDB would allow 0 disruptions with {fewest} of {workloads}, so a node drain will hang");
    let evidence = Evidence::new(format!("/spec/{field}"), object::json::to_string(&spec[field]));
    context.report(context.finding(codes::BUDGET_BLOCKS_DRAIN, budget, title).evidence(evidence));
}

/// Without `replicas`, the nodes or an autoscaler outside the input may decide.
fn pod_range(workload: &Value, autoscaler: Option<&Value>) -> PodRange {
    let spec = &autoscaler.unwrap_or(workload)["spec"];
    let [min, max] = match autoscaler {
        Some(autoscaler) if autoscaler.kind() == "ScaledObject" => ["minReplicaCount", "maxReplicaCount"],
        Some(_) => ["minReplicas", "maxReplicas"],
        None => ["replicas", "replicas"],
    };

    PodRange {
        min: spec[min].int().clamp(1, UNLIMITED),
        max: spec[max].as_i64().unwrap_or(UNLIMITED).clamp(1, UNLIMITED),
    }
}
