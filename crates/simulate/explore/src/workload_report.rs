//! Describes which workloads a search has covered.

use crate::search::Workloads;
use report::{Gap, GapKind, Table, plural};

/// Returns the runs of each workload that had any. The gaps count the others.
pub(crate) fn table(workloads: &Workloads) -> Table {
    let mut table = Table::new("Runs by workload", ["workload", "runs", "systematic faults tried"]);
    for workload in workloads.kept.iter().filter(|workload| workload.runs > 0) {
        let name = if workload.name.is_empty() { "the scenario's steps" } else { &workload.name };
        let tried = workload
            .planned
            .map_or("none".to_owned(), |all| format!("{} of {all}", workload.systematic_runs));
        table.row([name.to_owned(), workload.runs.to_string(), tried]);
    }
    table
}

/// Returns the workloads that got no faults, and what the search has not reached yet.
pub(crate) fn gaps(workloads: &Workloads) -> Vec<Gap> {
    let gap = |subject: String, reason: &str| Gap::new(GapKind::NotSimulated, subject, reason);
    let mut gaps = Vec::new();

    for (reason, names) in &workloads.skipped {
        let reason = format!("no faults were injected, because {reason}");
        gaps.extend(names.iter().map(|name| gap(format!("workload `{name}`"), &reason)));
    }

    let untried = workloads.changes.saturating_sub(workloads.tried);
    let unstarted = workloads.kept.iter().filter(|workload| workload.runs == 0).count() as u64;
    let unplanned = workloads.kept.iter().filter_map(|it| it.planned?.checked_sub(it.systematic_runs)).sum();
    for (count, noun, rest) in [
        (untried, "generated change", ""),
        (unstarted, "workload", " with faults"),
        (unplanned, "systematic fault", ""),
    ] {
        gaps.extend((count > 0).then(|| gap(plural(count as usize, noun) + rest, "the search ended first")));
    }
    gaps
}
