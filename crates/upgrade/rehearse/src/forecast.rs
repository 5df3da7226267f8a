//! How long the steps of an upgrade take, and which Services and workloads are down during each step.

use object::OrderBy;
use report::{Chapter, Figure, ObjectRef, Table, duration};
use rules::harm::{Harm, Outage, Subject};
use std::collections::BTreeMap;
use std::time::Duration;

/// The most Services in the table of a chapter.
const ROWS_MAX: usize = 20;

/// The expected course of an upgrade.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Forecast {
    /// One entry for each step of the plan, in the same order. The list ends early if a simulation failed.
    pub steps: Vec<StepForecast>,
    /// What the durations assume, as sentences.
    pub assumptions: Vec<String>,
}

/// The expected course of one step of a plan.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StepForecast {
    /// The name of the step in reports.
    pub name: String,
    /// How long the step takes, without the soak time.
    pub duration: DurationRange,
    /// The likely duration. It leaves out the wait for a drain that the user must unblock.
    pub expected: Duration,
    /// The part of the expected duration that falls to each node.
    pub by_node: BTreeMap<String, Duration>,
    /// Whether a drain of the step does not finish. The longest duration then includes the drain timeout.
    pub is_blocked: bool,
    /// Whether the step drains nodes.
    pub is_drain: bool,
    pub downtimes: Vec<Downtime>,
}

/// The time for which a Service or workload has too few Ready pods.
#[derive(Clone, Debug, PartialEq)]
pub struct Downtime {
    pub subject: Subject,
    pub harm: Harm,
    pub duration: DurationRange,
    /// False if the harm lasts after the upgrade.
    pub recovers: bool,
}

impl Downtime {
    pub fn of(outage: &Outage, duration: DurationRange) -> Self {
        Self { subject: outage.subject.clone(), harm: outage.harm, duration, recovers: outage.recovers }
    }

    /// Returns an outage with the duration that was observed.
    pub(crate) fn measured(outage: &Outage) -> Self {
        Self::of(outage, DurationRange::exactly(outage.duration))
    }

    /// Takes the worse harm and the longer duration of two downtimes.
    pub(crate) fn worsen(&mut self, other: &Self) {
        self.harm = self.harm.max(other.harm);
        self.duration = self.duration.later(other.duration);
    }
}

/// The shortest and the longest expected duration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DurationRange {
    pub shortest: Duration,
    pub longest: Duration,
}

impl Forecast {
    /// Returns the duration of all steps, without soak times.
    pub fn window(&self) -> DurationRange {
        window(&self.steps)
    }

    /// Widens the ranges so that they also cover the forecast of another seed.
    pub(crate) fn merge(mut self, other: Self) -> Self {
        for (step, other) in self.steps.iter_mut().zip(other.steps) {
            step.duration = step.duration.covering(other.duration);
            step.expected = step.expected.max(other.expected);
            step.is_blocked |= other.is_blocked;
            for downtime in other.downtimes {
                match step.downtimes.iter_mut().find(|known| known.subject.object == downtime.subject.object)
                {
                    Some(known) => {
                        known.duration = known.duration.covering(downtime.duration);
                        known.harm = known.harm.max(downtime.harm);
                        known.recovers &= downtime.recovers;
                    }
                    None => step.downtimes.push(downtime),
                }
            }
        }
        self
    }
}

fn window(steps: &[StepForecast]) -> DurationRange {
    steps.iter().fold(DurationRange::default(), |sum, step| sum + step.duration)
}

