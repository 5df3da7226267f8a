//! The thread that owns the simulation: it moves virtual time and hands in what comes from outside.
//!
//! The simulation is single-threaded, and nothing of it leaves this thread but messages. How long it takes to write an
//! answer out is not its concern: the connections' threads do that.

use crate::events::{EventSender, RecentEvents};
use crate::pace::{Pace, Speed};
use crate::webhooks::ExternalCall;
use apiserver::{HttpRequest, HttpResponse, WebhookCall, WebhookError};
use controlplane::{Cluster, Gateway, HttpEvent, WebhookResponder};
use object::{ObjectExt, Text, Time, Value};
use sim::Outcome;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, TryRecvError};
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;

/// The most virtual time that passes before orders are looked at again: a simulation that is behind still answers.
const SLICE: Duration = Duration::from_millis(5);
/// The longest the thread sleeps without looking.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// How long requests may take that are being answered when the server stops; a real one gives them a minute
/// (`ShutdownTimeout` in `k8s.io/apiserver/pkg/server/config.go`), and a person who presses ctrl-c less.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// What the connections want of the simulation.
pub(crate) enum Command {
    /// Does something to the cluster, between two of its events.
    Change(Box<dyn FnOnce(&mut Cluster) + Send>),
    /// Answer a request.
    Request {
        /// Names the request.
        id: u64,
        /// The program that asks.
        program: String,
        /// The request.
        request: Box<HttpRequest>,
        /// Where the answer goes; of a watch, with its events. Dropped without an answer when there is none.
        answer: oneshot::Sender<SimResponse>,
    },
    /// Whoever watches has taken events.
    Grant {
        /// The request.
        id: u64,
        /// How many.
        events: u64,
    },
    /// Nobody waits for a request any more.
    Cancel {
        /// The request.
        id: u64,
    },
    /// A webhook outside has answered, or is not going to.
    WebhookResponse {
        /// The question.
        id: u64,
        /// The answer.
        answer: Result<Value, WebhookError>,
    },
    /// Let time pass, and say when it has.
    Advance {
        /// How much.
        time: Duration,
        /// Is told.
        passed: oneshot::Sender<()>,
    },
    /// End.
    Stop,
}

/// What the simulation answers.
#[derive(Debug)]
pub(crate) struct SimResponse {
    /// The answer.
    pub(crate) response: HttpResponse,
    /// When it was given, by the server's clock.
    pub(crate) at: Time,
    /// The events that follow, if it is a watch.
    pub(crate) events: Option<crate::events::EventReceiver>,
}

/// The simulation as its thread holds it.
pub(crate) struct Engine {
    cluster: Cluster,
    gateway: Gateway,
    commands: Receiver<Command>,
    recent: Rc<RefCell<RecentEvents>>,
    /// The requests that wait for an answer.
    pending: Rc<RefCell<BTreeSet<u64>>>,
    webhooks: Rc<ExternalWebhooks>,
    /// Whether any request was answered: before, the cluster is still starting.
    has_responded: Rc<Cell<bool>>,
    /// How much further virtual time is than it would be at its pace, and where it is to go at once.
    ahead: Duration,
    passing: Option<(sim::Instant, oneshot::Sender<()>)>,
    /// The nodes that have not registered, and who waits for them.
    awaited: Option<(Vec<Text>, oneshot::Sender<()>)>,
}

/// The webhooks outside that are being asked.
#[derive(Default)]
struct ExternalWebhooks {
    waiting: RefCell<BTreeMap<u64, WebhookResponder>>,
    /// How many were asked so far, which numbers them.
    count: Cell<u64>,
    /// The newest request that waited when the last of them was asked.
    newest_request: Cell<Option<u64>>,
}

