//! Runs a guest as a process of the simulation.
//!
//! The kernel decides when it runs. A step executes instantly, and the process then sleeps for as long as its
//! instructions would have taken. Each outgoing message is sent at its own time, and incoming messages are
//! queued meanwhile.

use crate::container::Container;
use crate::error::StartError;
use crate::failed_tests::FailedTests;
use crate::frames::{GuestMessage, HostMessage};
use crate::instance::{Snapshot, Template, Termination};
use crate::recording::{GuestExecutor, Recordings, TerminationWithLog};
use crate::sockets::{self, Sockets};
use apiserver::{EventEncoder, HttpRequest, HttpResponse, User};
use controlplane::{
    ComponentOptions, ContainerReply, LogLine, Program, ProgramContext, ProgramFailure, RequestEvent,
    SERVING, WebhookRequest, WebhookResponse, World,
};
use object::{Text, Time};
use schema::KubernetesVersion;
use sim::sync::Notify;
use sim::{Connection, Ctx, Instant};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of random numbers that a program skips before it starts.
pub(crate) const DRAWS_MAX: u64 = 1 << 16;

/// The number of log lines that are kept to explain why a run does not finish.
const LINES_KEPT: usize = 5;

/// What a Kubernetes component logs when it loses leadership.
const LOST_LEASE: &str = "leaderelection lost";

/// What controller-runtime logs when a reconciler panics (`logPanic` of `k8s.io/apimachinery/pkg/util/runtime`).
const RECOVERED: &str = "Observed a panic";

/// A loaded program, from which any number of processes can start.
#[derive(Clone)]
pub struct LoadedProgram {
    template: Arc<Template>,
    booted: Arc<Snapshot>,
    container: Container,
    /// The Kubernetes release of a component; `None` for a user's program.
    release: Option<KubernetesVersion>,
    past: Option<Arc<Recordings>>,
}

impl LoadedProgram {
    /// Loads a program and initializes its packages. If `release` is given, it is configured with that
    /// release's flags.
    pub fn new(
        template: Arc<Template>,
        container: Container,
        release: Option<KubernetesVersion>,
    ) -> Result<Self, StartError> {
        let booted = Arc::new(template.copy(&mut template.boot(&container)?));
        Ok(Self { template, booted, container, release, past: None })
    }

    fn arguments(&self, orders: &ComponentOptions) -> Vec<String> {
        let flags = self.release.map(|release| orders.flags(release)).unwrap_or_default();
        std::iter::once(self.container.name.clone())
            .chain(flags)
            .chain(self.container.args.iter().cloned())
            .collect()
    }
}

impl Program for LoadedProgram {
    fn run(&self, ctx: Ctx, place: ProgramContext) -> Pin<Box<dyn Future<Output = ()>>> {
        let process = ctx.process_name();
        let seed = ctx.choose("guest-entropy", &process, u64::MAX);
        let actor = GuestExecutor::start(&self.template, &self.booted, seed, self.past.as_ref());
        let draws = ctx.choose("guest-draws", &process, DRAWS_MAX) as u32;
        let mailbox = Rc::new(Mailbox::of(&self.container, &process));
        HostMessage::Start { draws, args: &self.arguments(&place.options), environment: &[] }
            .write(&mut mailbox.frames.borrow_mut());
        let actor = Rc::new(RefCell::new(actor));

        // The metrics of a crashed process are lost with it.
        let weak_actor = Rc::downgrade(&actor);
        let ask = move |path: &str| weak_actor.upgrade().and_then(|actor| actor.borrow_mut().ask(path));
        place.world.metrics_of_programs.borrow_mut().push(Box::new(ask));
        Box::pin(async move {
            if place.options.component.is_none() {
                ctx.spawn("serving", take_questions(ctx.clone(), mailbox.clone()));
            }

            // Only Go tests must end.
            let mut tests = place.hosting.must_end.then(FailedTests::default);
            let TerminationWithLog { end, mut log, lines } =
                run(&ctx, &actor, &place, &mailbox, &mut tests).await;
            ctx.trace("guest-end", &process, || end.to_string());

            // A component that lost its Lease exits by design, and is restarted (`leaderElectAndRun`
            // upstream).
            let lost_lease =
                place.options.elect && log.iter().rev().take(3).any(|line| line.contains(LOST_LEASE));

            let panic = lines.iter().position(|line| is_panic(line));
            // A panic message precedes its stack trace, which may be longer than the tail of the log.
            if let Some(at) = panic.filter(|at| lines.len() - at > log.len()) {
                log = lines[at..at + log.len()].to_vec();
            }
            let is_crash = !matches!(end, Termination::Exited(_)) || panic.is_some();
            let reasons = tests.map(FailedTests::into_reasons).unwrap_or_default();
            if !reasons.is_empty() {
                log = if is_crash { [reasons, log].concat() } else { reasons };
            }

            let stub = panic.and_then(|at| lines[at].strip_prefix("fatal error: "));
            let stub = stub.filter(|reason| reason.starts_with(ProgramFailure::STUB_CALLED));
            if stub.is_some() {
                log.retain(|line| !line.is_empty() && !line.contains(ProgramFailure::STUB_CALLED));
            }

            let failure = (end != Termination::Exited(0) && !lost_lease).then(|| {
                let process = process.to_string();
                let reason = stub.map_or_else(|| end.to_string(), str::to_owned);
                ProgramFailure { process, at: ctx.now(), why: reason, log, is_crash }
            });
            place.end(&ctx, failure);
            ctx.exit(&end.to_string()).await;
        })
    }

