//! One watch of one client: its buffer, bookmarks and deadline, and the faults that affect its events.

use super::driver::RequestDriver;
use crate::constants::{BOOKMARK_BEFORE_DEADLINE, BOOKMARK_PERIOD};
use crate::costs::{Backlog, QueueKind};
use crate::edition::Correction;
use crate::faults::FaultId;
use crate::idle::next_tick;
use crate::receipt::Receipt;
use crate::wire::{Batch, ServerFrame};
use crate::world::World;
use apiserver::{WatchEvent, WatchEventKind, WatchFilter};
use object::{ObjectExt, Text};
use sim::sync::Notify;
use sim::{Connection, Ctx, Instant};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::time::Duration;
use store::Event;

/// How often a paused watch checks whether the pause is over.
const PAUSE_POLL: Duration = Duration::from_millis(250);
/// The maximum number of events a pause or a delay may hold back on one watch.
const HELD_MAX: usize = 1_000_000;
/// The least time between two batches of one watch. An event after a longer silence is sent at once.
const BATCH_PERIOD: Duration = Duration::from_millis(50);

/// The parameters of a watch.
pub(super) struct WatcherConfig {
    /// The stream on the client's connection.
    pub(super) stream: u64,
    /// The process of the client, as faults name it.
    pub(super) client: Text,
    /// The resource, as faults name it.
    pub(super) resource: Text,
    /// Selects the events of this watch.
    pub(super) filter: WatchFilter,
    /// Whether the client accepts bookmarks.
    pub(super) bookmarks: bool,
    /// Events that may wait before the watch counts as slow.
    pub(super) capacity: usize,
    /// When the watch ends by itself.
    pub(super) deadline: Instant,
    /// The flow control window.
    pub(super) window: Rc<FlowWindow>,
    /// The work that waits for the server's cores.
    pub(super) cores: Rc<RefCell<Backlog>>,
    /// Whether a slow watch goes on for as long as the cache has its events (KEP-6268).
    pub(super) resumes: bool,
    /// Whether the client ignores objects, so that it gets only bookmarks.
    pub(super) is_silent: bool,
}

/// Flow control: how many more events the client of a watch accepts.
///
/// Simulated clients read everything immediately. An external client may be slow: unread events wait in the
/// watch's buffer, and the watch ends when that is full, as on a real server.
pub(super) struct FlowWindow {
    left: Cell<u64>,
    /// Notified when there is more to do, which is also when there are more events.
    changed: Notify,
}

/// How many events an external client is sent before it must acknowledge some.
pub const EVENTS_UNREAD_MAX: u64 = 256;

impl FlowWindow {
    /// Creates the window of a client that always reads.
    pub(super) fn unlimited() -> Rc<Self> {
        Rc::new(Self { left: Cell::new(u64::MAX), changed: Notify::named("watch-buffer") })
    }

    /// Creates the window of a client that must acknowledge events.
    pub(super) fn limited() -> Rc<Self> {
        Rc::new(Self { left: Cell::new(EVENTS_UNREAD_MAX), changed: Notify::named("watch-buffer") })
    }

    /// Opens the window for more events.
    pub(super) fn grant(&self, events: u64) {
        self.left.set(self.left.get().saturating_add(events));
        self.changed.notify_one();
    }

    /// Waits until the window is open, and consumes one slot.
    pub(super) async fn wait(&self) {
        while !self.is_open() {
            self.changed.notified().await;
        }
        self.take();
    }

    fn is_open(&self) -> bool {
        self.left.get() > 0
    }

    fn is_limited(&self) -> bool {
        self.left.get() != u64::MAX
    }

    /// Consumes one slot.
    fn take(&self) {
        if self.is_limited() {
            self.left.set(self.left.get() - 1);
        }
    }
}

