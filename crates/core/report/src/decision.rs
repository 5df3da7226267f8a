//! Whether an upgrade may start.

use serde::{Deserialize, Serialize};

use crate::{Coverage, Verdict};

/// The answer of an upgrade test. It follows from the verdict and the coverage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Decision {
    /// Every node and step was tested, and no failure counts.
    Go,
    NoGo,
    /// No failure counts, but a part of the upgrade was not tested.
    Unknown,
}

impl Decision {
    /// Returns `None` for a report that is not about an upgrade.
    pub(crate) fn of(verdict: Verdict, coverage: &Coverage, has_runbook: bool) -> Option<Self> {
        let decision = match verdict {
            Verdict::Findings => Self::NoGo,
            Verdict::Proven if !coverage.prevents_go() => Self::Go,
            _ => Self::Unknown,
        };
        (has_runbook || coverage.prevents_go()).then_some(decision)
    }

    /// Returns the name used in JSON and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Go => "go",
            Self::NoGo => "no_go",
            Self::Unknown => "unknown",
        }
    }

    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Go => "Go",
            Self::NoGo => "No-go",
            Self::Unknown => "No-go: the result is unknown",
        }
    }
}
