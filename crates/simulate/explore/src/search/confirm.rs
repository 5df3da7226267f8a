//! Tells a failure that lasts from one that ends after the run has.

use super::prepare::{last_write, set_length};
use super::{Bug, FailedRun, Search, Severity, shrink};
use object::{GoDuration, Value};
use scenario::RunError;
use scenario::rewrite::{span, with_faults};
use std::time::Duration;

/// How much longer a confirming run lasts. The work queues of client-go and controller-runtime retry after at most 1,000
/// seconds (`DefaultTypedControllerRateLimiter`), and the retry needs some time to take effect.
const EXTENSION: Duration = Duration::from_secs(1_000 + 90);
/// The default of `deadlines.liveness`.
const LIVENESS: Duration = Duration::from_mins(10);

/// The end of the symptom key of a late recovery.
pub(super) const LATE: &str = " recovers late";
/// Its cause, which is the same for all of them.
const LATE_CAUSE: &str = "the controller recovers late, as after a long backoff or at a resync";

/// What a longer run shows.
enum Outlook {
    /// The symptom is still there at this time.
    Lasts(Duration),
    /// The symptom has given way to another.
    Becomes(Box<FailedRun>, Duration),
    /// Nothing is wrong from this time on.
    Ends(Duration),
    /// The run was aborted.
    Unknown,
}

/// Returns a scenario whose properties are decided later.
fn extended(scenario: &Value) -> Value {
    let later = |time: &Value, default: Duration| {
        GoDuration::parse(time.str()).map_or(default, GoDuration::to_std) + EXTENSION
    };

    let mut longer = scenario.clone();
    longer.set(&["deadlines", "liveness"], span(later(&scenario["deadlines"]["liveness"], LIVENESS)));

    let mut properties = scenario["properties"].items().to_vec();
    for property in properties.iter_mut().filter(|property| !property["within"].is_null()) {
        property.set(&["within"], span(later(&property["within"], Duration::ZERO)));
    }
    longer.set_or_omit(&["properties"], properties);

    set_length(&mut longer, later(&scenario["deadlines"]["runLength"], Duration::ZERO));
    longer
}

impl Search {
    /// Turns a failed run into a bug: confirms that a wrong final state lasts, and shrinks the run until `is_over` returns true.
    pub(super) fn examine(&self, hit: &FailedRun, is_over: &dyn Fn() -> bool) -> Bug {
        if !hit.symptom.is_final || self.options.only_properties {
            return shrink::shrink(self, hit, is_over);
        }

        // Shrinking is judged by the short run, in which a late recovery and a lasting failure look alike.
        let as_found = |hit: &FailedRun| shrink::shrink(self, hit, &|| true);
        match self.outlook(hit).unwrap_or(Outlook::Unknown) {
            Outlook::Lasts(until) => {
                let mut bug = shrink::shrink(self, hit, is_over);
                if bug.is_shrunk_from(hit) && matches!(self.outlook(&bug.as_run(hit)), Ok(Outlook::Ends(_))) {
                    bug = as_found(hit);
                }
                Bug { lasts_seconds: Some(until.as_secs()), ..bug }
            }
            Outlook::Becomes(other, until) => {
                Bug { lasts_seconds: Some(until.as_secs()), ..as_found(&other) }
            }
            // The deadline of the user's own property is a requirement, however the run continues.
            Outlook::Ends(at) if hit.symptom.is_requirement => {
                Bug { recovers_seconds: Some(at.as_secs()), ..shrink::shrink(self, hit, is_over) }
            }
            Outlook::Ends(at) => Bug {
                symptom: format!(
                    "{}{LATE}",
                    hit.symptom
                        .object
                        .as_ref()
                        .map(|it| &*it.kind)
                        .filter(|kind| !kind.is_empty())
                        .unwrap_or("the controller")
                ),
                cause: LATE_CAUSE.to_owned(),
                severity: Some(Severity::Harmless),
                recovers_seconds: Some(at.as_secs()),
                ..as_found(hit)
            },
            Outlook::Unknown => Bug { is_unconfirmed: true, ..as_found(hit) },
        }
    }

    fn outlook(&self, hit: &FailedRun) -> Result<Outlook, RunError> {
        let scenario = extended(&hit.scenario);
        let seed = hit.attempt.seed;
        let baseline =
            (!hit.attempt.faults.is_empty()).then(|| self.baseline(&scenario, seed)).transpose()?;
        let baseline = baseline.map(|(_, baseline)| baseline);

        let (run, symptoms) =
            self.run(with_faults(&scenario, &hit.attempt.faults), seed, baseline.as_ref(), None)?;
        if run.result.is_timed_out() || baseline.as_ref().is_some_and(|it| it.tally.is_none()) {
            return Ok(Outlook::Unknown);
        }

        let end = run.result.virtual_time;
        if symptoms.iter().any(|symptom| symptom.key == hit.symptom.key) {
            return Ok(Outlook::Lasts(end));
        }

        Ok(match symptoms.into_iter().find(|symptom| symptom.severity != Severity::Harmless) {
            Some(symptom) => Outlook::Becomes(Box::new(FailedRun { symptom, scenario, ..hit.clone() }), end),
            // After a restart, it is the run without faults that catches up.
            None => Outlook::Ends(last_write(&run).max(baseline.map(|it| it.last_write)).unwrap_or(end)),
        })
    }
}

impl Bug {
    /// Returns whether shrinking has changed the faults or the steps. Faults are renamed in any case.
    fn is_shrunk_from(&self, hit: &FailedRun) -> bool {
        let unnamed = |faults: &[Value]| {
            faults.iter().map(|fault| fault.clone().with(&["name"], "")).collect::<Vec<_>>()
        };
        unnamed(self.scenario["faults"].items()) != unnamed(&hit.attempt.faults)
            || self.scenario["steps"] != hit.scenario["steps"]
    }

    fn as_run(&self, hit: &FailedRun) -> FailedRun {
        let mut run = FailedRun { scenario: self.scenario.clone(), ..hit.clone() };
        run.attempt.faults = self.scenario["faults"].items().to_vec();
        run
    }
}