    fn remembering(&self, until: Instant) -> Option<Arc<dyn Program>> {
        Some(Arc::new(Self { past: Some(Arc::new(Recordings::new(nanoseconds(until)))), ..self.clone() }))
    }

    fn source(&self) -> Option<&str> {
        self.template.source.as_deref()
    }
}

/// Returns whether a line is a fatal error of Go's runtime.
pub(crate) fn is_panic(line: &str) -> bool {
    ["panic: ", "fatal error: ", "runtime: "].iter().any(|begin| line.starts_with(begin))
}

/// Forwards webhook requests to the program.
async fn take_questions(ctx: Ctx, mailbox: Rc<Mailbox>) {
    let listener = ctx.listen(SERVING);
    for id in 0.. {
        let connection = listener.accept().await;
        let mailbox = mailbox.clone();
        ctx.spawn("question", async move {
            let Ok(question) = connection.recv().await else { return };
            let WebhookRequest { port, target, body } = question.take();
            mailbox.webhook_calls.borrow_mut().insert(id, connection);
            mailbox.put(&HostMessage::Serve { id, port, target: &target, body: &body });
        });
    }
}

/// The input that is queued for a guest's next step.
pub(crate) struct Mailbox {
    /// The user that it authenticates as.
    user: User,
    /// The namespace in which it looks up names.
    pub(crate) namespace: String,
    /// The connections that wait for a webhook response.
    webhook_calls: RefCell<BTreeMap<u32, Connection>>,
    pub(crate) sockets: Sockets,
    frames: RefCell<Vec<u8>>,
    /// The number of queued events of each watch.
    events: RefCell<BTreeMap<u64, u64>>,
    input_ready: Rc<Notify>,
}

impl Mailbox {
    pub(crate) fn of(container: &Container, process: &str) -> Self {
        Self {
            user: container.user(process),
            namespace: container.account.as_ref().map_or("default", |(namespace, _)| namespace).to_owned(),
            webhook_calls: RefCell::default(),
            sockets: Sockets::default(),
            frames: RefCell::default(),
            events: RefCell::default(),
            input_ready: Rc::default(),
        }
    }

    pub(crate) fn put(&self, frame: &HostMessage<'_>) {
        frame.write(&mut self.frames.borrow_mut());
        self.input_ready.notify_one();
    }
}

