//! Requests at a fixed rate: each begins when it is due, whether earlier ones were answered or not.
//!
//! How long one takes counts from the moment when it was due. A server that stands still for a second has kept a second's
//! requests waiting, and not only the one that happened to be under way.

use crate::context::ProbeContext;
use crate::error::ProbeError;
use crate::protocols::Session;
use crate::result::Phase;
use crate::target::Target;
use futures_util::{StreamExt, stream};
use std::cell::RefCell;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::time::Instant;

/// How many blocks a measurement has; each is one observation, for what happens at the same time is not independent.
pub(crate) const BLOCKS: usize = 12;
/// The part of a block that is thrown away, in which caches and connections warm up.
const WARM_UP: f64 = 0.2;
/// So many connections are used, as a client's pool has them; further requests wait, and their time runs. A server that
/// stands still must not lose all of its connections to its test.
const CONNECTIONS_MAX: usize = 64;
/// The highest rate, in requests a second.
pub const RATE_MAX: f64 = 50_000.0;

/// How much is asked of a server, and for how long.
#[derive(Clone, Copy, Debug)]
pub struct LoadOptions {
    /// Requests a second.
    pub rate: f64,
    /// How long each server is asked.
    pub lasts: Duration,
    /// How long one request may take.
    pub limit: Duration,
}

/// The quantiles that are told and compared, as shares of the requests.
pub(crate) const QUANTILES: [(&str, f64); 3] = [("p50", 0.5), ("p95", 0.95), ("p99", 0.99)];

/// What came of a part of the requests.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Block {
    /// How many were answered.
    pub answered: usize,
    /// How many were not, or wrongly.
    pub failed: usize,
    /// How long the answers took, in milliseconds: p50, p95 and p99; nothing if there were none.
    pub times: [Option<f64>; 3],
    /// Why the first failed that did.
    pub reason: Option<String>,
}

impl Block {
    /// Sums up the times of the requests that were answered.
    pub(crate) fn new(mut times: Vec<f64>, failed: usize, reason: Option<String>) -> Self {
        times.sort_by(f64::total_cmp);
        Self {
            answered: times.len(),
            failed,
            times: QUANTILES.map(|(_, share)| quantile(&times, share)),
            reason,
        }
    }
}

/// Gives the value below which a share of sorted numbers lies.
pub(crate) fn quantile(sorted: &[f64], share: f64) -> Option<f64> {
    let rank = (sorted.len() as f64 * share).ceil() as usize;
    sorted.get(rank.saturating_sub(1)).copied()
}

/// The requests of a block as they come in.
#[derive(Clone, Default)]
struct BlockSamples {
    times: Vec<f64>,
    failed: usize,
    reason: Option<String>,
}

/// A request that is due.
struct ScheduledRequest {
    server: usize,
    block: usize,
    at: Instant,
    counts: bool,
}

/// A server, and the connections to it that wait for the next request.
struct Server {
    target: Arc<Target>,
    idle: RefCell<Vec<Box<dyn Session>>>,
    blocks: RefCell<Vec<BlockSamples>>,
}

/// Asks servers at a rate, one block after the other in turns, and gives the blocks of each.
///
/// # Errors
/// When this machine has no sockets or threads to give.
pub async fn run_load(
    targets: &[Target],
    load: &LoadOptions,
    progress: &dyn Fn(usize),
) -> io::Result<Vec<Vec<Block>>> {
    let servers: Vec<Server> = targets.iter().map(Server::new).collect();

    let (sender, mut due) = unbounded_channel();
    let (count, load) = (servers.len(), *load);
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

/// Tells of each request when it is due. A thread of its own wakes up in time; timers of the runtime are a millisecond late.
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
            // Nobody listens any more if the measurement was broken off.
            if sender.send(ScheduledRequest { server, block, at: due.into(), counts }).is_err() {
                return;
            }
        }
    }
}

impl Server {
    fn new(target: &Target) -> Self {
        let blocks = RefCell::new(vec![BlockSamples::default(); BLOCKS]);
        Self { target: Arc::new(target.clone()), idle: RefCell::default(), blocks }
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

    /// Asks once, on a connection that is there or on a new one.
    async fn request(&self, limit: Duration) -> Result<(), ProbeError> {
        let mut context = ProbeContext::for_known_server(&self.target, limit);
        let idle = self.idle.borrow_mut().pop();
        let mut session = match idle {
            Some(session) => session,
            None => (self.target.protocol.open)(&mut context).await?,
        };
        let answer = context.phase(Phase::Query, session.query(&self.target.query)).await?;
        if self.target.expected.as_ref().is_some_and(|expected| !expected.is_met_by(&answer)) {
            return Err(ProbeError::ExpectationNotMet);
        }
        if session.is_open() {
            self.idle.borrow_mut().push(session);
        }
        Ok(())
    }
}
