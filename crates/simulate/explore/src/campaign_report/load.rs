//! Shows what the capacity model measured in one run: its feedback loops, its requests, and plots over time.

use controlplane::Measure;
use object::OrderBy;
use report::{Chapter, Chart, ChartKind, Table, plural, quantity};
use scenario::{LoadSummary, Run, Scenario, TimeSeries};

/// The most series in one chart, the most rows in the table of requests, and the most marks for OOM kills.
const SERIES_MAX: usize = 6;
const ROWS_MAX: usize = 6;
const MARKS_MAX: usize = 3;
const GIB: f64 = (1 << 30) as f64;

/// Each chart with its title, its unit, and the value of one unit.
const CHARTS: [(Measure, &str, &str, f64); 9] = [
    (Measure::Latency, "Longest latency by verb", "seconds", 1.0),
    (Measure::Requests, "Requests by client", "requests per second", 1.0),
    (Measure::Cpu, "API server CPU by client", "cores", 1.0),
    (Measure::Queued, "Queued requests by priority level", "requests", 1.0),
    (Measure::Rejections, "Rejected requests (429) by client", "requests per second", 1.0),
    (Measure::WatchLag, "Watch cache lag by resource", "seconds behind etcd", 1.0),
    (Measure::Memory, "API server memory", "GiB", GIB),
    (Measure::EtcdSize, "etcd database size", "GiB", GIB),
    (Measure::Writes, "Writes by client, without heartbeats", "requests per second", 1.0),
];

/// Returns one sentence for each feedback loop, for OOM kills, and for a full etcd.
pub fn describe_loops(load: &LoadSummary) -> Vec<String> {
    let full = load.etcd_full_at_seconds.map(|at| {
        format!("etcd exceeded its quota (costs.etcd.quota) after {at:.0}s, and rejected writes with the NOSPACE alarm.")
    });
    let kills = load.oom_kills_at_seconds.first().map(|at| {
        let count = plural(load.oom_kills_at_seconds.len(), "time");
        format!("An API server was OOM-killed {count}, first after {at:.0}s.")
    });
    load.loops.iter().map(|it| it.message.clone()).chain(kills).chain(full).collect()
}

/// Adds the loops, the requests and the charts of a run to a chapter.
pub(crate) fn add_to(chapter: &mut Chapter, scenario: &Scenario, run: &Run) {
    let Some(load) = &run.result.load else { return };
    chapter.prose.extend(describe_loops(load));
    let columns = ["client", "request", "level", "sent", "429", "retries", "relists", "CPU"];
    let mut table = Table::new(format!("The most expensive requests with seed {}", run.result.seed), columns);
    for row in load.requests.iter().take(ROWS_MAX) {
        let resource = row.resource.split('.').next().unwrap_or_default();
        let names = [row.client.clone(), format!("{} {resource}", row.verb), row.priority_level.clone()];
        let counts =
            [row.requests, row.rejected, row.retries, row.relists].map(|count| quantity(count as f64, ""));
        table.row(names.into_iter().chain(counts).chain([quantity(row.cpu_seconds, "s")]));
    }
    chapter.tables.extend(crate::load_report::latency_table(&run.result));
    chapter.tables.push(table);
    for (measure, title, unit, scale) in CHARTS {
        let total = |series: &TimeSeries| series.points.iter().map(|(_, value)| value).sum::<f64>();
        let mut all: Vec<&TimeSeries> = run.load[&measure].iter().collect();
        all.order_by(|one, other| total(other).total_cmp(&total(one)));
        // A chart with one series has no legend.
        let title = if let [only] = all[..] { format!("{title}: {}", only.figure) } else { title.to_owned() };
        let mut chart = Chart::new(title, ChartKind::Line, "seconds", unit);
        for series in all.into_iter().take(SERIES_MAX) {
            chart = chart.series(
                &series.figure,
                series.points.iter().map(|(at, value)| (at.as_secs_f64(), value / scale)),
            );
        }
        for at in load.oom_kills_at_seconds.iter().take(MARKS_MAX).filter(|_| measure == Measure::Memory) {
            chart = chart.mark(*at, "OOM kill");
        }
        chapter.charts.extend((!chart.series.is_empty()).then_some(chart));
    }
    chapter.charts.extend(write_amplification(scenario, run));
}

/// Plots the write requests of all clients, with retries and without heartbeats, for each write that the scenario's steps
/// and clients intended. Both are counted from the start of the run.
fn write_amplification(scenario: &Scenario, run: &Run) -> Option<Chart> {
    let is_source = |name: &str| {
        name.starts_with('(')
            || scenario.steps.iter().any(|step| step.actor == name)
            || scenario.topology.clients.iter().any(|clients| clients.name == name)
    };
    let sum = |measure: Measure, at: usize, only_sources: bool| -> f64 {
        let series = run.load[&measure].iter().filter(|series| !only_sources || is_source(&series.figure));
        series.map(|series| series.points[at].1).sum()
    };
    let mut all = 0.0;
    let mut intended = 0.0;
    let mut points = Vec::new();
    for (at, (time, _)) in run.load[&Measure::Writes].first()?.points.iter().enumerate() {
        intended += sum(Measure::Writes, at, true) - sum(Measure::WriteRetries, at, true);
        // The controllers' work on the initial objects is no reaction to those writes.
        if intended > 0.0 {
            all += sum(Measure::Writes, at, false);
            points.push((time.as_secs_f64(), all / intended));
        }
    }
    let chart =
        Chart::new("Write amplification", ChartKind::Line, "seconds", "write requests per intended write");
    (!points.is_empty()).then(|| chart.series("with retries and controllers' writes", points))
}
