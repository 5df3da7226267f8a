//! The DaemonSet controller (`pkg/controller/daemon`).
//!
//! It keeps an upstream weakness: expectations expire after five minutes, so a stalled pod informer causes a
//! second pod on a node (kubernetes#134937) unless the KEP-5647 gate prevents it.

mod backoff;
mod history;
mod manage;
mod placement;
mod rolling;
mod survey;

pub(crate) use placement::daemon_pod;

use super::start::{ControllerRunner, concerns_only_others};
use super::{ControllerContext, PodControl, RefManager};
use crate::constants::DAEMONSET_WORKERS;
use crate::hashed::Map;
use crate::indexes::Group;
use crate::kinds::{DAEMONSETS, NODES, PODS, REVISIONS};
use crate::machinery::{
    ApiError, Client, ConsistencyError, ConsistencyStore, Expectations, Lister, Notification, ObjectKey,
    WorkQueue,
};
use backoff::FailedPodBackoff;
use object::{ObjectExt, OrderBy, Selector, Value, value};
use placement::{is_updated, placement};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use survey::{AllNodes, Survey};

/// Why a sync failed. The key is requeued with backoff.
#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Stale(#[from] ConsistencyError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("the collision count is not the one we knew")]
    StaleCollisionCount,
}

/// Pods by the node that they are bound to or target.
type ByNode = BTreeMap<String, Vec<Value>>;

/// What one sync works on.
struct DaemonSetSync<'a> {
    ds: &'a Value,
    selector: &'a Selector,
    nodes: &'a Group,
    /// The hash of the current template.
    hash: &'a str,
}

struct DaemonSetController {
    context: ControllerContext,
    client: Rc<Client>,
    control: PodControl,
    refs: RefManager,
    revision_refs: RefManager,
    sets: Lister,
    pods: Lister,
    nodes: Lister,
    revisions: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    node_queue: Rc<WorkQueue<ObjectKey>>,
    expectations: Expectations,
    failed_pods: FailedPodBackoff,
    surveys: RefCell<Map<ObjectKey, Survey>>,
    consistency: Rc<ConsistencyStore>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let client = context.client("daemon-set-controller");
    let sets = context.lister(&DAEMONSETS);
    let pods = context.lister(&PODS);
    let consistency = context.consistency("StaleControllerConsistencyDaemonSet", &[&sets, &pods]);
    let controller = Rc::new(DaemonSetController {
        control: PodControl::new(&client, consistency.noting(&PODS)),
        refs: RefManager::new(&client, &PODS, &DAEMONSETS, consistency.noting(&PODS)),
        revision_refs: RefManager::new(&client, &REVISIONS, &DAEMONSETS, |_, _| {}),
        nodes: context.lister(&NODES),
        revisions: context.lister(&REVISIONS),
        queue: WorkQueue::new(&ctx, "daemonset"),
        node_queue: WorkQueue::new(&ctx, "daemonset-node-updates"),
        expectations: context.expectations(),
        failed_pods: FailedPodBackoff::default(),
        surveys: RefCell::default(),
        client,
        sets,
        pods,
        consistency,
        context,
    });
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.sets, DaemonSetController::set_changed)
        .on_event(&controller.revisions, DaemonSetController::revision_changed)
        .on_related_event(&controller.pods, DaemonSetController::pod_changed)
        .on_related_event(&controller.nodes, DaemonSetController::node_changed)
        .wait_for_caches([&controller.sets, &controller.revisions, &controller.pods, &controller.nodes])
        .await
        .workers(&controller.queue, DAEMONSET_WORKERS, DaemonSetController::sync)
        .workers(&controller.node_queue, DAEMONSET_WORKERS, async |controller, key| {
            controller.sync_node(&key.name);
            Ok::<_, SyncError>(())
        })
        .run_forever()
        .await;
}

/// Orders pods: those on a node first, then by age and name.
fn oldest_first(pods: &mut [Value]) {
    pods.order_by(|a, b| {
        let key = |pod: &Value| {
            let is_waiting = pod.node_name().is_empty();
            (is_waiting, pod["metadata"]["creationTimestamp"].str().to_owned(), pod.name().to_owned())
        };
        key(a).cmp(&key(b))
    });
}

impl DaemonSetController {
    // ----- handlers -----

    fn set_changed(&self, notification: &Notification) {
        match notification {
            Notification::Update(old, new) if old.uid() != new.uid() => self.set_deleted(old),
            Notification::Delete(old) => self.set_deleted(old),
            other => self.queue.add(ObjectKey::of(other.object())),
        }
    }

    fn set_deleted(&self, old: &Value) {
        let key = ObjectKey::of(old);
        self.consistency.clear(&key, old.uid());
        self.expectations.forget(&key);
        self.queue.add(key);
    }

