//! The processing cost of operations, and the queues that form under load. Without [`Costs`], processing
//! takes no time.

use sim::Instant;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A queue that holds more work than this is overloaded: Kubernetes's SLO for API call latency
/// (kubernetes/community, `sig-scalability/slos/api_call_latency.md`).
pub const OVERLOADED: Duration = Duration::from_secs(1);

/// The processing time of each kind of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Costs {
    /// The cores of an API server.
    pub cores: u32,
    /// Handling a request, on one core.
    pub request: Duration,
    /// Encoding an object of a list, or an event for one watcher, on one core.
    pub object: Duration,
    /// A write in etcd.
    pub commit: Duration,
    /// An event in a watch cache.
    pub cache_event: Duration,
    /// An event in a client.
    pub client_event: Duration,
    /// Converting a custom object by webhook while its watch cache is filled.
    pub conversion: Duration,
}

/// Estimated from a 1.36.3 API server on a two-core VM: 1.5 ms per get, 4.5 ms per patch and 80 µs per listed pod.
impl Default for Costs {
    fn default() -> Self {
        let [request, object, commit, cache_event, client_event, conversion] =
            [2_000, 50, 200, 100, 1_000, 0].map(Duration::from_micros);
        Self { cores: 2, request, object, commit, cache_event, client_event, conversion }
    }
}

/// A kind of queue in which work waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueueKind {
    /// For the cores of an API server.
    Server,
    /// For etcd's disk.
    Etcd,
    /// For a watch cache.
    Cache,
    /// For a client that watches.
    Client,
}

/// Statistics over all queues of one kind.
#[derive(Clone, Debug, Default)]
pub struct QueueStats {
    /// The maximum number of requests or events in one of them.
    pub length_max: usize,
    /// The longest wait in each second of the run that had one.
    pub waits: BTreeMap<u64, Duration>,
    /// Until when one of them was overloaded.
    pub overloaded_until: Duration,
}

/// One queue, with the completion time of each item and of all.
#[derive(Default)]
pub(crate) struct Backlog {
    until: Duration,
    ends: VecDeque<Duration>,
}

impl Backlog {
    /// Adds background work, and returns when it is done.
    pub(crate) fn add(&mut self, now: Instant, cost: Duration) -> Duration {
        self.until = self.until.max(now.elapsed()) + cost;
        self.until
    }

    /// Returns the number of waiting items.
    pub(crate) fn length(&mut self, now: Instant) -> usize {
        self.ends.drain(..self.ends.partition_point(|end| *end <= now.elapsed()));
        self.ends.len()
    }
}

/// The costs of a run and the resulting queue statistics.
#[derive(Default)]
pub struct CostTracker {
    pub costs: Cell<Option<Costs>>,
    pub meters: RefCell<BTreeMap<QueueKind, QueueStats>>,
}

impl CostTracker {
    /// Enqueues work and returns the time until it completes.
    pub(crate) fn enter(
        &self,
        queue: QueueKind,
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

    /// Records that a server rejected a request at its limit. That counts as overload, however short the
    /// queue is.
    pub(crate) fn refuse(&self, now: Instant) {
        if let Some(meter) = self.meters.borrow_mut().get_mut(&QueueKind::Server) {
            meter.overloaded_until = meter.overloaded_until.max(now.elapsed());
        }
    }

    /// Records the length of a queue.
    pub(crate) fn measure(&self, queue: QueueKind, now: Instant, length: usize, wait: Duration) {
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