/// One open watch.
pub(super) struct Watcher {
    ctx: Ctx,
    world: Rc<World>,
    connection: Rc<Connection>,
    config: WatcherConfig,
    buffer: RefCell<VecDeque<WatchEvent>>,
    over: Cell<bool>,
    /// The cache's flag to set when the watch ends.
    has_ended: OnceCell<Rc<Cell<bool>>>,
    /// Whether a fault closed the watch, dropping events in flight.
    cut: Cell<bool>,
    /// Whether a fault hid a change from it.
    has_missed: Cell<bool>,
    /// The newest fault when the watch began.
    born: FaultId,
    next_bookmark: Cell<Instant>,
    /// When the watch ends by itself, and how long it was to last.
    deadline: Cell<Instant>,
    lasts: Duration,
    /// Whether every event so far has been sent, so that a batch overtakes none.
    is_drained: Cell<bool>,
    /// The batch that is on its way to the client, and the earliest arrival of the next.
    batch: RefCell<Weak<Batch>>,
    next_batch: Cell<Instant>,
    /// The revision of the last bookmark.
    bookmarked: Cell<u64>,
    /// The revision up to which a server with a capacity has had the CPU time to send its events.
    sent_until: Cell<u64>,
    /// Set if the client reads at once, and queues the events itself. This is how long the watch holds each event to
    /// imitate that queue: zero for a simulated informer, which has its own, but a real program takes no time.
    client_queue: Option<Duration>,
}

impl Watcher {
    pub(super) fn new(
        ctx: &Ctx,
        world: &Rc<World>,
        connection: &Rc<Connection>,
        config: WatcherConfig,
    ) -> Rc<Self> {
        let before_deadline = config.deadline - BOOKMARK_BEFORE_DEADLINE;
        let first_bookmark = before_deadline.min(ctx.now() + BOOKMARK_PERIOD);
        let model = world.capacity.get().filter(|_| world.edition.applies(Correction::InformerBacklog));
        let client_queue = model.map(|model| {
            if config.window.is_limited() {
                model.informer_event(&config.client, &config.resource)
            } else {
                Duration::ZERO
            }
        });

        Rc::new(Self {
            ctx: ctx.clone(),
            world: world.clone(),
            connection: connection.clone(),
            deadline: Cell::new(config.deadline),
            lasts: config.deadline.since(ctx.now()),
            config,
            buffer: RefCell::default(),
            over: Cell::new(false),
            has_ended: OnceCell::new(),
            cut: Cell::new(false),
            has_missed: Cell::new(false),
            born: world.faults.borrow().newest(),
            next_bookmark: Cell::new(first_bookmark),
            is_drained: Cell::new(true),
            batch: RefCell::default(),
            next_batch: Cell::new(Instant::START),
            bookmarked: Cell::new(0),
            sent_until: Cell::new(u64::MAX),
            client_queue,
        })
    }

    /// Returns whether the watch has ended.
    pub(super) fn is_over(&self) -> bool {
        self.over.get() || self.connection.closed().is_some()
    }

    /// Ends the watch at once; the client sees the stream end.
    pub(super) fn force_close(&self) {
        self.ctx.trace("watch-closed", &self.config.client, || format!("{}: too slow", self.config.resource));
        self.world.count("kube-apiserver", "watches_closed");
        self.end();
    }

    /// Closes a watch that has fallen behind. Its client goes on from the last event that was sent.
    pub(super) fn close_behind(&self) {
        let sent_until = self.sent_until.get();
        if self.config.is_silent {
            self.push(self.config.filter.bookmark(sent_until));
        }
        self.force_close();
        self.sent_until.set(sent_until);
    }

    /// Holds back the events after a revision.
    pub(super) fn send_until(&self, revision: u64) {
        if !self.over.get() && self.sent_until.replace(revision) < revision && !self.config.is_silent {
            self.config.window.changed.notify_one();
        }
    }

    fn is_unsent(&self, event: &WatchEvent) -> bool {
        let sent_until = self.sent_until.get();
        let has_object = !matches!(event.kind, WatchEventKind::Bookmark | WatchEventKind::Error);
        sent_until != u64::MAX && has_object && event.object.revision() > sent_until
    }

    pub(super) fn client(&self) -> &Text {
        &self.config.client
    }

    pub(super) fn resource(&self) -> &Text {
        &self.config.resource
    }

    /// Ends the watch.
    pub(super) fn end(&self) {
        self.sent_until.set(u64::MAX);
        self.note_end();
        self.config.window.changed.notify_one();
    }

    fn is_paused(&self) -> bool {
        self.world.faults.borrow().is_paused(&self.config.client, &self.config.resource)
    }

