//! Users: they do the steps of a scenario, each process its own one after the other, through the API.

use super::inject::Injector;
use apiserver::{ApiError, Request, Verb};
use controlplane::World;
use controlplane::machinery::Client;
use object::{GroupVersionResource, Time, Value};
use sim::{Control, Ctx, Instant};
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::time::Duration;
use steps::{Repeat, Step, act};
use view::View;

/// How far a step has come.
#[derive(Clone, Debug, Default)]
pub(crate) struct Progress {
    /// How often it was done.
    pub(crate) done: u64,
    /// When it was over.
    pub(crate) over_at: Option<Duration>,
    /// The first failure.
    pub(crate) failure: Option<String>,
}

/// How far each step has come, by its place in the scenario.
pub(crate) type Log = Rc<RefCell<Vec<Progress>>>;

/// What one process does.
#[derive(Clone)]
pub(crate) struct Script {
    /// The steps with their places in the scenario.
    pub(crate) steps: Rc<[(usize, Step)]>,
    pub(crate) log: Log,
    pub(crate) world: Rc<World>,
    pub(crate) faults: Faults,
}

/// The faults that steps may have begin; they are there once the run begins.
pub(crate) type Faults = Rc<OnceCell<(Injector, Control)>>;

impl Script {
    /// Does all steps.
    pub(crate) async fn run(self, ctx: Ctx, client: Rc<Client>) {
        let mut repeating = Vec::new();
        for (index, step) in self.steps.iter() {
            if let Some(at) = step.at {
                ctx.sleep_until(Instant::START + at).await;
            }
            let (world, faults) = (self.world.clone(), self.faults.clone());
            let user = User { faults, ..User::new(ctx.clone(), client.clone(), world) };
            match step.repeat {
                Some(repeat) => {
                    let repetition = self.clone().repeat(user, step.clone(), repeat, *index);
                    repeating.push(ctx.spawn("repeated-step", repetition));
                }
                None => {
                    let outcome = act(&user, &step.action, step.patience, 0).await;
                    self.note(*index, outcome, Some(ctx.now().elapsed()));
                }
            }
        }
        for task in repeating {
            // A task that was dropped has nothing to tell.
            let _ = task.await;
        }
    }

    async fn repeat(self, user: User, step: Step, repeat: Repeat, index: usize) {
        let end = Instant::START + repeat.until;
        let mut next = user.ctx.now();
        for count in 0.. {
            if next > end {
                break;
            }
            user.ctx.sleep_until(next).await;
            let outcome = act(&user, &step.action, step.patience, count).await;
            self.note(index, outcome, None);
            next = (next + repeat.every).max(user.ctx.now());
        }
        self.log.borrow_mut()[index].over_at = Some(user.ctx.now().elapsed());
    }

    fn note(&self, index: usize, outcome: Result<(), String>, over_at: Option<Duration>) {
        let mut log = self.log.borrow_mut();
        let progress = &mut log[index];
        progress.over_at = over_at;
        match outcome {
            Ok(()) => progress.done += 1,
            Err(failure) => {
                progress.failure.get_or_insert(failure);
            }
        }
    }
}

/// A user of a simulated cluster.
pub struct User {
    ctx: Ctx,
    client: Rc<Client>,
    world: Rc<World>,
    faults: Faults,
}

impl User {
    /// Gives the user that a process is, with a client in its hands.
    pub fn new(ctx: Ctx, client: Rc<Client>, world: Rc<World>) -> Self {
        Self { ctx, client, world, faults: Faults::default() }
    }
}

impl steps::Client for User {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        match (request.verb, &*request.subresource, request.body) {
            // What becomes of a create is followed when its answer is lost.
            (Verb::Create, "", Some(object)) if request.options.field_validation.is_empty() => {
                let (group, version) = (&request.group, &request.version);
                let resource = GroupVersionResource::new(group, version, &request.resource);
                self.client.create(&resource, &object).await
            }
            (_, _, body) => self.client.request(Request { body, ..request }).await,
        }
    }

    async fn sleep(&self, time: Duration) {
        self.ctx.sleep(time).await;
    }

    fn elapsed(&self) -> Duration {
        self.ctx.now().elapsed()
    }

    fn drain_waits_for_new_pods(&self) -> bool {
        self.world.stand_ins().is_none()
    }

    async fn look(&self) -> Result<View, String> {
        Ok(View::new(self.world.snapshot(), Time::from_nanos(self.ctx.wall())))
    }

    async fn begin_fault(&self, name: &str) -> Result<(), String> {
        let (faults, control) = self.faults.get().ok_or("there are no faults in this cluster")?;
        faults.begin_waiting(name, control)
    }
}