/// Runs a guest until it terminates.
pub(crate) async fn run(
    ctx: &Ctx,
    guest: &RefCell<GuestExecutor>,
    place: &ProgramContext,
    mailbox: &Rc<Mailbox>,
    tests: &mut Option<FailedTests>,
) -> TerminationWithLog {
    let process = ctx.process_name();
    let is_users = place.options.component.is_none();
    let monotonic_ns =
        || nanoseconds(ctx.now() + if is_users { place.world.clock.skipped() } else { Duration::ZERO });
    if is_users {
        place.world.clock.wake_on_advance(&mailbox.input_ready);
    }

    loop {
        let frames = mailbox.frames.take();
        for (id, events) in mailbox.events.take() {
            place.client.grant(id, events);
        }

        let began = ctx.now();
        let began_ns = monotonic_ns();
        let outcome = guest.borrow_mut().step(&frames, began_ns, ctx.wall() - began_ns.cast_signed());
        if let Some(tests) = tests {
            let lines = outcome.as_ref().map_or_else(|ended| &ended.lines, |step| &step.lines);
            for line in lines {
                tests.read(line);
            }
        }

        let step = match outcome {
            Ok(step) => step,
            Err(ended) => {
                log(ctx, place, &ended.lines);
                return ended;
            }
        };
        log(ctx, place, &step.lines);
        report_recovered_panic(ctx, place, &step.lines);

        if !step.messages.is_empty() {
            ctx.trace("guest-said", &format!("{process} {:016x}", guest.borrow().digest()), String::new);
        }
        // Each message takes effect at the simulated time at which the guest sent it.
        for (at_ns, message) in step.messages {
            ctx.sleep_until(began + Duration::from_nanos(at_ns)).await;
            handle_message(ctx, message, place, mailbox);
        }

        ctx.sleep_until(began + Duration::from_nanos(step.busy_ns)).await;
        if !mailbox.frames.borrow().is_empty() {
            continue;
        }
        match step.deadline_ns {
            None => mailbox.input_ready.notified().await,
            Some(at_ns) => {
                let left = Duration::from_nanos(at_ns.saturating_sub(monotonic_ns()));
                // A timeout only means that the guest's timer is due.
                let _ = ctx.timeout(left, mailbox.input_ready.notified()).await;
            }
        }
    }
}

/// Records the first panic that a controller survives.
fn report_recovered_panic(ctx: &Ctx, place: &ProgramContext, lines: &[String]) {
    let Some(at) = lines.iter().position(|line| place.hosting.is_restarted && line.contains(RECOVERED))
    else {
        return;
    };

    let process = ctx.process_name().to_string();
    let mut failures = place.world.failures.borrow_mut();
    if !failures.iter().any(|it| it.is_crash && it.process == process) {
        let why = "the controller panicked and recovered".to_owned();
        failures.push(ProgramFailure {
            process,
            at: ctx.now(),
            why,
            log: vec![lines[at].clone()],
            is_crash: true,
        });
    }
}

/// Adds a guest's log lines to the trace, and keeps the last few.
fn log(ctx: &Ctx, place: &ProgramContext, lines: &[String]) {
    if lines.is_empty() {
        return;
    }

    if let Some(whole) = place.world.program_log.borrow_mut().as_mut().filter(|_| place.is_operator()) {
        let line = |text: &String| LogLine {
            at: ctx.now().elapsed(),
            process: (*ctx.process_name()).into(),
            text: text.clone(),
        };
        whole.extend(lines.iter().map(line));
    }

    let mut logged = place.world.program_logs.borrow_mut();
    let kept = logged.entry((*ctx.process_name()).into()).or_default();
    // A stack frame is two lines, of which the second is indented.
    let is_frame = |at: usize| lines[at..].iter().take(2).any(|line| line.starts_with('\t'));
    kept.extend((0..lines.len()).filter(|at| !is_frame(*at)).map(|at| lines[at].clone()));
    kept.drain(..kept.len().saturating_sub(LINES_KEPT));
    for line in lines {
        if place.is_operator() {
            place.world.program_errors.borrow_mut().logged(ctx, line);
        }
        ctx.trace("guest-log", &ctx.process_name(), || line.clone());
    }
}

/// Returns the guest's monotonic clock, which must not be zero.
fn nanoseconds(now: Instant) -> u64 {
    u64::try_from(now.elapsed().as_nanos()).unwrap_or(u64::MAX - 1) + 1
}

fn handle_message(ctx: &Ctx, message: GuestMessage, place: &ProgramContext, mailbox: &Rc<Mailbox>) {
    match message {
        GuestMessage::Cancel { id } => {
            place.client.cancel(u64::from(id));
            place.world.record_request_event(ctx, id, RequestEvent::Abandoned);
            mailbox.sockets.close(id);
        }
        GuestMessage::Data { id, bytes } => {
            let event =
                if bytes.is_empty() { RequestEvent::FinishedWriting } else { RequestEvent::Sent(&bytes) };
            place.world.record_request_event(ctx, id, event);
            mailbox.sockets.send(id, bytes);
        }
        // The caller of `ask` has already received it.
        GuestMessage::Answer(_) => {}
        GuestMessage::Served { id, code, body } if place.container.is_some() => {
            mailbox.sockets.replied(id, ContainerReply { code, text: body });
        }
        GuestMessage::Served { id, code, body } => {
            let waiting = mailbox.webhook_calls.borrow_mut().remove(&id);
            // The caller may have given up.
            let _ = waiting.map(|connection| connection.send(WebhookResponse(code, body), "webhook"));
        }
        GuestMessage::Request { id, request } if request.header("host") == Some(sockets::HOST) => {
            sockets::handle(ctx, id, &request, place, mailbox);
        }
        GuestMessage::Request { id, request } if !is_for_api(&request) => {
            let ctx = ctx.clone();
            let world = place.world.clone();
            let mailbox = mailbox.clone();
            ctx.clone().spawn("http", browse(ctx, world, id, request, mailbox));
        }
        GuestMessage::Request { id, request } => send_to_api(ctx, id, request, place, mailbox),
    }
}

