//! Summarizes what the capacity model recorded, and names the feedback loops of an overloaded run.

use super::{Finding, FindingKind, TimeSeries};
use crate::format::Scenario;
use controlplane::{LoadLog, Measure, World};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of points in a time series.
const POINTS_MAX: u64 = 300;
/// Retries and relists are named only if they are at least this share of a client's requests.
const FEEDBACK_SHARE_MIN: f64 = 0.05;
/// A client feeds a priority level if it has this share of the level's requests or of all CPU time.
const CAUSE_SHARE_MIN: f64 = 0.25;
/// The lag at which consistent lists no longer wait for a watch cache, in seconds.
const LAG_MIN: f64 = 3.0;

/// The load on the API servers during one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LoadSummary {
    /// The most expensive first.
    pub requests: Vec<RequestSummary>,
    /// Empty unless a queue was overloaded.
    pub loops: Vec<FeedbackLoop>,
    pub oom_kills_at_seconds: Vec<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub etcd_full_at_seconds: Option<f64>,
}

/// The requests of one client with one verb on one resource. See [`controlplane::RequestStats`].
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RequestSummary {
    pub client: String,
    pub verb: &'static str,
    pub resource: String,
    pub priority_level: String,
    pub requests: u64,
    pub served: u64,
    pub rejected: u64,
    pub retries: u64,
    pub relists: u64,
    pub fallbacks: u64,
    pub cpu_seconds: f64,
}

/// Requests of a client that keep a queue full.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FeedbackLoop {
    pub client: String,
    /// `retries`, `relists`, `fallbacks`, `writes`, or `requests` for load without feedback.
    pub feedback: &'static str,
    /// The queue that they feed.
    pub queue: String,
    pub message: String,
}

pub(super) fn summary(world: &World) -> Option<LoadSummary> {
    let log = world.load_log()?;
    let rows = log.requests().map(|((client, verb, resource), stats)| RequestSummary {
        client: client.to_string(),
        verb: verb.as_str(),
        resource: resource.to_string(),
        priority_level: stats.priority_level.to_string(),
        requests: stats.requests,
        served: stats.served,
        rejected: stats.rejected,
        retries: stats.retries,
        relists: stats.relists,
        fallbacks: stats.fallbacks,
        cpu_seconds: stats.cpu.as_secs_f64(),
    });
    let mut requests: Vec<RequestSummary> = rows.collect();
    requests.sort_by(|one, other| other.cpu_seconds.total_cmp(&one.cpu_seconds));
    let is_overloaded = world.work.meters.borrow().values().any(|meter| !meter.overloaded_until.is_zero());
    Some(LoadSummary {
        loops: if is_overloaded { loops(&requests, &log) } else { Vec::new() },
        requests,
        oom_kills_at_seconds: log.oom_kills.iter().map(Duration::as_secs_f64).collect(),
        etcd_full_at_seconds: log.etcd_full.map(|at| at.as_secs_f64()),
    })
}

/// Returns the highest value of each subject.
pub(super) fn peaks(log: &LoadLog, measure: Measure) -> impl Iterator<Item = (&str, f64)> {
    log.series(measure).map(|(subject, values)| (subject, values.iter().map(|it| it.1).fold(0.0, f64::max)))
}

