//! Drives a run's simulated cluster from tokio's paused clock.
//!
//! Whenever the runtime is idle, it jumps to its next timer, and one of its timers is always the simulation's
//! next event. The operator and the cluster therefore share one clock, and neither waits in real time.

use crate::checker::Checker;
use crate::connection::{ApiResponse, Command, CommandSender, Content, lost};
use crate::error::RunError;
use crate::log::{Log, Request};
use crate::process::Incarnation;
use crate::{fault_text, panics};
use apiserver::User;
use controlplane::{
    Cluster, Fault, FaultId, Gateway, Hold, Holding, HttpEvent, Target, WebhookRequest, WebhookResponse,
    World,
};
use object::Time;
use sim::{Control, ProcessId};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::{Notify, oneshot};
use tokio::time::Instant;
use view::View;

/// How long the driver sleeps when the simulation has no more events.
const IDLE: Duration = Duration::from_hours(1);

/// The interval for polling the API server's readiness.
const READY_POLL: Duration = Duration::from_millis(100);

/// Receives the response to a webhook call.
type WebhookReplySender = sim::sync::oneshot::Sender<WebhookResponse>;

/// Handles webhook calls.
pub(crate) type AsyncWebhookHandler =
    Box<dyn Fn(WebhookRequest) -> Pin<Box<dyn Future<Output = WebhookResponse> + Send>>>;

/// A run's cluster, with its log, faults and property checker.
pub(crate) struct Driver {
    cluster: RefCell<Cluster>,
    control: Control,
    world: Rc<World>,
    gateway: Gateway,
    commands: CommandSender,
    log: Rc<RefCell<Log>>,
    checker: Rc<RefCell<Checker>>,
    /// Descriptions of the active faults.
    faults: RefCell<BTreeMap<FaultId, String>>,
    /// The webhook calls that are waiting for a program's response.
    webhook_calls: Rc<RefCell<BTreeMap<u64, WebhookReplySender>>>,
    /// The wall-clock time at the start of the run.
    epoch: Time,
    start: Instant,
    /// Wakes the driver when an external action may have changed the next event.
    wake_driver: Arc<Notify>,
    /// Wakes the tasks that are waiting for the cluster's state to change.
    committed: Rc<Notify>,
    /// Whether faults are disabled.
    pub(crate) is_faultless: bool,
    /// Whether a fault that has ended had an effect, or a fault hit a program.
    fault_fired: Cell<bool>,
    holds: RefCell<Vec<Rc<Holding>>>,
}

impl Driver {
    /// Takes ownership of a cluster that has not run yet.
    pub(crate) fn new(
        cluster: Cluster,
        epoch: Time,
        checker: Checker,
        is_faultless: bool,
    ) -> (Rc<Self>, UnboundedReceiver<Command>) {
        let (sender, receiver) = unbounded_channel();
        let checker = Rc::new(RefCell::new(checker));
        let committed = Rc::<Notify>::default();
        Checker::follow(&checker, &cluster.world);
        let waiting = committed.clone();
        cluster.world.observe(Box::new(move |_| waiting.notify_waiters()));
        let wake_driver = Arc::<Notify>::default();
        panics::watch(wake_driver.clone());
        let driver = Self {
            control: cluster.sim.control().clone(),
            world: cluster.world.clone(),
            gateway: cluster.gateway(),
            cluster: RefCell::new(cluster),
            commands: CommandSender::new(sender),
            log: Rc::default(),
            checker,
            faults: RefCell::default(),
            webhook_calls: Rc::default(),
            epoch,
            start: Instant::now(),
            wake_driver,
            committed,
            is_faultless,
            fault_fired: Cell::new(false),
            holds: RefCell::default(),
        };
        (Rc::new(driver), receiver)
    }

    /// Advances the cluster with tokio's clock until the run fails, and returns the failure.
    pub(crate) async fn drive(&self, mut receiver: UnboundedReceiver<Command>) -> RunError {
        let mut command = None;
        loop {
            // The cluster's events up to this instant come before the commands of this instant.
            if let Some(error) = self.advance() {
                return error;
            }
            while let Some(next) = command.take().or_else(|| receiver.try_recv().ok()) {
                self.execute(next);
            }
            let next = self.next_event();
            tokio::select! {
                biased;
                received = receiver.recv() => command = received,
                () = self.wake_driver.notified() => {}
                () = tokio::time::sleep_until(next) => {}
            }
        }
    }

