//! One priority level: its seats, and the shuffle-sharded queues in which requests wait for them.

use super::borrowing::{Claim, Demand};
use object::{Text, Value};
use sim::sync::oneshot;
use sim::{Ctx, Instant};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

/// The largest share of a level's nominal seats that one request occupies.
const WIDTH_SHARE_MAX: f64 = 0.15;
/// The time for which a queue is charged until its request has finished.
const ESTIMATED_SERVICE: Duration = Duration::from_millis(3);
const RETRY_AFTER_MAX: u64 = 32;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LevelConfig {
    is_exempt: bool,
    nominal: u32,
    lendable: u32,
    borrowable: u32,
    /// Zero if the level rejects what it cannot run at once.
    queues: u64,
    hand_size: u64,
    queue_length_max: usize,
}

impl LevelConfig {
    /// Returns a level without queues, which is exempt if it has no limit.
    pub(super) fn fixed(seats: Option<u32>) -> Self {
        Self { is_exempt: seats.is_none(), nominal: seats.unwrap_or(0), ..Self::default() }
    }

    fn settings(spec: &Value) -> (bool, &Value) {
        let is_exempt = spec["type"] == "Exempt";
        (is_exempt, &spec[if is_exempt { "exempt" } else { "limited" }])
    }

    pub(super) fn shares(spec: &Value) -> f64 {
        let (is_exempt, settings) = Self::settings(spec);
        settings["nominalConcurrencyShares"].as_i64().unwrap_or(if is_exempt { 0 } else { 30 }).max(0) as f64
    }

    /// Reads the spec of a PriorityLevelConfiguration, given the server's seats and the shares of all levels.
    pub(super) fn of(spec: &Value, seats: u32, shares: f64) -> Self {
        let (is_exempt, settings) = Self::settings(spec);
        let nominal = (f64::from(seats) * Self::shares(spec) / shares).ceil();
        let part = |field: &str| {
            settings[field].as_i64().map(|percent| (nominal * percent as f64 / 100.0).round() as u32)
        };
        let response = &settings["limitResponse"];
        let queuing = |field: &str, default| {
            response["queuing"][field].as_i64().filter(|it| *it > 0).unwrap_or(default) as u64
        };
        Self {
            is_exempt,
            nominal: nominal as u32,
            lendable: part("lendablePercent").unwrap_or(0).min(nominal as u32),
            borrowable: part("borrowingLimitPercent").unwrap_or(seats),
            queues: if response["type"] == "Queue" { queuing("queues", 64) } else { 0 },
            hand_size: queuing("handSize", 8).min(queuing("queues", 64)),
            queue_length_max: queuing("queueLengthLimit", 50) as usize,
        }
    }
}

pub(crate) struct PriorityLevel {
    pub name: Text,
    ctx: Ctx,
    state: RefCell<State>,
}

#[derive(Default)]
struct State {
    config: LevelConfig,
    limit: u32,
    seats_in_use: u32,
    seats_wanted: u32,
    /// The queues that have ever been used.
    queues: BTreeMap<u64, Queue>,
    /// The `served` of the queue that was dispatched from last. An idle queue saves no credit beyond it.
    round: f64,
    demand: Demand,
    retry_after: RetryAfter,
}

#[derive(Default)]
struct Queue {
    waiting: VecDeque<(Rc<Place>, oneshot::Sender<()>)>,
    /// The seat-seconds that its requests have used.
    served: f64,
}

struct Place {
    width: u32,
    arrived: Instant,
    queue: Option<u64>,
    started: Cell<Option<Instant>>,
}

/// The seats of a request, or its place in a queue. Dropping it frees them.
pub(crate) struct Seats {
    level: Rc<PriorityLevel>,
    place: Rc<Place>,
}

impl PriorityLevel {
    pub(super) fn new(ctx: &Ctx, name: &str, config: LevelConfig) -> Rc<Self> {
        let state =
            State { config, limit: config.nominal, demand: Demand::new(ctx.now()), ..State::default() };
        Rc::new(Self { name: name.into(), ctx: ctx.clone(), state: RefCell::new(state) })
    }

