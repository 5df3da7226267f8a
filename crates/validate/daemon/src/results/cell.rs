//! The results of one layer at one stage, and what they add up to.

use super::{Reach, Status, TestResult};
use object::OrderBy;
use report::duration::largest_unit;
use rules::Stage;
use std::collections::BTreeSet;
use std::time::Duration;

pub(crate) struct Cell<'a> {
    /// The worst first.
    pub results: Vec<&'a TestResult>,
}

impl<'a> Cell<'a> {
    pub(crate) fn new(all: &'a [TestResult], layer: &str, stage: Stage) -> Self {
        let mut results: Vec<&TestResult> =
            all.iter().filter(|result| result.layer == layer && result.stages.contains(&stage)).collect();

        // A check has not passed as a whole if it has a problem in this cell.
        let problems = results
            .iter()
            .copied()
            .filter(|result| [Status::Failed, Status::Warning].contains(&result.status));
        let with_problems: BTreeSet<&str> = problems.map(|result| result.check.as_str()).collect();
        results.retain(|result| {
            let is_whole_check = matches!(result.reach, Reach::Covered | Reach::None);
            !(is_whole_check
                && result.status == Status::Passed
                && with_problems.contains(result.check.as_str()))
        });

        results.order_by_key(|result| result.status);
        Self { results }
    }

    pub(crate) fn status(&self) -> Status {
        let is_tested = |result: &&TestResult| ![Status::NotTested, Status::Skipped].contains(&result.status);

        match self.results.first().map(|worst| worst.status) {
            Some(Status::NotTested) if self.results.iter().any(is_tested) => Status::Partial,
            None | Some(Status::Skipped) => Status::NotTested,
            Some(worst) => worst,
        }
    }

    /// Counts the results: `1 failed, 12 passed`.
    pub(crate) fn tally(&self) -> String {
        let mut parts = Vec::new();
        for alike in self.results.chunk_by(|one, next| one.status == next.status) {
            let count = distinct(alike);
            match alike[0].status {
                Status::Skipped if parts.is_empty() => parts.push("nothing to check".to_owned()),
                Status::Skipped => {}
                Status::Warning => parts.push(report::plural(count, "warning")),
                status => parts.push(format!("{count} {}", status.words())),
            }
        }

        if parts.is_empty() { "no task has tested it".to_owned() } else { parts.join(", ") }
    }

    /// Returns the time of the latest failure, or else that of the oldest result on which the status rests.
    pub(crate) fn time(&self) -> Option<i64> {
        let worst = self.results.first()?;

        if worst.status == Status::Failed {
            return self
                .results
                .iter()
                .filter(|result| result.status == Status::Failed)
                .map(|result| result.time)
                .max();
        }
        let counted = self.results.iter().filter(|result| result.status != Status::Skipped);
        counted.map(|result| result.time).min().or(Some(worst.time))
    }
}

/// Counts results of one status. A finding of the probes repeats the calls that have failed, and is left out.
fn distinct(alike: &[&TestResult]) -> usize {
    let calls = alike.iter().filter(|result| matches!(result.reach, Reach::Namespaces(_)));
    let with_calls: BTreeSet<&str> = calls.map(|result| result.check.as_str()).collect();

    alike
        .iter()
        .filter(|result| result.reach != Reach::Finding || !with_calls.contains(result.check.as_str()))
        .count()
}

/// Formats a time as `4 minutes ago`.
pub(crate) fn age(time: i64, now: i64) -> String {
    format!("{} ago", largest_unit(Duration::from_secs((now - time).max(0) as u64)))
}
