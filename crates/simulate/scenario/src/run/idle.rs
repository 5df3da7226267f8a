//! Detects that a run has become idle, so that the rest of it need not be simulated.

use super::inject::Injector;
use super::workload::StepProgress;
use controlplane::{Commit, World};
use object::ObjectExt;
use rules::equivalence::is_sign_of_life;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// When a run counts as idle. From then on the cluster is assumed not to change, and the properties are decided on its
/// state. The assumption is wrong if a controller has a later timer, so a violation needs a full run to confirm it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SkipIdle {
    /// The run is simulated at least until this time.
    pub not_before: Duration,
    /// How long the run must have had no step, no fault and no write other than heartbeats.
    pub quiet: Duration,
}

/// Returns whether a commit is more than a heartbeat.
pub fn is_activity(commit: &Commit) -> bool {
    let is_kubelet_status =
        |object: &object::Value| object.kind() == "Node" && commit.process().starts_with("kubelet-");
    commit.events.iter().any(|event| !is_sign_of_life(&event.object) && !is_kubelet_status(&event.object))
}

pub(super) struct IdleDetector {
    rule: SkipIdle,
    last_write: Rc<Cell<Duration>>,
    /// The time to which the idle run has skipped.
    pub(super) skipped_to: Option<Duration>,
}

impl IdleDetector {
    pub(super) fn begin(rule: SkipIdle, world: &World) -> Self {
        let last_write = Rc::new(Cell::new(Duration::ZERO));
        let observed = last_write.clone();
        world.observe(Box::new(move |commit| {
            if is_activity(commit) {
                observed.set(commit.at.elapsed());
            }
        }));
        Self { rule, last_write, skipped_to: None }
    }

    pub(super) fn is_idle(&self, now: Duration, steps: &[StepProgress], faults: &Injector) -> bool {
        let is_past = |at: Duration| at + self.rule.quiet <= now;
        self.skipped_to.is_some()
            || now >= self.rule.not_before
                && is_past(self.last_write.get())
                && is_past(faults.last_end())
                && steps.iter().all(|step| step.over_at.is_some_and(is_past))
    }
}