fn loops(rows: &[RequestSummary], log: &LoadLog) -> Vec<FeedbackLoop> {
    let all_cpu: f64 = rows.iter().map(|row| row.cpu_seconds).sum();
    let percent = |cpu: f64| format!("{:.0}% of the API servers' CPU time", 100.0 * cpu / all_cpu);
    let level_of = |row: &RequestSummary| format!("priority level {}", row.priority_level);
    let feedback_loop =
        |row: &RequestSummary, feedback: &'static str, queue: String, evidence: String| FeedbackLoop {
            message: format!("The {feedback} of {} feed {queue}: {evidence}", row.client),
            client: row.client.clone(),
            feedback,
            queue,
        };

    let mut loops: Vec<FeedbackLoop> = Vec::new();
    for (resource, lag) in peaks(log, Measure::WatchLag).filter(|(_, lag)| *lag >= LAG_MIN) {
        let of_resource = || rows.iter().filter(|row| row.resource == resource);
        let writers = of_resource().filter(|row| !matches!(row.verb, "get" | "list" | "watch"));
        let cache_cpu: f64 = of_resource().filter(|row| row.requests == 0).map(|row| row.cpu_seconds).sum();
        // A cache that has little work lags only because other work starves it.
        if let Some(row) =
            writers.max_by_key(|row| row.served).filter(|_| cache_cpu >= CAUSE_SHARE_MIN * all_cpu)
        {
            let evidence = format!(
                "the cache fell {lag:.0}s behind etcd. Decoding its events and sending them to every watcher used {}.",
                percent(cache_cpu)
            );
            loops.push(feedback_loop(row, "writes", format!("the watch cache of {resource}"), evidence));
        }
    }

    let clients = || rows.iter().filter(|row| row.requests > 0);
    for row in clients() {
        // The rows are ordered by CPU time, so the cheap requests of a client that is already named add nothing.
        if loops.iter().any(|it| it.client == row.client && it.feedback != "writes") {
            continue;
        }

        let RequestSummary { verb, resource, requests, rejected, retries, relists, fallbacks, .. } = row;
        let at_level: u64 =
            rows.iter().filter(|it| it.priority_level == row.priority_level).map(|it| it.requests).sum();
        let is_cause = row.cpu_seconds >= CAUSE_SHARE_MIN * all_cpu
            || *rejected > 0 && *requests as f64 >= CAUSE_SHARE_MIN * at_level as f64;
        let is_frequent = |count: u64| is_cause && count as f64 >= FEEDBACK_SHARE_MIN * *requests as f64;
        let sent = format!("{requests} {verb} requests for {resource}");
        let used = percent(row.cpu_seconds);
        if *fallbacks > 0 && is_cause {
            let evidence = format!(
                "{fallbacks} of its {sent} went to etcd because the cache was behind, and they slow the cache further. They used {used}."
            );
            loops.push(feedback_loop(row, "fallbacks", format!("the watch cache of {resource}"), evidence));
        } else if is_frequent(*relists) {
            let evidence = format!(
                "{relists} of its {sent} followed a closed watch, and {rejected} were rejected. They used {used}."
            );
            loops.push(feedback_loop(row, "relists", level_of(row), evidence));
        } else if is_frequent(*retries) {
            let evidence = format!(
                "{retries} of its {sent} were retries, and {rejected} were rejected. They used {used}."
            );
            loops.push(feedback_loop(row, "retries", level_of(row), evidence));
        }
    }

    // Without a feedback loop, name the most expensive client if it explains the overload alone.
    if let Some(row) =
        clients().next().filter(|row| loops.is_empty() && row.cpu_seconds >= CAUSE_SHARE_MIN * all_cpu)
    {
        let evidence =
            format!("its {} requests for {} used {}.", row.verb, row.resource, percent(row.cpu_seconds));
        loops.push(feedback_loop(row, "requests", level_of(row), evidence));
    }

    loops
}

/// Returns each measure over time: the peak of each interval for a level, and else the mean per second.
pub(super) fn series(world: &World, end: Duration) -> BTreeMap<Measure, Vec<TimeSeries>> {
    let Some(log) = world.load_log() else { return BTreeMap::new() };
    let step = end.as_secs().div_ceil(POINTS_MAX).max(1);
    let of = |measure: Measure| {
        let series = log.series(measure).map(|(subject, values)| {
            let mut points: Vec<_> =
                (0..end.as_secs() / step).map(|at| (Duration::from_secs(at * step), 0.0_f64)).collect();
            for (second, value) in values {
                if let Some((_, point)) = points.get_mut((second / step) as usize) {
                    *point =
                        if measure.is_level() { point.max(*value) } else { *point + value / step as f64 };
                }
            }
            TimeSeries { figure: subject.to_owned(), points }
        });
        (measure, series.collect())
    };
    Measure::ALL.into_iter().map(of).collect()
}

/// Reports the clients that were to send requests and sent none, because a run without its load proves nothing.
pub(super) fn idle_clients<'a>(
    scenario: &'a Scenario,
    load: &'a LoadSummary,
) -> impl Iterator<Item = Finding> + 'a {
    let clients = scenario.topology.clients.iter();
    let idle = clients.filter(|it| it.has_work() && load.requests.iter().all(|row| row.client != it.name));
    idle.map(|clients| Finding {
        kind: FindingKind::Unexpected,
        subject: clients.name.clone(),
        exit: None,
        message: format!(
            "no request of client {} reached an API server; check `from`, and that a simulated object exists for get and patch",
            clients.name
        ),
    })
}
