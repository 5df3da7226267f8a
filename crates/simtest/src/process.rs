//! The operator as a process: what can happen to it as a whole, and how it comes back.
//!
//! All of an operator runs on the run's one thread. That it is dead, or stands still, is made true where it could be
//! noticed: at its connection, and in the task that drives it.

use crate::connection::{Order, Way};
use crate::stage::Stage;
use apiserver::User;
use controlplane::{Question, Replied};
use std::fmt;
use std::future::{Future, poll_fn};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::sync::watch;

/// How long a program that ended by itself stays down: the first pause of a kubelet's back-off.
const RESTART_PAUSE: Duration = Duration::from_secs(10);

/// What one life of a process is up to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Running,
    Paused,
    /// It was killed, and the next life begins after this time.
    Dead(Duration),
}

/// One life of a process, from its start to its end.
pub(crate) struct Life(watch::Sender<State>);

impl Life {
    pub(crate) fn begin() -> Arc<Self> {
        Arc::new(Self(watch::Sender::new(State::Running)))
    }

    fn is_running(&self) -> bool {
        *self.0.borrow() == State::Running
    }

    /// Waits while the process is paused; for ever, once it is dead: tasks that it left behind must not act.
    pub(crate) async fn goes_on(&self) {
        if !self.is_running() {
            // The sender lives as long as this, so the wait cannot fail.
            let _ = self.0.subscribe().wait_for(|state| *state == State::Running).await;
        }
    }

    /// Waits until the process is killed; gives how long it stays down.
    async fn killed(&self) -> Duration {
        let mut states = self.0.subscribe();
        let state = states.wait_for(|state| matches!(state, State::Dead(_))).await;
        match state.map(|state| *state) {
            Ok(State::Dead(down)) => down,
            _ => std::future::pending().await,
        }
    }

    /// Changes what it is up to, if it lives; tells whether it does.
    fn turn(&self, to: State) -> bool {
        self.0.send_if_modified(|state| {
            let lives = !matches!(state, State::Dead(_));
            if lives {
                *state = to;
            }
            lives
        })
    }

    /// Drives a future only while the process goes on.
    async fn drive<F: Future>(self: Arc<Self>, future: F) -> F::Output {
        let mut future = pin!(future);
        loop {
            self.goes_on().await;
            let driven = poll_fn(|cx| {
                if self.is_running() { future.as_mut().poll(cx).map(Some) } else { Poll::Ready(None) }
            });
            if let Some(output) = driven.await {
                return output;
            }
        }
    }
}

/// The function by which a program begins; its future gives why it ended, if that was an error.
pub(crate) type Main =
    Box<dyn Fn(kube::Client) -> Pin<Box<dyn Future<Output = Option<String>> + Send>> + Send>;

/// A program that was started, such as an operator: the handle by which a test does things to it.
///
/// It is started again when it ends or crashes, as a Deployment would have it.
#[derive(Clone)]
pub struct Program {
    stage: Rc<Stage>,
    name: Arc<str>,
    lives: watch::Receiver<Arc<Life>>,
}

impl fmt::Debug for Program {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Program({})", self.name)
    }
}

impl Program {
    /// Starts a program; `run` is called anew for each of its lives.
    pub(crate) fn start(stage: &Rc<Stage>, name: &str, user: User, run: Main) -> Self {
        let (begin, lives) = watch::channel(Life::begin());
        tokio::spawn(supervise(stage.way(), name.into(), user, run, begin));
        Self { stage: stage.clone(), name: name.into(), lives }
    }

    /// Kills the program, as a container is killed that used too much memory, and starts it again after a while: what it
    /// had in memory is gone, and what it had asked may have been carried out.
    ///
    /// Its `static`s stay as they were, since all its lives are in one process of the machine. Nothing happens to a program
    /// that is down.
    pub fn crash(&self, down: Duration) {
        if self.stage.strikes() && self.lives.borrow().turn(State::Dead(down)) {
            let door = self.stage.door(&self.name);
            let note = format!("{} crashes, and is down for {down:?}", self.name);
            self.stage.act(&note, |control| control.restart(door, down));
        }
    }

