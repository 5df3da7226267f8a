//! A guest as a process of the simulation.
//!
//! The kernel decides when it runs. A guest runs in no time until it rests, and then as long as its instructions would
//! have taken: what it said on the way leaves it at its own moment, and what it hears meanwhile waits.

use crate::container::Container;
use crate::error::StartError;
use crate::frames::{Heard, Said};
use crate::instance::{End, Snapshot, Template};
use crate::past::{Actor, Ended, Past};
use apiserver::{EventForm, HttpRequest, HttpResponse, User};
use controlplane::{Failure, Orders, Place, Program, Question, Replied, SERVING, World};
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

/// How far a program's random numbers are moved on at most before it starts.
const DRAWS_MAX: u64 = 1 << 16;

/// How many lines of a log are remembered for whoever asks what keeps a run from its end.
const LINES_KEPT: usize = 5;

/// What a component of Kubernetes says when it leads no more.
const LOST_LEASE: &str = "leaderelection lost";

/// What controller-runtime logs when a reconciler panics (`logPanic` of `k8s.io/apimachinery/pkg/util/runtime`).
const RECOVERED: &str = "Observed a panic";

/// A program that is loaded, from which any number of processes start.
#[derive(Clone)]
pub struct Loaded {
    template: Arc<Template>,
    booted: Arc<Snapshot>,
    container: Container,
    /// The release of Kubernetes that it is a component of; none for a program of the user's own.
    release: Option<KubernetesVersion>,
    past: Option<Arc<Past>>,
}

impl Loaded {
    /// Loads a program and lets its packages initialise themselves. A component of a release of Kubernetes is told what
    /// to do by upstream's flags.
    ///
    /// # Errors
    /// With what keeps it from running, and the end of its log.
    pub fn new(
        template: Arc<Template>,
        container: Container,
        release: Option<KubernetesVersion>,
    ) -> Result<Self, StartError> {
        let booted = Arc::new(template.copy(&mut template.boot(&container)?));
        Ok(Self { template, booted, container, release, past: None })
    }

    fn arguments(&self, orders: &Orders) -> Vec<String> {
        let flags = self.release.map(|release| orders.flags(release)).unwrap_or_default();
        std::iter::once(self.container.name.clone())
            .chain(flags)
            .chain(self.container.args.iter().cloned())
            .collect()
    }
}

impl Program for Loaded {
    fn run(&self, ctx: Ctx, place: Place) -> Pin<Box<dyn Future<Output = ()>>> {
        let process = ctx.process_name();
        let seed = ctx.choose("guest-entropy", &process, u64::MAX);
        let name = (&*process, ctx.incarnation());
        // Whoever starts later has a past of its own.
        let past = self.past.as_ref().filter(|past| past.includes(nanoseconds(ctx.now())));
        let actor = Actor::start(&self.template, &self.booted, seed, past, name);
        let draws = ctx.choose("guest-draws", &process, DRAWS_MAX) as u32;
        let mailbox = Rc::new(Mailbox::of(self.container.user(&process)));
        Heard::Start { draws, args: &self.arguments(&place.orders), environment: &[] }
            .write(&mut mailbox.frames.borrow_mut());
        let actor = Rc::new(RefCell::new(actor));
        // One that has crashed is gone, and its counters with it.
        let asked = Rc::downgrade(&actor);
        let ask = move || asked.upgrade().and_then(|actor| actor.borrow_mut().ask("/metrics"));
        place.world.metrics_of_programs.borrow_mut().push(Box::new(ask));
        Box::pin(async move {
            if place.orders.component.is_none() {
                ctx.spawn("serving", take_questions(ctx.clone(), mailbox.clone()));
            }
            let Ended { end, mut log, lines } = run(&ctx, &actor, &place, &mailbox).await;
            ctx.trace("guest-end", &process, || end.to_string());
            // A component that lost its lease ends by design, and is started again (`leaderElectAndRun` upstream).
            let lost_lease =
                place.orders.elect && log.iter().rev().take(3).any(|line| line.contains(LOST_LEASE));
            let panic = lines.iter().position(|line| is_panic(line));
            // The reason of a panic stands before its stack, which may be longer than what is kept of a log.
            if let Some(at) = panic.filter(|at| lines.len() - at > log.len()) {
                log = lines[at..at + log.len()].to_vec();
            }
            let is_crash = !matches!(end, End::Exited(_)) || panic.is_some();
            let failure = (end != End::Exited(0) && !lost_lease).then(|| {
                let (process, why) = (process.to_string(), end.to_string());
                Failure { process, at: ctx.now(), why, log, is_crash }
            });
            place.end(&ctx, failure);
            ctx.exit(&end.to_string()).await;
        })
    }

