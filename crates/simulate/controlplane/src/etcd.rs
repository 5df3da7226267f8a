//! The etcd process: it owns the disk, serves reads and writes, and streams events.

use crate::capacity::{CapacityModel, Measure, times};
use crate::constants::PROGRESS_NOTIFY_PERIOD;
use crate::costs::{Backlog, QueueKind};
use crate::server::ApiServer;
use crate::wire::{EtcdCall, EtcdFrame, EtcdReply, EtcdRequest};
use crate::world::{Commit, World};
use object::{GroupResource, ObjectExt, Text, Time, Value};
use sim::{Connection, Control, Ctx};
use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::time::Duration;
use store::{Event, EventKind, ObjectKey, Snapshot, Transaction};

/// The latency of etcd.
#[derive(Clone, Copy, Debug)]
pub struct EtcdTimes {
    /// The least time a write takes to reach the disk.
    pub write_min: Duration,
    /// The maximum time a write takes to reach the disk.
    pub write_max: Duration,
}

impl Default for EtcdTimes {
    fn default() -> Self {
        Self { write_min: Duration::from_micros(500), write_max: Duration::from_millis(2) }
    }
}

/// The name of the etcd process.
pub const NAME: &str = "etcd";
/// The port it listens on.
pub const PORT: &str = "client";
/// How often a stalled etcd checks whether the stall is over.
const STALL_POLL: Duration = Duration::from_millis(20);

struct Watcher {
    connection: Rc<Connection>,
    /// Everything up to this revision has been sent.
    sent: u64,
    /// The revision of the last periodic progress notification.
    notified: u64,
    server: Weak<ApiServer>,
}

/// Shared by the tasks of the process.
pub(crate) struct Etcd {
    ctx: Ctx,
    world: Rc<World>,
    times: EtcdTimes,
    watchers: RefCell<Vec<Watcher>>,
    backlog: RefCell<Backlog>,
}

/// Writes to etcd directly, bypassing the API servers, from a one-off process.
pub fn write(control: &Control, process: &str, transaction: Transaction) {
    ask(control, process, EtcdRequest::Commit { transaction, user_agent: process.into() });
}

/// Replaces etcd's contents with a recorded state, keeping its revisions.
pub(crate) fn show(control: &Control, state: Snapshot) {
    ask(control, &format!("recording-{}", control.processes().len()), EtcdRequest::Show(state));
}

fn ask(control: &Control, process: &str, request: EtcdRequest) {
    let request = RefCell::new(Some(request));
    control.spawn_process(process, move |ctx| {
        let request = request.take();
        async move {
            if let (Some(request), Ok(connection)) = (request, ctx.connect(NAME, PORT).await) {
                // The outcome is visible in etcd's contents.
                let _ = connection.send(EtcdCall { id: 0, request }, "etcd-call");
                let _ = connection.recv().await;
            }
        }
    });
}

pub async fn run(ctx: Ctx, world: Rc<World>, times: EtcdTimes) {
    let etcd = Rc::new(Etcd {
        ctx: ctx.clone(),
        world,
        times,
        watchers: RefCell::default(),
        backlog: RefCell::default(),
    });
    etcd.world.etcd_process.replace(Rc::downgrade(&etcd));
    ctx.spawn("progress", etcd.clone().notify_progress());
    if let Some(model) = etcd.world.capacity.get() {
        ctx.spawn("database", etcd.clone().keep_database(model.clone()));
    }
    let listener = ctx.listen(PORT);
    loop {
        let connection = Rc::new(listener.accept().await);
        ctx.spawn("connection", etcd.clone().serve(connection));
    }
}

impl Etcd {
    async fn serve(self: Rc<Self>, connection: Rc<Connection>) {
        while let Ok(message) = connection.recv().await {
            let EtcdCall { id, request } = message.take::<EtcdCall>();
            // Calls run concurrently, so a slow write does not block a read.
            self.ctx.spawn("call", self.clone().call(connection.clone(), id, request));
        }
        self.watchers.borrow_mut().retain(|watcher| !Rc::ptr_eq(&watcher.connection, &connection));
    }

    async fn call(self: Rc<Self>, connection: Rc<Connection>, id: u64, request: EtcdRequest) {
        self.wait_while_stalled().await;
        let reply = match request {
            EtcdRequest::Watch { after, server } => self.watch(&connection, after, server),
            EtcdRequest::Progress => {
                // The connection is ordered, so the progress notification follows all events sent so far.
                self.pump();
                let _ = connection.send(EtcdFrame::Progress(self.world.snapshot()), "progress");
                EtcdReply::Done
            }
            EtcdRequest::Commit { .. } => {
                self.wait_for_disk().await;
                self.execute(request)
            }
            _ => self.execute(request),
        };
        // The connection may have closed in the meantime.
        let _ = connection.send(EtcdFrame::Reply { id, reply }, "reply");
    }

