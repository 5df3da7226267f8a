//! Shared informers: a local store fed by a reflector, and handlers with queues of their own.
//!
//! The store is updated first and handlers are called afterwards, from separate tasks, so that the store's revision
//! can be ahead of what handlers, and therefore expectations, have seen (KEP-5647 depends on the difference).
//! With fast paths, the reflector's task does both, which is one of the orders that those tasks could have.
//!
//! With a capacity model, each event takes time to reach the store. The reflector reads on regardless, so the server never
//! sees a slow watcher, and a relist waits behind the backlog (kubernetes#130767).

use super::ObjectKey;
use super::contents::{Contents, GroupBy, StoreIndex};
use super::reflector::{self, Delta};
use super::{Client, client::ListScope};
use crate::constants::{FIFO_BATCH_MAX, RESYNC_MIN};
use crate::costs::QueueKind;
use crate::edition::Correction;
use crate::world::World;
use imbl::OrdMap;
use object::{GroupVersionResource, ObjectExt, Selector, SelectorError, Value};
use sim::Ctx;
use sim::sync::Notify;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// An event for a handler.
#[derive(Clone, Debug)]
pub enum Notification {
    /// An object appeared in the store.
    Add(Value),
    /// An object changed, or is shown again by a resync (then both are the same).
    Update(Value, Value),
    /// An object left the store; contains its last known state.
    Delete(Value),
}

impl Notification {
    fn of_put(old: Option<Value>, new: Value) -> Self {
        match old {
            Some(old) => Self::Update(old, new),
            None => Self::Add(new),
        }
    }

    /// Returns the deletion that an update hides, when a relist shows another object under the same name.
    pub(crate) fn replaced(&self) -> Option<Self> {
        match self {
            Self::Update(old, new) if old.uid() != new.uid() => Some(Self::Delete(old.clone())),
            _ => None,
        }
    }

    /// Returns the newest state of the object.
    pub fn object(&self) -> &Value {
        match self {
            Self::Add(object) | Self::Update(_, object) | Self::Delete(object) => object,
        }
    }
}

/// The maximum number of deltas, or batches of notifications, that may be queued. Upstream's queues are unbounded.
pub const PENDING_MAX: usize = 2_000_000;

type Callback = RefCell<Box<dyn FnMut(&Notification)>>;

struct Handler {
    /// Owned by the handler's task, because the callback usually holds the informer.
    callback: Weak<Callback>,
    /// Batches of notifications, which all handlers share.
    queue: RefCell<VecDeque<Rc<[Notification]>>>,
    filled: Notify,
    /// Whether the handler has received the whole initial list.
    synced: Cell<bool>,
    /// Whether the reflector's task calls the handler.
    is_direct: Cell<bool>,
}

/// A store of one resource, kept up to date, with handlers.
pub struct Informer {
    ctx: Ctx,
    resource: GroupVersionResource,
    contents: RefCell<Contents>,
    deltas: RefCell<VecDeque<Delta>>,
    filled: Notify,
    synced: Cell<bool>,
    sync_changed: Notify,
    /// Copied on write, because a handler may add another.
    handlers: RefCell<Rc<Vec<Rc<Handler>>>>,
    has_fast_paths: bool,
    /// The time that one event takes to reach the store.
    event_time: Duration,
}

impl Informer {
    /// Starts an informer over everything of a resource that `scope` covers.
    pub fn start(
        ctx: &Ctx,
        client: &Rc<Client>,
        resource: &GroupVersionResource,
        scope: ListScope,
    ) -> Rc<Self> {
        let world = ctx.world::<World>();
        let model = world.capacity.get().filter(|_| world.edition.applies(Correction::InformerBacklog));
        let event_time = model.map_or(Duration::ZERO, |model| {
            model.informer_event(&ctx.process_name(), &resource.group_resource().to_string())
        });

        let informer = Rc::new(Self {
            ctx: ctx.clone(),
            resource: resource.clone(),
            contents: RefCell::default(),
            deltas: RefCell::default(),
            filled: Notify::named("informer-deltas"),
            synced: Cell::new(false),
            sync_changed: Notify::named("informer-sync"),
            handlers: RefCell::default(),
            has_fast_paths: world.has_fast_paths() && event_time.is_zero(),
            event_time,
        });
        ctx.spawn("reflector", reflector::run(ctx.clone(), client.clone(), informer.clone(), scope));
        if !informer.has_fast_paths {
            ctx.spawn("informer", informer.clone().process());
        }
        let resync = informer.clone();
        ctx.spawn("resync", async move {
            let name = resync.resource.resource.clone();
            let period = resync.ctx.choose_duration("resync", &name, RESYNC_MIN, RESYNC_MIN * 2);
            loop {
                resync.ctx.sleep(period).await;
                resync.push(Delta::Resync);
            }
        });
        informer
    }

    pub fn resource(&self) -> &GroupVersionResource {
        &self.resource
    }