    /// Does the same, and has it start again at an API server, such as [`crate::SPARE_SERVER`] of a cluster that has one.
    ///
    /// # Panics
    /// If there is no such server.
    pub fn crash_to(&self, apiserver: &str, down: Duration) {
        assert!(
            self.stage.control().find(apiserver).is_some(),
            "there is no {apiserver}; see ClusterConfig::spare_apiserver"
        );
        if self.stage.strikes() {
            self.stage.world().holds.routes.borrow_mut().insert(self.name.to_string(), apiserver.to_owned());
            self.crash(down);
        }
    }

    /// Stops the program in its tracks, as a machine does that is suspended. It hears nothing and says nothing until
    /// [`Program::resume`], and then goes on with what it believed before.
    pub fn pause(&self) {
        if !self.stage.strikes() {
            return;
        }
        self.lives.borrow().turn(State::Paused);
        let door = self.stage.door(&self.name);
        self.stage.act(&format!("{} is paused", self.name), |control| control.pause(door));
    }

    /// Lets a paused program go on.
    pub fn resume(&self) {
        self.lives.borrow().turn(State::Running);
        let door = self.stage.door(&self.name);
        self.stage.act(&format!("{} goes on", self.name), |control| control.resume(door));
    }

    /// Cuts the program off from the API servers, without a word to either side.
    pub fn isolate(&self) {
        if !self.stage.strikes() {
            return;
        }
        let door = self.stage.door(&self.name);
        self.stage.act(&format!("{} is cut off", self.name), |control| control.isolate(door));
    }

    /// Mends what [`Program::isolate`] cut.
    pub fn rejoin(&self) {
        let door = self.stage.door(&self.name);
        self.stage.act(&format!("{} is reachable again", self.name), |control| control.rejoin(door));
    }

    /// Has the program answer the webhooks of a Service, by its namespace and name, as its server does: `answer` gets the path
    /// and the review, and gives the review with its response. A program that is down answers nothing.
    ///
    /// The configuration that names the Service, and the Service, are for the test to create.
    pub fn answer_webhooks<F, Fut>(&self, service: (&str, &str), answer: F)
    where
        F: Fn(String, serde_json::Value) -> Fut + 'static,
        Fut: Future<Output = serde_json::Value> + Send + 'static,
    {
        let answer = move |question: Question| -> Pin<Box<dyn Future<Output = Replied> + Send>> {
            let path = question.target.split('?').next().unwrap_or_default().to_owned();
            let review = serde_json::from_str(&question.body).expect("the API server writes JSON");
            let answered = answer(path, review);
            Box::pin(async move { Replied(200, answered.await.to_string()) })
        };
        self.stage.serve(&self.name, service, Box::new(answer));
    }

    /// Gives the name by which faults know the program.
    pub fn name(&self) -> &str {
        &self.name
    }
}

/// Runs one life after the other.
async fn supervise(way: Way, name: Arc<str>, user: User, run: Main, lives: watch::Sender<Arc<Life>>) {
    loop {
        let life = lives.borrow().clone();
        let client = way.client(&name, user.clone(), life.clone());
        // As a task of its own it is driven as in production, and can be dropped at whatever it awaits.
        let mut task = tokio::spawn(life.clone().drive(run(client)));
        let down = tokio::select! {
            biased;
            down = life.killed() => {
                task.abort();
                down
            }
            ended = &mut task => {
                let why = ended.ok().flatten().map_or(String::new(), |why| format!(": {why}"));
                way.order(Order::Note(format!("{name} ended by itself, and is started again{why}")));
                life.turn(State::Dead(RESTART_PAUSE));
                RESTART_PAUSE
            }
        };
        tokio::time::sleep(down).await;
        lives.send_replace(Life::begin());
    }
}
