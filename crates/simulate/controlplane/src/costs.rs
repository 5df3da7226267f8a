//! What work costs, and the queues in which it waits. Without costs nothing here is used, and work takes no time.

use sim::Instant;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A queue that holds more work than this is overloaded: Kubernetes's objective for the latency of a call
/// (kubernetes/community, `sig-scalability/slos/api_call_latency.md`).
pub const OVERLOADED: Duration = Duration::from_secs(1);

/// How long work takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Costs {
    /// The cores of an API server.
    pub cores: u32,
    /// A request, on one of them.
    pub request: Duration,
    /// An object of a list, or an event for one watcher, on one of them.
    pub object: Duration,
    /// A write in etcd.
    pub commit: Duration,
    /// An event in a watch cache.
    pub cache_event: Duration,
    /// An event in a client.
    pub client_event: Duration,
    /// A custom object while its watch cache is filled, as a conversion webhook takes it.
    pub conversion: Duration,
}

impl Default for Costs {
    fn default() -> Self {
        let [request, object, commit, cache_event, client_event, conversion] =
            [2_000, 50, 200, 100, 1_000, 0].map(Duration::from_micros);
        Self { cores: 2, request, object, commit, cache_event, client_event, conversion }
    }
}

/// Where work waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    /// For the cores of an API server.
    Server,
    /// For etcd's disk.
    Etcd,
    /// For a watch cache.
    Cache,
    /// For a client that watches.
    Client,
}

/// What was seen of all queues of one kind.
#[derive(Clone, Debug, Default)]
pub struct Meter {
    /// The most requests or events in one of them.
    pub length_max: usize,
    /// The longest wait in each second of the run that had one.
    pub waits: BTreeMap<u64, Duration>,
    /// Until when one of them was overloaded.
    pub overloaded_until: Duration,
}

/// One queue: when all its work is done, and when each piece is.
#[derive(Default)]
pub(crate) struct Backlog {
    until: Duration,
    ends: VecDeque<Duration>,
}

impl Backlog {
    /// Adds work that nobody waits for.
    pub(crate) fn add(&mut self, now: Instant, cost: Duration) {
        self.until = self.until.max(now.elapsed()) + cost;
    }

    /// Gives how many pieces wait.
    pub(crate) fn length(&mut self, now: Instant) -> usize {
        self.ends.drain(..self.ends.partition_point(|end| *end <= now.elapsed()));
        self.ends.len()
    }
}

/// The costs of a run, and what came of them.
#[derive(Default)]
pub struct Work {
    /// The costs.
    pub costs: Cell<Option<Costs>>,
    /// What was measured.
    pub meters: RefCell<BTreeMap<Queue, Meter>>,
}

impl Work {
    /// Puts work into a queue, and gives how long it takes until it is done.
    pub(crate) fn enter(
        &self,
        queue: Queue,
        backlog: &mut Backlog,
        now: Instant,
        cost: Duration,
    ) -> Duration {
        backlog.add(now, cost);
        backlog.ends.push_back(backlog.until);
        let wait = backlog.until.saturating_sub(now.elapsed());
        self.measure(queue, now, backlog.length(now), wait);
        wait
    }

    /// Takes note that a server is at its limit: that is overload, however short its queue keeps the wait.
    pub(crate) fn refuse(&self, now: Instant) {
        if let Some(meter) = self.meters.borrow_mut().get_mut(&Queue::Server) {
            meter.overloaded_until = meter.overloaded_until.max(now.elapsed());
        }
    }

    /// Takes note of how long a queue is.
    pub(crate) fn measure(&self, queue: Queue, now: Instant, length: usize, wait: Duration) {
        let mut meters = self.meters.borrow_mut();
        let meter = meters.entry(queue).or_default();
        meter.length_max = meter.length_max.max(length);
        let longest = meter.waits.entry(now.elapsed().as_secs()).or_default();
        *longest = wait.max(*longest);
        if let Some(excess) = wait.checked_sub(OVERLOADED) {
            meter.overloaded_until = meter.overloaded_until.max(now.elapsed() + excess);
        }
    }
}