    /// Adds a handler, which first receives everything already in the store.
    pub fn handle(self: &Rc<Self>, handler: impl FnMut(&Notification) + 'static) {
        self.handle_boxed(Box::new(handler));
    }

    /// [`Self::handle`], compiled once and not for each of the many handlers.
    fn handle_boxed(self: &Rc<Self>, handler: Box<dyn FnMut(&Notification)>) {
        let callback = Rc::new(RefCell::new(handler));
        let entry = Rc::new(Handler {
            callback: Rc::downgrade(&callback),
            queue: RefCell::default(),
            filled: Notify::named("informer-handler"),
            synced: Cell::new(false),
            is_direct: Cell::new(false),
        });
        self.enqueue(&entry, &self.contents.borrow().all().cloned().map(Notification::Add).collect());
        Rc::make_mut(&mut self.handlers.borrow_mut()).push(entry.clone());
        let informer = self.clone();
        self.ctx.spawn("handler", async move {
            loop {
                loop {
                    let next = entry.queue.borrow_mut().pop_front();
                    let Some(batch) = next else { break };
                    batch.iter().for_each(&mut **callback.borrow_mut());
                }
                informer.caught_up(&entry);
                entry.is_direct.set(informer.has_fast_paths);
                entry.filled.notified().await;
            }
        });
    }

    /// Passes notifications to a handler's task.
    fn enqueue(&self, handler: &Handler, batch: &Rc<[Notification]>) {
        let mut queue = handler.queue.borrow_mut();
        assert!(queue.len() < PENDING_MAX, "a handler of {} is too far behind", self.resource.resource);
        if !batch.is_empty() {
            queue.push_back(batch.clone());
        }
        handler.filled.notify_one();
    }

    /// Calls the handlers in the current task, except those whose own task has not run yet.
    fn call_handlers(&self, notifications: &[Notification]) {
        let handlers = self.handlers.borrow().clone();
        let direct = || handlers.iter().filter(|handler| handler.is_direct.get());
        for handler in handlers.iter().filter(|handler| !handler.is_direct.get()) {
            self.enqueue(handler, &notifications.into());
        }
        // Each object visits all handlers while it is in the CPU's cache.
        for notification in notifications {
            for callback in direct().filter_map(|handler| handler.callback.upgrade()) {
                callback.borrow_mut()(notification);
            }
        }
        direct().for_each(|handler| self.caught_up(handler));
    }

    /// Records that a handler has seen everything in the store.
    fn caught_up(&self, handler: &Handler) {
        if self.synced.get() && !handler.synced.replace(true) {
            self.sync_changed.notify_all();
        }
    }

    /// Waits until the initial list is in the store and all handlers have seen it (`HandlerSyncedFuncs`).
    pub async fn wait_for_sync(&self) {
        while !(self.synced.get() && self.handlers.borrow().iter().all(|handler| handler.synced.get())) {
            self.sync_changed.notified().await;
        }
    }

    /// Returns the revision that the store has seen; `None` before the first list.
    pub fn revision(&self) -> Option<u64> {
        self.contents.borrow().revision
    }

    /// Returns the lister over the store.
    pub fn lister(self: &Rc<Self>) -> Lister {
        Lister(self.clone())
    }

    pub(super) fn push(&self, delta: Delta) {
        if self.has_fast_paths {
            let mut notifications = Vec::new();
            self.apply(delta, &mut notifications);
            return self.call_handlers(&notifications);
        }
        let mut deltas = self.deltas.borrow_mut();
        assert!(
            deltas.len() < PENDING_MAX,
            "informer of {} is {PENDING_MAX} deltas behind",
            self.resource.resource
        );
        if !self.event_time.is_zero() && matches!(delta, Delta::Put(..) | Delta::Gone(..)) {
            let length = deltas.len() + 1;
            let wait = self.event_time * length as u32;
            self.ctx.world::<World>().work.measure(QueueKind::Client, self.ctx.now(), length, wait);
        }
        deltas.push_back(delta);
        self.filled.notify_one();
    }

    async fn process(self: Rc<Self>) {
        loop {
            let batch_max = if self.event_time.is_zero() { FIFO_BATCH_MAX } else { 1 };
            let count = self.deltas.borrow().len().min(batch_max);
            if count == 0 {
                self.filled.notified().await;
                continue;
            }

            let is_event = matches!(self.deltas.borrow().front(), Some(Delta::Put(..) | Delta::Gone(..)));
            if is_event && !self.event_time.is_zero() {
                self.ctx.sleep(self.event_time).await;
            }

            let mut notifications = Vec::new();
            for delta in self.deltas.borrow_mut().drain(..count) {
                self.apply(delta, &mut notifications);
            }
            let batch: Rc<[Notification]> = notifications.into();
            for handler in self.handlers.borrow().iter() {
                self.enqueue(handler, &batch);
            }
            // Handlers run as tasks of their own: between the store's update and their calls others may run.
            self.ctx.yield_now().await;
        }
    }

