//! The summary of results by layer and stage.

use crate::chapter::plural;
use crate::{CheckResult, Finding, Outcome};

pub const STAGES: [&str; 4] = ["provisioning", "drift", "dependency", "post-upgrade"];

/// The results of one layer.
pub struct Row<'a> {
    pub layer: &'a str,
    /// One for each of [`STAGES`].
    pub cells: Vec<Cell>,
}

/// The result of one layer at one stage.
pub struct Cell {
    /// The worst outcome, or `none`.
    pub class: &'static str,
    pub text: String,
}

/// Summarizes the checks that have stages.
pub fn matrix(checks: &[CheckResult]) -> Vec<Row<'_>> {
    let mut layers: Vec<&str> = Vec::new();
    for check in checks.iter().filter(|check| !check.stages.is_empty()) {
        if !layers.contains(&check.layer.as_str()) {
            layers.push(&check.layer);
        }
    }
    let row = |layer| Row { layer, cells: STAGES.map(|stage| cell(checks, layer, stage)).into() };
    layers.into_iter().map(row).collect()
}

fn cell(checks: &[CheckResult], layer: &str, stage: &str) -> Cell {
    let is_its = |stages: &[String]| stages.iter().any(|of| of == stage);
    let checks: Vec<&CheckResult> =
        checks.iter().filter(|check| check.layer == layer && is_its(&check.stages)).collect();
    let findings = checks.iter().flat_map(|check| &check.findings);
    let found: Vec<&Finding> = findings.filter(|of| of.counts() && is_its(&of.stages)).collect();
    let count = |outcome| found.iter().filter(|finding| finding.outcome == outcome).count();
    let (class, text) = match (count(Outcome::Fail), count(Outcome::Warn)) {
        (0, 0) if checks.is_empty() => ("none", "–".to_owned()),
        (0, 0) if checks.iter().any(|check| !check.errors.is_empty()) => {
            ("error", "could not look".to_owned())
        }
        (0, 0) if checks.iter().all(|check| check.skipped.is_some()) => ("skip", "none there".to_owned()),
        (0, 0) => ("pass", "well".to_owned()),
        (0, warnings) => ("warn", plural(warnings, "warning")),
        (failures, _) => ("fail", plural(failures, "failure")),
    };
    Cell { class, text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ObjectRef;

    #[test]
    fn each_cell_tells_the_worst_that_is_known() {
        let check = |name: &str, stages: &[&str]| {
            CheckResult::new(name, "storage", "").with_stages(stages.iter().copied())
        };
        let mut finding =
            Finding::unregistered("A", Outcome::Warn, ObjectRef::new("v1", "Pod", "a", "b"), "");
        finding.stages = vec!["drift".to_owned()];
        let checks = [
            check("a", &["provisioning", "drift"]).with_findings([finding]),
            check("b", &["dependency"]).with_errors(["forbidden".to_owned()]),
        ];
        let rows = matrix(&checks);
        let texts: Vec<&str> = rows[0].cells.iter().map(|cell| cell.text.as_str()).collect();
        assert_eq!((rows.len(), texts), (1, vec!["well", "1 warning", "could not look", "–"]));
    }
}