/// Sends a guest's request to the API server, and queues the response and its events for the guest.
fn send_to_api(ctx: &Ctx, id: u32, mut request: HttpRequest, place: &ProgramContext, mailbox: &Rc<Mailbox>) {
    let counter_key = (Text::from(&*ctx.process_name()), described(&request));
    *place.world.program_requests.borrow_mut().entry(counter_key).or_default() += 1;
    request.certificate_user = Some(mailbox.user.clone());

    let ctx = ctx.clone();
    let mailbox = mailbox.clone();
    let method = request.method.clone();
    let target = request.target.clone();
    let sent = HttpRequest { method, target, ..HttpRequest::default() };
    let world = place.is_operator().then(|| place.world.clone());

    let mut encoder = EventEncoder::default();
    let listener = move |received: controlplane::HttpEvent| match received {
        controlplane::HttpEvent::Response(response) => {
            if let Some(world) = &world {
                world.program_received(&ctx, &sent, &response);
            }
            let HttpResponse { code, headers, body } = *response;
            mailbox.put(&HostMessage::Head { id, code, headers: &headers });
            if let Some(wanted) = body.events() {
                encoder = wanted.clone();
            } else {
                mailbox.put(&HostMessage::Body { id, bytes: &body.into_bytes() });
                mailbox.put(&HostMessage::End { id });
            }
        }
        controlplane::HttpEvent::Event(event) => {
            let mut bytes = encoder.write(&event, Time::from_nanos(ctx.wall()));
            if matches!(encoder, EventEncoder::Channels) {
                // Chunks are length-prefixed, because frames are concatenated.
                bytes = [&(bytes.len() as u32).to_le_bytes(), &*bytes].concat();
            }
            *mailbox.events.borrow_mut().entry(u64::from(id)).or_default() += 1;
            mailbox.put(&HostMessage::Body { id, bytes: &bytes });
        }
        controlplane::HttpEvent::End => mailbox.put(&HostMessage::End { id }),
        controlplane::HttpEvent::Lost => mailbox.put(&HostMessage::Lost { id }),
    };
    place.client.send_request(u64::from(id), request, Box::new(listener));
}

/// Describes a request without object names: `PUT /apis/apps/v1/deployments/status`.
fn described(request: &HttpRequest) -> Text {
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    let mut steps: Vec<&str> = path.split('/').filter(|step| !step.is_empty()).collect();
    let first = if steps.first() == Some(&"apis") { 3 } else { 2 };
    if steps.get(first) == Some(&"namespaces") && steps.len() > first + 2 {
        steps.drain(first..first + 2);
    }
    if steps.len() > first + 1 {
        steps.remove(first + 1);
    }
    let verb = if query.contains("watch=") { "WATCH" } else { &*request.method };
    format!("{verb} /{}", steps.join("/")).into()
}

/// Returns whether a request is for the API server: its host is the `kubernetes` Service or has no dot.
fn is_for_api(request: &HttpRequest) -> bool {
    let host = request.header("host").unwrap_or_default();
    !host.contains('.') || host.starts_with("kubernetes.default")
}

/// Sends an HTTP request to a pod.
async fn browse(ctx: Ctx, world: Rc<World>, id: u32, request: HttpRequest, mailbox: Rc<Mailbox>) {
    let host = request.header("host").unwrap_or_default();
    let (host, port) = host.rsplit_once(':').unwrap_or((host, "80"));
    match world
        .browse(&ctx, id, host.trim_matches(['[', ']']), port.parse().unwrap_or(80), &request.target)
        .await
    {
        Ok((code, body)) => {
            let headers =
                [("content-type", "text/plain".to_owned()), ("content-length", body.len().to_string())];
            mailbox.put(&HostMessage::Head { id, code, headers: &headers });
            mailbox.put(&HostMessage::Body { id, bytes: body.as_bytes() });
            mailbox.put(&HostMessage::End { id });
        }
        Err(error) => mailbox.put(&HostMessage::Failed { id, message: &error.to_string() }),
    }
}
