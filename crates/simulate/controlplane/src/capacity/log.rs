//! What the capacity model records: totals for each kind of request, and measurements for each second.

use super::CapacityModel;
use apiserver::Verb;
use object::Text;
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// A quantity that is recorded for each second, separately for each subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// By client.
    Requests,
    /// Responses with status 429, by client.
    Rejections,
    /// Seconds of API server CPU, by client.
    Cpu,
    /// The most waiting requests in one API server, by priority level.
    Queued,
    /// The most seconds by which one watch cache is behind etcd, by resource.
    WatchLag,
    /// Bytes, by API server.
    Memory,
    /// The bytes of the database file.
    EtcdSize,
    /// Write requests other than heartbeats, by client.
    Writes,
    /// Those of `Writes` that repeat an earlier request, by client.
    WriteRetries,
    /// The longest latency of a request in seconds, by verb.
    Latency,
}

/// The requests of one client with one verb on one resource.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestStats {
    /// The priority level of the last request.
    pub priority_level: Text,
    pub requests: u64,
    /// The requests that the server completed in time.
    pub served: u64,
    /// The responses with status 429.
    pub rejected: u64,
    /// The requests that repeat a failed one. Only simulated clients report them.
    pub retries: u64,
    /// The lists by which an informer replaces an earlier list.
    pub relists: u64,
    /// The consistent lists that went to etcd because the watch cache was behind.
    pub fallbacks: u64,
    pub cpu: Duration,
}

/// How many requests took each number of microseconds, rounded up to three significant digits.
#[derive(Debug, Default)]
pub struct Latencies(BTreeMap<u64, u64>);

impl Latencies {
    fn add(&mut self, latency: Duration) {
        let micros = latency.as_micros() as u64;
        let unit = 10_u64.pow(micros.max(1).ilog10().saturating_sub(2));
        *self.0.entry(micros.next_multiple_of(unit)).or_default() += 1;
    }

    pub fn count(&self) -> u64 {
        self.0.values().sum()
    }

    /// Returns the shortest latency that `percent` of the requests did not exceed.
    pub fn percentile(&self, percent: u64) -> Duration {
        let rank = (self.count() * percent).div_ceil(100);
        let mut seen = 0;
        let found = self.0.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        });
        Duration::from_micros(found.map_or(0, |(micros, _)| *micros))
    }
}

#[derive(Debug, Default)]
pub struct LoadLog {
    latencies: BTreeMap<(Verb, Text), Latencies>,
    requests: BTreeMap<(Text, Verb, Text), Rc<RefCell<RequestStats>>>,
    /// The seconds without a value are omitted.
    series: BTreeMap<Measure, BTreeMap<Text, Vec<(u64, f64)>>>,
    /// When API servers were OOM-killed.
    pub oom_kills: Vec<Duration>,
    /// When etcd raised its `NOSPACE` alarm first.
    pub etcd_full: Option<Duration>,
}

impl LoadLog {
    /// Returns the totals by client, verb and resource.
    pub fn requests(&self) -> impl Iterator<Item = (&(Text, Verb, Text), RequestStats)> {
        self.requests.iter().map(|(key, stats)| (key, stats.borrow().clone()))
    }

    /// Returns the latencies by verb and resource. Watches and responses with status 429 have none.
    pub fn latencies(&self) -> impl Iterator<Item = (Verb, &str, &Latencies)> {
        self.latencies.iter().map(|((verb, resource), latencies)| (*verb, &**resource, latencies))
    }

    /// Returns the values of each subject, by second.
    pub fn series(&self, measure: Measure) -> impl Iterator<Item = (&str, &[(u64, f64)])> {
        self.series.get(&measure).into_iter().flatten().map(|(subject, values)| (&**subject, &values[..]))
    }

    /// Adds to the value of the current second, or raises it if the measure is a level.
    pub(crate) fn record(&mut self, measure: Measure, subject: &str, now: Instant, value: f64) {
        let subjects = self.series.entry(measure).or_default();
        let second = now.elapsed().as_secs();
        let Some(values) = subjects.get_mut(subject) else {
            subjects.insert(subject.into(), vec![(second, value)]);
            return;
        };
        match values.last_mut() {
            Some((last, known)) if *last == second && measure.is_level() => *known = known.max(value),
            Some((last, known)) if *last == second => *known += value,
            _ => values.push((second, value)),
        }
    }
}

