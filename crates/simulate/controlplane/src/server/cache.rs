//! The watch cache of one resource: its state, its window of events, and the watchers it feeds
//! (`storage/cacher/watch_cache.go`, `cacher.go`).

use super::watcher::Watcher;
use crate::constants::{
    DISPATCH_BUDGET_MAX, DISPATCH_BUDGET_REFILL_PER_SECOND, WATCH_CACHE_CAPACITY_MAX,
    WATCH_CACHE_CAPACITY_MIN, WATCH_CACHE_WINDOW,
};
use crate::costs::Backlog;
use object::{GroupResource, ObjectExt, Text};
use sim::Instant;
use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;
use store::{Event, Snapshot};

/// A message from etcd about a resource.
pub(super) enum CacheInput {
    /// One event, and the state after it.
    Put(Event, Snapshot),
    /// Nothing happened up to this state.
    Progress(Snapshot),
}

impl CacheInput {
    pub(super) fn revision(&self) -> u64 {
        let (Self::Put(_, state) | Self::Progress(state)) = self;
        state.revision()
    }
}

struct Slot {
    event: Event,
    at: Instant,
}

/// The maximum number of events retained for caches that do not exist yet.
const PAST_MAX: usize = 1024;

/// The history of resources that have no cache yet.
///
/// A real server caches every resource from startup. Here a cache is created on first use, and filled from
/// this history.
pub(super) struct UncachedHistory {
    /// The state before the events.
    state: Snapshot,
    events: VecDeque<(Event, Snapshot, Instant)>,
}

impl UncachedHistory {
    pub(super) fn new(state: Snapshot) -> Self {
        Self { state, events: VecDeque::new() }
    }

    /// Adds an event, with the state after it.
    pub(super) fn add(&mut self, event: Event, after: Snapshot, now: Instant) {
        if self.events.len() == PAST_MAX
            && let Some((_, state, _)) = self.events.pop_front()
        {
            self.state = state;
        }
        self.events.push_back((event, after, now));
    }

    /// Creates the cache of a resource.
    pub(super) fn cache(&self, resource: &GroupResource) -> WatchCache {
        let first = self.events.front().map_or(Instant::START, |(.., at)| *at);
        let mut cache = WatchCache::new(self.state.clone(), first);
        for (event, after, at) in self.events.iter().filter(|(event, ..)| event.resource == *resource) {
            cache.put(event.clone(), after.clone(), *at);
        }
        cache
    }
}

/// The watch cache of one resource.
///
/// Its state is the store's own snapshot at its revision, which costs nothing to hold. Only this resource is
/// read from it.
pub(super) struct WatchCache {
    state: Snapshot,
    revision: u64,
    ring: VecDeque<Slot>,
    capacity: usize,
    /// A watch may begin after this revision or any later one.
    oldest: u64,
    watchers: Watchers,
    /// No bookmark is due before this.
    next_bookmark: Instant,
    /// Entries that a fault delays, with their release times.
    pub(super) lagging: VecDeque<(Instant, CacheInput)>,
    /// The events that it has yet to work through.
    pub(super) backlog: Backlog,
    budget: Duration,
    budget_at: Instant,
}

impl WatchCache {
    /// Creates a cache that begins with a list.
    pub(super) fn new(state: Snapshot, now: Instant) -> Self {
        let revision = state.revision();
        Self {
            state,
            revision,
            ring: VecDeque::new(),
            capacity: WATCH_CACHE_CAPACITY_MIN,
            oldest: revision,
            watchers: Watchers::default(),
            next_bookmark: Instant::NEVER,
            lagging: VecDeque::new(),
            backlog: Backlog::default(),
            budget: DISPATCH_BUDGET_MAX,
            budget_at: now,
        }
    }

    pub(super) fn state(&self) -> &Snapshot {
        &self.state
    }

    /// Returns the revision up to which the cache has seen everything.
    pub(super) fn revision(&self) -> u64 {
        self.revision
    }

    /// Applies an entry from etcd.
    pub(super) fn take_in(&mut self, entry: CacheInput, now: Instant) {
        match entry {
            CacheInput::Put(event, after) => self.put(event, after, now),
            CacheInput::Progress(state) => self.progress(&state),
        }
    }

    fn put(&mut self, event: Event, after: Snapshot, now: Instant) {
        assert!(
            event.revision >= self.revision,
            "a cache goes forward: {} after {}",
            event.revision,
            self.revision
        );
        self.make_room(now);
        self.revision = event.revision;
        self.state = after;
        self.dispatch(&event, now);
        self.ring.push_back(Slot { event, at: now });
    }

    /// Records that the resource has had no more events up to a state.
    pub(super) fn progress(&mut self, state: &Snapshot) {
        if state.revision() > self.revision {
            self.revision = state.revision();
            self.state = state.clone();
        }
    }

    /// Grows the ring while it is full of young events, shrinks it when most are old, and else drops the oldest.
    fn make_room(&mut self, now: Instant) {
        if self.ring.len() < self.capacity {
            return;
        }
        let is_young = |slot: &Slot| now.since(slot.at) < WATCH_CACHE_WINDOW;
        if self.ring.front().is_some_and(is_young) {
            self.capacity = (self.capacity * 2).min(WATCH_CACHE_CAPACITY_MAX);
        } else if !is_young(&self.ring[self.ring.len() - self.capacity / 4]) {
            self.capacity = (self.capacity / 2).max(WATCH_CACHE_CAPACITY_MIN);
        }
        while self.ring.len() >= self.capacity {
            let dropped = self.ring.pop_front().expect("the ring is full");
            self.oldest = dropped.event.revision;
        }
    }