    fn revision_changed(&self, notification: &Notification) {
        match notification {
            Notification::Add(revision) if revision.controller_of().is_none() => {
                self.enqueue_matching(revision);
            }
            Notification::Add(_) => {}
            Notification::Delete(revision) => self.enqueue_owner(revision),
            Notification::Update(old, new) => self.owned_updated(old, new),
        }
    }

    fn pod_changed(&self, notification: &Notification) {
        if self.sets.is_empty() || concerns_only_others(notification, "DaemonSet") {
            return;
        }
        match notification {
            // After a restart, a pod may already be terminating when it is first observed.
            Notification::Add(pod) if pod.is_deleting() => self.pod_deleted(pod),
            Notification::Add(pod) if pod.controller_of().is_none() => self.enqueue_matching(pod),
            Notification::Add(pod) => {
                if let Some(ds) = self.owner_of(pod) {
                    let key = ObjectKey::of(&ds);
                    self.expectations.creation_observed(&key);
                    self.queue.add(key);
                }
            }
            Notification::Delete(pod) => self.pod_deleted(pod),
            Notification::Update(old, new) if old.revision() == new.revision() => {}
            Notification::Update(_, new) if new.is_deleting() => self.pod_deleted(new),
            Notification::Update(old, new) => {
                self.owned_updated(old, new);
                self.check_availability_later(old, new);
            }
        }
    }

    /// Enqueues the old and new owners of a changed object.
    fn owned_updated(&self, old: &Value, new: &Value) {
        if old.revision() == new.revision() {
            return;
        }
        let owner_changed = old.controller_of() != new.controller_of();
        if owner_changed {
            self.enqueue_owner(old);
        }
        if new.controller_of().is_some() {
            self.enqueue_owner(new);
        } else if owner_changed || old.labels() != new.labels() {
            self.enqueue_matching(new);
        }
    }

    fn check_availability_later(&self, old: &Value, new: &Value) {
        let Some(ds) = self.owner_of(new) else { return };
        let wait_s = ds["spec"]["minReadySeconds"].int().unsigned_abs();
        if !old.is_ready() && new.is_ready() && wait_s > 0 {
            // One extra second, because the compared timestamps have no fractions.
            self.queue.add_after(ObjectKey::of(&ds), Duration::from_secs(wait_s + 1));
        }
    }

    fn pod_deleted(&self, pod: &Value) {
        if let Some(ds) = self.owner_of(pod) {
            let key = ObjectKey::of(&ds);
            self.expectations.deletion_observed(&key);
            self.queue.add(key);
        }
    }

    fn node_changed(&self, notification: &Notification) {
        let matters = match notification {
            Notification::Add(_) => true,
            Notification::Update(old, new) => {
                old.labels() != new.labels() || old["spec"]["taints"] != new["spec"]["taints"]
            }
            Notification::Delete(_) => false,
        };
        if matters {
            self.node_queue.add(ObjectKey::of(notification.object()));
        }
    }

    fn owner_of(&self, object: &Value) -> Option<Value> {
        self.sets.controller_of(object, "DaemonSet")
    }

    fn enqueue_owner(&self, object: &Value) {
        if let Some(ds) = self.owner_of(object) {
            self.queue.add(ObjectKey::of(&ds));
        }
    }

    fn enqueue_matching(&self, object: &Value) {
        for key in self.sets.keys_selecting(object) {
            self.queue.add(key);
        }
    }

    /// Enqueues the DaemonSets affected by a node change.
    fn sync_node(&self, name: &str) {
        let Some(node) = self.nodes.get("", name).filter(|_| !self.sets.is_empty()) else { return };
        let mut pods = self.pods.on_node(name);
        pods.retain(|pod| pod.controller_of().is_some_and(|owner| owner.kind == "DaemonSet"));
        for ds in self.sets.list() {
            let placement = placement(&ds, &node);
            let is_owned = |pod: &Value| {
                pod.namespace() == ds.namespace() && crate::indexes::controller(pod)["name"] == ds.name()
            };
            let has_pod = pods.iter().any(is_owned);
            let is_misplaced = ds["status"]["numberMisscheduled"].int() > 0;
            if has_pod && (!placement.may_stay || is_misplaced) || !has_pod && placement.should_run {
                self.queue.add(ObjectKey::of(&ds));
            }
        }
    }

    // ----- sync -----

