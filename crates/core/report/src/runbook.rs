//! The instructions for a maintenance window. The decision to start is not stored: it follows from the report's verdict.

use crate::Gap;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The steps of a change, each with its commands, checks and rollback.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Runbook {
    /// The change, such as `Upgrade from 1.33 to 1.34 on GKE`.
    pub title: String,
    /// The nodes and steps that the rehearsal did not cover.
    pub gaps: Vec<Gap>,
    /// The codes of the findings about pods and data that the change destroys.
    pub loss_codes: Vec<String>,
    /// The shell variables that the commands need, each with its meaning.
    pub variables: Vec<(String, String)>,
    pub steps: Vec<Step>,
    /// What the steps and their durations assume, as sentences.
    pub assumptions: Vec<String>,
    /// The documents that the commands come from.
    pub sources: Vec<String>,
}

/// One step of a runbook.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Step {
    pub title: String,
    /// The shortest and the longest duration; `None` if the step was not timed.
    pub duration: Option<(Duration, Duration)>,
    /// The expected duration; zero if the step was not timed.
    #[serde(default)]
    pub expected: Duration,
    /// What that time is spent on, such as `the control plane`. Several steps may share it.
    #[serde(default)]
    pub subject: String,
    /// Whether the step cannot finish until the user removes what blocks it.
    #[serde(default)]
    pub is_blocked: bool,
    /// How long to monitor the cluster before the next step.
    pub soak: Duration,
    /// What to know before the step starts, as sentences.
    pub warnings: Vec<String>,
    /// The effects that no rollback undoes, as sentences.
    pub irreversible: Vec<String>,
    pub actions: Vec<Instruction>,
    pub checks: Vec<Instruction>,
    /// When to stop, and how.
    pub stop: Vec<Instruction>,
    pub rollback: Vec<Instruction>,
    /// The longest first.
    pub downtimes: Vec<Downtime>,
}

/// A sentence and the shell commands that carry it out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Instruction {
    pub text: String,
    pub commands: Vec<String>,
}

/// The time for which a Service has no ready endpoints during a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Downtime {
    /// `namespace/name`.
    pub service: String,
    /// The shortest and the longest duration.
    pub duration: (Duration, Duration),
    /// False if the Service is still down after the change.
    pub recovers: bool,
}

impl Runbook {
    /// Returns the expected maintenance window, including the time for monitoring.
    pub fn expected_window(&self) -> Duration {
        self.steps.iter().map(|step| step.expected + step.soak).sum()
    }

    /// Returns the shortest and the longest maintenance window, including the time for monitoring.
    pub fn window(&self) -> (Duration, Duration) {
        let shortest = self.steps.iter().map(|step| step.duration.unwrap_or_default().0 + step.soak).sum();
        let longest = self.steps.iter().map(|step| step.duration.unwrap_or_default().1 + step.soak).sum();
        (shortest, longest)
    }
}

impl Step {
    /// Returns the lists of instructions that are not empty, each with its heading.
    pub fn parts(&self) -> Vec<(&'static str, &[Instruction])> {
        let all = [
            ("Do", &self.actions),
            ("Check", &self.checks),
            ("Stop", &self.stop),
            ("Roll back", &self.rollback),
        ];
        all.into_iter().filter(|(_, list)| !list.is_empty()).map(|(name, list)| (name, &list[..])).collect()
    }
}
