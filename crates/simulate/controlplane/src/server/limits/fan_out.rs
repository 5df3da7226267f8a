//! Sends the events of a watch cache to its watchers, and closes the watchers that fall behind.
//!
//! Upstream's cache puts each event into the channel of every watcher, whose own goroutine compares it with the selectors
//! and writes it (`Cacher.dispatchEvent`, `cache_watcher.go`). So a server without enough CPU time keeps its cache current,
//! and loses watchers instead. Here all watchers of a resource take their turns together, in rounds.

use super::Limits;
use super::selection::Selection;
use crate::capacity::{Account, Encoding, per_kib};
use crate::constants::{DISPATCH_BUDGET_MAX, DISPATCH_BUDGET_REFILL_PER_SECOND, WATCH_CACHE_WINDOW};
use crate::server::ApiServer;
use crate::server::watcher::Watcher;
use apiserver::{Verb, WatchFilter};
use object::Text;
use sim::Instant;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;
use store::Event;

/// The name under which this work is reported, beside the clients.
pub(super) const FAN_OUT: &str = "(watch events)";
/// On a saturated server, the watchers get at least this part of the time that all other work takes. Go prefers a
/// goroutine that a channel has woken to one that it has preempted, but the ratio is an estimate.
const SHARE_OF_OTHER_WORK: f64 = 0.5;

/// The watchers of one resource.
#[derive(Default)]
pub(super) struct FanOut {
    audiences: Vec<Audience>,
    is_sending: bool,
    /// The part of the dispatch budget that waiting for full channels has used (`time_budget.go`).
    budget_used: Duration,
    budget_at: Instant,
}

/// The watchers with the same namespace and selectors, and the events of that namespace that the cache still has.
struct Audience {
    filter: WatchFilter,
    /// The revision of each event, and whether the selectors match it.
    events: VecDeque<(u64, bool)>,
    /// The number of the first of `events`.
    first: usize,
    members: Vec<Member>,
    /// When it last had a member. It outlives its members, because closed watchers come back for the events that they missed.
    used_at: Instant,
}

struct Member {
    watcher: Rc<Watcher>,
    encoding: Encoding,
    /// The size of each of its two channels.
    channel: usize,
    /// The number of the next event to send, and that number at the end of the current round.
    next: usize,
    planned: usize,
    /// The first event that came after the watch began. Earlier ones are replayed from the cache.
    first_live: usize,
}

/// The CPU time of one event for one watcher.
struct EventCosts {
    skipped: Duration,
    sent: Duration,
    /// The cache keeps an encoding only while it dispatches the event, so a replayed event is encoded for each watcher.
    replayed: Duration,
}

impl EventCosts {
    fn of(limits: &Limits, encoding: Encoding, size: u64) -> Self {
        let server = &limits.model.capacity.server;
        let sent = server.watch_event + per_kib(server.watch_event_per_kib, encoding.bytes(server, size));
        let encode = encoding.time(server, limits.model.costs.object + per_kib(server.encode_per_kib, size));
        Self { skipped: server.watch_filter, sent, replayed: sent + encode }
    }
}

impl Audience {
    fn end(&self) -> usize {
        self.first + self.events.len()
    }

    fn add(&mut self, event: &Event, oldest: u64) {
        let end = self.end();
        for member in self.members.iter().filter(|member| member.next == end) {
            member.watcher.send_until(event.revision - 1);
        }

        let matches = [&event.object].into_iter().chain(&event.previous).any(|it| self.filter.matches(it));
        self.events.push_back((event.revision, matches));

        let expired = self.events.partition_point(|(revision, _)| *revision <= oldest);
        self.events.drain(..expired);
        self.first += expired;
    }

    /// Gives each member a turn, in which it sends one event, and more until it has used `turn`. Returns the CPU time.
    fn plan(&mut self, turn: Duration, json: &EventCosts, protobuf: &EventCosts) -> Duration {
        let mut all = Duration::ZERO;
        for member in &mut self.members {
            let costs = if member.encoding == Encoding::Protobuf { protobuf } else { json };
            let Some(start) = member.next.checked_sub(self.first) else { continue };

            let mut used = Duration::ZERO;
            for (_, matches) in self.events.range(start..) {
                used += match matches {
                    false => costs.skipped,
                    true if member.planned < member.first_live => costs.replayed,
                    true => costs.sent,
                };
                member.planned += 1;
                if *matches && used >= turn {
                    break;
                }
            }
            all += used;
        }
        all
    }

    /// Lets the members pass on what they have sent in this round. Returns whether any still has a full channel.
    fn finish_round(&mut self) -> bool {
        let end = self.end();
        let mut is_blocked = false;
        self.members.retain_mut(|member| {
            member.next = member.planned;
            if member.watcher.is_over() {
                return false;
            }

            // A replay ends when the cache has dropped its next event.
            let Some(start) = member.next.checked_sub(self.first) else {
                member.watcher.close_behind();
                return false;
            };
            member.watcher.send_until(self.events.get(start).map_or(u64::MAX, |(revision, _)| revision - 1));
            is_blocked |= member.is_blocked(end);
            true
        });
        is_blocked
    }

    fn close_blocked(&mut self) {
        let end = self.end();
        for member in self.members.extract_if(.., |member| member.is_blocked(end)) {
            member.watcher.close_behind();
        }
    }
}

impl Member {
    /// Returns whether more events wait than its channels hold. A replay fills the second channel.
    fn is_blocked(&self, end: usize) -> bool {
        if self.next < self.first_live {
            end - self.first_live > self.channel
        } else {
            end - self.next > 2 * self.channel
        }
    }
}

