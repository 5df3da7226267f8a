//! How long the steps of an upgrade take, and which Services are down during each step.

use report::{ObjectRef, duration};
use std::time::Duration;

/// The expected course of an upgrade.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Forecast {
    /// One entry for each step of the plan, in the same order. The list ends early if a simulation failed.
    pub steps: Vec<StepForecast>,
    /// What the durations assume, as sentences.
    pub assumptions: Vec<String>,
}

/// The expected course of one step of a plan.
#[derive(Clone, Debug, PartialEq)]
pub struct StepForecast {
    /// The name of the step in reports.
    pub name: String,
    /// How long the step takes, without the soak time.
    pub duration: DurationRange,
    /// Whether a drain of the step does not finish. The duration then includes the drain timeout.
    pub is_blocked: bool,
    pub downtimes: Vec<ServiceDowntime>,
}

/// The time for which a Service has no ready endpoints.
#[derive(Clone, Debug, PartialEq)]
pub struct ServiceDowntime {
    pub service: ObjectRef,
    pub duration: DurationRange,
    /// False if the Service is still down after the upgrade.
    pub recovers: bool,
}

/// The shortest and the longest expected duration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurationRange {
    pub shortest: Duration,
    pub longest: Duration,
}

impl Forecast {
    /// Returns the length of the maintenance window, without soak times.
    pub fn window(&self) -> DurationRange {
        self.steps.iter().fold(DurationRange::default(), |sum, step| sum + step.duration)
    }
}

impl std::ops::Add for DurationRange {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self { shortest: self.shortest + other.shortest, longest: self.longest + other.longest }
    }
}

impl std::fmt::Display for DurationRange {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (shortest, longest) = (duration::rounded_up(self.shortest), duration::rounded_up(self.longest));
        if shortest == longest { write!(out, "{shortest}") } else { write!(out, "{shortest} to {longest}") }
    }
}