    async fn wait_for_disk(&self) {
        if let Some(costs) = self.world.work.costs.get() {
            let now = self.ctx.now();
            let wait =
                self.world.work.enter(QueueKind::Etcd, &mut self.backlog.borrow_mut(), now, costs.commit);
            self.ctx.sleep(wait).await;
        }
        let EtcdTimes { write_min, write_max } = self.times;
        self.ctx.sleep(self.ctx.choose_duration("etcd-write", "disk", write_min, write_max)).await;
        if let Some((least, most)) = self.world.etcd.slowness.get() {
            self.held_up();
            self.ctx.sleep(self.ctx.choose_duration("etcd-slow-write", "disk", least, most)).await;
        }
        self.wait_while_stalled().await;
    }

    /// Returns whether an API server may [execute](Self::execute) a request itself (a fast path). The usual
    /// time of a write is then part of the client's latency.
    pub(crate) fn can_reply_now(&self, request: &EtcdRequest) -> bool {
        let faults = &self.world.etcd;
        !faults.stalled.get()
            && match request {
                EtcdRequest::Watch { .. } | EtcdRequest::Progress => false,
                EtcdRequest::Commit { .. } => {
                    faults.slowness.get().is_none() && self.times.write_max <= EtcdTimes::default().write_max
                }
                _ => true,
            }
    }

    /// Executes a request that does not concern a connection's watch.
    pub(crate) fn execute(&self, request: EtcdRequest) -> EtcdReply {
        match request {
            EtcdRequest::Watch { .. } | EtcdRequest::Progress => unreachable!("a watch needs a connection"),
            EtcdRequest::Show(state) => self.show(state),
            EtcdRequest::Commit { transaction, user_agent } => self.commit(transaction, user_agent),
            EtcdRequest::Range { revision: None } => EtcdReply::Range(self.world.snapshot()),
            EtcdRequest::Range { revision: Some(revision) } => {
                let disk = self.world.disk.borrow();
                disk.snapshot_at(revision)
                    .map_or_else(|_| EtcdReply::Compacted(disk.compacted()), EtcdReply::Range)
            }
            EtcdRequest::Get { resource, namespace, name } => {
                let disk = self.world.disk.borrow();
                EtcdReply::Get(disk.current().get(&resource, &namespace, &name).cloned())
            }
            EtcdRequest::Compact { revision } => {
                // With several API servers a revision may already be compacted, which is harmless.
                let _ = self.world.disk.borrow_mut().compact(revision);
                if let Some(model) = self.world.capacity.get() {
                    let removed = model.database.borrow_mut().compact(revision);
                    self.backlog
                        .borrow_mut()
                        .add(self.ctx.now(), times(model.capacity.etcd.compaction, removed));
                }
                EtcdReply::Done
            }
        }
    }

    fn show(&self, state: Snapshot) -> EtcdReply {
        let before = self.world.snapshot();
        let revision = before.revision().max(state.revision()) + 1;
        self.world.disk.borrow_mut().restore_as(state, revision);
        let after = self.world.snapshot();
        let mut events = Vec::new();
        for (from, other, is_new) in [(&before, &after, false), (&after, &before, true)] {
            for (resource, object) in from.iter() {
                let key = ObjectKey::new(object.namespace(), object.name());
                let twin =
                    other.get(resource, key.namespace(), key.name()).filter(|it| it.uid() == object.uid());
                let (kind, previous): (_, Option<&Value>) = match (twin, is_new) {
                    (None, false) => (EventKind::Deleted, Some(object)),
                    (None, true) => (EventKind::Created, None),
                    (Some(old), true) if old != object => (EventKind::Updated, twin),
                    (Some(_), _) => continue,
                };
                let resource = resource.clone();
                let object = object.clone();
                let previous = previous.cloned();
                events.push(Event { revision, kind, resource, key, object, previous });
            }
        }
        for watcher in self.watchers.borrow_mut().iter_mut() {
            watcher.sent = revision;
            let _ = watcher
                .connection
                .send(EtcdFrame::Events { events: events.clone(), after: after.clone() }, "events");
        }
        EtcdReply::Done
    }

    fn held_up(&self) {
        self.world.etcd.held_up.set(self.world.etcd.held_up.get() + 1);
    }

    async fn wait_while_stalled(&self) {
        if self.world.etcd.stalled.get() {
            self.held_up();
        }
        while self.world.etcd.stalled.get() {
            self.ctx.sleep(STALL_POLL).await;
        }
        let until = self.world.capacity.get().map(|model| model.database.borrow().defragments_until);
        if let Some(until) = until.filter(|until| *until > self.ctx.now()) {
            self.ctx.sleep_until(until).await;
        }
    }

