//! An open-loop load generator: each request starts on schedule, whether or not earlier ones have completed.
//!
//! Latency is measured from the scheduled start, which avoids coordinated omission: a server that stalls for
//! a second delays all requests of that second, not only the one in flight.

use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::Session;
use crate::result::Phase;
use crate::target::Target;
use crate::target::http::Redirects;
use futures_util::{StreamExt, stream};
use object::OrderBy;
use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::Instant;

/// The number of blocks per measurement. Each block is one sample, because concurrent requests are not
/// independent.
pub(crate) const BLOCKS: usize = 12;
/// The fraction of each block that is discarded while caches and connections warm up.
const WARM_UP: f64 = 0.2;
/// The size of the connection pool. Further requests queue, and the wait counts as latency. The limit keeps
/// the test from using up all connections of a stalled server.
const CONNECTIONS_MAX: usize = 64;
/// The highest rate, in requests per second.
pub const RATE_MAX: f64 = 50_000.0;

#[derive(Clone, Copy, Debug)]
pub struct LoadOptions {
    /// Requests per second.
    pub rate: f64,
    /// The duration of the load on each server.
    pub lasts: Duration,
    /// The timeout of one request.
    pub limit: Duration,
}

/// The quantiles that are reported and compared.
pub(crate) const QUANTILES: [(&str, f64); 3] = [("p50", 0.5), ("p95", 0.95), ("p99", 0.99)];

/// The statistics of one block of consecutive requests.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Block {
    /// The number of successful requests.
    pub answered: usize,
    /// The number of errors and unexpected responses.
    pub failed: usize,
    /// The p50, p95 and p99 latencies in milliseconds; `None` if no request succeeded.
    pub times: [Option<f64>; 3],
    /// The error message of the first failed request.
    pub reason: Option<String>,
}

impl Block {
    /// Summarizes the latencies of the successful requests.
    pub(crate) fn new(mut times: Vec<f64>, failed: usize, reason: Option<String>) -> Self {
        times.order_by(f64::total_cmp);
        Self {
            answered: times.len(),
            failed,
            times: QUANTILES.map(|(_, share)| quantile(&times, share)),
            reason,
        }
    }
}

/// Returns a quantile by the nearest-rank method.
pub(crate) fn quantile(sorted: &[f64], share: f64) -> Option<f64> {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}

/// The raw samples of a block.
#[derive(Clone, Default)]
struct BlockSamples {
    times: Vec<f64>,
    failed: usize,
    reason: Option<String>,
}

struct ScheduledRequest {
    server: usize,
    block: usize,
    at: Instant,
    counts: bool,
}

/// A target with its idle connections and samples.
struct Server {
    target: Arc<Target>,
    idle: RefCell<Vec<Box<dyn Session>>>,
    blocks: RefCell<Vec<BlockSamples>>,
}

/// Puts the targets under load, alternating between them block by block, and returns the blocks of each.
/// Fails only if the pacing thread cannot be started.
pub async fn run_load(
    targets: &[Target],
    load: &LoadOptions,
    progress: &dyn Fn(usize),
) -> io::Result<Vec<Vec<Block>>> {
    let servers: Vec<Server> = targets.iter().map(Server::new).collect();

    let (sender, mut due) = unbounded_channel();
    let count = servers.len();
    let load = *load;
    let clock = std::thread::Builder::new().name("clock".to_owned());
    let clock = clock.spawn(move || pace_requests(count, &load, &sender))?;

    let arrivals = stream::poll_fn(|context| due.poll_recv(context));
    let answered = arrivals.map(async |due: ScheduledRequest| {
        progress(due.block * count + due.server);
        servers[due.server].answer(&due, load.limit).await;
    });
    answered.buffer_unordered(CONNECTIONS_MAX).for_each(async |()| {}).await;
    drop(clock.join());
    let blocks = |server: Server| {
        let tallies = server.blocks.into_inner().into_iter();
        tallies.map(|tally| Block::new(tally.times, tally.failed, tally.reason)).collect()
    };
    Ok(servers.into_iter().map(blocks).collect())
}

/// Emits each request at its scheduled time. It runs on its own thread, because tokio's timers fire up to a
/// millisecond late.
fn pace_requests(servers: usize, load: &LoadOptions, sender: &UnboundedSender<ScheduledRequest>) {
    let lasts = load.lasts.div_f64(BLOCKS as f64);
    let apart = Duration::from_secs_f64(1.0 / load.rate);
    let requests = (lasts.as_secs_f64() * load.rate).ceil().max(1.0) as u32;
    let began = std::time::Instant::now();
    let slots = (0..BLOCKS).flat_map(|block| (0..servers).map(move |server| (block, server)));
    for (slot, (block, server)) in (0_u32..).zip(slots) {
        for request in 0..requests {
            let due = began + lasts * slot + apart * request;
            std::thread::sleep(due.saturating_duration_since(std::time::Instant::now()));
            let counts = f64::from(request) >= f64::from(requests) * WARM_UP;
            // The receiver is gone if the measurement was canceled.
            if sender.send(ScheduledRequest { server, block, at: due.into(), counts }).is_err() {
                return;
            }
        }
    }
}

impl Server {
    fn new(target: &Target) -> Self {
        let blocks = RefCell::new(vec![BlockSamples::default(); BLOCKS]);
        let mut target = target.clone();
        // A redirect must not put another site under load.
        target.http.redirects = target.http.redirects.min(Redirects::OwnSite);
        Self { target: Arc::new(target), idle: RefCell::default(), blocks }
    }

    async fn answer(&self, due: &ScheduledRequest, limit: Duration) {
        let answered = self.request(limit).await;
        if !due.counts {
            return;
        }
        let mut blocks = self.blocks.borrow_mut();
        let block = &mut blocks[due.block];
        match answered {
            Ok(()) => block.times.push(due.at.elapsed().as_secs_f64() * 1000.0),
            Err(error) => {
                block.failed += 1;
                block.reason.get_or_insert_with(|| redact::text(&error.to_string()));
            }
        }
    }

    /// Sends one request, on an idle connection or a new one.
    async fn request(&self, limit: Duration) -> Result<(), ProbeError> {
        let mut context = ProbeContext::for_known_server(&self.target, limit);
        let idle = self.idle.borrow_mut().pop();
        let mut session = match idle {
            Some(session) => session,
            None => (self.target.protocol.open)(&mut context).await?,
        };
        let answer = context.phase(Phase::Query, session.query(&self.target.query)).await?;
        if self.target.expected.as_ref().is_some_and(|expected| !session.meets(&answer, expected)) {
            return Err(ProbeError::ExpectationNotMet);
        }
        if session.is_open() {
            self.idle.borrow_mut().push(session);
        }
        Ok(())
    }
}
