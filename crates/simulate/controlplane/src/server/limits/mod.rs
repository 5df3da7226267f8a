//! The CPU, memory and flow control of one API server process, if the run has a [`Capacity`](crate::Capacity).

mod caches;
mod cores;
mod fan_out;
mod reads;
mod request;
mod selection;

pub(super) use request::Ticket;
pub(super) use selection::Selection;

use super::ApiServer;
use crate::capacity::{Account, CapacityModel, Encoding, Measure, per_kib};
use crate::costs::QueueKind;
use crate::flow_control::FlowControl;
use crate::{Correction, World};
use cores::{Cores, TURN};
use fan_out::FanOut;
use object::Text;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// The memory of an API server without objects.
const BASE_BYTES: u64 = 250 << 20;
/// The memory of the watch cache as a multiple of its objects' JSON, including the slack of Go's collector.
const CACHED_COPIES: u64 = 4;
/// How often priority levels lend seats, in seconds.
const BORROWING_PERIOD_S: u64 = 10;

pub(super) struct Limits {
    ctx: Ctx,
    model: Rc<CapacityModel>,
    /// Whether the run has [`Correction::ServerCapacity`]. Every watch and every request of a component depends on it.
    is_corrected: bool,
    cores: RefCell<Cores>,
    /// The number of lists that are using the cores.
    lists: Cell<u32>,
    flow_control: RefCell<FlowControl>,
    /// The bytes of the process at rest, and of the lists in flight.
    resident: Cell<u64>,
    in_flight: Cell<u64>,
    is_killed: Cell<bool>,
    /// The numbers of watches that receive the events of many objects, by resource and namespace.
    watchers: RefCell<BTreeMap<Text, BTreeMap<Text, u64>>>,
    /// The number of all open watches.
    watches: Cell<u64>,
    /// By resource.
    fan_outs: RefCell<BTreeMap<Text, FanOut>>,
    /// The resources whose watch cache is initializing, and since when it has not been ready.
    cold: RefCell<BTreeMap<Text, Instant>>,
    /// Since when the server has had no connection to etcd.
    unlinked_at: Cell<Option<Instant>>,
}

impl Limits {
    pub(super) fn of(ctx: &Ctx, world: &World) -> Option<Rc<Self>> {
        let model = world.capacity.get()?;
        Some(Rc::new(Self {
            ctx: ctx.clone(),
            model: model.clone(),
            is_corrected: world.edition.applies(Correction::ServerCapacity),
            lists: Cell::new(0),
            cores: RefCell::new(Cores::new(model.costs.cores)),
            flow_control: RefCell::new(FlowControl::new(ctx, &model.capacity.server)),
            resident: Cell::new(BASE_BYTES),
            in_flight: Cell::new(0),
            is_killed: Cell::new(false),
            watchers: RefCell::default(),
            watches: Cell::new(0),
            fan_outs: RefCell::default(),
            cold: RefCell::default(),
            unlinked_at: Cell::new(None),
        }))
    }

    /// Waits for as long as a restarted process takes to start.
    pub(super) async fn start(&self) {
        if self.ctx.incarnation() > 1 {
            self.ctx.sleep(self.model.capacity.server.startup).await;
        }
    }

    /// Charges the TLS handshake of a new connection.
    pub(super) fn accept(&self) {
        self.cores.borrow_mut().reserve(self.ctx.now(), self.model.capacity.server.connection);
    }

    pub(super) fn is_free(&self, client: &str) -> bool {
        self.model.is_registering(client, self.ctx.now())
    }

    pub(super) fn discards(&self, client: &str) -> bool {
        self.model.identity(client).discards
    }

    /// Runs on one core, in turns.
    async fn work(&self, mut cpu: Duration, account: &Account) {
        while !cpu.is_zero() {
            let turn = cpu.min(TURN);
            let done = self.cores.borrow_mut().reserve(self.ctx.now(), turn);
            self.ctx.sleep_until(done).await;
            account.worked(done, turn);
            cpu -= turn;
        }
    }

    /// Runs one turn of a watch cache. It overtakes requests and watchers, which soon block, but not lists, which use
    /// their whole turns.
    async fn work_ahead(&self, cpu: Duration, account: &Account) {
        if cpu.is_zero() {
            return;
        }

        let now = self.ctx.now();
        let wait = self.cores.borrow().wait(now).min(TURN * self.lists.get() / self.model.costs.cores);
        self.cores.borrow_mut().reserve(now, cpu);
        self.ctx.sleep(wait + cpu).await;
        account.worked(self.ctx.now(), cpu);
    }

