//! What the tasks have tested, by layer and stage.
//!
//! A pass needs the report of a task's last run. Failures come from the open findings in the database instead, so they
//! stay when a run cannot check them again or its report is deleted.

mod cell;
mod latest;
mod summary;
#[cfg(test)]
mod tests;

pub(crate) use cell::{Cell, age};
pub(crate) use latest::{CONCERNS, Latest, NamespaceFilter, SummaryCache};

use rules::{Layer, Stage};
use std::collections::BTreeSet;

/// The row of `drift`, which compares objects of every layer.
pub(crate) const MANIFESTS: &str = "manifests";
/// The row of `trial` and `rehearse`, whose results are about a future event.
pub(crate) const SIMULATION: &str = "next upgrade";
/// The row of the results that have no layer.
pub(crate) const OTHER: &str = "other";

/// The worst is first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Status {
    Failed,
    Warning,
    NotTested,
    Partial,
    Passed,
    /// There was nothing to test.
    Skipped,
}

impl Status {
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Failed => "failed",
            Self::NotTested => "not tested",
            Self::Partial => "partly tested",
            Self::Warning => "warning",
            Self::Passed => "passed",
            Self::Skipped => "skipped",
        }
    }
}

/// The namespaces to which a result applies.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Reach {
    /// Those that its run covered.
    Covered,
    Namespaces(BTreeSet<String>),
    /// A problem of a cluster-scoped object can affect any namespace.
    All,
    /// Those that the finding affects, by which it was already selected.
    Finding,
    None,
}

impl Reach {
    fn of_namespace(name: &str) -> Self {
        if name.is_empty() { Self::All } else { Self::Namespaces(BTreeSet::from([name.to_owned()])) }
    }
}

/// The result of a check, a probe or a claim, or a finding.
#[derive(Clone, Debug)]
pub(crate) struct TestResult {
    pub task: String,
    pub check: String,
    pub layer: &'static str,
    stages: Vec<Stage>,
    pub status: Status,
    pub subject: String,
    pub detail: String,
    reach: Reach,
    pub time: i64,
    /// The path of its finding or its run in the web UI.
    pub link: String,
}

fn row_of(layer: &str) -> &'static str {
    match layer {
        "drift" => MANIFESTS,
        SIMULATION => SIMULATION,
        _ => Layer::ALL.into_iter().map(Layer::as_str).find(|name| *name == layer).unwrap_or(OTHER),
    }
}

/// Parses names that are separated by spaces. Earlier versions stored probes and drift without stages.
fn stages_of(command: &str, names: &str) -> Vec<Stage> {
    if names.is_empty() {
        return vec![if command == "drift" { Stage::Drift } else { Stage::Dependency }];
    }

    Stage::ALL.into_iter().filter(|stage| names.split(' ').any(|name| name == stage.as_str())).collect()
}
