//! The thread that owns the simulation: it advances virtual time and injects external requests.
//!
//! The simulation is single-threaded, and only messages leave this thread. The connection tasks encode and
//! write the responses.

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

/// The maximum virtual time to simulate between checks for commands, so that a lagging simulation
/// still responds.
const SLICE: Duration = Duration::from_millis(5);
/// A faster clock is not held, because simulating each pause in full would delay the start.
const HELD_SPEED_MAX: f64 = 100.0;
/// The longest that the thread sleeps.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// How long open requests may take during shutdown. A real server allows a minute (`ShutdownTimeout` in
/// `k8s.io/apiserver/pkg/server/config.go`), which is too long after Ctrl-C.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// A message to the simulation thread.
pub(crate) enum Command {
    /// Modifies the cluster between two events.
    Change(Box<dyn FnOnce(&mut Cluster) + Send>),
    /// Handles a request.
    Request {
        id: u64,
        /// The client's `User-Agent`.
        program: String,
        request: Box<HttpRequest>,
        /// Receives the response, and for a watch its events. Dropped if there is no response.
        answer: oneshot::Sender<SimResponse>,
    },
    /// Acknowledges that a client has consumed watch events.
    Grant {
        id: u64,
        events: u64,
    },
    /// Cancels a request.
    Cancel {
        id: u64,
    },
    /// Delivers the result of an external webhook call.
    WebhookResponse {
        id: u64,
        answer: Result<Value, WebhookError>,
    },
    /// Advances virtual time as fast as possible, and signals when done.
    Advance {
        time: Duration,
        passed: oneshot::Sender<()>,
    },
    /// Lets a held clock advance by the virtual time that corresponds to a real one.
    CatchUp {
        real: Duration,
        passed: oneshot::Sender<()>,
    },
    /// Lets a held clock follow the real one.
    ReleaseClock,
    Stop,
}

/// A response from the simulation.
#[derive(Debug)]
pub(crate) struct SimResponse {
    pub(crate) response: HttpResponse,
    /// The time of the response, on the server's clock.
    pub(crate) at: Time,
    /// The events that follow, if it is a watch.
    pub(crate) events: Option<crate::events::EventReceiver>,
}

/// The state of the simulation thread.
pub(crate) struct Engine {
    cluster: Cluster,
    gateway: Gateway,
    commands: Receiver<Command>,
    recent: Rc<RefCell<RecentEvents>>,
    /// The requests that have no response yet.
    pending: Rc<RefCell<BTreeSet<u64>>>,
    webhooks: Rc<ExternalWebhooks>,
    /// Whether any request has had a response. Until then the cluster is starting.
    has_responded: Rc<Cell<bool>>,
    /// How far virtual time is ahead of its pace, and the target of the current fast-forward.
    ahead: Duration,
    passing: Option<(sim::Instant, oneshot::Sender<()>)>,
    /// The pace of a clock that is held, and so advances only while a request is pending.
    held: Option<Pace>,
    /// The nodes that have not registered, and the channel to signal when all have.
    awaited: Option<(Vec<Text>, oneshot::Sender<()>)>,
}

/// The open calls to external webhooks.
#[derive(Default)]
struct ExternalWebhooks {
    waiting: RefCell<BTreeMap<u64, WebhookResponder>>,
    /// The number of calls so far, which is the next call's ID.
    count: Cell<u64>,
    /// The newest pending request at the time of the latest call.
    newest_request: Cell<Option<u64>>,
}