    async fn read_etcd(&self, bytes: u64) {
        if bytes > 0 {
            let cost = per_kib(self.model.capacity.etcd.read_per_kib, bytes);
            let done = self.model.database.borrow_mut().reads.add(self.ctx.now(), cost);
            self.ctx.sleep_until(Instant::START + done).await;
        }
    }

    fn is_cold(&self, resource: &str) -> bool {
        self.cold.borrow().contains_key(resource)
    }

    /// Returns the number of watches that receive an event in a namespace.
    fn watchers(&self, resource: &str, namespace: &str) -> u64 {
        let watchers = self.watchers.borrow();
        let count =
            |namespace: &str| watchers.get(resource).and_then(|of| of.get(namespace)).copied().unwrap_or(0);
        count("") + if namespace.is_empty() { 0 } else { count(namespace) }
    }

    /// Counts a watch until the result is dropped.
    pub(super) fn count_watcher(
        self: &Rc<Self>,
        resource: &Text,
        wide: Option<&Selection>,
    ) -> CountedWatcher {
        let namespace = wide.map(|selection| selection.namespace.clone());
        let watcher = CountedWatcher { limits: self.clone(), resource: resource.clone(), namespace };
        watcher.change(1);
        watcher
    }

    /// Records the memory. Above the limit the process is killed, and restarted with the kubelet's backoff.
    fn check_memory(&self) {
        let watches = if self.is_corrected { self.watches.get() } else { 0 };
        let bytes =
            self.resident.get() + self.in_flight.get() + watches * self.model.capacity.server.watch_memory;
        if self.model.record_memory(&self.ctx, bytes) && !self.is_killed.replace(true) {
            self.model.oom_kill(&self.ctx, bytes);
        }
    }
}

pub(super) struct CountedWatcher {
    limits: Rc<Limits>,
    resource: Text,
    /// `None` if an index narrows the watch to one object or one node.
    namespace: Option<Text>,
}

impl CountedWatcher {
    fn change(&self, by: i64) {
        self.limits.watches.update(|count| count.saturating_add_signed(by));

        let Some(namespace) = &self.namespace else { return };
        let mut watchers = self.limits.watchers.borrow_mut();
        let count = watchers.entry(self.resource.clone()).or_default().entry(namespace.clone()).or_default();
        *count = count.saturating_add_signed(by);
    }
}

impl Drop for CountedWatcher {
    fn drop(&mut self) {
        self.change(-1);
    }
}

/// Memory that is freed when this is dropped.
struct Memory<'a> {
    limits: &'a Limits,
    bytes: u64,
}

impl<'a> Memory<'a> {
    fn new(limits: &'a Limits) -> Self {
        Self { limits, bytes: 0 }
    }

    fn grow(&mut self, bytes: u64) {
        self.bytes += bytes;
        self.limits.in_flight.update(|held| held + bytes);
        self.limits.check_memory();
    }
}

impl Drop for Memory<'_> {
    fn drop(&mut self) {
        self.limits.in_flight.update(|held| held - self.bytes);
    }
}

impl ApiServer {
    /// Returns the encoding in which a client gets a resource. Custom resources have no protobuf.
    fn encoding(&self, limits: &Limits, client: &str, resource: &str) -> Encoding {
        let accepts_protobuf = limits.is_corrected && limits.model.identity(client).protobuf;
        if accepts_protobuf && self.config.api.schema().find(resource).is_some() {
            Encoding::Protobuf
        } else {
            Encoding::Json
        }
    }

    /// Once a second, follows the cluster's configuration and size, and records the queues.
    pub(super) async fn keep_limits(self: Rc<Self>, limits: Rc<Limits>) {
        for second in 0_u64.. {
            let state = self.known_state();
            let now = self.ctx.now();
            if self.seen.borrow().is_some() {
                limits.flow_control.borrow_mut().configure(&state);
                limits
                    .resident
                    .set(BASE_BYTES + CACHED_COPIES * limits.model.bytes(&state, now).values().sum::<u64>());
            } else {
                limits.unlinked_at.update(|at| at.or(Some(now)));
            }
            limits.check_memory();
            let mut queued = 0;
            let mut wait = limits.cores.borrow().wait(now);
            for level in limits.flow_control.borrow().levels() {
                let (count, oldest) = level.waiting();
                (queued, wait) = (queued + count, wait.max(oldest));
                if count > 0 {
                    limits.model.log.borrow_mut().record(Measure::Queued, &level.name, now, count as f64);
                }
            }
            self.world.work.measure(QueueKind::Server, now, queued, wait);
            if second > 0 && second.is_multiple_of(BORROWING_PERIOD_S) {
                limits.flow_control.borrow().lend_seats();
            }
            self.measure_caches(&limits);
            self.ctx.sleep(Duration::from_secs(1)).await;
        }
    }
}