    /// Sets the flag to raise when the watch ends.
    pub(super) fn set_end_flag(&self, has_ended: &Rc<Cell<bool>>) {
        self.has_ended.get_or_init(|| has_ended.clone());
    }

    fn note_end(&self) {
        self.over.set(true);
        if let Some(has_ended) = self.has_ended.get() {
            has_ended.set(true);
        }
    }

    /// Returns the node whose pods this watch selects, if it is limited to one.
    pub(super) fn node(&self) -> Option<&str> {
        self.config.filter.node()
    }

    pub(super) fn is_silent(&self) -> bool {
        self.config.is_silent
    }

    /// Returns when the next bookmark is due.
    pub(super) fn next_bookmark(&self) -> Instant {
        if self.config.bookmarks && !self.over.get() { self.next_bookmark.get() } else { Instant::NEVER }
    }

    /// Returns whether the fast path applies: the client is a model, and nothing would delay, drop or convert
    /// its events.
    fn takes_shortcuts(&self) -> bool {
        let WatcherConfig { client, resource, window, filter, .. } = &self.config;
        self.world.takes_shortcuts(&self.connection)
            && !(self.over.get() || window.is_limited() || filter.converts())
            && self.world.holds.are_unused()
            && !self.world.faults.borrow().concern(client, resource)
    }

    /// Puts an event into the buffer, if it concerns this watch; false when the buffer is full.
    ///
    /// The cache has the events after `oldest`.
    pub(super) fn offer(&self, event: &Event, oldest: u64) -> bool {
        let Some(event) = self.select(event) else { return true };
        // A pause applies after the buffer: the events that it holds have left the server.
        if self.buffer.borrow().len() >= self.config.capacity && !self.is_paused() {
            if !self.config.resumes {
                return false;
            }
            let next = self.buffer.borrow().front().map_or(u64::MAX, |next| next.object.revision());
            if next < oldest {
                self.buffer.borrow_mut().clear();
                self.expire(next, oldest);
                self.end();
                return true;
            }
        }
        self.push(event);
        true
    }

    /// Returns the watch event for a change, if the filter selects it.
    fn select(&self, event: &Event) -> Option<WatchEvent> {
        let selected = self.config.filter.apply(event)?;
        if self.world.holds.are_unused() {
            return Some(selected);
        }
        if self.world.holds.hides(&self.config.client, &self.config.resource, event) {
            self.has_missed.set(true);
            return None;
        }
        (!self.expires_after_hold(event.revision)).then_some(selected)
    }

    /// Forces a client that missed a change to relist, once the hold has ended.
    fn expires_after_hold(&self, revision: u64) -> bool {
        let holds = &self.world.holds;
        let client = &self.config.client;
        let resource = &self.config.resource;
        let is_free = !holds.are_unused() && !self.is_over() && !holds.is_hiding(client, resource);
        let expires = is_free && (holds.take_missed(client, resource) || self.has_missed.get());
        if expires {
            self.expire(revision.saturating_sub(1), revision);
            self.end();
        }
        expires
    }

    /// Tells the client that its revision is too old.
    pub(super) fn expire(&self, requested: u64, oldest: u64) {
        self.world.count("kube-apiserver", "watches_expired");
        self.push(WatchEvent::expired(requested, oldest));
    }

    /// Adds an event beyond the buffer's capacity, and ends the watch if it is still overfull after `grace`.
    pub(super) fn offer_late(self: &Rc<Self>, event: &Event, grace: Duration) {
        if let Some(event) = self.config.filter.apply(event) {
            self.push(event);
        }
        let watcher = self.clone();
        self.ctx.spawn("grace", async move {
            watcher.ctx.sleep(grace).await;
            let too_full = watcher.buffer.borrow().len() > watcher.config.capacity;
            if too_full {
                watcher.force_close();
            }
        });
    }

    /// Adds an event that bypasses the filter: initial events, bookmarks, errors.
    pub(super) fn push(&self, event: WatchEvent) {
        if self.is_drained.get() && event.kind != WatchEventKind::Error && self.takes_shortcuts() {
            return self.send_in_batch(event);
        }
        self.is_drained.set(false);
        self.batch.take();
        self.buffer.borrow_mut().push_back(event);
        self.config.window.changed.notify_one();
    }

