//! Reorders writes and watch events: they wait at a gate and pass one at a time, as a strategy decides.
//!
//! The kernel's strategies only order events that are due at the same instant. Here a message can wait until
//! the effects of the others have settled.

use crate::holds::{Holding, Holds};
use sim::sync::oneshot;
use sim::{Control, Ctx, Instant};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// How many messages may pass during the longest wait of one.
const TURNS: u32 = 100;
/// Ranks are drawn below this; the lowest passes first.
const RANKS: u64 = 1 << 32;
/// Change points are drawn among this many initial messages.
const HORIZON: u64 = 200;
/// The maximum number of keys that are remembered.
const WAITED_MAX: usize = 10_000;

/// The strategy that picks the next message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ordering {
    /// Any waiting message.
    Random,
    /// Each stream has a priority, and at this many change points the one that passed drops to the lowest
    /// (PCT: Burckhardt and others, ASPLOS 2010).
    Priority(u32),
    /// Each message has a priority, which is drawn again when one about the same resource passes (POS: Yuan, Yang and Gu,
    /// CAV 2018).
    PartialOrder,
}

/// How messages are reordered.
#[derive(Clone, Debug, PartialEq)]
pub struct Reorder {
    /// The strategy.
    pub ordering: Ordering,
    /// How long a message waits at most.
    pub within: Duration,
    /// Varies the order without changing the seed of the run.
    pub seed: u64,
    /// The keys of the messages to reorder; `None` for all.
    pub only: Option<Vec<String>>,
}

impl Reorder {
    fn choose(&self, control: &Control, key: &str, n: u64) -> u64 {
        control.choose("order", &format!("{} {key}", self.seed), n)
    }
}

struct Message {
    key: String,
    stream: String,
    resource: String,
    rank: u64,
    since: Instant,
    pass: oneshot::Sender<()>,
}

/// The messages that wait, the oldest first.
#[derive(Default)]
pub(crate) struct Gate {
    waiting: Vec<Message>,
    /// How many messages each stream has had, and its rank.
    streams: BTreeMap<String, (u64, u64)>,
    change_points: Vec<u64>,
    passed: u64,
    /// Whether a message went by without waiting since the last turn.
    is_busy: bool,
    pub(crate) waited: Vec<String>,
}

impl Holds {
    /// Waits for the turn of a message: a client `writes` or `sees` a resource.
    pub(crate) async fn turn(&self, ctx: &Ctx, client: &str, does: &str, resource: &str) {
        let Some(holding) = self.find(client, resource, &|it| it.order().is_some()) else { return };
        if resource.starts_with("leases") || resource.starts_with("events") {
            return;
        }
        if let Some(turn) = enter(&holding, &ctx.control(), format!("{client} {does} {resource}"), resource) {
            // A dropped gate releases its messages.
            let _ = turn.await;
        }
    }
}

fn enter(
    holding: &Rc<Holding>,
    control: &Control,
    stream: String,
    resource: &str,
) -> Option<oneshot::Receiver<()>> {
    let order = holding.order()?;
    let mut gate = holding.gate.borrow_mut();
    if let (Ordering::Priority(points), true) = (order.ordering, gate.streams.is_empty()) {
        gate.change_points = (0..points).map(|_| order.choose(control, "change point", HORIZON)).collect();
    }
    let (count, _) =
        gate.streams.entry(stream.clone()).or_insert_with(|| (0, order.choose(control, &stream, RANKS)));
    *count += 1;
    let key = format!("{stream} {count}");
    if order.only.as_ref().is_some_and(|only| !only.contains(&key)) {
        gate.is_busy = !gate.waiting.is_empty();

        return None;
    }
    holding.fired.update(|fired| fired + 1);
    if gate.waited.len() < WAITED_MAX {
        gate.waited.push(key.clone());
    }
    if gate.waiting.is_empty() {
        let holding = holding.clone();
        control.after(order.within / TURNS, move |control| take_turn(holding, control));
    }
    let (pass, turn) = oneshot::channel();
    let rank = order.choose(control, &key, RANKS);
    gate.waiting.push(Message {
        key,
        stream,
        resource: resource.to_owned(),
        rank,
        since: control.now(),
        pass,
    });
    Some(turn)
}

fn take_turn(holding: Rc<Holding>, control: &Control) {
    let Some(order) = holding.order() else { return };
    let gate = &mut *holding.gate.borrow_mut();
    let is_due = |it: &mut Message| holding.is_over.get() || control.now().since(it.since) >= order.within;
    let mut passing: Vec<Message> = gate.waiting.extract_if(.., is_due).collect();
    let rank = |at: &usize| match order.ordering {
        Ordering::Priority(_) => gate.streams[&gate.waiting[*at].stream].1,
        _ => gate.waiting[*at].rank,
    };
    let next = (0..gate.waiting.len()).min_by_key(rank);
    if let Some(at) = next.filter(|_| !gate.is_busy) {
        let next = gate.waiting.remove(at);

        if gate.change_points.contains(&gate.passed) {
            gate.streams.entry(next.stream.clone()).or_default().1 = RANKS + gate.passed;
        }
        gate.passed += 1;
        for other in &mut gate.waiting {
            if order.ordering == Ordering::Random || other.resource == next.resource {
                other.rank = order.choose(control, &other.key, RANKS);
            }
        }
        passing.push(next);
    }
    gate.is_busy = false;
    for message in passing {
        // Its client may have gone.
        let _ = message.pass.send(());
    }
    if !gate.waiting.is_empty() {
        let next = holding.clone();
        control.after(order.within / TURNS, move |control| take_turn(next, control));
    }
}
