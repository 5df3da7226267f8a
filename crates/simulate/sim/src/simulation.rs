//! The owner of a simulation, which creates it, runs it in steps and cleans it up.

use std::any::Any;
use std::ops::Deref;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

use crate::config::Config;
use crate::control::Control;
use crate::kernel::{Kernel, Step};
use crate::outcome::Outcome;
use crate::panic;
use crate::time::Instant;
use crate::wait;

/// A simulation. It dereferences to [`Control`].
#[derive(Debug)]
pub struct Sim {
    control: Control,
    /// Set once the run cannot continue.
    ended: Option<Outcome>,
}

impl Sim {
    /// Creates an empty simulation.
    pub fn new(config: Config) -> Self {
        Sim { control: Control::new(Kernel::new(config)), ended: None }
    }

    /// Returns the control handle, which can be cloned and kept.
    pub fn control(&self) -> &Control {
        &self.control
    }

    /// Runs until no events remain.
    pub fn run(&mut self) -> Outcome {
        self.drive(Instant::NEVER, |_| true, Outcome::Quiescent)
    }

    /// Runs all events up to and including an instant, and advances time to it.
    pub fn run_until(&mut self, instant: Instant) -> Outcome {
        let outcome = self.drive(instant, |_| true, Outcome::TimeReached);
        if outcome == Outcome::TimeReached {
            self.control.kernel.pass_until(instant);
        }
        outcome
    }

    /// Returns when the next event is due, or `None` if no events remain.
    ///
    /// A caller that paces the simulation with its own clock sleeps until then. Using [`Control`] or waking a
    /// task in the meantime may schedule an earlier event.
    pub fn next_event(&self) -> Option<Instant> {
        self.control.kernel.next_at()
    }

    /// Runs while a condition holds, checking it before each event. Returns [`Outcome::ConditionMet`] when it
    /// becomes false, and [`Outcome::Deadlock`] if it is still true and no events remain.
    pub fn run_while(&mut self, condition: impl FnMut(&Control) -> bool) -> Outcome {
        let outcome = self.drive(Instant::NEVER, condition, Outcome::Quiescent);
        match outcome {
            Outcome::Quiescent => {
                Outcome::Deadlock { waiting: self.control.waiting_tasks(), seed: self.control.seed() }
            }
            outcome => outcome,
        }
    }

    fn drive(
        &mut self,
        until: Instant,
        mut condition: impl FnMut(&Control) -> bool,
        idle: Outcome,
    ) -> Outcome {
        if let Some(ended) = &self.ended {
            return ended.clone();
        }
        let control = &self.control;
        let steps = AssertUnwindSafe(|| steps(control, until, &mut condition, idle));
        let result = control.kernel.wakes.running(|| panic::watched(|| catch_unwind(steps)));
        let outcome = result.unwrap_or_else(|payload| {
            wait::forget();
            let task = control.kernel.current_task_name();
            Outcome::Panicked {
                task: task.map_or_else(|| "scenario".into(), |task| task.to_string()),
                seed: control.seed(),
                at: control.now(),
                message: panic::message(&*payload),
            }
        });
        if outcome.is_final() {
            self.ended = Some(outcome.clone());
        }
        outcome
    }
}

fn steps(
    control: &Control,
    until: Instant,
    condition: &mut impl FnMut(&Control) -> bool,
    idle: Outcome,
) -> Outcome {
    let kernel = &control.kernel;
    loop {
        if kernel.stopping.take()
            && let Some(outcome) = kernel.stop.take()
        {
            return outcome;
        }
        if !condition(control) {
            return Outcome::ConditionMet;
        }
        match kernel.step(until) {
            Step::Done => {}
            Step::Later | Step::Nothing => return idle,
        }
    }
}

impl Deref for Sim {
    type Target = Control;

    fn deref(&self) -> &Control {
        &self.control
    }
}

impl Drop for Sim {
    fn drop(&mut self) {
        // A panic in a model's destructor must not abort the program.
        let kernel = Rc::clone(&self.control.kernel);
        let leftover: Result<(), Box<dyn Any + Send>> = catch_unwind(AssertUnwindSafe(|| kernel.close()));
        drop(leftover);
    }
}
