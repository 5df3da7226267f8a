//! Finds the value of a parameter at which a scenario first fails, and the value to which the load must then drop.
//!
//! The second value is lower than the first if the overload sustains itself. Both searches assume that more load never
//! helps.

mod growth;

use crate::campaign_report::{self, ChapterBuilder};
use controlplane::{Pace, Rate};
use object::{Value, value};
use report::{Chapter, Draft, Examined, Figure, Headline, Report, Source, Table, plural};
use scenario::rewrite::span;
use scenario::{
    Campaign, CampaignResult, FindingKind, RecordOptions, RunError, Scalar, ScenarioFile, Settings,
};
use std::time::Duration;

/// How often a value is doubled or halved in search of the other outcome.
const STEPS_MAX: u32 = 8;
/// A search ends when its two values differ by less than this factor.
const PRECISION: f64 = 1.05;
/// The time that the control plane gets to recover: twice the longest CrashLoopBackOff.
const RECOVERY_TIME: Duration = Duration::from_secs(600);

#[derive(Debug, thiserror::Error)]
pub enum LimitError {
    #[error("{}", document::unknown("parameter", name, &known.iter().map(String::as_str).collect::<Vec<_>>()))]
    UnknownParameter { name: String, known: Vec<String> },
    #[error("the scenario has no parameters")]
    NoParameters,
    #[error("the scenario has no properties, so no value can fail")]
    NoProperties,
    #[error("{name} must be a positive number or duration to search for its limit, but it is {value}")]
    NotNumeric { name: String, value: String },
    #[error("the limit is unknown, because the run with {setting} has no result: {why}")]
    Inconclusive { setting: String, why: String },
    #[error(transparent)]
    Run(#[from] RunError),
}

/// A search for the limit of one parameter.
pub struct LimitSearch<'a> {
    /// Its settings contain the value from which the search starts.
    pub campaign: &'a Campaign<'a>,
    pub parameter: &'a str,
    /// Two values between which the limit lies. Either may be the failing one.
    pub range: Option<(&'a str, &'a str)>,
    /// The scenario's file as the user named it; `None` for a built-in scenario.
    pub path: Option<&'a str>,
    /// Receives a description of each trial.
    pub progress: &'a dyn Fn(&str),
}

/// The values of the parameter: numbers, or durations in seconds.
#[derive(Clone, Copy)]
struct Axis {
    is_duration: bool,
    /// The difference between neighbouring values.
    grain: f64,
    /// Whether the parameter is the `scale` of an observed load, which is never better at a higher value.
    is_scale: bool,
}

impl Axis {
    fn text(self, value: f64) -> String {
        if self.is_duration { Scalar::Duration((value * 1e9).round()) } else { Scalar::Number(value) }
            .to_string()
    }

    fn round(self, value: f64) -> f64 {
        let per_unit = self.grain.recip();
        (value * per_unit).round().max(1.0) / per_unit
    }

    /// Multiplies `start` by `factor` until `is_reached` holds. Returns the value before that, and that value.
    fn walk(
        self,
        start: f64,
        factor: f64,
        is_reached: &mut Judge<'_>,
    ) -> Result<(f64, Option<f64>), LimitError> {
        let mut last = start;
        for _ in 0..STEPS_MAX {
            let next = self.round(last * factor);
            match if next == last { None } else { is_reached(next)? } {
                Some(true) => return Ok((last, Some(next))),
                Some(false) => last = next,
                None => break,
            }
        }
        Ok((last, None))
    }

    /// Narrows the gap between a value that passes and one that fails.
    fn bisect(self, mut good: f64, mut bad: f64, fails: &mut Judge<'_>) -> Result<(f64, f64), LimitError> {
        loop {
            let middle = self.round((good * bad).sqrt());
            if good.max(bad) <= good.min(bad) * PRECISION || middle == good || middle == bad {
                return Ok((good, bad));
            }
            match fails(middle)? {
                Some(true) => bad = middle,
                Some(false) => good = middle,
                None => return Ok((good, bad)),
            }
        }
    }
}

type Bounds = (f64, f64);

/// Tests one value. Returns `None` if the scenario does not allow it.
type Judge<'a> = dyn FnMut(f64) -> Result<Option<bool>, LimitError> + 'a;

