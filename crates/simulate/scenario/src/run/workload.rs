//! Simulated users. Each is a process that performs its steps in order through the API.

use super::inject::{FaultError, Injector};
use apiserver::{ApiError, Request, Verb};
use controlplane::World;
use controlplane::machinery::Client;
use object::{GroupVersionResource, Time, Value};
use sim::{Control, Ctx, Instant};
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::time::Duration;
use steps::{ClientError, DrainBlocker, Repeat, Step, StepError, execute};
use view::View;

#[derive(Clone, Debug, Default)]
pub(crate) struct StepProgress {
    /// The number of successful executions.
    pub(crate) done: u64,
    /// When the step finished.
    pub(crate) over_at: Option<Duration>,
    /// The first failure.
    pub(crate) failure: Option<String>,
    pub(crate) drain_blockers: Vec<DrainBlocker>,
}

/// The progress of each step, by its index in the scenario.
pub(crate) type StepLog = Rc<RefCell<Vec<StepProgress>>>;

/// The steps of one actor.
#[derive(Clone)]
pub(crate) struct ActorScript {
    /// The steps with their indexes in the scenario.
    pub(crate) steps: Rc<[(usize, Step)]>,
    pub(crate) log: StepLog,
    pub(crate) world: Rc<World>,
    pub(crate) faults: Faults,
    /// The time from which the times of the steps count.
    pub(crate) began: Instant,
}

/// The faults that steps can start. Set when the run starts.
pub(crate) type Faults = Rc<OnceCell<(Injector, Control)>>;

impl ActorScript {
    pub(crate) async fn run(self, ctx: Ctx, client: Rc<Client>) {
        let mut repeating = Vec::new();
        for (index, step) in self.steps.iter() {
            if let Some(at) = step.at {
                ctx.sleep_until(self.began + at).await;
            }
            let world = self.world.clone();
            let faults = self.faults.clone();
            let user = SimulatedUser { faults, ..SimulatedUser::new(ctx.clone(), client.clone(), world) };
            match step.repeat {
                Some(repeat) => {
                    let repetition = self.clone().repeat(user, step.clone(), repeat, *index);
                    repeating.push(ctx.spawn("repeated-step", repetition));
                }
                None => {
                    let outcome = execute(&user, &step.action, step.patience, 0).await;
                    self.note(*index, outcome, Some(ctx.now().elapsed()));
                }
            }
        }
        for task in repeating {
            // A dropped task has no result to report.
            let _ = task.await;
        }
    }

    async fn repeat(self, user: SimulatedUser, step: Step, repeat: Repeat, index: usize) {
        let end = self.began + repeat.until;
        let mut next = user.ctx.now();
        for count in 0.. {
            if next > end {
                break;
            }
            user.ctx.sleep_until(next).await;
            let outcome = execute(&user, &step.action, step.patience, count).await;
            self.note(index, outcome, None);
            next = (next + repeat.every).max(user.ctx.now());
        }
        self.log.borrow_mut()[index].over_at = Some(user.ctx.now().elapsed());
    }

    fn note(&self, index: usize, outcome: Result<(), StepError>, over_at: Option<Duration>) {
        let mut log = self.log.borrow_mut();
        let progress = &mut log[index];
        progress.over_at = over_at;
        match outcome {
            Ok(()) => progress.done += 1,
            Err(error) if progress.failure.is_none() => {
                progress.failure = Some(error.to_string());
                progress.drain_blockers = error.drain_blockers().to_vec();
            }
            Err(_) => {}
        }
    }
}

/// A user of a simulated cluster.
pub struct SimulatedUser {
    ctx: Ctx,
    client: Rc<Client>,
    world: Rc<World>,
    faults: Faults,
}

impl SimulatedUser {
    /// Creates a user that acts as the process of `ctx`.
    pub fn new(ctx: Ctx, client: Rc<Client>, world: Rc<World>) -> Self {
        Self { ctx, client, world, faults: Faults::default() }
    }
}

impl steps::Client for SimulatedUser {
    async fn request(&self, request: Request) -> Result<Value, ApiError> {
        match (request.verb, &*request.subresource, request.body) {
            // `create` checks whether the object exists if the response is lost.
            (Verb::Create, "", Some(object)) if request.options.field_validation.is_empty() => {
                let group = &request.group;
                let version = &request.version;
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

    async fn snapshot(&self) -> Result<View, ClientError> {
        Ok(View::new(self.world.snapshot(), Time::from_nanos(self.ctx.wall())))
    }

    async fn begin_fault(&self, name: &str) -> Result<(), ClientError> {
        let (faults, control) =
            self.faults.get().ok_or_else(|| ClientError::Fault(FaultError::NoInjector.into()))?;
        faults.begin_waiting(name, control).map_err(|error| ClientError::Fault(error.into()))
    }
}