    fn remembering(&self, until: Instant) -> Option<Arc<dyn Program>> {
        Some(Arc::new(Self { past: Some(Arc::new(Past::new(nanoseconds(until)))), ..self.clone() }))
    }
}

/// Tells whether Go's runtime says that a program came to grief.
fn is_panic(line: &str) -> bool {
    ["panic: ", "fatal error: ", "runtime: "].iter().any(|begin| line.starts_with(begin))
}

/// Takes the questions of webhooks to the program.
async fn take_questions(ctx: Ctx, mailbox: Rc<Mailbox>) {
    let listener = ctx.listen(SERVING);
    for id in 0.. {
        let connection = listener.accept().await;
        let mailbox = mailbox.clone();
        ctx.spawn("question", async move {
            let Ok(question) = connection.recv().await else { return };
            let Question { port, target, body } = question.take();
            mailbox.asked.borrow_mut().insert(id, connection);
            mailbox.put(&Heard::Serve { id, port, target: &target, body: &body });
        });
    }
}

/// What waits for a guest until it runs again.
struct Mailbox {
    /// Who it is to the API server.
    user: User,
    /// Who waits for an answer of the program.
    asked: RefCell<BTreeMap<u32, Connection>>,
    frames: RefCell<Vec<u8>>,
    /// How many events of which watch it gets with them.
    events: RefCell<BTreeMap<u64, u64>>,
    came: Notify,
}

impl Mailbox {
    fn of(user: User) -> Self {
        let (frames, events, asked, came) = Default::default();
        Self { user, asked, frames, events, came }
    }

    fn put(&self, frame: &Heard<'_>) {
        frame.write(&mut self.frames.borrow_mut());
        self.came.notify_one();
    }
}

/// Runs a guest until it ends.
async fn run(ctx: &Ctx, guest: &RefCell<Actor>, place: &Place, mailbox: &Rc<Mailbox>) -> Ended {
    let process = ctx.process_name();
    loop {
        let frames = mailbox.frames.take();
        for (id, events) in mailbox.events.take() {
            place.client.grant(id, events);
        }
        let began = ctx.now();
        let began_ns = nanoseconds(began);
        let outcome = guest.borrow_mut().step(&frames, began_ns, ctx.wall() - began_ns.cast_signed());
        let step = match outcome {
            Ok(step) => step,
            Err(ended) => {
                log(ctx, place, &ended.lines);
                return ended;
            }
        };
        log(ctx, place, &step.lines);
        if !step.said.is_empty() {
            ctx.trace("guest-said", &format!("{process} {:016x}", guest.borrow().digest()), String::new);
        }
        for (at_ns, said) in step.said {
            ctx.sleep_until(began + Duration::from_nanos(at_ns)).await;
            carry_out(ctx, said, place, mailbox);
        }
        ctx.sleep_until(began + Duration::from_nanos(step.busy_ns)).await;
        if !mailbox.frames.borrow().is_empty() {
            continue;
        }
        match step.deadline_ns {
            None => mailbox.came.notified().await,
            Some(at_ns) => {
                let left = Duration::from_nanos(at_ns.saturating_sub(nanoseconds(ctx.now())));
                // That the time has passed is all that happened then.
                let _ = ctx.timeout(left, mailbox.came.notified()).await;
            }
        }
    }
}

/// Shows what a guest logs in the trace, and remembers the end of it.
fn log(ctx: &Ctx, place: &Place, lines: &[String]) {
    if lines.is_empty() {
        return;
    }
    let recovered = lines.iter().find(|line| place.hosting.is_restarted && line.contains(RECOVERED));
    let (process, mut failures) = (ctx.process_name().to_string(), place.world.failures.borrow_mut());
    if let Some(line) = recovered.filter(|_| !failures.iter().any(|it| it.is_crash && it.process == process))
    {
        let why = "the program panicked, and went on".to_owned();
        failures.push(Failure { process, at: ctx.now(), why, log: vec![line.clone()], is_crash: true });
    }
    let mut logged = place.world.logged.borrow_mut();
    let kept = logged.entry((*ctx.process_name()).into()).or_default();
    // A frame of a stack is two lines, the second of them indented.
    let is_frame = |at: usize| lines[at..].iter().take(2).any(|line| line.starts_with('\t'));
    kept.extend((0..lines.len()).filter(|at| !is_frame(*at)).map(|at| lines[at].clone()));
    kept.drain(..kept.len().saturating_sub(LINES_KEPT));
    for line in lines {
        ctx.trace("guest-log", &ctx.process_name(), || line.clone());
    }
}