    /// Once a second, follows the size of the database, and defragments it when that is due.
    async fn keep_database(self: Rc<Self>, model: Rc<CapacityModel>) {
        let capacity = &model.capacity.etcd;
        let mut defragmented = self.ctx.now();
        loop {
            let now = self.ctx.now();
            {
                let mut database = model.database.borrow_mut();
                let mut log = model.log.borrow_mut();
                database.grow(model.bytes(&self.world.snapshot(), now).values().sum(), capacity);
                log.record(Measure::EtcdSize, NAME, now, database.file_bytes as f64);
                log.etcd_full = log.etcd_full.or(database.is_full.then_some(now.elapsed()));
                if capacity.defragment_every.is_some_and(|period| now >= defragmented + period) {
                    database.defragment(now, capacity);
                    defragmented = database.defragments_until;
                    self.world.count(NAME, "defragmentations");
                    self.world.work.measure(QueueKind::Etcd, now, 0, defragmented.since(now));
                }
            }
            self.ctx.sleep(Duration::from_secs(1)).await;
        }
    }

    fn watch(&self, connection: &Rc<Connection>, after: u64, server: Weak<ApiServer>) -> EtcdReply {
        let compacted = self.world.disk.borrow().compacted();
        if after < compacted {
            return EtcdReply::Compacted(compacted);
        }
        self.watchers.borrow_mut().push(Watcher {
            connection: connection.clone(),
            sent: after,
            notified: 0,
            server,
        });
        self.pump();
        EtcdReply::Done
    }

    fn commit(&self, transaction: Transaction, user_agent: Text) -> EtcdReply {
        let before = self.world.disk.borrow().revision();
        let result = self.world.disk.borrow_mut().commit(transaction);
        let after = self.world.snapshot();
        if after.revision() > before {
            let events: Vec<Event> = {
                let disk = self.world.disk.borrow();
                let fresh = disk.events_after(before).expect("the latest commit is not compacted");
                fresh.cloned().collect()
            };
            for event in &events {
                let GroupResource { group, resource } = &event.resource;
                let dot = if group.is_empty() { "" } else { "." };
                let subject = [resource, dot, group, " ", event.key.as_str()].concat();
                let detail = || format!("{:?} as revision {} by {user_agent}", event.kind, event.revision);
                self.ctx.trace("commit", &subject, detail);
                if let Some(model) = self.world.capacity.get().filter(|_| event.kind != EventKind::Created) {
                    let size = model.size(&event.resource.to_string(), &after, self.ctx.now());
                    model.database.borrow_mut().replace(event.revision, size);
                }
            }
            let wall = Time::from_nanos(self.ctx.wall());
            self.world.committed(&Commit { at: self.ctx.now(), wall, user_agent, events, after });
            self.pump();
        }
        EtcdReply::Commit(result)
    }

    /// Sends each watcher its pending events, one frame per commit.
    fn pump(&self) {
        let disk = self.world.disk.borrow();
        self.watchers.borrow_mut().retain_mut(|watcher| {
            if watcher.sent >= disk.revision() {
                return true;
            }
            // The fast path also hands over the events that are still on their way.
            let server = self.world.takes_shortcuts(&watcher.connection).then(|| watcher.server.upgrade());
            let server = server.flatten().filter(|server| server.received.get() >= disk.compacted());
            let from = server.as_ref().map_or(watcher.sent, |server| server.received.get());
            // A watcher that fell behind the retained history is cancelled and must restart.
            let Ok(pending) = disk.events_after(from) else {
                watcher.connection.close();
                return false;
            };
            let mut pending = pending.peekable();
            while let Some(revision) = pending.peek().map(|event| event.revision) {
                let events = std::iter::from_fn(|| pending.next_if(|event| event.revision == revision));
                let after = disk.snapshot_at(revision).expect("the state of a kept event is kept");
                let frame = EtcdFrame::Events { events: events.cloned().collect(), after };
                if let Some(server) = &server {
                    server.receive(frame);
                } else if watcher.connection.send(frame, "events").is_err() {
                    return false;
                }
                watcher.sent = revision;
            }
            true
        });
    }

    async fn notify_progress(self: Rc<Self>) {
        loop {
            self.world.idle.sleep(&self.ctx, PROGRESS_NOTIFY_PERIOD).await;
            if self.world.etcd.stalled.get() {
                continue;
            }
            self.pump();
            let revision = self.world.disk.borrow().revision();
            for watcher in self.watchers.borrow_mut().iter_mut() {
                let has_advanced = std::mem::replace(&mut watcher.notified, revision) != revision;
                if has_advanced || !self.world.takes_shortcuts(&watcher.connection) {
                    let _ = watcher.connection.send(EtcdFrame::Progress(self.world.snapshot()), "progress");
                }
            }
        }
    }
}