impl Engine {
    /// Takes a cluster over; what its API servers ask of webhooks outside goes to `questions`.
    /// Gives the way in, and what tells once all nodes have registered.
    pub(crate) fn new(
        cluster: Cluster,
        calls: UnboundedSender<ExternalCall>,
    ) -> (Self, Sender<Command>, oneshot::Receiver<()>) {
        let (sender, commands) = mpsc::channel();
        let gateway = cluster.gateway();
        let (webhooks, pending) =
            (Rc::<ExternalWebhooks>::default(), Rc::<RefCell<BTreeSet<u64>>>::default());
        let (asking, requests) = (webhooks.clone(), pending.clone());
        let ask = move |call: WebhookCall, asked: WebhookResponder| {
            let id = asking.count.get();
            asking.count.set(id + 1);
            asking.newest_request.set(requests.borrow().last().copied());
            // When nobody is left who could ask, the answer is dropped, and that is noticed.
            if calls.send((id, call)).is_ok() {
                asking.waiting.borrow_mut().insert(id, asked);
            }
        };
        *cluster.world.external_webhooks.borrow_mut() = Some(Box::new(ask));
        let (registered, told) = oneshot::channel();
        let engine = Self {
            awaited: Some((cluster.nodes().to_vec(), registered)),
            cluster,
            gateway,
            commands,
            recent: Rc::default(),
            pending,
            webhooks,
            has_responded: Rc::default(),
            ahead: Duration::ZERO,
            passing: None,
        };
        (engine, sender, told)
    }

