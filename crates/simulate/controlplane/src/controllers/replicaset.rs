//! The ReplicaSet controller (`pkg/controller/replicaset/replica_set.go`), which also handles
//! ReplicationControllers (`pkg/controller/replication/replication_controller.go`).
//!
//! It keeps an upstream weakness: expectations expire after five minutes, so a stalled pod informer causes
//! repeated creates (kubernetes#129795) unless the KEP-5647 gate prevents it.

mod rank;
mod status;

use super::start::ControllerRunner;
use super::{ControllerContext, PodControl, RefManager, pod_from_template};
use crate::constants::{REPLICASET_BURST, WORKERS};
use crate::kinds::{PODS, REPLICASETS, REPLICATIONCONTROLLERS};
use crate::machinery::{
    ApiError, Client, ConsistencyError, ConsistencyStore, Expectations, Lister, Notification, ObjectKey,
    WorkQueue, selector_of, slow_start,
};
use futures_util::future::join_all;
use object::{GroupVersionResource, ObjectExt, Value};
use std::cmp::Ordering;
use std::rc::Rc;
use std::sync::LazyLock;

/// Why a sync failed. The key is requeued with backoff.
#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Stale(#[from] ConsistencyError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("{0}")]
    Selector(#[from] object::SelectorError),
}

/// ReplicaSet or ReplicationController.
struct ReplicaKind {
    name: &'static str,
    resource: &'static LazyLock<GroupVersionResource>,
    agent: &'static str,
    queue: &'static str,
}

const REPLICA_SET: ReplicaKind = ReplicaKind {
    name: "ReplicaSet",
    resource: &REPLICASETS,
    agent: "replicaset-controller",
    queue: "replicaset",
};
const REPLICATION_CONTROLLER: ReplicaKind = ReplicaKind {
    name: "ReplicationController",
    resource: &REPLICATIONCONTROLLERS,
    agent: "replication-controller",
    queue: "replicationmanager",
};

struct ReplicaSetController {
    kind: ReplicaKind,
    context: ControllerContext,
    client: Rc<Client>,
    control: PodControl,
    refs: RefManager,
    replicasets: Lister,
    pods: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    expectations: Rc<Expectations>,
    consistency: Rc<ConsistencyStore>,
}

/// Runs the controller of ReplicaSets.
pub(super) async fn run(context: ControllerContext) {
    run_for(context, REPLICA_SET).await;
}

/// Runs the controller of ReplicationControllers.
pub(super) async fn run_replication(context: ControllerContext) {
    run_for(context, REPLICATION_CONTROLLER).await;
}

async fn run_for(context: ControllerContext, kind: ReplicaKind) {
    let ctx = context.sim().clone();
    let client = context.client(kind.agent);
    let (replicasets, pods) = (context.lister(kind.resource), context.lister(&PODS));
    let consistency = context.consistency("StaleControllerConsistencyReplicaSet", &[&replicasets, &pods]);
    let control = PodControl::new(&client, consistency.noting(&PODS));
    let refs = RefManager::new(&client, &PODS, kind.resource, consistency.noting(&PODS));
    let controller = Rc::new(ReplicaSetController {
        client,
        control,
        refs,
        queue: WorkQueue::new(&ctx, kind.queue),
        expectations: Rc::new(context.expectations()),
        consistency,
        replicasets,
        pods,
        context,
        kind,
    });
    let pods = (!controller.context.has_bug("k8s-10147")).then_some(&controller.pods);
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.replicasets, ReplicaSetController::replicaset_changed)
        .on_event(&controller.pods, ReplicaSetController::pod_changed)
        .wait_for_caches([&controller.replicasets].into_iter().chain(pods))
        .await
        .workers(&controller.queue, WORKERS, ReplicaSetController::sync)
        .run_forever()
        .await;
}

impl ReplicaSetController {
    // ----- handlers -----

    fn replicaset_changed(&self, notification: &Notification) {
        match notification {
            Notification::Update(old, new) if old.uid() != new.uid() => {
                // Recreated under the same name: the old object's expectations must not block the new one
                // (kubernetes#69376).
                self.replicaset_deleted(old);
                self.queue.add(ObjectKey::of(new));
            }
            Notification::Delete(old) => {
                self.replicaset_deleted(old);
            }
            other => self.queue.add(ObjectKey::of(other.object())),
        }
    }

