//! When each step of a runbook starts, and when Services are down.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::duration::{hours_and_minutes, rounded_up};
use crate::phrase::plural;
use crate::runbook::{Runbook, Step};

/// The number of Services that the timeline lists for one step. The others are counted.
const SERVICES_MAX: usize = 25;

pub(super) struct Schedule<'a> {
    pub(super) steps: Vec<ScheduledStep<'a>>,
    /// The length of the maintenance window, as a sentence.
    pub(super) window: String,
    /// The expected end, as `h:mm`.
    pub(super) end: String,
    /// The sentence above the timeline.
    pub(super) downtime_summary: &'static str,
}

pub(super) struct ScheduledStep<'a> {
    pub(super) number: usize,
    pub(super) step: &'a Step,
    /// The expected start, in hours and minutes since the start of the window.
    pub(super) start: String,
    pub(super) duration: String,
    pub(super) downtimes: Vec<DowntimeRow>,
    /// The step's start and length in the timeline, in percent.
    pub(super) left: String,
    pub(super) width: String,
}

pub(super) struct DowntimeRow {
    pub(super) service: String,
    pub(super) duration: String,
    /// The length in the timeline, in percent.
    pub(super) width: String,
}

impl<'a> Schedule<'a> {
    pub(super) fn of(runbook: &'a Runbook) -> Self {
        let total = runbook.expected_window();
        let percent =
            |part: Duration| format!("{:.2}", 100.0 * part.as_secs_f64() / total.as_secs_f64().max(1.0));

        let mut start = Duration::ZERO;
        let mut steps = Vec::new();
        for (step, number) in runbook.steps.iter().zip(1..) {
            let rest = total.saturating_sub(start);
            let rows = step.downtimes.iter().take(SERVICES_MAX).map(|downtime| DowntimeRow {
                service: downtime.service.clone(),
                duration: if downtime.recovers {
                    range(downtime.duration)
                } else {
                    "does not recover".to_owned()
                },
                width: percent(if downtime.recovers { downtime.duration.1.min(rest) } else { rest }),
            });
            let others = step.downtimes.get(SERVICES_MAX).map(|next| DowntimeRow {
                service: plural(step.downtimes.len() - SERVICES_MAX, "more Service"),
                duration: if next.recovers {
                    format!("up to {}", rounded_up(next.duration.1))
                } else {
                    "may not recover".to_owned()
                },
                width: percent(next.duration.1.min(rest)),
            });

            let work = step.duration.map_or("not timed".to_owned(), |(_, longest)| {
                format!("about {} (at most {})", hours_and_minutes(step.expected), hours_and_minutes(longest))
            });
            let soak =
                (!step.soak.is_zero()).then(|| format!(", then {} of monitoring", rounded_up(step.soak)));
            steps.push(ScheduledStep {
                number,
                step,
                start: clock(start),
                duration: work + &soak.unwrap_or_default(),
                downtimes: rows.chain(others).collect(),
                left: percent(start),
                width: percent(step.expected),
            });

            start += step.expected + step.soak;
        }

        let untimed =
            runbook.steps.iter().filter(|step| step.duration.is_none() && !step.soak.is_zero()).count();

        let downtime_summary = match (steps.iter().any(|step| !step.downtimes.is_empty()), untimed) {
            (true, 0) => "These Services have no ready endpoints at some time during the step.",
            (true, _) => {
                "These Services have no ready endpoints at some time during the step. The downtime in steps \
                 that were not timed is unknown."
            }
            (false, 0) => "No Service lost all its ready endpoints in the simulation.",
            (false, _) => "No downtime is known. The downtime in steps that were not timed is unknown.",
        };

        Self { steps, window: window(runbook, untimed), end: clock(start), downtime_summary }
    }

    pub(super) fn has_downtimes(&self) -> bool {
        self.steps.iter().any(|step| !step.downtimes.is_empty())
    }

    /// Returns the effects that cannot be undone, each with the number of its step.
    pub(super) fn irreversible(&self) -> Vec<(usize, &'a str)> {
        let of = |of: &ScheduledStep<'a>| {
            let number = of.number;
            of.step.irreversible.iter().map(move |effect| (number, effect.as_str()))
        };
        self.steps.iter().flat_map(of).collect()
    }
}

/// Says how long the window is, and what takes the most time.
fn window(runbook: &Runbook, untimed: usize) -> String {
    let monitored = runbook.steps.iter().filter(|step| !step.soak.is_zero()).count();
    let monitoring = format!("monitoring after {}", plural(monitored, "step"));

    let mut parts: BTreeMap<&str, Duration> = BTreeMap::new();
    for step in &runbook.steps {
        *parts.entry(&step.subject).or_default() += step.expected;
        *parts.entry(&monitoring).or_default() += step.soak;
    }

    let mut text = format!("Maintenance window: about {}", hours_and_minutes(runbook.expected_window()));
    if runbook.steps.iter().any(|step| step.is_blocked) {
        text += " once nothing blocks it";
    }
    if let Some((subject, time)) = parts.into_iter().max_by_key(|(_, time)| *time) {
        text += &format!(", with {} for {subject}", hours_and_minutes(time));
    }
    if untimed > 0 {
        text += &format!(", plus {}", plural(untimed, "untimed step"));
    }
    text + "."
}

fn range((shortest, longest): (Duration, Duration)) -> String {
    let shortest = rounded_up(shortest);
    let longest = rounded_up(longest);
    if shortest == longest { shortest } else { format!("{shortest} to {longest}") }
}

fn clock(elapsed: Duration) -> String {
    let minutes = elapsed.as_secs().div_ceil(60);
    format!("{}:{:02}", minutes / 60, minutes % 60)
}