    /// Returns the events after a revision; `None` if some have been dropped.
    pub(super) fn after(&self, revision: u64) -> Option<impl Iterator<Item = &Event>> {
        if revision < self.oldest {
            return None;
        }
        let first = self.ring.partition_point(|slot| slot.event.revision <= revision);
        Some(self.ring.range(first..).map(|slot| &slot.event))
    }

    /// Returns the oldest revision from which a watch can start.
    pub(super) fn oldest(&self) -> u64 {
        self.oldest
    }

    /// Returns the events of about one second, from which the channels of a new watcher get their size
    /// (`suggestedWatchChannelSize`).
    pub(super) fn events_per_second(&self) -> usize {
        self.capacity.div_ceil(WATCH_CACHE_WINDOW.as_secs() as usize)
    }

    /// Offers an event to every watcher. One with a full buffer gets the rest of the time budget, and is then
    /// force-closed as upstream.
    fn dispatch(&mut self, event: &Event, now: Instant) {
        if self.budget < DISPATCH_BUDGET_MAX {
            let regained = DISPATCH_BUDGET_REFILL_PER_SECOND.mul_f64(now.since(self.budget_at).as_secs_f64());
            self.budget = (self.budget + regained).min(DISPATCH_BUDGET_MAX);
        }
        self.budget_at = now;
        self.watchers.forget_ended();
        for watcher in self.watchers.concerned(event) {
            if watcher.is_over() || watcher.offer(event, self.oldest) {
                continue;
            }
            let grace = std::mem::take(&mut self.budget);
            if grace.is_zero() { watcher.force_close() } else { watcher.offer_late(event, grace) }
        }
        self.watchers.forget_ended();
    }

    /// Registers a watcher.
    pub(super) fn feed(&mut self, watcher: &Rc<Watcher>) {
        self.watchers.add(watcher);
        self.next_bookmark = self.next_bookmark.min(watcher.next_bookmark());
    }

    /// Offers a bookmark to every watcher that is due one, or to all if a fault or a hold may concern them. Returns when
    /// the next one is due.
    pub(super) fn offer_bookmarks(&mut self, now: Instant, is_calm: bool) -> Instant {
        if is_calm && now < self.next_bookmark {
            return self.next_bookmark;
        }
        self.next_bookmark = Instant::NEVER;
        for watcher in &self.watchers.all {
            if !is_calm || now >= watcher.next_bookmark() {
                watcher.offer_bookmark(self.revision);
            }
            self.next_bookmark = self.next_bookmark.min(watcher.next_bookmark());
        }
        self.next_bookmark
    }

    /// Ends every watcher, as a re-initialised cache does.
    pub(super) fn end_all(&mut self) {
        for watcher in &std::mem::take(&mut self.watchers).all {
            watcher.force_close();
        }
    }
}

/// Watchers with the numbers that give the order in which they came.
type Numbered = Vec<(u64, Rc<Watcher>)>;

/// The watchers of a cache.
#[derive(Default)]
struct Watchers {
    next: u64,
    all: Vec<Rc<Watcher>>,
    /// Those that are not limited to one node.
    general: Numbered,
    /// Watchers of one node's pods, of which there are thousands, by node.
    by_node: BTreeMap<Text, Numbered>,
    /// Whether any has ended since the last check.
    has_ended: Rc<Cell<bool>>,
}

impl Watchers {
    fn add(&mut self, watcher: &Rc<Watcher>) {
        self.next += 1;
        watcher.set_end_flag(&self.has_ended);
        self.all.push(watcher.clone());
        let list = match watcher.node() {
            _ if watcher.is_silent() => return,
            Some(node) => self.by_node.entry(node.into()).or_default(),
            None => &mut self.general,
        };
        list.push((self.next, watcher.clone()));
    }

    /// Returns those that an event may concern, in the order in which they came (`cacher.go`,
    /// `indexedWatchers`).
    fn concerned(&self, event: &Event) -> impl Iterator<Item = &Rc<Watcher>> {
        let mut lists = [self.general.as_slice(), &[], &[]];
        if !self.by_node.is_empty() {
            let of_node = |node: &str| self.by_node.get(node).map_or(&[][..], Vec::as_slice);
            let after = event.object.node_name();
            let before = event.previous.as_ref().map(ObjectExt::node_name).filter(|before| *before != after);
            lists[1] = of_node(after);
            lists[2] = before.map_or(&[], of_node);
        }
        std::iter::from_fn(move || {
            let first = lists.iter_mut().filter(|list| !list.is_empty()).min_by_key(|list| list[0].0)?;
            first.split_off_first().map(|(_, watcher)| watcher)
        })
    }

    fn forget_ended(&mut self) {
        if !self.has_ended.take() {
            return;
        }
        for list in self.by_node.values_mut().chain([&mut self.general]) {
            list.retain(|(_, watcher)| !watcher.is_over());
        }
        self.by_node.retain(|_, list| !list.is_empty());
        self.all.retain(|watcher| !watcher.is_over());
    }
}