    async fn sync(&self, key: ObjectKey) -> Result<(), SyncError> {
        if let Err(stale) = self.consistency.ensure_ready(&key) {
            self.context.count("daemonset_controller_stale_sync_skips_total");
            return Ok(self.context.defer_stale_sync(&self.queue, key, stale)?);
        }
        let Some(ds) = self.sets.get_key(&key) else {
            self.expectations.forget(&key);
            self.consistency.clear(&key, "");
            self.surveys.borrow_mut().swap_remove(&key);
            return Ok(());
        };
        let nodes = self.nodes.grouped::<AllNodes>("");
        // A retry cannot fix an invalid selector.
        let Ok(selector) = Selector::from_label_selector(&ds["spec"]["selector"]) else { return Ok(()) };
        // It is uncertain which pods a terminating DaemonSet still owns, so its status is left unchanged.
        if selector.is_everything() || ds.is_deleting() {
            return Ok(());
        }
        let history = self.history(&ds, &selector).await?;
        let hash = history.hash();
        let sync = DaemonSetSync { ds: &ds, selector: &selector, nodes: &nodes, hash: &hash };
        if !self.expectations.satisfied(&key, self.context.sim().now()) {
            return self.update_status(&sync, false).await;
        }
        let updated = self.update(&sync, &key, &history).await;
        let shown = self.update_status(&sync, true).await;
        updated.and(shown)
    }

    async fn update(
        &self,
        sync: &DaemonSetSync<'_>,
        key: &ObjectKey,
        history: &history::History,
    ) -> Result<(), SyncError> {
        self.manage(sync).await?;
        let is_rolling = sync.ds["spec"]["updateStrategy"]["type"] == "RollingUpdate";
        if is_rolling && self.expectations.satisfied(key, self.context.sim().now()) {
            self.roll(sync).await?;
        }
        self.truncate_history(sync, history).await
    }

    async fn pods_of(&self, ds: &Value, selector: &Selector) -> Result<Vec<Value>, ApiError> {
        self.refs.claim(self.pods.claimable(ds, selector), ds, selector).await
    }

    async fn update_status(&self, sync: &DaemonSetSync<'_>, observed: bool) -> Result<(), SyncError> {
        let mut open = self.open_nodes(sync).await?;
        let now = self.context.now();
        let [mut desired, mut current, mut ready, mut available] = [open.serving; 4];
        let mut misplaced = 0;
        let mut updated = open.updated;
        for (name, placement) in &open.nodes {
            let pods = open.by_node.get_mut(&**name);
            if !placement.should_run {
                misplaced += i64::from(pods.is_some());
                continue;
            }
            desired += 1;
            let Some(pods) = pods else { continue };
            current += 1;
            oldest_first(pods);
            let pod = &pods[0];
            ready += i64::from(pod.is_ready());
            available += i64::from(sync.is_available(pod, now));
            updated += i64::from(is_updated(pod, sync.ds, sync.hash));
        }
        let mut numbers = value!({
            "desiredNumberScheduled": desired, "currentNumberScheduled": current, "numberMisscheduled": misplaced,
            "numberReady": ready,
        });
        numbers.set_or_omit(&["updatedNumberScheduled"], updated);
        numbers.set_or_omit(&["numberAvailable"], available);
        numbers.set_or_omit(&["numberUnavailable"], desired - available);
        self.write_status(sync.ds, &numbers, observed).await?;
        let wait_s = sync.ds["spec"]["minReadySeconds"].int().unsigned_abs();
        if wait_s > 0 && ready != available {
            self.queue.add_after(ObjectKey::of(sync.ds), Duration::from_secs(wait_s));
        }
        Ok(())
    }

    async fn write_status(&self, ds: &Value, numbers: &Value, observed: bool) -> Result<(), ApiError> {
        let is_shown = NUMBERS.iter().all(|field| ds["status"][*field].int() == numbers[*field].int());
        if is_shown && ds["status"]["observedGeneration"].int() >= ds.generation() {
            return Ok(());
        }
        let mut next = ds.clone();
        for attempt in 0..2 {
            let status = next.slot(&["status"]);
            for field in NUMBERS {
                match numbers.get(field) {
                    Some(number) => status.set(&[field], number),
                    None => drop(status.remove(&[field])),
                }
            }
            if observed {
                status.set(&["observedGeneration"], ds.generation());
            }
            match self.client.update_status(&DAEMONSETS, &next).await {
                Ok(updated) => {
                    self.consistency.noting(&DAEMONSETS)(&updated, updated.revision());
                    return Ok(());
                }
                Err(error) if attempt == 1 => return Err(error),
                Err(_) => next = self.client.get(&DAEMONSETS, ds.namespace(), ds.name()).await?,
            }
        }
        unreachable!("the second attempt returns")
    }
}

/// The numeric fields of the status.
const NUMBERS: [&str; 7] = [
    "desiredNumberScheduled",
    "currentNumberScheduled",
    "numberMisscheduled",
    "numberReady",
    "updatedNumberScheduled",
    "numberAvailable",
    "numberUnavailable",
];
