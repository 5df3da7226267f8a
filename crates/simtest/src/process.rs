//! Models the operator as a process that can crash, pause and restart.
//!
//! The whole operator runs on the run's thread. Crashes and pauses are enforced where they are observable: at
//! its connection, and in the task that polls it.

use crate::connection::{Command, CommandSender};
use crate::driver::Driver;
use apiserver::User;
use controlplane::{WebhookRequest, WebhookResponse};
use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::watch;

/// The restart delay of a program that exits by itself. This is the kubelet's initial back-off.
const RESTART_PAUSE: Duration = Duration::from_secs(10);

/// The state of one incarnation of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    Paused,
    /// The process was killed, and restarts after this delay.
    Dead(Duration),
}

/// One incarnation of a process, from its start to its exit or crash.
pub(crate) struct Incarnation(watch::Sender<State>);

impl Incarnation {
    pub(crate) fn begin() -> Arc<Self> {
        Arc::new(Self(watch::Sender::new(State::Running)))
    }

    fn is_running(&self) -> bool {
        *self.0.borrow() == State::Running
    }

    /// Waits while the process is paused. Never returns once it is dead, so that its leftover tasks cannot
    /// act.
    pub(crate) async fn wait_until_running(&self) {
        if !self.is_running() {
            // The sender lives as long as this, so the wait cannot fail.
            let _ = self.0.subscribe().wait_for(|state| *state == State::Running).await;
        }
    }

    /// Waits until the process is killed, and returns its restart delay.
    async fn killed(&self) -> Duration {
        let mut states = self.0.subscribe();
        let state = states.wait_for(|state| matches!(state, State::Dead(_))).await;
        match state.map(|state| *state) {
            Ok(State::Dead(down)) => down,
            _ => std::future::pending().await,
        }
    }

    /// Changes the state unless the process is dead, and returns whether it was alive.
    fn set_state(&self, to: State) -> bool {
        self.0.send_if_modified(|state| {
            let is_alive = !matches!(state, State::Dead(_));
            if is_alive {
                *state = to;
            }
            is_alive
        })
    }

    /// Polls a future only while the process is running.
    async fn drive<F: Future>(self: Arc<Self>, future: F) -> F::Output {
        let mut future = pin!(future);
        loop {
            self.wait_until_running().await;
            let driven = poll_fn(|cx| {
                if self.is_running() { future.as_mut().poll(cx).map(Some) } else { Poll::Ready(None) }
            });
            if let Some(output) = driven.await {
                return output;
            }
        }
    }
}

/// A program's entry point. Its future returns the error with which it exited, if any.
pub(crate) type EntryPoint =
    Box<dyn Fn(kube::Client) -> Pin<Box<dyn Future<Output = Option<String>> + Send>> + Send>;

/// A handle to a running program, such as an operator, through which a test injects faults.
///
/// The program is restarted when it exits or crashes, as in a Deployment.
#[derive(Clone)]
pub struct Program {
    driver: Rc<Driver>,
    name: Arc<str>,
    incarnations: watch::Receiver<Arc<Incarnation>>,
}

impl fmt::Debug for Program {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Program({})", self.name)
    }
}

impl Program {
    /// Starts a program. `run` is called at every start.
    pub(crate) fn start(driver: &Rc<Driver>, name: &str, user: User, run: EntryPoint) -> Self {
        let (begin, incarnations) = watch::channel(Incarnation::begin());
        tokio::spawn(supervise(driver.commands(), name.into(), user, run, begin));
        Self { driver: driver.clone(), name: name.into(), incarnations }
    }

    /// Kills the program, like an OOM kill, and restarts it after `down`. Its in-memory state is lost, and
    /// its in-flight requests may have been executed.
    ///
    /// Its `static`s keep their values, because all incarnations share one OS process. Has no effect on a
    /// program that is already down.
    pub fn crash(&self, down: Duration) {
        if self.driver.admit_program_fault() && self.incarnations.borrow().set_state(State::Dead(down)) {
            let process_id = self.driver.process_id(&self.name);
            let note = format!("{} crashes, and is down for {down:?}", self.name);
            self.driver.act(&note, |control| control.restart(process_id, down));
        }
    }

