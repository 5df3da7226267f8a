//! The EndpointSlice controller (`pkg/controller/endpointslice`, `k8s.io/endpointslice`).

mod reconcile;
mod tracker;

use super::ControllerContext;
use super::backends::{BATCH_PERIOD, Backends, endpoint_changed};
use super::start::ControllerRunner;
use crate::constants::{
    ENDPOINTSLICE_BACKOFF_MAX, ENDPOINTSLICE_BACKOFF_MIN, ENDPOINTSLICE_RETRIES_MAX, WORKERS,
};
use crate::hashed::Map;
use crate::indexes::Grouping;
use crate::kinds::{ENDPOINTSLICES, NODES, PODS, SERVICES};
use crate::machinery::{
    ApiError, Client, DeleteOptions, Lister, Notification, ObjectKey, StoreIndex, WorkQueue,
};
use object::{ObjectExt, Selector, Value};
use reconcile::SliceChanges;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use tracker::SliceTracker;

/// The value of the managed-by label on this controller's slices.
const MANAGED_BY: &str = "endpointslice-controller.k8s.io";
const SERVICE_LABEL: &str = "kubernetes.io/service-name";
const MANAGER_LABEL: &str = "endpointslice.kubernetes.io/managed-by";
const ZONE: &str = "topology.kubernetes.io/zone";

/// This controller's slices by the namespace and name of their Service.
struct ByService;

impl Grouping for ByService {
    fn group_of(slice: &Value) -> Option<impl AsRef<str>> {
        let service =
            slice.label(SERVICE_LABEL).filter(|_| slice.label(MANAGER_LABEL) == Some(MANAGED_BY))?;
        Some([slice.namespace(), service].join("/"))
    }
}

/// How often the zone of a node has changed, which includes the arrival and departure of nodes.
#[derive(Default)]
struct ZoneChanges(u64);

impl StoreIndex for ZoneChanges {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        self.0 += u64::from(old.and_then(|node| node.label(ZONE)) != new.and_then(|node| node.label(ZONE)));
    }
}

#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The cache does not show yet what this controller wrote (kubernetes#93374).
    #[error("the EndpointSlice cache is out of date")]
    Stale,
}

struct EndpointSliceController {
    context: ControllerContext,
    client: Rc<Client>,
    services: Lister,
    pods: Lister,
    nodes: Lister,
    slices: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    tracker: SliceTracker,
    backends: RefCell<Map<ObjectKey, Backends>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let queue =
        WorkQueue::with_backoff(&ctx, "endpointslice", ENDPOINTSLICE_BACKOFF_MIN, ENDPOINTSLICE_BACKOFF_MAX);
    let controller = Rc::new(EndpointSliceController {
        client: context.client("endpointslice-controller"),
        services: context.lister(&SERVICES),
        pods: context.lister(&PODS),
        nodes: context.lister(&NODES),
        slices: context.lister(&ENDPOINTSLICES),
        queue,
        tracker: SliceTracker::default(),
        backends: RefCell::default(),
        context,
    });
    let listers = [&controller.services, &controller.pods, &controller.nodes, &controller.slices];
    let awaited = if controller.context.has_bug("k8s-94086") { 2 } else { listers.len() };
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.services, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .on_related_event(&controller.pods, EndpointSliceController::pod_changed)
        .on_event(&controller.slices, EndpointSliceController::slice_changed)
        .on_related_event(&controller.nodes, EndpointSliceController::node_changed)
        .wait_for_caches(listers.into_iter().take(awaited))
        .await;
    for _ in 0..WORKERS {
        ctx.spawn("worker", controller.clone().work());
    }
    std::future::pending::<()>().await;
}

impl EndpointSliceController {
    async fn work(self: Rc<Self>) {
        loop {
            let key = self.queue.get().await;
            match self.sync(&key).await {
                Ok(()) => self.queue.forget(&key),
                Err(error) if self.queue.requeues(&key) < ENDPOINTSLICE_RETRIES_MAX => {
                    self.context.sim().trace("sync-failed", "endpointslice", || format!("{key}: {error}"));
                    self.queue.add_rate_limited(key.clone());
                }
                Err(_) => self.queue.forget(&key),
            }
            self.queue.done(&key);
        }
    }

    // ----- handlers -----