    /// Sends an event without waking the watch's task, with others if they have not arrived yet.
    fn send_in_batch(&self, event: WatchEvent) {
        if let Some(batch) = self.batch.borrow().upgrade() {
            return batch.events.borrow_mut().push(event);
        }
        let WatcherConfig { client, resource, stream, .. } = &self.config;
        let client = client.clone();
        let resource = resource.clone();
        let events = RefCell::new(vec![event]);
        let batch = Rc::new(Batch { client, resource, events });
        self.batch.replace(Rc::downgrade(&batch));
        let arrival = self.next_batch.get().max(self.ctx.now());
        self.next_batch.set(arrival + BATCH_PERIOD);
        self.connection.delay_until(arrival);
        // A clear connection is open.
        let _ = self.connection.send(ServerFrame::Batch { id: *stream, batch }, "watch-events");
    }

    /// Adds a bookmark if one is due. Called once a second, so it also checks whether a fault closes the
    /// watch.
    pub(super) fn offer_bookmark(&self, revision: u64) {
        let now = self.ctx.now();
        let client = &self.config.client;
        let resource = &self.config.resource;
        self.expires_after_hold(revision);
        let is_due = self.config.bookmarks && now >= self.next_bookmark.get();
        if (!is_due && self.world.faults.borrow().are_over()) || self.is_over() {
            return;
        }
        if self.world.faults.borrow_mut().closes_watch(client, resource, self.born) {
            self.cut.set(true);
            return self.end();
        }
        // A bookmark would say that nothing was missed.
        if !is_due || self.world.holds.is_hiding(client, resource) {
            return;
        }
        let before_deadline = self.deadline.get() - BOOKMARK_BEFORE_DEADLINE;
        let regular = now + BOOKMARK_PERIOD;
        self.next_bookmark.set(if now < before_deadline { regular.min(before_deadline) } else { regular });
        if self.world.faults.borrow_mut().drops_bookmark(&self.config.client, &self.config.resource) {
            return;
        }

        // Other clients get their events before the bookmark.
        let revision = if self.config.is_silent { revision.min(self.sent_until.get()) } else { revision };
        if self.bookmarked.replace(revision) != revision || !self.takes_shortcuts() {
            self.push(self.config.filter.bookmark(revision));
        }
    }