    /// Like [`Self::crash`], but the restarted program connects to the given API server, such as
    /// [`crate::SPARE_SERVER`] if the cluster has one.
    ///
    /// # Panics
    /// If there is no such server.
    pub fn crash_to(&self, apiserver: &str, down: Duration) {
        assert!(
            self.driver.control().find(apiserver).is_some(),
            "API server {apiserver} does not exist; see ClusterConfig::spare_apiserver"
        );
        if self.driver.admit_program_fault() {
            self.driver.world().holds.routes.borrow_mut().insert(self.name.to_string(), apiserver.to_owned());
            self.crash(down);
        }
    }

    /// Suspends the program, like a suspended machine. It sends and receives nothing until
    /// [`Program::resume`], and then continues with its stale state.
    pub fn pause(&self) {
        if !self.driver.admit_program_fault() {
            return;
        }
        self.incarnations.borrow().set_state(State::Paused);
        let process_id = self.driver.process_id(&self.name);
        self.driver.act(&format!("{} is paused", self.name), |control| control.pause(process_id));
    }

    /// Resumes a paused program.
    pub fn resume(&self) {
        self.incarnations.borrow().set_state(State::Running);
        let process_id = self.driver.process_id(&self.name);
        self.driver.act(&format!("{} goes on", self.name), |control| control.resume(process_id));
    }

    /// Partitions the program from the API servers, without notifying either side.
    pub fn isolate(&self) {
        if !self.driver.admit_program_fault() {
            return;
        }
        let process_id = self.driver.process_id(&self.name);
        self.driver.act(&format!("{} is cut off", self.name), |control| control.isolate(process_id));
    }

    /// Heals the partition that [`Program::isolate`] created.
    pub fn rejoin(&self) {
        let process_id = self.driver.process_id(&self.name);
        self.driver.act(&format!("{} is reachable again", self.name), |control| control.rejoin(process_id));
    }

    /// Serves the webhooks of a Service, given as namespace and name, from this program. `answer` receives
    /// the request path and the review, and returns the review with its response. A program that is down does
    /// not respond.
    ///
    /// The test must create the Service and the webhook configuration.
    pub fn answer_webhooks<F, Fut>(&self, service: (&str, &str), answer: F)
    where
        F: Fn(String, serde_json::Value) -> Fut + 'static,
        Fut: Future<Output = serde_json::Value> + Send + 'static,
    {
        let answer = move |request: WebhookRequest| -> Pin<Box<dyn Future<Output = WebhookResponse> + Send>> {
            let path = request.target.split('?').next().unwrap_or_default().to_owned();
            let review = serde_json::from_str(&request.body).expect("the API server writes JSON");
            let answered = answer(path, review);
            Box::pin(async move { WebhookResponse(200, answered.await.to_string()) })
        };
        self.driver.serve(&self.name, service, Box::new(answer));
    }

    /// Returns the name by which faults target the program.
    pub fn name(&self) -> &str {
        &self.name
    }
}

/// Runs a program, and restarts it whenever it exits or crashes.
async fn supervise(
    commands: CommandSender,
    name: Arc<str>,
    user: User,
    run: EntryPoint,
    incarnations: watch::Sender<Arc<Incarnation>>,
) {
    loop {
        let incarnation = incarnations.borrow().clone();
        let client = commands.client(&name, user.clone(), incarnation.clone());
        // In its own task, the program is polled as in production and can be dropped at any await point.
        let mut task = tokio::spawn(incarnation.clone().drive(run(client)));
        let down = tokio::select! {
            biased;
            down = incarnation.killed() => {
                task.abort();
                down
            }
            ended = &mut task => {
                let reason = ended.ok().flatten().map_or(String::new(), |reason| format!(": {reason}"));
                commands.send(Command::Note(format!("{name} ended by itself, and is started again{reason}")));
                incarnation.set_state(State::Dead(RESTART_PAUSE));
                RESTART_PAUSE
            }
        };
        tokio::time::sleep(down).await;
        incarnations.send_replace(Incarnation::begin());
    }
}