    /// Runs until it is told to stop and has answered what was asked before, or nobody is left who could tell it; virtual
    /// time `began` then.
    ///
    /// # Errors
    /// With what ended the simulation, if it cannot go on.
    pub(crate) fn run(&mut self, speed: Speed, began: Instant) -> Result<(), Outcome> {
        let mut stops_at: Option<Instant> = None;
        loop {
            // Everything that waits comes in at the present instant.
            loop {
                match self.commands.try_recv() {
                    Err(TryRecvError::Disconnected) => return Ok(()),
                    Ok(Command::Stop) => stops_at = Some(Instant::now() + DRAIN_MAX),
                    Ok(command) => self.execute(command),
                    Err(TryRecvError::Empty) => break,
                }
            }
            if stops_at.is_some_and(|at| self.pending.borrow().is_empty() || Instant::now() >= at) {
                return Ok(());
            }
            self.check_nodes();
            if self.pass()? {
                continue;
            }
            let sleep = match speed {
                Speed::Times(times) => self.keep_pace(Pace::new(times), began)?,
                Speed::Max => self.jump(|_| true)?,
                Speed::Step => self.jump(Self::has_waiters)?,
            };
            if sleep.is_zero() {
                continue;
            }
            let drains = stops_at.map_or(SLEEP_MAX, |at| at.saturating_duration_since(Instant::now()));
            match self.commands.recv_timeout(sleep.min(SLEEP_MAX).min(drains)) {
                Err(RecvTimeoutError::Disconnected) => return Ok(()),
                Ok(Command::Stop) => stops_at = Some(Instant::now() + DRAIN_MAX),
                Ok(command) => self.execute(command),
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
    }

    /// Tells whether somebody waits for something: an answer, or the cluster's start.
    fn has_waiters(&self) -> bool {
        !self.pending.borrow().is_empty() || !self.has_responded.get() || self.awaited.is_some()
    }

    /// Tells whoever waits for it when all nodes have registered.
    fn check_nodes(&mut self) {
        let Some((missing, waiting)) = &mut self.awaited else { return };
        let state = self.cluster.world.snapshot();
        let is_there =
            |name: &Text| state.get("nodes", "", name).is_some_and(|node| !node.condition("Ready").is_null());
        while missing.last().is_some_and(is_there) {
            missing.pop();
        }
        let is_over = missing.is_empty() || waiting.is_closed();
        if let Some((_, waiting)) = self.awaited.take_if(|_| is_over) {
            // Who waited may have given up.
            let _ = waiting.send(());
        }
    }

    /// Lets time pass that somebody wants to be over, a slice at a time; tells whether more is to come.
    fn pass(&mut self) -> Result<bool, Outcome> {
        let Some((until, passed)) = self.passing.take() else { return Ok(false) };
        let sim = &mut self.cluster.sim;
        let next = sim.next_event().map_or(until, |next| (next.max(sim.now()) + SLICE).min(until));
        advance(sim, next)?;
        if next < until {
            self.passing = Some((until, passed));
        } else {
            // Who waited may have given up.
            let _ = passed.send(());
        }
        Ok(true)
    }

    /// Runs what is due by the clock on the wall; gives how long nothing will be.
    fn keep_pace(&mut self, pace: Pace, began: Instant) -> Result<Duration, Outcome> {
        let sim = &mut self.cluster.sim;
        let present = pace.virtual_at(began.elapsed()) + self.ahead;
        let next = sim.next_event();
        // One slice at a time, so that requests need not wait until a late simulation has caught up.
        let target = next.map_or(present, |next| present.min(next.max(sim.now()) + SLICE));
        advance(sim, target)?;
        if target < present {
            return Ok(Duration::ZERO);
        }
        let ahead = self.ahead;
        let real_at =
            |next: sim::Instant| pace.real_at(sim::Instant::START + next.elapsed().saturating_sub(ahead));
        let next = sim.next_event().map_or(SLEEP_MAX, real_at);
        Ok(next.saturating_sub(began.elapsed()))
    }

    /// Finishes the present instant and then goes on to the next event, if it may; gives how long nothing will be.
    fn jump(&mut self, may_move: fn(&Self) -> bool) -> Result<Duration, Outcome> {
        let now = self.cluster.sim.now();
        advance(&mut self.cluster.sim, now)?;
        match self.cluster.sim.next_event() {
            Some(next) if may_move(self) && !self.waits_for_webhook() => {
                advance(&mut self.cluster.sim, next).map(|()| Duration::ZERO)
            }
            _ => Ok(SLEEP_MAX),
        }
    }

    /// Tells whether time stands still because a webhook outside is being asked: time that jumps would have passed
    /// every limit before an answer can come. It goes on for requests that came since, which the webhook may wait for.
    fn waits_for_webhook(&self) -> bool {
        let is_asked = !self.webhooks.waiting.borrow().is_empty();
        is_asked && self.pending.borrow().last().copied() <= self.webhooks.newest_request.get()
    }

    /// Gives the clock of the first API server.
    fn clock(&self) -> impl Fn() -> Time + 'static {
        let control = self.cluster.sim.control().clone();
        let server = self.cluster.servers().first().and_then(|name| control.find(name));
        move || Time::from_nanos(server.map_or(0, |server| control.wall(server)))
    }

    fn execute(&mut self, command: Command) {
        match command {
            Command::Advance { time, passed } => {
                self.ahead += time;
                self.passing = Some((self.cluster.sim.now() + time, passed));
            }
            Command::Request { id, program, request, answer } => {
                self.pending.borrow_mut().insert(id);
                let mut waiting =
                    Some(PendingRequest { answer, _counted: PendingGuard(self.pending.clone(), id) });
                let mut events: Option<EventSender> = None;
                let (recent, clock) = (self.recent.clone(), self.clock());
                let has_responded = self.has_responded.clone();
                let listener = move |event: HttpEvent| match event {
                    HttpEvent::Response(response) => {
                        let Some(waiting) = waiting.take() else { return };
                        has_responded.set(true);
                        let received = if let Some(form) = response.body.events() {
                            let (sender, receiver) = crate::events::channel(form.clone());
                            events = Some(sender);
                            Some(receiver)
                        } else {
                            None
                        };
                        // Whoever asked may have gone; the cancellation is on its way then.
                        let answer = SimResponse { response: *response, at: clock(), events: received };
                        let _ = waiting.answer.send(answer);
                    }
                    HttpEvent::Event(event) => {
                        if let Some(events) = &events {
                            events.send(recent.borrow_mut().share(event, clock()));
                        }
                    }
                    HttpEvent::End | HttpEvent::Lost => {
                        waiting = None;
                        events = None;
                    }
                };
                self.gateway.send_request(id, &program, *request, Box::new(listener));
            }
            Command::Grant { id, events } => self.gateway.grant(id, events),
            Command::Cancel { id } => self.gateway.cancel(id),
            Command::WebhookResponse { id, answer } => {
                let asked = self.webhooks.waiting.borrow_mut().remove(&id);
                // Who asked may have given up, as when its client has gone.
                let _ = asked.map(|asked| asked.send(answer));
            }
            Command::Change(change) => change(&mut self.cluster),
            Command::Stop => {}
        }
    }
}

/// Who waits for an answer.
struct PendingRequest {
    answer: oneshot::Sender<SimResponse>,
    _counted: PendingGuard,
}

/// Counts a request until it is answered, or nobody waits any more.
struct PendingGuard(Rc<RefCell<BTreeSet<u64>>>, u64);

impl Drop for PendingGuard {
    fn drop(&mut self) {
        self.0.borrow_mut().remove(&self.1);
    }
}

/// Runs everything up to an instant.
fn advance(sim: &mut sim::Sim, until: sim::Instant) -> Result<(), Outcome> {
    match sim.run_until(until) {
        outcome if outcome.is_final() => Err(outcome),
        _ => Ok(()),
    }
}