/// Gives the guest's monotonic clock, which must not stand at zero.
fn nanoseconds(now: Instant) -> u64 {
    u64::try_from(now.elapsed().as_nanos()).unwrap_or(u64::MAX - 1) + 1
}

fn carry_out(ctx: &Ctx, said: Said, place: &Place, mailbox: &Rc<Mailbox>) {
    match said {
        Said::Cancel { id } => place.client.cancel(u64::from(id)),
        // Whoever asked has it already.
        Said::Answer(_) => {}
        Said::Served { id, code, body } => {
            let asked = mailbox.asked.borrow_mut().remove(&id);
            // Whoever asked may have given up.
            let _ = asked.map(|connection| connection.send(Replied(code, body), "webhook"));
        }
        Said::Request { id, request } if !is_for_api(&request) => {
            let (ctx, world, mailbox) = (ctx.clone(), place.world.clone(), mailbox.clone());
            ctx.clone().spawn("http", browse(ctx, world, id, request, mailbox));
        }
        Said::Request { id, mut request } => {
            let asked = (Text::from(&*ctx.process_name()), described(&request));
            *place.world.asked.borrow_mut().entry(asked).or_default() += 1;
            request.certificate_user = Some(mailbox.user.clone());
            let (ctx, mailbox) = (ctx.clone(), mailbox.clone());
            let mut form = EventForm::default();
            let listener = move |heard: controlplane::Heard| match heard {
                controlplane::Heard::Answer(response) => {
                    let HttpResponse { code, headers, body } = *response;
                    mailbox.put(&Heard::Head { id, code, headers: &headers });
                    if let Some(wanted) = body.events() {
                        form = wanted.clone();
                    } else {
                        mailbox.put(&Heard::Body { id, bytes: &body.into_bytes() });
                        mailbox.put(&Heard::End { id });
                    }
                }
                controlplane::Heard::Event(event) => {
                    let mut bytes = form.write(&event, Time::from_nanos(ctx.wall()));
                    if matches!(form, EventForm::Channels) {
                        // Each part stands behind its length, since frames run together.
                        bytes = [&(bytes.len() as u32).to_le_bytes(), &*bytes].concat();
                    }
                    *mailbox.events.borrow_mut().entry(u64::from(id)).or_default() += 1;
                    mailbox.put(&Heard::Body { id, bytes: &bytes });
                }
                controlplane::Heard::End => mailbox.put(&Heard::End { id }),
                controlplane::Heard::Lost => mailbox.put(&Heard::Lost { id }),
            };
            place.client.ask(u64::from(id), request, Box::new(listener));
        }
    }
}

/// Says what a request is about, without the names of objects: `PUT /apis/apps/v1/deployments/status`.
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

/// Tells whether a request goes to the API server: one whose host is the cluster's own, or a name that only it can mean.
fn is_for_api(request: &HttpRequest) -> bool {
    let host = request.header("host").unwrap_or_default();
    !host.contains('.') || host.starts_with("kubernetes.default")
}

/// Asks a pod over HTTP.
async fn browse(ctx: Ctx, world: Rc<World>, id: u32, request: HttpRequest, mailbox: Rc<Mailbox>) {
    let host = request.header("host").unwrap_or_default();
    let (host, port) = host.rsplit_once(':').unwrap_or((host, "80"));
    match world.browse(&ctx, host.trim_matches(['[', ']']), port.parse().unwrap_or(80), &request.target).await
    {
        Ok((code, body)) => {
            let headers =
                [("content-type", "text/plain".to_owned()), ("content-length", body.len().to_string())];
            mailbox.put(&Heard::Head { id, code, headers: &headers });
            mailbox.put(&Heard::Body { id, bytes: body.as_bytes() });
            mailbox.put(&Heard::End { id });
        }
        Err(why) => mailbox.put(&Heard::Failed { id, why: &why }),
    }
}