    fn next_event(&self) -> Instant {
        let next = self.cluster.borrow().sim.next_event();
        next.map_or_else(|| Instant::now() + IDLE, |next| self.start + next.elapsed())
    }

    /// Runs the simulation up to tokio's current time, and returns the failure, if any.
    fn advance(&self) -> Option<RunError> {
        let until = sim::Instant::START + self.now();
        let outcome = self.cluster.borrow_mut().sim.run_until(until);
        let panicked = panics::first().map(RunError::TaskPanicked);
        let violated = || self.checker.borrow().violation().map(RunError::Violation);
        panicked
            .or_else(violated)
            .or_else(|| outcome.is_final().then_some(RunError::SimulationAborted(outcome)))
    }

    fn execute(&self, command: Command) {
        match command {
            Command::Request { id, program, request, answer } => {
                let entry = Request {
                    at: self.now(),
                    program: program.to_string(),
                    method: request.method.to_string(),
                    target: request.target.to_string(),
                    answer: crate::log::Answer::Awaited,
                };
                let number = self.log.borrow_mut().request(entry, &request.body);
                let mut pending = PendingRequest { number, answer: Some(answer), events: None };
                let log = self.log.clone();
                let control = self.control.clone();
                let epoch = self.epoch;
                let listener = move |http_event| {
                    pending.handle(http_event, &mut log.borrow_mut(), control.now().elapsed(), epoch)
                };
                self.gateway.send_request(id, &program, *request, Box::new(listener));
            }
            Command::Grant { id, events } => self.gateway.grant(id, events),
            Command::Cancel { id } => self.gateway.cancel(id),
            Command::WebhookResponse { id, replied } => {
                let caller = self.webhook_calls.borrow_mut().remove(&id);
                let _ = caller.map(|caller| caller.send(replied));
            }
            Command::Note(note) => self.note(note),
        }
    }

    /// Returns the time since the run began.
    pub(crate) fn now(&self) -> Duration {
        self.start.elapsed()
    }

    /// Returns the current state of the cluster.
    pub(crate) fn view(&self) -> View {
        View::new(self.world.snapshot(), self.epoch + self.now())
    }

    /// Returns the cluster's state with an explicit time, for use outside the runtime.
    pub(crate) fn view_at(&self, at: Duration) -> View {
        View::new(self.world.snapshot(), self.epoch + at)
    }

    /// Waits until the API server responds.
    pub(crate) async fn ready(&self, within: Duration) -> Result<(), RunError> {
        let client =
            self.commands.client("simtest", User::new("admin", &["system:masters"]), Incarnation::begin());
        let asks = async {
            loop {
                tokio::time::sleep(READY_POLL).await;
                if client.apiserver_version().await.is_ok() {
                    return;
                }
            }
        };
        let answered = tokio::time::timeout(within, asks).await;
        answered.map_err(|_| RunError::ApiNotReady(within))
    }

    /// Waits for the next commit.
    pub(crate) async fn committed(&self) {
        self.committed.notified().await;
    }

    pub(crate) fn checker(&self) -> &RefCell<Checker> {
        &self.checker
    }

    pub(crate) fn control(&self) -> &Control {
        &self.control
    }

    pub(crate) fn world(&self) -> &Rc<World> {
        &self.world
    }

    pub(crate) fn commands(&self) -> CommandSender {
        self.commands.clone()
    }

    pub(crate) fn log(&self) -> Log {
        self.log.borrow().clone()
    }

    /// Returns the simulated process that represents a program.
    pub(crate) fn process_id(&self, program: &str) -> ProcessId {
        self.gateway.process(program)
    }

    /// Routes a Service's webhook calls to a program.
    pub(crate) fn serve(&self, program: &str, service: (&str, &str), answer: AsyncWebhookHandler) {
        let webhook_calls = self.webhook_calls.clone();
        let commands = self.commands.clone();
        let answerer = move |request: WebhookRequest, sender: WebhookReplySender| {
            // All programs share one ID space.
            let id = webhook_calls.borrow().last_key_value().map_or(0, |(id, _)| id + 1);
            webhook_calls.borrow_mut().insert(id, sender);
            let replied = answer(request);
            let commands = commands.clone();
            tokio::spawn(
                async move { commands.send(Command::WebhookResponse { id, replied: replied.await }) },
            );
        };
        self.gateway.serve(&self.world, program, service, Rc::new(answerer));
        self.wake_driver.notify_one();
    }

