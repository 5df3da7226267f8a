//! Creates and deletes pods so that each eligible node has exactly one
//! (`pkg/controller/daemon/daemon_controller.go`).

use super::placement::{HASH, Placement, pod_for};
use super::rolling::max_surge;
use super::{DaemonSetController, DaemonSetSync, SyncError, oldest_first};
use crate::constants::DAEMONSET_BURST;
use crate::machinery::{ObjectKey, slow_start};
use futures_util::future::join_all;
use object::{ObjectExt, Time, Value};

/// The pods to create and delete.
#[derive(Default)]
struct PodChanges {
    nodes: Vec<String>,
    to_delete: Vec<Value>,
}

impl DaemonSetController {
    /// Creates missing pods and deletes surplus ones.
    pub(super) async fn manage(&self, sync: &DaemonSetSync<'_>) -> Result<(), SyncError> {
        let open = self.open_nodes(sync).await?;
        let now = self.context.now();
        let mut plan = PodChanges::default();
        for (node, placement) in &open.nodes {
            self.plan_node(sync, (node, *placement), open.by_node.get(&**node), now, &mut plan);
        }
        // An unscheduled pod for a deleted node will never be bound, and no other controller deletes it.
        let elsewhere = open.by_node.iter().filter(|(name, _)| !open.nodes.contains_key(name.as_str()));
        let waiting = elsewhere.flat_map(|(_, pods)| pods).filter(|pod| pod.node_name().is_empty());
        if !self.context.has_bug("k8s-71349") {
            plan.to_delete.extend(waiting.cloned());
        }
        self.sync_nodes(sync, &plan.to_delete, &plan.nodes).await
    }

    fn plan_node(
        &self,
        sync: &DaemonSetSync<'_>,
        (node, placement): (&str, Placement),
        pods: Option<&Vec<Value>>,
        now: Time,
        plan: &mut PodChanges,
    ) {
        let staying = |pod: &&Value| !pod.is_deleting();
        match pods {
            None if placement.should_run => plan.nodes.push(node.to_owned()),
            Some(pods) if !placement.may_stay => plan.to_delete.extend(pods.iter().filter(staying).cloned()),
            None => {}
            Some(pods) => {
                let mut running = Vec::new();
                for pod in pods.iter().filter(staying) {
                    match pod.phase() {
                        "Failed"
                            if !self.context.has_bug("k8s-65240") && self.waits_to_delete(sync, node) => {}
                        "Failed" | "Succeeded" => plan.to_delete.push(pod.clone()),
                        _ => running.push(pod.clone()),
                    }
                }
                oldest_first(&mut running);
                if max_surge(sync.ds, 1) == 0 {
                    plan.to_delete.extend(running.into_iter().skip(1));
                } else if running.is_empty() {
                    if placement.should_run {
                        plan.nodes.push(node.to_owned());
                    }
                } else {
                    prune_surge(sync, &running, now, &mut plan.to_delete);
                }
            }
        }
    }

    /// Returns whether deleting a node's failed pod must wait, to avoid a hot loop with the kubelet.
    fn waits_to_delete(&self, sync: &DaemonSetSync<'_>, node: &str) -> bool {
        let generation = sync.ds["status"]["observedGeneration"].int();
        let key = format!("{}/{generation}/{node}", sync.ds.uid());
        let now = self.context.sim().now();
        match self.failed_pods.holding(&key, now) {
            Some(wait) => {
                self.queue.add_after(ObjectKey::of(sync.ds), wait);
                true
            }
            None => {
                self.failed_pods.note(&key, now);
                false
            }
        }
    }

    /// Creates and deletes pods, up to the burst limit.
    pub(super) async fn sync_nodes(
        &self,
        sync: &DaemonSetSync<'_>,
        to_delete: &[Value],
        nodes: &[String],
    ) -> Result<(), SyncError> {
        let key = ObjectKey::of(sync.ds);
        let to_delete = &to_delete[..to_delete.len().min(DAEMONSET_BURST)];
        let count = nodes.len().min(DAEMONSET_BURST);
        let now = self.context.sim().now();
        self.expectations.set_expectations(&key, count as i64, to_delete.len() as i64, now);
        let (successes, mut first_error) = slow_start(count, |i| async move {
            match self.control.create(&pod_for(sync.ds, &nodes[i], sync.hash), sync.ds).await {
                // A terminating namespace rejects creates; that is not an error.
                Err(error) if error.is_namespace_terminating() => Ok(()),
                Err(error) if error.code() == 504 && self.context.has_bug("k8s-72155") => Ok(()),
                other => other.map(|_| ()),
            }
        })
        .await;
        // Skipped and failed creates will never be observed.
        for _ in successes..count {
            self.expectations.creation_observed(&key);
        }
        let results = join_all(to_delete.iter().map(|pod| self.control.delete(pod))).await;
        for error in results.into_iter().filter_map(Result::err) {
            self.expectations.deletion_observed(&key);
            if !error.is_not_found() {
                first_error.get_or_insert(error);
            }
        }
        first_error.map_or(Ok(()), |error| Err(error.into()))
    }
}

/// During a surge, a node keeps its oldest new pod and its oldest old pod. The old one is deleted when it is
/// no longer ready or the new one is available.
fn prune_surge(sync: &DaemonSetSync<'_>, running: &[Value], now: Time, to_delete: &mut Vec<Value>) {
    let (new, old): (Vec<&Value>, Vec<&Value>) =
        running.iter().partition(|pod| pod.label(HASH) == Some(sync.hash));
    to_delete.extend(new.iter().skip(1).chain(old.iter().skip(1)).map(|pod| (*pod).clone()));
    if let (Some(new), Some(old)) = (new.first(), old.first())
        && (!old.is_ready() || sync.is_available(new, now))
    {
        to_delete.push((*old).clone());
    }
}
