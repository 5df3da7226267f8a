//! Log health: containers that run do not keep logging infrastructure errors.

pub(crate) mod lines;
pub(crate) mod patterns;
mod selection;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Finding, Gap, GapKind, ObjectRef, Observation, ObservationKind, count_of};
use view::logs::{LINES_MAX, LogName, Logs};

use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::container::{Container, containers};
use crate::context::CheckContext;
use crate::format::{quote, span};
use crate::parameters::Parameter;
use crate::workload;
use lines::Line;
use patterns::Pattern;
pub(crate) use selection::failed_run;
pub use selection::{logs_max, logs_to_read};

pub(crate) const CHECK: Check = Check {
    name: "log-health",
    source: "tasks/debug/debug-application/debug-running-pod",
    layer: Layer::Dependencies,
    stages: &[Stage::Dependency, Stage::PostUpgrade],
    description: "no running container keeps logging infrastructure errors; it runs only with --logs",
    parameters: &[CONTAINERS],
    reads: &[
        "pods",
        "nodes",
        "services",
        "endpointslices.discovery.k8s.io",
        "deployments.apps",
        "replicasets.apps",
    ],
    explains: &[],
    rules: codes::logs::RULES,
    evaluate,
};

const CONTAINERS: Parameter = Parameter::count("containers", "300", "how many logs are read from a cluster");

/// An error of which one is enough is reported for this long, like an OOM kill.
const ONCE_WINDOW: Duration = Duration::from_hours(24);
/// After a pause of this length, errors of the same kind are a new run.
const GAP_MAX: Duration = Duration::from_mins(3);
/// Fewer errors, or errors within a shorter time, are normal while a dependency restarts.
const ERRORS_MIN: usize = 5;
const LASTED_MIN: Duration = Duration::from_mins(1);
/// The errors are over after a pause that is at least this long, and twice their usual interval.
const PAUSE_MIN: Duration = Duration::from_mins(1);
/// Errors that are further apart, on average, are those of an occasional retry.
const INTERVAL_MAX: Duration = Duration::from_secs(90);

/// Errors of one kind that have gone on until now.
struct Run<'a> {
    pattern: &'static Pattern,
    errors: Vec<Line<'a>>,
}

impl Run<'_> {
    /// Returns the times of the first and the last error.
    fn period(&self) -> Option<(Time, Time)> {
        let mut times = self.errors.iter().filter_map(|line| line.time);
        let first = times.next()?;
        Some((first, times.next_back().unwrap_or(first)))
    }

    fn is_sustained(&self, lines: &[Line<'_>], now: Time) -> bool {
        let count = self.errors.len();

        // Without times, only a log that has ended in errors for a while shows that they go on.
        let Some((first, last)) = self.period() else {
            let recent = lines.iter().rev().take(4 * ERRORS_MIN);
            let is_error =
                |line: &&Line<'_>| patterns::find(line.text).is_some_and(|of| of.name == self.pattern.name);
            return recent.clone().filter(is_error).count() >= 2 * ERRORS_MIN
                && recent.take(3).any(|line| is_error(&line));
        };

        // The lines of a busy container cover less than a minute.
        let lasted = last.since(first);
        let covered =
            lines.iter().find_map(|line| line.time).map_or(Duration::ZERO, |start| now.since(start));
        let fills_log =
            lines.len() >= LINES_MAX * 9 / 10 && count >= 2 * ERRORS_MIN && lasted >= covered * 3 / 4;

        let interval = lasted / u32::try_from(count).unwrap_or(u32::MAX).max(2).saturating_sub(1);
        let goes_on = interval <= INTERVAL_MAX && now.since(last) <= PAUSE_MIN.max(interval * 2);

        self.pattern.is_once && now.since(last) <= ONCE_WINDOW
            || count >= ERRORS_MIN && (lasted >= LASTED_MIN || fills_log) && goes_on
    }
}

