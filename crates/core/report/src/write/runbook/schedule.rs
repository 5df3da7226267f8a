//! When each step of a runbook starts, and when Services are down.

use std::time::Duration;

use crate::duration::rounded_up;
use crate::phrase::plural;
use crate::runbook::{Runbook, Step};

/// The number of Services that the timeline lists for one step. The others are counted.
const SERVICES_MAX: usize = 25;

pub(super) struct Schedule<'a> {
    pub(super) steps: Vec<ScheduledStep<'a>>,
    /// The length of the maintenance window, as a sentence.
    pub(super) window: String,
    /// The latest end, as `h:mm`.
    pub(super) end: String,
    /// The sentence above the timeline.
    pub(super) downtime_summary: &'static str,
}

pub(super) struct ScheduledStep<'a> {
    pub(super) number: usize,
    pub(super) step: &'a Step,
    /// The earliest and the latest start, in hours and minutes since the start of the window.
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
        let longest = |step: &Step| step.duration.unwrap_or_default().1;
        let total: Duration = runbook.window().1;
        let percent =
            |part: Duration| format!("{:.2}", 100.0 * part.as_secs_f64() / total.as_secs_f64().max(1.0));

        let mut earliest = Duration::ZERO;
        let mut latest = Duration::ZERO;
        let mut steps = Vec::new();
        for (step, number) in runbook.steps.iter().zip(1..) {
            let rest = total.saturating_sub(latest);
            let rows = step.downtimes.iter().take(SERVICES_MAX).map(|downtime| DowntimeRow {
                service: downtime.service.clone(),
                duration: if downtime.recovers {
                    range(downtime.duration, rounded_up)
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

            let work = step.duration.map_or("not timed".to_owned(), |duration| range(duration, rounded_up));
            let soak =
                (!step.soak.is_zero()).then(|| format!(", then {} of monitoring", rounded_up(step.soak)));
            steps.push(ScheduledStep {
                number,
                step,
                start: range((earliest, latest), clock),
                duration: work + &soak.unwrap_or_default(),
                downtimes: rows.chain(others).collect(),
                left: percent(latest),
                width: percent(longest(step)),
            });

            earliest += step.duration.unwrap_or_default().0 + step.soak;
            latest += longest(step) + step.soak;
        }

        let soak: Duration = runbook.steps.iter().map(|step| step.soak).sum();
        let work = range((earliest.saturating_sub(soak), latest.saturating_sub(soak)), rounded_up);
        let untimed =
            runbook.steps.iter().filter(|step| step.duration.is_none() && !step.soak.is_zero()).count();
        let window = format!(
            "Maintenance window: {} ({work} of work and {} of monitoring){}.",
            range(runbook.window(), rounded_up),
            rounded_up(soak),
            if untimed == 0 {
                String::new()
            } else {
                format!(", plus the work of {} without a known duration", plural(untimed, "step"))
            },
        );

        let downtime_summary = match (steps.iter().any(|step| !step.downtimes.is_empty()), untimed) {
            (true, 0) => "These Services have no ready endpoints at some time during the step.",
            (true, _) => {
                "These Services have no ready endpoints at some time during the step. The downtime in steps \
                 that were not timed is unknown."
            }
            (false, 0) => "No Service lost all its ready endpoints in the simulation.",
            (false, _) => "No downtime is known. The downtime in steps that were not timed is unknown.",
        };

        Self { steps, window, end: clock(latest), downtime_summary }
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

fn range((shortest, longest): (Duration, Duration), format: fn(Duration) -> String) -> String {
    let shortest = format(shortest);
    let longest = format(longest);
    if shortest == longest { shortest } else { format!("{shortest} to {longest}") }
}

fn clock(elapsed: Duration) -> String {
    let minutes = elapsed.as_secs().div_ceil(60);
    format!("{}:{:02}", minutes / 60, minutes % 60)
}