impl LimitSearch<'_> {
    /// Searches, and returns the report. Its verdict is that of the value from which the search starts.
    pub fn run(&self) -> Result<Report, LimitError> {
        let Campaign { file, settings, .. } = self.campaign;
        let name = self.parameter;
        let scenario = file.resolve(settings).map_err(RunError::from)?;
        let (axis, start, range) = self.axis(&scenario)?;
        let mut trials = Table::new("Values in the order of the search", [name, "test", "result"]);
        let mut results: Vec<(f64, CampaignResult)> = Vec::new();
        let mut fails = |value: f64| {
            if let Some((_, known)) = results.iter().find(|(known, _)| *known == value) {
                return Ok(Some(known.violated().next().is_some()));
            }
            let text = axis.text(value);
            let settings = self.settings(axis, value);
            // A value that the user named must be valid.
            if file.resolve(&settings).is_err()
                && range.is_none_or(|(one, other)| value != one && value != other)
            {
                return Ok(None);
            }
            let result = self.trial(file, settings, &format!("{name}={text}"))?;
            trials.row([text, "from the start".to_owned(), campaign_report::headline(&scenario, &result)]);
            let is_violated = result.violated().next().is_some();
            results.push((value, result));
            Ok(Some(is_violated))
        };
        let fails_at_start = fails(start)? == Some(true);
        let (good, bad) = match range {
            Some((one, other)) => match (fails(one)?, fails(other)?) {
                (Some(false), Some(true)) => (Some(one), Some(other)),
                (Some(true), Some(false)) => (Some(other), Some(one)),
                (Some(true), _) => (None, Some(one)),
                _ => (Some(other), None),
            },
            None if fails_at_start => {
                let (bad, good) =
                    axis.walk(start, 0.5, &mut |value| Ok(fails(value)?.map(|fails| !fails)))?;
                (good, Some(bad))
            }
            None => match axis.walk(start, 2.0, &mut fails)? {
                // For a period or a number of cores, less is worse.
                (_, None) if !axis.is_scale => {
                    axis.walk(start, 0.5, &mut fails).map(|(good, bad)| (Some(good), bad))?
                }
                (good, bad) => (Some(good), bad),
            },
        };
        let bounds = good.zip(bad).map(|(good, bad)| axis.bisect(good, bad, &mut fails)).transpose()?;

        let runs = results.iter().map(|(_, result)| result.runs.len()).sum();
        let mut chapter =
            Chapter::new("limit", &format!("The limit of {name}"), Examined::count(runs, "run"));
        let figure =
            |label: &str, value: f64| Figure::new(label, value, if axis.is_duration { "s" } else { "" });
        let tried = |pick: fn(f64, f64) -> f64| {
            axis.text(results.iter().map(|it| it.0).reduce(pick).unwrap_or(start))
        };
        let span = format!("{name} from {} to {}", tried(f64::min), tried(f64::max));
        chapter.headline = match (bounds, bad) {
            (Some((good, bad)), _) => {
                chapter.figures.extend([figure("lastPassing", good), figure("firstFailing", bad)]);
                format!(
                    "A property first fails at {name} = {}; all hold at {}",
                    axis.text(bad),
                    axis.text(good)
                )
            }
            (None, Some(_)) => format!(
                "A property fails at every tested value of {span}; to test others, use --find-limit {name}=A..B"
            ),
            (None, None) => format!("No property fails at any tested value of {span}"),
        };
        if let Some(observed) = scenario.observed.as_ref().filter(|_| axis.is_scale) {
            // A search for the recovery would simulate ten minutes of the whole cluster's requests for each value.
            let (good, bad) = bounds.map_or((good, bad), |(good, bad)| (Some(good), Some(bad)));
            let failing =
                results.iter().find(|(value, _)| Some(*value) == bad).map(|(value, runs)| (*value, runs));
            chapter.headline = growth::headline(observed, good, failing);
        } else if let Some((good, bad)) = bounds {
            let (sentence, recovery) = self.recovery(axis, good, bad, &mut trials)?;
            chapter.figures.extend(recovery.map(|value| figure("recoversAt", value)));
            chapter.headline = format!("{}. {sentence}", chapter.headline);
        }
        chapter.tables.push(trials);
        let shown = bounds.map(|(_, bad)| bad).or(bad).or(good).unwrap_or(start);
        if let Some(run) = results
            .iter()
            .find(|it| it.0 == shown)
            .and_then(|(_, it)| it.violated().next().or(it.runs.first()))
        {
            chapter.prose.push(format!("The plots show seed {} at {name} = {}.", run.seed, axis.text(shown)));
            let settings = self.settings(axis, shown);
            let record = RecordOptions::default();
            let scenario = file.resolve(&settings).map_err(RunError::from)?;
            let mut plotted = scenario::run(file, &settings, run.seed, &record)?;
            plotted.result.name_feedback_loops(file)?;
            campaign_report::add_run(&mut chapter, &scenario, &plotted);
        }
        let mut draft = Draft::new("simulate", Source::new("simulation", file.name()));
        draft.headline = Headline::default().passed(&chapter.headline).failed(&chapter.headline);
        let result = &results[0].1;
        let mut configured =
            ChapterBuilder { scenario: &scenario, settings, file, path: self.path, result }.chapter();
        configured.title = format!("At {name} = {}", axis.text(start));
        draft.chapters.extend([configured, chapter]);
        draft.notes.push(format!(
            "each value was tested with up to {}",
            plural(self.campaign.seeds.clone().count(), "seed")
        ));
        Ok(campaign_report::conclude(draft))
    }

    /// Returns the axis, the starting value and the range.
    fn axis(&self, scenario: &scenario::Scenario) -> Result<(Axis, f64, Option<Bounds>), LimitError> {
        let name = self.parameter.to_owned();
        let start = match scenario.parameters.get(&name) {
            _ if scenario.properties.is_empty() => return Err(LimitError::NoProperties),
            None if scenario.parameters.is_empty() => return Err(LimitError::NoParameters),
            None => {
                return Err(LimitError::UnknownParameter {
                    name,
                    known: scenario.parameters.keys().cloned().collect(),
                });
            }
            Some(start) => start,
        };
        let number = |text: &str| match start.parse_like(text) {
            Some(Scalar::Number(number)) if number > 0.0 => Ok(number),
            Some(Scalar::Duration(nanos)) if nanos > 0.0 => Ok(nanos / 1e9),
            _ => Err(LimitError::NotNumeric { name: name.clone(), value: text.to_owned() }),
        };
        let is_duration = matches!(start, Scalar::Duration(_));
        let start = number(&start.to_string())?;
        let range = match self.range {
            Some((one, other)) => Some((number(one)?, number(other)?)),
            None => None,
        };
        let (one, other) = range.unwrap_or((start, start));
        let is_scale = !is_duration && self.scale_at(start / 2.0) == Some(start / 2.0);
        let is_whole =
            !is_duration && !is_scale && [start, one, other].iter().all(|value| value.fract() == 0.0);
        let grain = if is_whole {
            1.0
        } else if start.min(one).min(other) < 0.1 {
            1e-6
        } else if is_scale {
            0.01
        } else {
            1e-3
        };
        Ok((Axis { is_duration, grain, is_scale }, start, range))
    }

    /// Returns the scale of the scenario's observed load at a value of the parameter, if that value changes it.
    fn scale_at(&self, value: f64) -> Option<f64> {
        let Campaign { file, settings, .. } = self.campaign;
        let scale = |settings: &Settings| Some(file.resolve(settings).ok()?.observed?.scale);
        let configured = scale(settings)?;

        let mut changed = settings.clone();
        changed.parameters.insert(self.parameter.to_owned(), value.to_string());
        scale(&changed).filter(|scale| *scale != configured)
    }

    fn settings(&self, axis: Axis, value: f64) -> Settings {
        let mut settings = self.campaign.settings.clone();
        settings.parameters.insert(self.parameter.to_owned(), axis.text(value));
        settings
    }

    /// Runs the seeds until one fails. Without a violation, every property must have been decided.
    fn trial(
        &self,
        file: &ScenarioFile,
        settings: Settings,
        setting: &str,
    ) -> Result<CampaignResult, LimitError> {
        (self.progress)(setting);
        let result =
            Campaign { file, settings, stop_at_violation: true, ..self.campaign.clone() }.run(&|_| ())?;
        let kinds = [
            FindingKind::BrokenOff,
            FindingKind::Undecided,
            FindingKind::RuleFailed,
            FindingKind::NeverReached,
            FindingKind::StepFailed,
        ];
        match result.findings.iter().find(|finding| kinds.contains(&finding.kind)) {
            Some(finding) if result.violated().next().is_none() => {
                Err(LimitError::Inconclusive { setting: setting.to_owned(), why: finding.message.clone() })
            }
            _ => Ok(result),
        }
    }

    /// Searches for the value at which an overload ends. Returns a sentence, and that value.
    fn recovery(
        &self,
        axis: Axis,
        good: f64,
        bad: f64,
        trials: &mut Table,
    ) -> Result<(String, Option<f64>), LimitError> {
        let Campaign { file, settings, .. } = self.campaign;
        let name = self.parameter;
        let settings = Settings {
            programs: settings.programs.clone(),
            watch: settings.watch.clone(),
            ..Settings::default()
        };

        // The overload may lie at high or at low values of the parameter.
        let relief = if good < bad { 0.5 } else { 2.0 };
        // At the limit itself, the queues may not be full yet when the run ends.
        let surge =
            Some(axis.round(bad / relief)).filter(|it| file.resolve(&self.settings(axis, *it)).is_ok());
        let surge = surge.unwrap_or(bad);

        let mut stays_overloaded = |value: f64| {
            let Some(lowered) = lowered(file, &[bad, surge, value].map(|it| self.settings(axis, it))) else {
                return Ok(None);
            };
            let text = axis.text(value);
            let test = format!("after an overload at {}", axis.text(surge));
            let result =
                self.trial(&file.with_contents(lowered), settings.clone(), &format!("{name}={text} {test}"))?;
            let stays = result.violated().next().is_some();
            trials.row([
                text,
                test,
                if stays { "The overload continues" } else { "The control plane recovers" }.to_owned(),
            ]);
            Ok(Some(stays))
        };

        let recovers_at = match stays_overloaded(good)? {
            None => {
                return Ok((
                    format!(
                        "Recovery was not tested, because {name} changes neither topology.clients nor topology.load"
                    ),
                    None,
                ));
            }
            Some(false) => good,
            Some(true) => {
                match axis.walk(
                    good,
                    relief,
                    &mut |value| Ok(stays_overloaded(value)?.map(|stays| !stays)),
                )? {
                    (stays, Some(recovers)) => axis.bisect(recovers, stays, &mut stays_overloaded)?.0,
                    (stays, None) => {
                        return Ok((
                            format!("An overload continues even at {name} = {}", axis.text(stays)),
                            None,
                        ));
                    }
                }
            }
        };

        let sentence =
            format!("After an overload, the control plane recovers at {name} = {}", axis.text(recovers_at));
        Ok((sentence, Some(recovers_at)))
    }
}