    /// Applies one delta to the store; the revision is assigned, never raised to a maximum, as upstream does.
    fn apply(&self, delta: Delta, notifications: &mut Vec<Notification>) {
        let mut contents = self.contents.borrow_mut();
        match delta {
            Delta::Put(object, revision) => {
                contents.revision = Some(revision);
                notifications.push(Notification::of_put(contents.put(&object), object));
            }
            Delta::Gone(object, revision) => {
                contents.revision = Some(revision);
                if contents.take(&object).is_some() {
                    notifications.push(Notification::Delete(object));
                }
            }
            Delta::Bookmark(revision) => contents.revision = Some(revision),
            Delta::Replace(objects, revision) => {
                let count_before = notifications.len();
                notifications.reserve(objects.len());
                let gone =
                    contents.replace(objects, |old, new| notifications.push(Notification::of_put(old, new)));
                if self.synced.get() && crate::bugs::has(&self.ctx, "k8s-86015") {
                    notifications.truncate(count_before);
                }
                notifications.extend(gone.into_iter().map(Notification::Delete));
                contents.revision = Some(revision);
                self.synced.set(true);
                self.sync_changed.notify_all();
            }
            Delta::Resync => {
                notifications.extend(contents.all().map(|o| Notification::Update(o.clone(), o.clone())));
            }
        }
    }
}

/// All objects of a store in a map that is cheap to clone.
#[derive(Default)]
struct SharedMap(OrdMap<ObjectKey, Value>);

impl StoreIndex for SharedMap {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        match new {
            Some(new) => self.0.insert(ObjectKey::of(new), new.clone()),
            None => old.and_then(|old| self.0.remove(&ObjectKey::of(old))),
        };
    }
}

/// Returns the pod selector of a workload. A ReplicationController has a plain label map there.
pub(crate) fn selector_of(workload: &Value) -> Result<Selector, SelectorError> {
    let selector = &workload["spec"]["selector"];
    match workload.kind() {
        "ReplicationController" => Ok(Selector::from_map(selector)),
        _ => Selector::from_label_selector(selector),
    }
}

/// Reads an informer's store. It returns clones, which cost two words each.
#[derive(Clone)]
pub struct Lister(Rc<Informer>);

impl Lister {
    /// Returns one object.
    pub fn get(&self, namespace: &str, name: &str) -> Option<Value> {
        self.0.contents.borrow().get(namespace, name).cloned()
    }

    /// Returns one object by its key.
    pub fn get_key(&self, key: &ObjectKey) -> Option<Value> {
        self.get(&key.namespace, &key.name)
    }

    /// Returns all objects, ordered by namespace and name.
    pub fn list(&self) -> Vec<Value> {
        self.0.contents.borrow().all().cloned().collect()
    }

    /// Returns all objects as a map, which is built once and then costs nothing.
    pub(crate) fn objects(&self) -> OrdMap<ObjectKey, Value> {
        self.index::<SharedMap>().borrow().0.clone()
    }

    /// Returns the store's index of a type, and builds it on first use.
    pub(crate) fn index<I: StoreIndex>(&self) -> Rc<RefCell<I>> {
        self.0.contents.borrow().index()
    }

    /// Returns the objects of a namespace, ordered by name.
    pub fn list_in(&self, namespace: &str) -> Vec<Value> {
        self.group(GroupBy::Namespace, namespace)
    }

    /// Returns the objects whose controller has this UID; for `""`, those without a controller.
    pub fn controlled_by(&self, uid: &str) -> Vec<Value> {
        self.group(GroupBy::Controller, uid)
    }

    /// Returns the controller of an object, if it is of a kind and is known here under its UID
    /// (`resolveControllerRef`).
    pub fn controller_of(&self, object: &Value, kind: &str) -> Option<Value> {
        let owner = object.controller_of().filter(|owner| owner.kind == kind)?;
        self.get(object.namespace(), owner.name).filter(|known| known.uid() == owner.uid)
    }

    /// Returns the objects whose `spec.nodeName` is this node; for `""`, those without one.
    pub fn on_node(&self, node: &str) -> Vec<Value> {
        self.group(GroupBy::Node, node)
    }

    /// Returns the unscheduled pods that are nominated for a node.
    pub(crate) fn nominated(&self) -> Vec<Value> {
        self.group(GroupBy::Nominated, "")
    }

    fn group(&self, by: GroupBy, group: &str) -> Vec<Value> {
        self.0.contents.borrow().group(by, group).cloned().collect()
    }

    /// Returns a counter that increases with every change of the store.
    pub(crate) fn changes(&self) -> u64 {
        self.0.contents.borrow().changes
    }

    pub fn len(&self) -> usize {
        self.0.contents.borrow().len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn informer(&self) -> &Rc<Informer> {
        &self.0
    }
}