    pub(super) fn configure(&self, config: LevelConfig) {
        self.state.borrow_mut().config = config;
    }

    /// Returns the most seats that one request occupies.
    pub(crate) fn width_max(&self) -> u64 {
        let LevelConfig { nominal, queues, hand_size, .. } = self.state.borrow().config;
        let share = (f64::from(nominal) * WIDTH_SHARE_MAX).ceil() as u64;
        if queues == 0 { u64::MAX } else { share.min(u64::from(nominal) / hand_size).max(1) }
    }

    /// Waits for seats. Returns `None` if the level has no room for the request, or no seats within `timeout`.
    pub(crate) async fn acquire(self: &Rc<Self>, flow: u64, width: u32, timeout: Duration) -> Option<Seats> {
        let now = self.ctx.now();
        let (place, turn) = self.state.borrow_mut().arrive(now, flow, width)?;
        let seats = Seats { level: self.clone(), place };
        if let Some(turn) = turn {
            self.state.borrow_mut().dispatch(now);
            // The place shows whether it was dispatched.
            let _ = self.ctx.timeout(timeout, turn).await;
        }
        seats.place.started.get().map(|_| seats)
    }

    /// Records a rejection, and returns the seconds of its `Retry-After` header.
    pub(crate) fn reject(&self) -> u32 {
        self.state.borrow_mut().retry_after.count(self.ctx.now().elapsed().as_secs())
    }

    /// Returns the number of waiting requests, and how long the oldest has waited.
    pub(crate) fn waiting(&self) -> (usize, Duration) {
        let state = self.state.borrow();
        let oldest = state.queues.values().filter_map(|queue| Some(queue.waiting.front()?.0.arrived)).min();
        let count = state.queues.values().map(|queue| queue.waiting.len()).sum();
        (count, oldest.map_or(Duration::ZERO, |arrived| self.ctx.now().since(arrived)))
    }

    /// Ends a period of borrowing.
    pub(super) fn claim(&self) -> Claim {
        let mut state = self.state.borrow_mut();
        let LevelConfig { is_exempt, nominal, lendable, borrowable, .. } = state.config;
        let (peak, smoothed) = state.demand.take(self.ctx.now());
        let least = f64::from((nominal - lendable).max(if is_exempt { peak } else { peak.min(nominal) }));
        let [nominal, kept, most] =
            [nominal, nominal - lendable, nominal.saturating_add(borrowable)].map(f64::from);
        Claim { nominal, kept, least, most, wanted: least.max(smoothed), is_exempt }
    }

    pub(super) fn set_limit(&self, seats: u32) {
        let mut state = self.state.borrow_mut();
        state.limit = seats;
        state.dispatch(self.ctx.now());
    }
}

impl State {
    /// A request that is wider than the limit runs alone.
    fn has_room(&self, width: u32) -> bool {
        self.config.is_exempt || self.seats_in_use == 0 || self.seats_in_use + width <= self.limit
    }

    fn want(&mut self, now: Instant, seats: u32) {
        self.seats_wanted = seats;
        self.demand.set(now, seats);
    }

    /// Starts a request or queues it. A queued request comes with the signal of its turn.
    fn arrive(
        &mut self,
        now: Instant,
        flow: u64,
        width: u32,
    ) -> Option<(Rc<Place>, Option<oneshot::Receiver<()>>)> {
        let mut place = Place { width, arrived: now, queue: None, started: Cell::new(None) };
        if self.seats_wanted == self.seats_in_use && self.has_room(width) {
            self.seats_in_use += width;
            self.want(now, self.seats_in_use);
            place.started.set(Some(now));
            return Some((Rc::new(place), None));
        }
        let length = |index: &u64| self.queues.get(index).map_or(0, |queue| queue.waiting.len());
        let index = self.hand(flow).into_iter().min_by_key(length)?;
        // As upstream, a full queue still grows while a seat is free, even if that is too few for any request.
        if length(&index) >= self.config.queue_length_max && self.seats_in_use >= self.limit {
            return None;
        }
        place.queue = Some(index);
        let place = Rc::new(place);
        let (sender, turn) = oneshot::channel();
        let queue = self.queues.entry(index).or_default();
        if queue.waiting.is_empty() {
            queue.served = queue.served.max(self.round);
        }
        queue.waiting.push_back((place.clone(), sender));
        self.want(now, self.seats_wanted + width);
        Some((place, Some(turn)))
    }

