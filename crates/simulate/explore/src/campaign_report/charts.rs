//! Charts of a campaign: one run over virtual time, and the figures that vary by seed.

use report::{Chart, ChartKind};
use scenario::{CampaignResult, Run, Scenario};
use std::collections::BTreeSet;

/// With more runs, bars would be too thin, so a line is drawn.
const BARS_MAX: usize = 60;

/// The maximum number of figures that are plotted by seed.
const BY_SEED_MAX: usize = 4;

/// The maximum number of marks for fault starts and ends. More would hide the curves.
const MARKS_MAX: usize = 6;

/// Plots the live pods of one run and marks its faults; `None` if no figure counts pods.
pub(super) fn over_time(run: &Run) -> Option<Chart> {
    let end = run.result.virtual_time.as_secs_f64() / 60.0;
    let title = format!("Seed {} over simulated time", run.result.seed);
    let mut chart = Chart::new(title, ChartKind::Step, "minutes", "live pods");
    let mut drawn: BTreeSet<String> = BTreeSet::new();
    for course in &run.courses {
        let mut points: Vec<(f64, f64)> =
            course.points.iter().map(|(at, value)| (at.as_secs_f64() / 60.0, *value)).collect();
        points.extend(points.last().map(|(_, value)| (end, *value)));
        // Two figures of the same pods, such as their peak and their final count, have the same series.
        if drawn.insert(format!("{points:?}")) {
            chart = chart.series(&course.figure, points);
        }
    }
    if chart.series.is_empty() {
        return None;
    }
    for fault in run.result.faults.iter().take(MARKS_MAX / 2) {
        let minute = |time: std::time::Duration| time.as_secs_f64() / 60.0;
        // The name of a random fault identifies only its plan, so add its kind.
        let kind = if fault.name == fault.plan { String::new() } else { format!(" ({})", fault.kind) };
        chart = chart.mark(minute(fault.at), format!("{}{kind} starts", fault.name));
        if fault.until > fault.at && fault.until <= run.result.virtual_time {
            chart = chart.mark(minute(fault.until), format!("{} ends", fault.name));
        }
    }
    Some(chart)
}

/// Plots the figures that differ between runs.
pub(super) fn by_seed(scenario: &Scenario, result: &CampaignResult) -> Vec<Chart> {
    let differs = |name: &str| result.range(name).is_some_and(|(least, most)| least < most);
    let figures = scenario.figures.iter().map(|spec| spec.name.as_str()).filter(|name| differs(name));
    let kind = if result.runs.len() <= BARS_MAX { ChartKind::Bar } else { ChartKind::Line };
    let chart = |name: &str| {
        let points = result.runs.iter().filter_map(|run| Some((run.seed as f64, run.figure(name)?)));
        Chart::new(format!("{name} by seed"), kind, "seed", name).series(name, points)
    };
    figures.take(BY_SEED_MAX).map(chart).collect()
}

/// Plots the queue wait times of one run; `None` if it has no processing costs.
pub fn queue_waits(run: &Run) -> Option<Chart> {
    let chart = Chart::new(
        format!("Queue wait times with seed {}", run.result.seed),
        ChartKind::Line,
        "seconds",
        "wait (s)",
    );
    let chart = run.waits.iter().fold(chart, |chart, course| {
        chart.series(&course.figure, course.points.iter().map(|(at, wait)| (at.as_secs_f64(), *wait)))
    });
    let ends = run.result.faults.iter().map(|fault| fault.until).max();
    let chart = ends.into_iter().fold(chart, |chart, end| chart.mark(end.as_secs_f64(), "faults stop"));
    (!run.waits.is_empty()).then_some(chart)
}
