//! The ReplicaSet controller (`pkg/controller/replicaset/replica_set.go`), which also handles
//! ReplicationControllers (`pkg/controller/replication/replication_controller.go`).
//!
//! It keeps an upstream weakness: expectations expire after five minutes, so a stalled pod informer causes
//! repeated creates (kubernetes#129795) unless the KEP-5647 gate prevents it.

mod rank;
mod status;
mod tally;

use super::start::ControllerRunner;
use super::{ControllerContext, PodControl, RefManager, pod_from_template};
use crate::constants::{REPLICASET_BURST, WORKERS};
use crate::hashed::Map;
use crate::indexes::{Orphans, controller};
use crate::kinds::{PODS, REPLICASETS, REPLICATIONCONTROLLERS};
use crate::machinery::{
    ApiError, Client, ConsistencyError, ConsistencyStore, Expectations, Lister, Notification, ObjectKey,
    WorkQueue, is_pod_terminating, selector_of, slow_start,
};
use futures_util::future::join_all;
use object::{GroupVersionResource, ObjectExt, Value};
use sim::Instant;
use status::PodCounts;
use std::cell::RefCell;
use std::rc::Rc;
use std::sync::LazyLock;
use tally::Tallies;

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
    /// Whether the status has `terminatingReplicas`.
    reports_terminating: bool,
    /// Since when each status that is not written yet has been out of date.
    postponed: RefCell<Map<ObjectKey, Instant>>,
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
    let replicasets = context.lister(kind.resource);
    let pods = context.lister(&PODS);
    let consistency = context.consistency("StaleControllerConsistencyReplicaSet", &[&replicasets, &pods]);
    // Nearly every cluster needs them, and they are cheaper to fill while the informer stores each pod.
    pods.index::<Tallies>();
    pods.index::<Orphans>();
    let control = PodControl::new(&client, consistency.noting(&PODS));
    let refs = RefManager::new(&client, &PODS, kind.resource, consistency.noting(&PODS));
    let controller = Rc::new(ReplicaSetController {
        client,
        control,
        refs,
        queue: WorkQueue::new(&ctx, kind.queue),
        expectations: Rc::new(context.expectations()),
        consistency,
        reports_terminating: kind.name == REPLICA_SET.name
            && context.gates.enabled("DeploymentReplicaSetTerminatingReplicas"),
        postponed: RefCell::default(),
        replicasets,
        pods,
        context,
        kind,
    });
    let pods = (!controller.context.has_bug("k8s-10147")).then_some(&controller.pods);
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.replicasets, ReplicaSetController::replicaset_changed)
        .on_related_event(&controller.pods, ReplicaSetController::pod_changed)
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
        if self.replicasets.is_empty() {
            return;
        }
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
        if old["metadata"]["resourceVersion"] == new["metadata"]["resourceVersion"] {
            return;
        }
        if new.is_deleting() {
            self.pod_deleted(new);
            if old.labels() != new.labels() {
                self.pod_deleted(old);
            }
            return;
        }
        let owner_changed =
            !controller(old).same(controller(new)) && old.controller_of() != new.controller_of();
        if owner_changed && let Some(key) = self.owner_key(old) {
            self.queue.add(key);
        }
        if !controller(new).is_null() {
            if let Some(rs) = self.replicasets.controller_of(new, self.kind.name) {
                self.queue.add(ObjectKey::of(&rs));
                let wait_s = rs["spec"]["minReadySeconds"].int();
                if wait_s > 0 && !old.is_ready() && new.is_ready() {
                    // One extra second, because the compared timestamps have no fractions.
                    let wait = std::time::Duration::from_secs(wait_s.unsigned_abs() + 1);
                    self.queue.add_after(ObjectKey::of(&rs), wait);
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
        for key in self.replicasets.keys_selecting(pod) {
            self.queue.add(key);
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
            self.postponed.borrow_mut().swap_remove(&key);
            return Ok(());
        };

        let may_act = self.expectations.satisfied(&key, self.context.sim().now()) && !rs.is_deleting();
        let selector = selector_of(&rs)?;
        let desired = usize::try_from(rs["spec"]["replicas"].as_i64().unwrap_or(1)).unwrap_or(0);

        // The pods themselves are needed only to adopt, release or delete some.
        let tallied =
            self.pods.index::<Tallies>().borrow().counts(&rs, &selector, self.context.now()).filter(
                |counts| {
                    !(may_act && counts.active > desired)
                        && self.pods.orphans(rs.namespace(), &selector).is_empty()
                },
            );
        let mut pods = Vec::new();
        let mut terminating = 0;
        if tallied.is_none() {
            let candidates = self.pods.claimable(&rs, &selector);
            let is_leaving = |pod: &&Value| is_pod_terminating(pod) && selector.matches(pod.labels());
            terminating = candidates.iter().filter(is_leaving).count();
            pods = self.refs.claim_active_pods(candidates, &rs, &selector).await?;
        }

        let active = tallied.map_or(pods.len(), |counts| counts.active);
        let change = active.abs_diff(desired).min(REPLICASET_BURST);
        let managed = if !may_act || change == 0 {
            Ok(())
        } else if active < desired {
            self.create_pods(&key, &rs, change).await
        } else {
            self.delete_pods(&key, &rs, &pods, change).await
        };

        let now = self.context.now();
        let counts = tallied.unwrap_or_else(|| PodCounts::of(&rs, &pods, terminating, now));
        let new_status = status::compute(&rs, counts, self.reports_terminating, managed.as_ref().err(), now);
        let updated = self.update_status(&key, &rs, new_status).await?;
        // A failure is returned only now, after the status has recorded it as ReplicaFailure.
        managed.map_err(|failure| failure.error)?;

        // No event marks the end of minReadySeconds, so the ReplicaSet is synced again then.
        let desired = updated["spec"]["replicas"].int();
        let is_waiting = updated["spec"]["minReadySeconds"].int() > 0
            && updated["status"]["readyReplicas"].int() == desired
            && updated["status"]["availableReplicas"].int() != desired;
        if is_waiting {
            let wait_s = updated["spec"]["minReadySeconds"].int().unsigned_abs();
            self.queue.add_after(key, std::time::Duration::from_secs(wait_s));
        }
        Ok(())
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
        let to_delete = rank::pods_to_delete(pods, &related, count, self.context.now());
        let names = to_delete.iter().map(|pod| pod.full_name());
        self.expectations.expect_deletions(key, names, self.context.sim().now());
        let results = join_all(to_delete.iter().map(|pod| self.control.delete(pod))).await;
        let mut first_error = None;
        for (pod, result) in to_delete.iter().zip(results) {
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

    /// Requeues a ReplicaSet whose status has been out of date for less than `limit`, and returns whether it did.
    fn postpone(&self, key: &ObjectKey, limit: std::time::Duration) -> bool {
        let now = self.context.sim().now();
        let mut postponed = self.postponed.borrow_mut();
        let left = limit.saturating_sub(now.since(*postponed.entry(key.clone()).or_insert(now)));
        if left.is_zero() {
            postponed.swap_remove(key);
        } else {
            self.queue.add_after(key.clone(), left);
        }
        !left.is_zero()
    }

    async fn update_status(&self, key: &ObjectKey, rs: &Value, fresh: Value) -> Result<Value, ApiError> {
        if rs["status"] == fresh && rs["status"]["observedGeneration"].int() == rs.generation() {
            self.postponed.borrow_mut().swap_remove(key);
            return Ok(rs.clone());
        }
        if self.context.has_fast_paths() && self.postpone(key, status::may_wait(rs, &fresh)) {
            return Ok(rs.clone().with(&["status"], fresh));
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
