//! Describes which workloads a search has covered.

use crate::search::Workloads;
use report::{Table, plural};

/// How many names a note lists.
const EXAMPLES_MAX: usize = 2;

/// Returns the runs of each workload.
pub(crate) fn table(workloads: &Workloads) -> Table {
    let mut table = Table::new("Runs by workload", ["workload", "runs", "systematic faults tried"]);
    for workload in &workloads.kept {
        let name = if workload.name.is_empty() { "the scenario's steps" } else { &workload.name };
        let tried = workload
            .planned
            .map_or("none".to_owned(), |all| format!("{} of {all}", workload.systematic_runs));
        table.row([name.to_owned(), workload.runs.to_string(), tried]);
    }
    table
}

/// Returns notes on the generated changes that got no faults.
pub(crate) fn notes(workloads: &Workloads) -> Vec<String> {
    let tried = (workloads.changes > 0).then(|| {
        let changes = plural(workloads.changes as usize, "generated change");
        format!("{} of {changes} ran without faults, in order to select the workloads", workloads.tried)
    });
    let skipped = workloads.skipped.iter().map(|(reason, names)| {
        let examples = names[..names.len().min(EXAMPLES_MAX)].join("; ");
        let more = if names.len() > EXAMPLES_MAX { "; …" } else { "" };
        format!("skipped {}, because {reason}: {examples}{more}", plural(names.len(), "workload"))
    });
    tried.into_iter().chain(skipped).collect()
}