impl Measure {
    pub const ALL: [Self; 10] = [
        Self::Requests,
        Self::Rejections,
        Self::Cpu,
        Self::Queued,
        Self::WatchLag,
        Self::Memory,
        Self::EtcdSize,
        Self::Writes,
        Self::WriteRetries,
        Self::Latency,
    ];

    /// Returns whether it is a level, such as memory, and not an amount per second.
    pub fn is_level(self) -> bool {
        matches!(self, Self::Queued | Self::WatchLag | Self::Memory | Self::EtcdSize | Self::Latency)
    }
}

/// Records what one request does.
#[derive(Clone)]
pub(crate) struct Account {
    model: Rc<CapacityModel>,
    client: Text,
    verb: Verb,
    resource: Text,
    is_write: bool,
    pub stats: Rc<RefCell<RequestStats>>,
}

impl Account {
    pub(crate) fn new(model: &Rc<CapacityModel>, client: &Text, verb: Verb, resource: &Text) -> Self {
        let key = (client.clone(), verb, resource.clone());
        let stats = model.log.borrow_mut().requests.entry(key).or_default().clone();
        let is_heartbeat =
            &**resource == "leases.coordination.k8s.io" || &**resource == "nodes" && &**client == "kubelets";
        let is_write = !is_heartbeat && !matches!(verb, Verb::Get | Verb::List | Verb::Watch);
        Self {
            model: model.clone(),
            client: client.clone(),
            verb,
            resource: resource.clone(),
            is_write,
            stats,
        }
    }

    fn record(&self, measure: Measure, now: Instant, value: f64) {
        self.model.log.borrow_mut().record(measure, &self.client, now, value);
    }

    pub(crate) fn requested(&self, now: Instant) {
        self.stats.borrow_mut().requests += 1;
        self.record(Measure::Requests, now, 1.0);
        if self.is_write {
            self.record(Measure::Writes, now, 1.0);
        }
    }

    pub(crate) fn rejected(&self, now: Instant) {
        self.stats.borrow_mut().rejected += 1;
        self.record(Measure::Rejections, now, 1.0);
    }

    pub(crate) fn retried(&self, now: Instant) {
        self.stats.borrow_mut().retries += 1;
        if self.is_write {
            self.record(Measure::WriteRetries, now, 1.0);
        }
    }

    /// Records the time from the arrival of a request until its end. It is not called for status 429.
    pub(crate) fn responded(&self, now: Instant, latency: Duration) {
        if self.verb == Verb::Watch {
            return;
        }

        let mut log = self.model.log.borrow_mut();
        log.latencies.entry((self.verb, self.resource.clone())).or_default().add(latency);
        log.record(Measure::Latency, self.verb.as_str(), now, latency.as_secs_f64());
    }

    /// Starts to measure the latency of a request that has just arrived.
    pub(crate) fn stopwatch(&self, ctx: &Ctx) -> Stopwatch {
        Stopwatch { account: Some(self.clone()), ctx: ctx.clone(), arrived: ctx.now() }
    }

    pub(crate) fn worked(&self, now: Instant, cpu: Duration) {
        self.stats.borrow_mut().cpu += cpu;
        self.record(Measure::Cpu, now, cpu.as_secs_f64());
    }
}

/// Records a latency when it is dropped, because the slowest requests are cancelled and never get a response.
pub(crate) struct Stopwatch {
    account: Option<Account>,
    ctx: Ctx,
    arrived: Instant,
}

impl Stopwatch {
    /// Records nothing.
    pub(crate) fn discard(mut self) {
        self.account = None;
    }
}

impl Drop for Stopwatch {
    fn drop(&mut self) {
        if let Some(account) = &self.account {
            let now = self.ctx.now();
            account.responded(now, now.since(self.arrived));
        }
    }
}

impl crate::World {
    /// Records that a client is about to repeat a request.
    pub(crate) fn retried(&self, ctx: &Ctx, request: &apiserver::Request) {
        if let Some(model) = self.capacity.get() {
            let client = model.identity(&ctx.process_name());
            let resource = request.group_resource().to_string();
            Account::new(model, &client.label, request.verb, &resource.into()).retried(ctx.now());
        }
    }
}