    /// Returns the distinct queues that a flow may use.
    fn hand(&self, mut flow: u64) -> Vec<u64> {
        let LevelConfig { queues, hand_size, .. } = self.config;
        let mut hand: Vec<u64> = Vec::new();
        for left in (1..=queues).rev().take(hand_size as usize) {
            let card = hand.iter().fold(flow % left, |card, dealt| card + u64::from(card >= *dealt));
            hand.insert(hand.partition_point(|dealt| *dealt < card), card);
            flow /= left;
        }
        hand
    }

    /// Starts waiting requests, from the queue that has been served least, until one does not fit.
    fn dispatch(&mut self, now: Instant) {
        while self.seats_wanted > self.seats_in_use {
            let heads = self
                .queues
                .iter()
                .filter_map(|(index, it)| Some((it.served, *index, it.waiting.front()?.0.width)));
            let next = heads.min_by(|one, other| one.0.total_cmp(&other.0));
            let Some((served, index, width)) = next.filter(|(.., width)| self.has_room(*width)) else {
                return;
            };
            let queue = self.queues.get_mut(&index).expect("it was just found");
            let (place, turn) = queue.waiting.pop_front().expect("it has a head");
            queue.served += f64::from(width) * ESTIMATED_SERVICE.as_secs_f64();
            self.round = self.round.max(served);
            self.seats_in_use += width;
            place.started.set(Some(now));
            // A request that has given up frees its seats when it is dropped.
            let _ = turn.send(());
        }
    }
}

impl Drop for Seats {
    fn drop(&mut self) {
        if !self.level.ctx.is_alive() {
            return;
        }
        let now = self.level.ctx.now();
        let width = self.place.width;
        let state = &mut *self.level.state.borrow_mut();
        let started = self.place.started.get();
        match (self.place.queue.and_then(|index| state.queues.get_mut(&index)), started) {
            (Some(queue), Some(started)) => {
                queue.served +=
                    f64::from(width) * (now.since(started).as_secs_f64() - ESTIMATED_SERVICE.as_secs_f64());
            }
            (Some(queue), None) => queue.waiting.retain(|(place, _)| !Rc::ptr_eq(place, &self.place)),
            (None, _) => {}
        }
        state.seats_in_use -= started.map_or(0, |_| width);
        state.want(now, state.seats_wanted - width);
        state.dispatch(now);
    }
}

/// The `Retry-After` of a level. It doubles while three or more requests are rejected per second, and falls slowly when
/// less than one is (`dropped_requests_tracker.go`).
#[derive(Default)]
struct RetryAfter {
    seconds: u64,
    raised_at: u64,
    /// The rejections of recent seconds.
    recent: VecDeque<(u64, u64)>,
}

impl RetryAfter {
    fn count(&mut self, second: u64) -> u32 {
        self.seconds = self.seconds.max(1);
        if let Some((_, count)) = self.recent.back_mut().filter(|(last, _)| *last == second) {
            *count += 1;
            return self.seconds as u32;
        }
        self.recent.retain(|(at, _)| second - at <= RETRY_AFTER_MAX);
        let rejected: u64 =
            self.recent.iter().filter(|(at, _)| second - at <= self.seconds).map(|(_, count)| count).sum();
        if second - self.raised_at >= self.seconds && rejected >= 3 * self.seconds {
            (self.seconds, self.raised_at) = ((2 * self.seconds).min(RETRY_AFTER_MAX), second);
        } else if rejected < self.seconds && self.seconds > 1 {
            self.seconds -= 1;
        }
        self.recent.push_back((second, 1));
        self.seconds as u32
    }
}