    /// Adds historical events, ignoring the buffer's capacity.
    pub(super) fn replay<'a>(&self, events: impl Iterator<Item = &'a Event>) {
        if self.config.is_silent {
            return;
        }
        for event in events.filter_map(|event| self.select(event)) {
            self.push(event);
        }
    }

    /// Sends buffered events until the watch ends or this future is dropped.
    pub(super) async fn run(self: Rc<Self>, converter: Option<RequestDriver>) {
        let _over = EndOnDrop(self.clone());
        let mut pending: VecDeque<(Instant, WatchEvent)> = VecDeque::new();

        loop {
            // Events that a slow client has not acknowledged keep the rest in the bounded buffer.
            let is_behind =
                self.world.work.costs.get().is_some() && self.client_queue.is_none() && self.is_due(&pending);
            if pending.is_empty() || (self.config.window.is_open() && !is_behind) {
                self.take_into(&mut pending);
            }

            if self.connection.closed().is_some() {
                break;
            }
            let now = self.ctx.now();

            // What waits in the client's queue outlasts the watch.
            let has_queue = self.client_queue.is_some_and(|each| !each.is_zero());
            if has_queue && now >= self.deadline.get() && self.is_due(&pending) {
                self.end();
                self.deadline.set(now + self.lasts.max(PAUSE_POLL));
            }

            if now >= self.deadline.get() || self.cut.get() || (self.over.get() && pending.is_empty()) {
                let _ = self.connection.send(ServerFrame::End { id: self.config.stream }, "watch-end");
                break;
            }

            if self.is_paused() && !self.over.get() {
                let wake = (now + PAUSE_POLL).min(self.deadline.get());
                self.ctx.sleep_until(wake).await;
                continue;
            }

            match pending.front() {
                Some((due, _)) if *due > now => {
                    let wake = (*due).min(self.deadline.get());
                    self.ctx.sleep_until(wake).await;
                }
                // A client that is still too slow at the end never gets the rest.
                Some((_, event)) if self.must_wait(event) && self.over.get() => pending.clear(),
                Some((_, event)) if self.must_wait(event) => {
                    let left = self.deadline.get().since(now);
                    let _ = self.ctx.timeout(left, self.config.window.changed.notified()).await;
                }
                Some(_) => {
                    self.config.window.take();
                    let (_, mut event) = pending.pop_front().expect("just looked");
                    if let Some(driver) = &converter {
                        event = Box::pin(self.config.filter.convert(driver, event)).await;
                        // Nothing may follow an event that was lost.
                        self.cut.set(self.cut.get() || event.kind == WatchEventKind::Error);
                    }

                    let is_error = event.kind == WatchEventKind::Error;
                    if !is_error && event.kind != WatchEventKind::Bookmark {
                        self.take_time(pending.len()).await;
                    }

                    let WatcherConfig { client, resource, stream, .. } = &self.config;
                    let frame = ServerFrame::Event { id: *stream, event: event.clone() }
                        .with_receipt(&self.world, || Receipt::of_event(client, resource, event));
                    if self.connection.send_wait(frame, "watch-event").await.is_err() {
                        break;
                    }
                    if is_error {
                        self.note_end();
                    }
                }
                None => {
                    self.is_drained.set(self.buffer.borrow().is_empty());
                    let left = self.deadline.get().since(now);
                    // The top of the loop handles the timeout.
                    let _ = self.ctx.timeout(left, self.config.window.changed.notified()).await;
                    // In an idle cluster and on the fast path, the client would only restart the watch, with no
                    // observable effect.
                    let deadline = self.deadline.get();
                    if self.ctx.now() >= deadline
                        && (self.world.idle.wait_until_active(self.ctx.now()).await || self.takes_shortcuts())
                    {
                        self.deadline.set(next_tick(deadline, self.ctx.now(), self.lasts));
                    }
                }
            }
        }
    }

    /// Returns whether an event is waiting that no fault holds back.
    fn is_due(&self, pending: &VecDeque<(Instant, WatchEvent)>) -> bool {
        !self.is_paused() && pending.front().is_some_and(|(due, _)| *due <= self.ctx.now())
    }

    /// Returns whether an event waits for the client to read, or for the server's cores.
    fn must_wait(&self, event: &WatchEvent) -> bool {
        !self.config.window.is_open() || self.is_unsent(event)
    }

    /// Waits for an event's turn and for the client to process it. `behind` more events wait outside the
    /// buffer.
    async fn take_time(&self, behind: usize) {
        self.world.holds.turn(&self.ctx, &self.config.client, "sees", &self.config.resource).await;
        let Some(costs) = self.world.work.costs.get() else { return };
        let each = match self.client_queue {
            Some(Duration::ZERO) => return,
            Some(each) => each,
            None => costs.client_event,
        };

        let now = self.ctx.now();
        let length = 1 + behind + self.buffer.borrow().len();
        self.config.cores.borrow_mut().add(now, costs.object / costs.cores);
        self.world.work.measure(QueueKind::Client, now, length, each * length as u32);
        self.ctx.sleep(each).await;
    }

    /// Moves the buffer's events to where faults hold them back.
    fn take_into(&self, held: &mut VecDeque<(Instant, WatchEvent)>) {
        let mut buffer = self.buffer.borrow_mut();
        if buffer.is_empty() {
            return;
        }
        let mut faults = self.world.faults.borrow_mut();
        let delay = faults.delay(&self.config.client, &self.config.resource).unwrap_or_default();
        for event in buffer.drain(..) {
            if faults.is_paused(&self.config.client, &self.config.resource) {
                faults.held(&self.config.client, &self.config.resource);
            }
            assert!(held.len() < HELD_MAX, "a fault holds back more than {HELD_MAX} events");
            held.push_back((self.ctx.now() + delay, event));
        }
    }
}

/// Marks a watch as over, so that its cache forgets it, even when its task is dropped in the middle.
struct EndOnDrop(Rc<Watcher>);

impl Drop for EndOnDrop {
    fn drop(&mut self) {
        self.0.note_end();
    }
}
