//! Nodes that are being removed on purpose, and removals that do not finish.

use object::{ObjectExt, Time, Value};
use report::{Evidence, Finding, count_of};
use view::stays_on_node;

use super::taint_of;
use crate::age::Age;
use crate::codes;
use crate::context::CheckContext;
use crate::events;
use crate::format::{cause, listed};

/// The value of this taint is the time when the scale-down began, in seconds since 1970. The taint
/// `DeletionCandidateOfClusterAutoscaler` only marks an idle node, which keeps running pods.
const SCALE_DOWN: &str = "ToBeDeletedByClusterAutoscaler";
/// The taints of Cluster Autoscaler, Karpenter v1 and Karpenter v1beta1.
const TAINTS: [&str; 3] = [SCALE_DOWN, "karpenter.sh/disrupted", "karpenter.sh/disruption"];

/// The removal of a node.
pub(super) struct Deletion {
    /// `None` if only a taint without a time shows the removal.
    pub(super) since: Option<Time>,
    /// The finalizers or the taint, as in `taint karpenter.sh/disrupted`.
    pub(super) marker: String,
    evidence: Evidence,
}

pub(super) fn of(node: &Value) -> Option<Deletion> {
    if let Some(since) = node["metadata"]["deletionTimestamp"].as_time() {
        let finalizers: Vec<&str> = node["metadata"]["finalizers"].items().iter().map(Value::str).collect();
        let marker = match finalizers[..] {
            [] => "no finalizer".to_owned(),
            [one] => format!("finalizer {one}"),
            _ => format!("finalizers {}", listed(&finalizers)),
        };
        let evidence = Evidence::new("/metadata/deletionTimestamp", since.rfc3339());
        return Some(Deletion { since: Some(since), marker, evidence });
    }
    let (key, taint) = TAINTS.iter().find_map(|key| Some((*key, taint_of(node, key)?)))?;
    let seconds = taint["value"].str().parse::<u32>().ok().filter(|_| key == SCALE_DOWN);
    let since = seconds.map(|seconds| Time::from_unix_seconds(seconds.into()));
    Some(Deletion {
        since: since.or_else(|| taint["timeAdded"].as_time()),
        marker: format!("taint {key}"),
        evidence: Evidence::new("/spec/taints", key).expected("absent"),
    })
}

/// Returns the pods that a drain of the node still has to evict.
pub(super) fn remaining_pods<'a>(context: &CheckContext<'a>, node: &'a Value) -> Vec<&'a Value> {
    context.view().pods_on_node(node.name()).filter(|pod| !pod.is_finished() && !stays_on_node(pod)).collect()
}

pub(super) fn stuck<'a>(
    context: &CheckContext<'a>,
    node: &'a Value,
    deletion: Deletion,
    lasted: Age,
) -> Finding {
    let pods = remaining_pods(context, node);
    let mut title = format!("node has been in deletion {} ({})", lasted.lasted(), deletion.marker);
    if !pods.is_empty() {
        title.push_str(&format!(", and still runs {}", count_of(pods.len() as u64, "pod")));
    }
    let is_of_drain = |event: &Value| {
        matches!(event["reason"].str(), "FailedDraining" | "ScaleDownFailed" | "DisruptionBlocked")
    };
    let event = events::most_informative(context, node, is_of_drain);
    if let Some(event) = event {
        title.push_str(&format!(": {}", cause(events::message(event))));
    }
    let mut finding = context.finding(codes::NODE_DELETION_STUCK, node, title).evidence(deletion.evidence);
    finding.evidence.extend(event.map(events::evidence));
    if !pods.is_empty() {
        let names: Vec<String> = pods.iter().map(|pod| pod.full_name()).collect();
        finding.evidence.push(Evidence::new("pods", listed(&names)).expected("none"));
    }
    finding
}