    /// Performs an action on the simulation, and logs it.
    pub(crate) fn act(&self, note: &str, action: impl FnOnce(&Control)) {
        self.note(note.to_owned());
        action(&self.control);
        self.wake_driver.notify_one();
    }

    /// Activates a fault.
    pub(crate) fn fault(&self, fault: Fault) -> FaultId {
        let description = fault_text::describe(&fault);
        let id = self.world.faults.borrow_mut().add(fault, self.world.snapshot());
        if self.is_faultless {
            self.world.faults.borrow_mut().remove(id);
            return id;
        }
        self.act(&format!("from now on {description}"), |_| {});
        self.faults.borrow_mut().insert(id, description);
        id
    }

    /// Ends a fault, and returns how many times it fired.
    pub(crate) fn end_fault(&self, id: FaultId) -> u64 {
        self.world.faults.borrow_mut().remove(id);
        let fired = self.world.faults.borrow().fired(id);
        // A fault that is ended twice is logged once.
        if let Some(description) = self.faults.borrow_mut().remove(&id) {
            self.act(&format!("no longer, after {fired} times: {description}"), |_| {});
        }
        self.fault_fired.set(self.fault_fired.get() || fired > 0);
        fired
    }

    pub(crate) fn hold(&self, target: Target, hold: Hold) -> Rc<Holding> {
        let note = format!("from now on {} of {} are held: {hold:?}", target.resource, target.client);
        let holding = self.world.holds.add(target, hold, self.world.snapshot().revision());
        if self.is_faultless {
            holding.end()
        } else {
            self.act(&note, |_| {})
        }
        self.holds.borrow_mut().push(holding.clone());
        holding
    }

    /// Returns whether faults are enabled, and if so records that one hit a program.
    pub(crate) fn admit_program_fault(&self) -> bool {
        self.fault_fired.set(!self.is_faultless);
        !self.is_faultless
    }

    pub(crate) fn has_fault_fired(&self) -> bool {
        self.fault_fired.get()
            || self.faults.borrow().keys().any(|id| self.world.faults.borrow().fired(*id) > 0)
            || self.holds.borrow().iter().any(|holding| holding.fired() > 0)
    }

    pub(crate) fn note(&self, note: String) {
        self.log.borrow_mut().note(self.now(), note);
    }
}

/// The client side of one pending request.
struct PendingRequest {
    number: u64,
    answer: Option<oneshot::Sender<ApiResponse>>,
    events: Option<(UnboundedSender<std::io::Result<bytes::Bytes>>, apiserver::EventEncoder)>,
}

impl PendingRequest {
    fn handle(&mut self, http_event: HttpEvent, log: &mut Log, at: Duration, epoch: Time) {
        match http_event {
            HttpEvent::Response(response) => {
                let code = response.code;
                let headers = response.headers;
                let content = if let Some(form) = response.body.events() {
                    let (sender, events) = unbounded_channel();
                    self.events = Some((sender, form.clone()));
                    log.answer(self.number, at, code, true, &[]);
                    Content::Events(events)
                } else {
                    let body = bytes::Bytes::from(response.body.into_bytes());
                    log.answer(self.number, at, code, false, &body);
                    Content::Whole(body)
                };
                // The client may have given up, in which case its cancellation is already queued.
                let _ = self.answer.take().map(|answer| answer.send(ApiResponse { code, headers, content }));
            }
            HttpEvent::Event(event) => {
                if let Some((events, form)) = &mut self.events {
                    let written = form.write(&event, epoch + at);
                    log.event(self.number, at, &written);
                    let _ = events.send(Ok(written.into()));
                }
            }
            HttpEvent::End => {
                log.end(self.number, at, false);
                self.events = None;
            }
            HttpEvent::Lost => {
                log.end(self.number, at, true);
                self.answer = None;
                let _ = self.events.take().map(|(events, _)| events.send(Err(lost())));
            }
        }
    }
}