fn evaluate(context: &mut CheckContext<'_>) {
    let view = context.view();
    let Some(logs) = view.logs() else {
        return context.skip("logs are read only by seaworthy check --logs");
    };

    let mut findings: BTreeMap<String, Finding> = BTreeMap::new();
    let mut checked = 0;

    for pod in context.subjects("pods").into_iter().filter(|pod| !pod.is_deleting()) {
        let mut is_checked = false;

        for container in containers(pod).iter().filter(|container| container.is_running()) {
            let Some(Ok(log)) = logs.get(&LogName::of(pod, container.name, false)) else { continue };
            is_checked = true;

            for run in &sustained_runs(log, view.now()) {
                let finding = finding(context, pod, container, run);
                findings.entry(finding.identity.clone()).or_insert(finding).affected.push(ObjectRef::of(pod));
            }
        }
        checked += usize::from(is_checked);
    }

    context.count_checked("pods", checked);
    for finding in findings.into_values() {
        context.report(finding);
    }
    record_errors(context, logs);

    if checked == 0 {
        context.skip("no log of a running container found");
    }
}

fn sustained_runs(log: &str, now: Time) -> Vec<Run<'_>> {
    let lines = lines::parse(log, now);

    // The logs of a dump are copied after its objects.
    let now = lines.iter().rev().find_map(|line| line.time).map_or(now, |last| last.max(now));

    let mut time = None;
    let mut runs: BTreeMap<&str, Run<'_>> = BTreeMap::new();
    for line in &lines {
        // The continuation of a message has no time of its own.
        time = line.time.or(time);
        let Some(pattern) = patterns::find(line.text) else { continue };

        let run = runs.entry(&pattern.name).or_insert(Run { pattern, errors: Vec::new() });
        let previous = run.errors.last().and_then(|error| error.time);
        if time.zip(previous).is_some_and(|(time, previous)| time.since(previous) > GAP_MAX) {
            run.errors.clear();
        }
        run.errors.push(Line { time, ..*line });
    }

    runs.into_values().filter(|run| run.is_sustained(&lines, now)).collect()
}

/// The title quotes nothing from the log, because it reaches notifications.
fn finding(context: &CheckContext<'_>, pod: &Value, container: &Container<'_>, run: &Run<'_>) -> Finding {
    let owner = workload::of_pod(context.view(), pod);
    let count = count_of(run.errors.len() as u64, "line");
    let verb = if run.pattern.is_once { "has logged" } else { "keeps logging" };
    let when = match run.period() {
        Some((first, _)) if run.pattern.is_once => format!("since {first}"),
        Some((first, last)) => format!("in {}", span(last.since(first))),
        None => "at the end of its log".to_owned(),
    };
    let title = format!("container {:?} {verb} {}: {count} {when}", container.name, run.pattern.what);

    let namespace = redact::shell_word(pod.namespace());
    let arguments =
        format!("-c {} {}", redact::shell_word(container.name), redact::name_argument(pod.name()));
    let mut finding = context
        .finding(codes::POD_LOGS_ERRORS, pod, title)
        .about([&owner.kind, &owner.namespace, &owner.name, &run.pattern.name, "container", container.name])
        .owned_by(owner)
        .remedy(&run.pattern.fix)
        .remedy(format!("kubectl -n {namespace} logs {arguments}"));
    finding.since = run.period().map(|(first, _)| first.rfc3339());

    // Lines that differ in more than numbers are usually about different servers.
    let mut seen = BTreeSet::new();
    let is_new = |line: &&Line<'_>| seen.insert(line.text.replace(|next: char| next.is_ascii_hexdigit(), ""));
    let examples = run.errors.iter().rev().filter(is_new).take(2);
    finding.diagnosis =
        examples.map(|line| Observation::new(ObservationKind::Log, quote(line.text))).collect();
    finding
}

/// A few logs that cannot be read are a gap in the coverage. If most cannot, the check is incomplete.
fn record_errors(context: &mut CheckContext<'_>, logs: &Logs) {
    let mut errors: BTreeMap<&str, u64> = BTreeMap::new();
    for reason in logs.values().filter_map(|log| log.as_ref().err()) {
        *errors.entry(reason).or_default() += 1;
    }

    let total: u64 = errors.values().sum();
    if let Some((reason, _)) = errors.iter().max_by_key(|(_, count)| **count) {
        let subject = count_of(total, "container log");
        if total * 2 > logs.len() as u64 {
            context.error(format!("{subject} could not be read: {reason}"));
        } else {
            context.not_covered(Gap::new(GapKind::Unreadable, subject, *reason));
        }
    }
}