impl Engine {
    /// Takes ownership of a cluster, whose external webhook calls go to `calls`. Also returns the command
    /// sender and a signal for when all nodes have registered.
    pub(crate) fn new(
        cluster: Cluster,
        calls: UnboundedSender<ExternalCall>,
    ) -> (Self, Sender<Command>, oneshot::Receiver<()>) {
        let (sender, commands) = mpsc::channel();
        let gateway = cluster.gateway();
        let webhooks = Rc::<ExternalWebhooks>::default();
        let pending = Rc::<RefCell<BTreeSet<u64>>>::default();
        let asking = webhooks.clone();
        let requests = pending.clone();
        let ask = move |call: WebhookCall, responder: WebhookResponder| {
            let id = asking.count.get();
            asking.count.set(id + 1);
            asking.newest_request.set(requests.borrow().last().copied());
            // If the receiver is gone, the responder is dropped, which fails the call.
            if calls.send((id, call)).is_ok() {
                asking.waiting.borrow_mut().insert(id, responder);
            }
        };
        *cluster.world.external_webhooks.borrow_mut() = Some(Box::new(ask));
        let (registered, on_registered) = oneshot::channel();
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
            held: None,
        };
        (engine, sender, on_registered)
    }

    /// Holds a clock that would follow the real one, until [`Command::ReleaseClock`].
    pub(crate) fn hold_clock(&mut self, speed: Speed) {
        if let Speed::Times(times) = speed
            && times <= HELD_SPEED_MAX
        {
            self.held = Some(Pace::new(times));
        }
    }

    /// Runs until it is stopped and has finished the open requests, or until all command senders are dropped.
    /// `began` is the real time at which virtual time started. Fails with the outcome that aborted the
    /// simulation.
    pub(crate) fn run(&mut self, speed: Speed, began: Instant) -> Result<(), Outcome> {
        let mut stops_at: Option<Instant> = None;
        loop {
            // All queued commands take effect at the current instant.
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
                Speed::Times(times) if self.held.is_some() => {
                    self.follow_requests(Pace::new(times), began)?
                }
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

    /// Returns whether a request is pending or the cluster is still starting.
    fn has_waiters(&self) -> bool {
        !self.pending.borrow().is_empty() || !self.has_responded.get() || self.awaited.is_some()
    }

    /// Signals when all nodes have registered.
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
            // The receiver may have timed out.
            let _ = waiting.send(());
        }
    }

    /// Advances one slice of a requested fast-forward. Returns whether there was one.
    fn pass(&mut self) -> Result<bool, Outcome> {
        let Some((until, passed)) = self.passing.take() else { return Ok(false) };
        let sim = &mut self.cluster.sim;
        let next = sim.next_event().map_or(until, |next| (next.max(sim.now()) + SLICE).min(until));
        advance(sim, next)?;
        if next < until {
            self.passing = Some((until, passed));
        } else {
            // The receiver may be gone.
            let _ = passed.send(());
        }
        Ok(true)
    }

    /// Runs the events that are due by the real clock. Returns how long to sleep.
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

    /// Like [`Self::keep_pace`], but stops at the instant of the last response. The next request then arrives at that
    /// instant, however slow the machine is.
    fn follow_requests(&mut self, pace: Pace, began: Instant) -> Result<Duration, Outcome> {
        let sim = &mut self.cluster.sim;
        advance(sim, sim.now())?;
        let Some(next) = sim.next_event().filter(|_| !self.pending.borrow().is_empty()) else {
            return Ok(SLEEP_MAX);
        };

        let sleep = pace.real_at(next).saturating_sub(began.elapsed());
        if sleep.is_zero() {
            advance(sim, next)?;
        }
        Ok(sleep)
    }

    /// Finishes the current instant and, if allowed, jumps to the next event. Returns how long to sleep.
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

    /// Returns whether time is stopped for an external webhook call, because jumping ahead would expire every
    /// timeout before it can respond. Time still advances for newer requests, which the webhook may depend
    /// on.
    fn waits_for_webhook(&self) -> bool {
        let has_open_call = !self.webhooks.waiting.borrow().is_empty();
        has_open_call && self.pending.borrow().last().copied() <= self.webhooks.newest_request.get()
    }

    /// Returns the clock of the first API server.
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
            Command::CatchUp { real, passed } => {
                if let Some(pace) = self.held {
                    self.passing = Some((self.cluster.sim.now() + pace.virtual_at(real).elapsed(), passed));
                }
            }
            Command::ReleaseClock => self.held = None,
            Command::Request { id, program, request, answer } => {
                self.pending.borrow_mut().insert(id);
                let mut waiting =
                    Some(PendingRequest { answer, _counted: PendingGuard(self.pending.clone(), id) });

                let mut events: Option<EventSender> = None;
                let recent = self.recent.clone();
                let clock = self.clock();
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
                        // The client may be gone, in which case its cancellation is on the way.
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
                let responder = self.webhooks.waiting.borrow_mut().remove(&id);
                // The caller may have given up, for example because its client disconnected.
                let _ = responder.map(|responder| responder.send(answer));
            }
            Command::Change(change) => change(&mut self.cluster),
            Command::Stop => {}
        }
    }
}

/// A request that has no response yet.
struct PendingRequest {
    answer: oneshot::Sender<SimResponse>,
    _counted: PendingGuard,
}

/// Keeps a request in the pending set until it is completed or cancelled.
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