/// Returns the downtime of each Service and workload over several steps, the longest first, with the names of those steps.
pub(crate) fn total_downtimes(steps: &[StepForecast]) -> Vec<(Downtime, Vec<&str>)> {
    let mut totals: BTreeMap<&ObjectRef, (Downtime, Vec<&str>, Duration)> = BTreeMap::new();
    for (step, downtime) in steps.iter().flat_map(|step| step.downtimes.iter().map(move |of| (step, of))) {
        let none = || Downtime { duration: DurationRange::default(), ..downtime.clone() };
        let (total, names, drained) =
            totals.entry(&downtime.subject.object).or_insert_with(|| (none(), Vec::new(), Duration::ZERO));
        let mut duration = downtime.duration;
        if step.is_drain {
            // Only one eviction is certain: the scheduler may move the pod to a node that is already upgraded.
            duration.shortest = duration.shortest.saturating_sub(*drained);
            *drained += duration.shortest;
        }
        total.duration = total.duration + duration;
        total.harm = total.harm.max(downtime.harm);
        total.recovers &= downtime.recovers;
        names.push(&step.name);
    }
    let mut totals: Vec<_> = totals.into_values().map(|(total, names, _)| (total, names)).collect();
    // Downtimes of about the same length stay in the order of their names, so that the seed does not choose the first.
    totals.order_by_key(|(total, _)| {
        (total.recovers, std::cmp::Reverse(total.duration.shortest.as_secs() / 10))
    });
    totals
}

/// Like [`total_downtimes`], for the tables that list Services. The downtimes of workloads are in their findings.
pub(crate) fn service_downtimes(steps: &[StepForecast]) -> Vec<(Downtime, Vec<&str>)> {
    let mut totals = total_downtimes(steps);
    totals.retain(|(total, _)| total.subject.is_service());
    totals
}

/// Adds the downtimes and the length of some steps to their chapter.
pub(crate) fn describe(chapter: &mut Chapter, steps: &[StepForecast]) {
    let totals = service_downtimes(steps);
    let mut table = Table::new("Expected downtime", ["Service", "at least", "at most", "steps"]);
    for (Downtime { subject, duration, recovers, .. }, steps) in totals.iter().take(ROWS_MAX) {
        let (shortest, longest) =
            if *recovers { duration.bounds() } else { ("no recovery".into(), "no recovery".into()) };
        let steps = scenario::simulation::abbreviate(steps.iter());
        table.row([subject.object.full_name(), shortest, longest, steps]);
    }
    if totals.len() > ROWS_MAX {
        table.row([format!("and {} more", totals.len() - ROWS_MAX)]);
    }
    chapter.tables.extend((!totals.is_empty()).then_some(table));
    let DurationRange { shortest, longest } = window(steps);
    for (bound, time) in [("at least", shortest), ("at most", longest)] {
        let minutes = (time.as_secs_f64() / 6.0).round() / 10.0;
        chapter.figures.push(Figure::new(format!("work without monitoring, {bound}"), minutes, "min"));
    }
}

impl DurationRange {
    pub(crate) fn exactly(duration: Duration) -> Self {
        Self { shortest: duration, longest: duration }
    }

    /// Formats both bounds. Minutes are rounded outwards.
    fn bounds(self) -> (String, String) {
        let seconds = self.shortest.as_secs();
        let shortest =
            if seconds < 120 || self.shortest == self.longest { seconds } else { seconds / 60 * 60 };
        (duration::rounded_up(Duration::from_secs(shortest)), duration::rounded_up(self.longest))
    }

    pub fn middle(self) -> Duration {
        self.shortest + self.width() / 2
    }

    pub(crate) fn scaled(self, factor: f64) -> Self {
        Self { shortest: self.shortest.mul_f64(factor), longest: self.longest.mul_f64(factor) }
    }

    pub(crate) fn width(self) -> Duration {
        self.longest.saturating_sub(self.shortest)
    }

    /// Returns the range that contains both ranges.
    pub(crate) fn covering(self, other: Self) -> Self {
        Self { shortest: self.shortest.min(other.shortest), longest: self.longest.max(other.longest) }
    }

    /// Returns the time until two things that run in parallel have both ended.
    pub(crate) fn later(self, other: Self) -> Self {
        Self { shortest: self.shortest.max(other.shortest), longest: self.longest.max(other.longest) }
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
        let (shortest, longest) = self.bounds();
        if shortest == longest { write!(out, "{shortest}") } else { write!(out, "{shortest} to {longest}") }
    }
}
