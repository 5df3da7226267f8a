//! Rolling updates: deletes old pods within `maxUnavailable`, or creates new ones within `maxSurge`
//! (`pkg/controller/daemon/update.go`).

use super::placement::is_updated;
use super::survey::OpenNodes;
use super::{ByNode, DaemonSetController, DaemonSetSync, SyncError};
use crate::machinery::is_pod_available;
use object::{ObjectExt, Time, Value, int_or_percent};

fn rolling(ds: &Value) -> Option<&Value> {
    let strategy = &ds["spec"]["updateStrategy"];
    (strategy["type"] == "RollingUpdate").then_some(&strategy["rollingUpdate"])
}

/// Returns how many of `nodes` may run an extra pod.
pub(super) fn max_surge(ds: &Value, nodes: i64) -> i64 {
    rolling(ds).map_or(0, |r| int_or_percent(&r["maxSurge"], nodes, true))
}

fn max_unavailable(ds: &Value, nodes: i64) -> i64 {
    rolling(ds).map_or(0, |r| int_or_percent(&r["maxUnavailable"], nodes, true))
}

/// The new and old pod of a node, ignoring terminating ones.
struct NodePods<'a> {
    new: Option<&'a Value>,
    old: Option<&'a Value>,
}

/// Returns the pods of a node; `None` if it has several new or several old ones, which the next sync prunes
/// first.
fn on_node<'a>(ds: &Value, pods: &'a [Value], hash: &str) -> Option<NodePods<'a>> {
    let mut found = NodePods { new: None, old: None };
    for pod in pods.iter().filter(|pod| !pod.is_deleting()) {
        let slot = if is_updated(pod, ds, hash) { &mut found.new } else { &mut found.old };
        if slot.replace(pod).is_some() {
            return None;
        }
    }
    Some(found)
}

impl DaemonSetController {
    pub(super) async fn roll(&self, sync: &DaemonSetSync<'_>) -> Result<(), SyncError> {
        let mut open = self.open_nodes(sync).await?;
        let mut count = open.serving;
        for (node, _) in open.nodes.iter().filter(|(_, placement)| placement.should_run) {
            open.by_node.entry(node.to_string()).or_default();
            count += 1;
        }
        let surge = max_surge(sync.ds, count);
        let mut unavailable = max_unavailable(sync.ds, count);
        if count > 0 && surge == 0 && unavailable == 0 {
            // With both at zero the update could not proceed.
            unavailable = 1;
        }
        let now = self.context.now();
        if surge == 0 {
            let to_delete = pods_to_replace(sync, &open.by_node, unavailable, now);
            return self.sync_nodes(sync, &to_delete, &[]).await;
        }
        let (to_delete, nodes) = self.surge(sync, &open, surge, count, now);
        self.sync_nodes(sync, &to_delete, &nodes).await
    }

    /// Chooses the pods to delete and the nodes that get a second pod.
    fn surge(
        &self,
        sync: &DaemonSetSync<'_>,
        open: &OpenNodes,
        max_surge: i64,
        wanted: i64,
        now: Time,
    ) -> (Vec<Value>, Vec<String>) {
        let should_run = |name: &str| open.nodes.get(name).is_some_and(|placement| placement.should_run);
        let is_available = |pod: &Value| sync.is_available(pod, now);

        let mut to_delete = Vec::new();
        let mut leaving = Vec::new();
        let mut to_create = Vec::new();
        let mut candidates = Vec::new();
        let mut surging = 0;
        let mut available = open.serving;

        for (name, pods) in &open.by_node {
            let Some(NodePods { new, old }) = on_node(sync.ds, pods, sync.hash) else {
                // A node with two old or two new pods counts against maxSurge.
                surging += 1;
                continue;
            };
            available += i64::from(old.or(new).is_some_and(is_available));
            match (old, new) {
                (None, _) => {}
                (Some(old), None) if !is_available(old) => {
                    if should_run(name) {
                        to_create.push(name.clone());
                    } else {
                        to_delete.push(old.clone());
                    }
                }
                (Some(old), None) => {
                    if !should_run(name) {
                        leaving.push(old.clone());
                    } else if surging < max_surge {
                        candidates.push(name.clone());
                    }
                }
                (Some(_), Some(new)) if !is_available(new) => surging += 1,
                (Some(old), Some(_)) => to_delete.push(old.clone()),
            }
        }

        // A pod on an ineligible node is deleted only once enough others are available.
        to_delete.extend(leaving.into_iter().take(usize::try_from(available - wanted).unwrap_or(0)));

        let surge_left = usize::try_from(max_surge - surging).unwrap_or(0);
        to_create.extend(candidates.into_iter().take(surge_left));
        (to_delete, to_create)
    }
}

/// Chooses the old pods to delete: all unavailable ones, and as many others as `maxUnavailable` allows.
fn pods_to_replace(
    sync: &DaemonSetSync<'_>,
    by_node: &ByNode,
    max_unavailable: i64,
    now: Time,
) -> Vec<Value> {
    let is_available = |pod: &Value| sync.is_available(pod, now);
    let mut unavailable = 0;
    let mut to_delete = Vec::new();
    let mut candidates = Vec::new();
    for pods in by_node.values() {
        match on_node(sync.ds, pods, sync.hash) {
            Some(NodePods { new: Some(new), old: None }) => unavailable += i64::from(!is_available(new)),
            Some(NodePods { new: None, old: Some(old) }) if !is_available(old) => {
                to_delete.push(old.clone());
                unavailable += 1;
            }
            Some(NodePods { new: None, old: Some(old) }) => {
                if unavailable < max_unavailable {
                    candidates.push(old.clone());
                }
            }
            // Too many pods or none: `manage` handles that.
            _ => unavailable += 1,
        }
    }
    to_delete
        .extend(candidates.into_iter().take(usize::try_from(max_unavailable - unavailable).unwrap_or(0)));
    to_delete
}

impl DaemonSetSync<'_> {
    pub(super) fn is_available(&self, pod: &Value, now: Time) -> bool {
        is_pod_available(pod, self.ds["spec"]["minReadySeconds"].int(), now)
    }
}