    fn replicaset_deleted(&self, old: &Value) {
        let key = ObjectKey::of(old);
        if !self.context.has_bug("k8s-69376") {
            self.expectations.forget(&key);
        }
        self.consistency.clear(&key, old.uid());
        self.queue.add(key);
    }

    fn pod_changed(&self, notification: &Notification) {
        match notification {
            // After a restart, a pod may already be terminating when it is first observed.
            Notification::Add(pod) if pod.is_deleting() => self.pod_deleted(pod),
            Notification::Add(pod) => match self.owner_key(pod) {
                Some(key) => {
                    self.expectations.creation_observed(&key);
                    self.queue.add(key);
                }
                None if pod.controller_of().is_none() => self.enqueue_matching(pod),
                None => {}
            },
            Notification::Update(old, new) => self.pod_updated(old, new),
            Notification::Delete(pod) => self.pod_deleted(pod),
        }
    }

    fn pod_updated(&self, old: &Value, new: &Value) {
        if old.revision() == new.revision() {
            return;
        }
        if new.is_deleting() {
            self.pod_deleted(new);
            if old.labels() != new.labels() {
                self.pod_deleted(old);
            }
            return;
        }
        let owner_changed = old.controller_of() != new.controller_of();
        if owner_changed && let Some(key) = self.owner_key(old) {
            self.queue.add(key);
        }
        if new.controller_of().is_some() {
            if let Some(key) = self.owner_key(new) {
                self.queue.add(key.clone());
                let became_ready =
                    !crate::machinery::is_pod_ready(old) && crate::machinery::is_pod_ready(new);
                let wait_s =
                    self.replicasets.get_key(&key).map_or(0, |rs| rs["spec"]["minReadySeconds"].int());
                if became_ready && wait_s > 0 {
                    // One extra second, because the compared timestamps have no fractions.
                    self.queue.add_after(key, std::time::Duration::from_secs(wait_s.unsigned_abs() + 1));
                }
            }
        } else if owner_changed || old.labels() != new.labels() {
            self.enqueue_matching(new);
        }
    }

    fn pod_deleted(&self, pod: &Value) {
        if let Some(key) = self.owner_key(pod) {
            self.expectations.named_deletion_observed(&key, &pod.full_name());
            self.queue.add(key);
        }
    }

    fn owner_key(&self, pod: &Value) -> Option<ObjectKey> {
        self.replicasets.controller_of(pod, self.kind.name).map(|owner| ObjectKey::of(&owner))
    }

    fn enqueue_matching(&self, pod: &Value) {
        for rs in self.replicasets.selecting(pod) {
            self.queue.add(ObjectKey::of(&rs));
        }
    }

    // ----- sync -----

    async fn sync(&self, key: ObjectKey) -> Result<(), SyncError> {
        if let Err(stale) = self.consistency.ensure_ready(&key) {
            self.context.count("replicaset_controller_stale_sync_skips_total");
            return Ok(self.context.defer_stale_sync(&self.queue, key, stale)?);
        }
        let Some(rs) = self.replicasets.get_key(&key) else {
            self.expectations.forget(&key);
            self.consistency.clear(&key, "");
            return Ok(());
        };
        let needs_sync = self.expectations.satisfied(&key, self.context.sim().now());
        let selector = selector_of(&rs)?;
        let candidates = self.pods.owned_or_orphaned(&rs);
        let terminating = candidates
            .iter()
            .filter(|pod| status::is_terminating(pod) && selector.matches(pod.labels()))
            .count();
        let pods = self.refs.claim_active_pods(candidates, &rs, &selector).await?;
        let managed = if needs_sync && !rs.is_deleting() {
            self.manage_replicas(&key, &rs, &pods).await
        } else {
            Ok(())
        };
        let now = self.context.now();
        let tells_terminating = self.kind.name == REPLICA_SET.name
            && self.context.gates.enabled("DeploymentReplicaSetTerminatingReplicas");
        let terminating = tells_terminating.then_some(terminating);
        let fresh = status::compute(&rs, &pods, terminating, managed.as_ref().err(), now);
        let updated = self.update_status(&key, &rs, fresh).await?;
        managed.map_err(|failure| failure.error)?;
        let wanted = updated["spec"]["replicas"].int();
        let is_waiting = updated["spec"]["minReadySeconds"].int() > 0
            && updated["status"]["readyReplicas"].int() == wanted
            && updated["status"]["availableReplicas"].int() != wanted;
        if is_waiting {
            let wait_s = updated["spec"]["minReadySeconds"].int().unsigned_abs();
            self.queue.add_after(key, std::time::Duration::from_secs(wait_s));
        }
        Ok(())
    }