    fn pod_changed(&self, notification: &Notification) {
        if self.services.is_empty() {
            return;
        }
        match notification {
            Notification::Update(old, new) => {
                let labels_changed = old.labels() != new.labels();
                if !labels_changed && !endpoint_changed(old, new) {
                    return;
                }
                let serves = old.is_ready() || new.is_ready();
                self.enqueue_services_of(new, serves);
                if labels_changed || new["status"]["podIP"].is_empty() {
                    self.enqueue_services_of(old, serves);
                }
            }
            Notification::Add(pod) | Notification::Delete(pod) => {
                self.enqueue_services_of(pod, pod.is_ready())
            }
        }
    }

    /// `serves` is whether the pod is ready, or was before the event.
    fn enqueue_services_of(&self, pod: &Value, serves: bool) {
        // A pod without an IP address is in no slice.
        if self.context.has_fast_paths() && pod["status"]["podIP"].is_empty() {
            return;
        }
        for key in self.services.keys_selecting(pod) {
            let publishes = |service: Value| service["spec"]["publishNotReadyAddresses"].bool();
            let may_wait = self.context.has_fast_paths()
                && !serves
                && !self.services.get_key(&key).is_some_and(publishes);
            self.queue.add_after(key, if may_wait { BATCH_PERIOD } else { Duration::ZERO });
        }
    }

    fn slice_changed(&self, notification: &Notification) {
        let slice = notification.object();
        if slice.label(MANAGER_LABEL) != Some(MANAGED_BY) {
            return;
        }
        let Some(service) = slice.label(SERVICE_LABEL) else { return };
        let key = ObjectKey::new(slice.namespace(), service);
        let needs_sync = match notification {
            Notification::Add(slice) => self.tracker.is_newer(slice),
            Notification::Update(_, slice) => self.tracker.is_newer(slice) || slice.is_deleting(),
            // A slice that something else deleted must be recreated.
            Notification::Delete(slice) => !self.tracker.forget(slice),
        };
        if needs_sync {
            self.queue.add(key);
        }
    }

    /// Endpoints contain the zone of their node.
    fn node_changed(&self, notification: &Notification) {
        let node = notification.object();
        let matters = match notification {
            Notification::Update(old, new) => old.label(ZONE) != new.label(ZONE),
            Notification::Add(_) | Notification::Delete(_) => true,
        };
        if matters && !self.services.is_empty() {
            for pod in self.pods.on_node(node.name()) {
                self.enqueue_services_of(&pod, true);
            }
        }
    }

    // ----- sync -----

    async fn sync(&self, key: &ObjectKey) -> Result<(), SyncError> {
        let Some(service) = self.services.get_key(key) else {
            self.backends.borrow_mut().swap_remove(key);
            self.tracker.forget_service(key);
            return Ok(());
        };
        let selector = &service["spec"]["selector"];
        if service["spec"]["type"] == "ExternalName" || selector.is_empty() {
            return Ok(());
        }
        let slices = self.slices.grouped::<ByService>(&key.to_string());
        let slices: Vec<Value> = slices.values().filter(|slice| !slice.is_deleting()).cloned().collect();
        if self.tracker.is_stale(key, &slices) && !self.context.has_bug("k8s-93374") {
            return Err(SyncError::Stale);
        }
        let plan = self.pods.read_matching(&key.namespace, &Selector::from_map(selector), |pods| {
            self.plan(&service, pods, &slices)
        });
        self.carry_out(key, plan).await
    }

    fn plan(&self, service: &Value, pods: &[&Value], slices: &[Value]) -> SliceChanges {
        let mut all = self.backends.borrow_mut();
        let backends = all.entry(ObjectKey::of(service)).or_default();
        let epoch = self.nodes.index::<ZoneChanges>().borrow().0;
        let held = slices.iter().flat_map(|slice| slice["endpoints"].items());
        let trigger = backends.refresh((service, epoch), pods, held, |pod, held| {
            let node = self.nodes.get("", pod.node_name()).unwrap_or_default();
            reconcile::endpoint(pod, service, &node.labels()[ZONE], held)
        });
        reconcile::plan(service, backends, slices, trigger)
    }

    async fn carry_out(&self, key: &ObjectKey, plan: SliceChanges) -> Result<(), SyncError> {
        for slice in plan.create {
            match self.client.create(&ENDPOINTSLICES, &slice).await {
                Ok(created) => self.tracker.wrote(key, &created),
                Err(error) if error.is_namespace_terminating() => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
        for slice in plan.update {
            let updated = self.client.update(&ENDPOINTSLICES, &slice).await?;
            self.tracker.wrote(key, &updated);
        }
        for slice in plan.delete {
            let options = DeleteOptions::default();
            self.client.delete(&ENDPOINTSLICES, slice.namespace(), slice.name(), &options).await?;
            self.tracker.deleted(key, &slice);
        }
        Ok(())
    }
}