impl FanOut {
    /// Returns the number of watchers that have events to send.
    fn behind(&self) -> usize {
        let count = |it: &Audience| it.members.iter().filter(|member| member.next < it.end()).count();
        self.audiences.iter().map(count).sum()
    }

    /// Ends a round. The cache waits for full channels while its budget lasts, and then closes their watchers.
    fn finish_round(&mut self, began: Instant, now: Instant) {
        let regained = DISPATCH_BUDGET_REFILL_PER_SECOND.mul_f64(now.since(self.budget_at).as_secs_f64());
        self.budget_used = self.budget_used.saturating_sub(regained);
        self.budget_at = now;

        let mut is_blocked = false;
        for audience in &mut self.audiences {
            is_blocked |= audience.finish_round();
        }
        if is_blocked {
            self.budget_used += now.since(began);
        }

        if self.budget_used > DISPATCH_BUDGET_MAX {
            self.budget_used = DISPATCH_BUDGET_MAX;
            self.audiences.iter_mut().for_each(Audience::close_blocked);
        }
    }
}

impl ApiServer {
    /// Adds a watcher that has the events up to the revision `after`, and whose channels hold `channel` events each.
    pub(in crate::server) fn join_fan_out(
        self: &Rc<Self>,
        watcher: &Rc<Watcher>,
        selection: &Selection,
        after: u64,
        channel: usize,
    ) {
        let Some(limits) = self.limits.as_ref().filter(|limits| limits.is_corrected) else { return };
        let resource = watcher.resource();
        let now = self.ctx.now();
        let mut fan_outs = limits.fan_outs.borrow_mut();
        let fan_out = fan_outs.entry(resource.clone()).or_default();

        let filter = selection.filter();
        let index = fan_out.audiences.iter().position(|it| it.filter == filter).unwrap_or_else(|| {
            let events = VecDeque::new();
            fan_out.audiences.push(Audience { filter, events, first: 0, members: Vec::new(), used_at: now });
            fan_out.audiences.len() - 1
        });
        let audience = &mut fan_out.audiences[index];

        // Rounds remove the watchers that have ended, but a resource without events has no rounds.
        if audience.members.len() == audience.members.capacity() {
            audience.members.retain(|member| !member.watcher.is_over());
        }

        let next = audience.first + audience.events.partition_point(|(revision, _)| *revision <= after);
        let first_live = audience.end();
        let encoding = self.encoding(limits, watcher.client(), resource);
        audience.members.push(Member {
            watcher: watcher.clone(),
            encoding,
            channel,
            next,
            planned: next,
            first_live,
        });

        if next < first_live {
            watcher.send_until(after);
            self.start_rounds(limits, fan_out, resource);
        }
    }

    /// Offers an event to the watchers of its namespace. The cache has the events after the revision `oldest`.
    pub(in crate::server) fn fan_out(self: &Rc<Self>, event: &Event, oldest: u64) {
        let Some(limits) = self.limits.as_ref().filter(|limits| limits.is_corrected) else { return };
        let resource: Text = event.resource.to_string().into();
        let now = self.ctx.now();
        let mut fan_outs = limits.fan_outs.borrow_mut();
        let Some(fan_out) = fan_outs.get_mut(&resource) else { return };

        fan_out.audiences.retain_mut(|audience| {
            if !audience.members.is_empty() {
                audience.used_at = now;
            }
            let namespace = audience.filter.namespace();
            if namespace.is_empty() || namespace == event.key.namespace() {
                audience.add(event, oldest);
            }
            now.since(audience.used_at) < 2 * WATCH_CACHE_WINDOW
        });
        self.start_rounds(limits, fan_out, &resource);
    }

    fn start_rounds(self: &Rc<Self>, limits: &Rc<Limits>, fan_out: &mut FanOut, resource: &Text) {
        if !std::mem::replace(&mut fan_out.is_sending, true) {
            self.ctx.spawn("fan-out", self.clone().send_rounds(limits.clone(), resource.clone()));
        }
    }

    /// Sends rounds until every watcher has caught up.
    async fn send_rounds(self: Rc<Self>, limits: Rc<Limits>, resource: Text) {
        loop {
            let began = self.ctx.now();
            let Some((cpu, done)) = self.begin_round(&limits, &resource) else { return };
            self.ctx.sleep_until(done).await;

            if !cpu.is_zero() {
                Account::new(&limits.model, &FAN_OUT.into(), Verb::Watch, &resource).worked(done, cpu);
            }
            limits.fan_outs.borrow_mut().entry(resource.clone()).or_default().finish_round(began, done);
        }
    }

    /// Reserves the cores for a round, and returns its CPU time and its end; `None` if there is nothing to send.
    fn begin_round(&self, limits: &Limits, resource: &Text) -> Option<(Duration, Instant)> {
        let mut fan_outs = limits.fan_outs.borrow_mut();
        let fan_out = fan_outs.get_mut(resource)?;
        let behind = fan_out.behind();
        if behind == 0 {
            fan_out.is_sending = false;
            return None;
        }

        let now = self.ctx.now();
        let size = limits.model.size(resource, &self.known_state(), now);
        let json = EventCosts::of(limits, Encoding::Json, size);
        let protobuf = EventCosts::of(limits, Encoding::Protobuf, size);

        let mut cores = limits.cores.borrow_mut();
        let other_work = cores.wait(now) * limits.model.costs.cores;
        let turn = other_work.mul_f64(SHARE_OF_OTHER_WORK / behind as f64);
        let cpu = fan_out.audiences.iter_mut().map(|audience| audience.plan(turn, &json, &protobuf)).sum();
        Some((cpu, cores.reserve_parallel(now, cpu, behind)))
    }
}