    async fn manage_replicas(
        &self,
        key: &ObjectKey,
        rs: &Value,
        pods: &[Value],
    ) -> Result<(), status::ReplicaFailure> {
        let wanted = usize::try_from(rs["spec"]["replicas"].as_i64().unwrap_or(1)).unwrap_or(0);
        match pods.len().cmp(&wanted) {
            Ordering::Less => self.create_pods(key, rs, (wanted - pods.len()).min(REPLICASET_BURST)).await,
            Ordering::Greater => {
                self.delete_pods(key, rs, pods, (pods.len() - wanted).min(REPLICASET_BURST)).await
            }
            Ordering::Equal => Ok(()),
        }
    }

    async fn create_pods(
        &self,
        key: &ObjectKey,
        rs: &Value,
        count: usize,
    ) -> Result<(), status::ReplicaFailure> {
        self.expectations.expect_creations(key, count as i64, self.context.sim().now());
        let pod = pod_from_template(&rs["spec"]["template"], rs);
        let (successes, error) = slow_start(count, |_| async {
            match self.control.create(&pod, rs).await {
                // A terminating namespace rejects creates; that is not an error.
                Err(error) if error.is_namespace_terminating() => Ok(()),
                Err(error) if error.code() == 504 && self.context.has_bug("k8s-67662") => Ok(()),
                other => other.map(|_| ()),
            }
        })
        .await;
        // Skipped and failed creates will never be observed.
        for _ in successes..count {
            self.expectations.creation_observed(key);
        }
        error.map_or(Ok(()), |error| Err(status::ReplicaFailure { creating: true, error }))
    }

    async fn delete_pods(
        &self,
        key: &ObjectKey,
        rs: &Value,
        pods: &[Value],
        count: usize,
    ) -> Result<(), status::ReplicaFailure> {
        let related = self.related_pods(rs);
        let doomed = rank::pods_to_delete(pods, &related, count, self.context.now());
        let names = doomed.iter().map(|pod| pod.full_name());
        self.expectations.expect_deletions(key, names, self.context.sim().now());
        let results = join_all(doomed.iter().map(|pod| self.control.delete(pod))).await;
        let mut first_error = None;
        for (pod, result) in doomed.iter().zip(results) {
            if let Err(error) = result {
                // A failed delete will never be observed. NotFound is not a failure.
                self.expectations.named_deletion_observed(key, &pod.full_name());
                if !error.is_not_found() {
                    first_error.get_or_insert(error);
                }
            }
        }
        first_error.map_or(Ok(()), |error| Err(status::ReplicaFailure { creating: false, error }))
    }

    /// Returns the pods of all ReplicaSets with the same owner, which count when ranking pods by node.
    fn related_pods(&self, rs: &Value) -> Vec<Value> {
        let Some(owner) = rs.controller_of() else { return self.pods.controlled_by(rs.uid()) };
        let siblings = self.replicasets.controlled_by(owner.uid);
        siblings.iter().flat_map(|sibling| self.pods.controlled_by(sibling.uid())).collect()
    }

    async fn update_status(&self, key: &ObjectKey, rs: &Value, fresh: Value) -> Result<Value, ApiError> {
        if rs["status"] == fresh && rs["status"]["observedGeneration"].int() == rs.generation() {
            return Ok(rs.clone());
        }
        let mut next = rs.clone();
        for attempt in 0..2 {
            next.set(&["status"], &fresh);
            next.set(&["status", "observedGeneration"], next.generation());
            match self.client.update_status(self.kind.resource, &next).await {
                Ok(updated) => {
                    self.consistency.wrote_at(
                        key,
                        updated.uid(),
                        &self.kind.resource.group_resource(),
                        updated.revision(),
                    );
                    return Ok(updated);
                }
                Err(error) if attempt == 1 => return Err(error),
                Err(_) => next = self.client.get(self.kind.resource, rs.namespace(), rs.name()).await?,
            }
        }
        unreachable!("the second attempt returns")
    }
}
