//! The outcome of a check or a finding.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Outcomes are ordered by severity, so `max` returns the worst.
///
/// A failure outranks an error, as exit code 1 outranks 3: an observed problem is certain, and an unread
/// object may be fine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Outcome {
    Pass,
    /// The check does not apply.
    Skip,
    /// Something works but needs attention.
    Warn,
    /// Something could not be checked. This never counts as a pass.
    Error,
    Fail,
}

impl Outcome {
    pub const WORST_FIRST: [Self; 5] = [Self::Fail, Self::Error, Self::Warn, Self::Skip, Self::Pass];

    /// Returns the name used in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Pass => "pass",
            Self::Skip => "skip",
            Self::Warn => "warn",
            Self::Error => "error",
            Self::Fail => "fail",
        }
    }

    /// Returns the marker that reports for people show, such as `FAIL`.
    pub fn marker(self) -> &'static str {
        match self {
            Self::Pass => "PASS",
            Self::Skip => "SKIP",
            Self::Warn => "WARN",
            Self::Error => "ERROR",
            Self::Fail => "FAIL",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
