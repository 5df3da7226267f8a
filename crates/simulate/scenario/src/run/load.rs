//! Summarizes what the capacity model recorded.

mod causes;

pub use causes::FeedbackLoop;

use super::{Finding, FindingKind, TimeSeries};
use crate::format::Scenario;
use controlplane::{LoadLog, Measure, World};
use object::{CollectMap, OrderBy};
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of points in a time series.
const POINTS_MAX: u64 = 300;

/// The load on the API servers during one run.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct LoadSummary {
    /// The most expensive first.
    pub requests: Vec<RequestSummary>,
    /// Empty unless a queue was overloaded. It has only plain load until
    /// [`RunResult::name_feedback_loops`](super::RunResult::name_feedback_loops) is called.
    pub loops: Vec<FeedbackLoop>,
    #[serde(skip)]
    suspects: Vec<causes::Suspect>,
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
    requests.order_by(|one, other| other.cpu_seconds.total_cmp(&one.cpu_seconds));
    let is_overloaded = world.work.meters.borrow().values().any(|meter| !meter.overloaded_until.is_zero());
    Some(LoadSummary {
        loops: if is_overloaded { causes::plain_load(&requests, &log, world) } else { Vec::new() },
        suspects: causes::suspects(&requests),
        requests,
        oom_kills_at_seconds: log.oom_kills.iter().map(Duration::as_secs_f64).collect(),
        etcd_full_at_seconds: log.etcd_full.map(|at| at.as_secs_f64()),
    })
}

/// Returns the highest value of each subject.
pub(super) fn peaks(log: &LoadLog, measure: Measure) -> impl Iterator<Item = (&str, f64)> {
    log.series(measure).map(|(subject, values)| (subject, values.iter().map(|it| it.1).fold(0.0, f64::max)))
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
    Measure::ALL.into_iter().map(of).collect_map()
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