/// Returns a scenario whose `cluster` gets the load of the `high` settings, then that of the `low` ones, and must leave
/// overload. It is `None` if the two have the same load.
fn lowered(file: &ScenarioFile, [cluster, high, low]: &[Settings; 3]) -> Option<Value> {
    let mut written = file.flatten(cluster).ok()?;
    let before = file.resolve(high).ok()?;
    let after = file.resolve(low).ok()?;

    let pairs = || before.topology.clients.iter().zip(&after.topology.clients);
    let ends = pairs().filter(|(high, low)| high.pace != low.pace).map(|(high, _)| high.until);
    let loads = before.topology.load.as_ref().zip(after.topology.load.as_ref());
    let excess = loads.and_then(|(high, low)| {
        Some((high.per_second.checked_sub(low.per_second).filter(|it| *it > 0)?, low))
    });
    let end =
        ends.chain(excess.map(|_| None)).map(|until| until.unwrap_or(before.deadlines.run_length)).max()?;
    let at = end.max(before.deadlines.faults_stop);

    let clients = written["topology"]["clients"].items().iter().zip(pairs()).map(|(written, (high, low))| {
        let paced = |fields: Value, Pace { replicas, rate }| {
            let fields = fields.with(&["replicas"], replicas.min(high.pace.replicas));
            match rate {
                _ if low.pace.rate == high.pace.rate => fields,
                Rate::Every(period) => fields.with(&["every"], span(period)),
                Rate::PerSecond(rate) => fields.with(&["perSecond"], rate),
            }
        };
        let mut written = paced(written.clone(), high.pace);
        if high.until.is_none_or(|until| until >= end) {
            written.remove(&["until"]);
            written.set(&["then"], paced(value!({"at": span(at)}), low.pace));
        }
        written
    });
    written.set_or_omit(&["topology", "clients"], clients.collect::<Value>());

    // The load above the lower rate becomes a fault, which ends when the clients slow down.
    if let Some((excess, low)) = excess {
        let load = written["topology"]["load"].clone().with(&["perSecond"], excess);
        written.push(&["faults"], value!({"name": "excess-load", "at": "0s", "for": span(at), "load": load}));
        written.set(&["topology", "load", "perSecond"], low.per_second);
    }

    for section in ["figures", "rules"] {
        written.remove(&[section]);
    }
    written.set(&["deadlines"], value!({"faultsStop": span(at), "liveness": span(RECOVERY_TIME)}));
    written.set(&["properties"], value!([{"rule": "leaves-overload"}]));
    before.topology.costs.map(|_| written)
}
