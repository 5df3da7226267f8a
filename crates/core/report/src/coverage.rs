//! What a run did not test, or did not count.

use serde::{Deserialize, Serialize};

/// Why something is not covered by the verdict. The kinds that matter most come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum GapKind {
    /// The upgrade plan leaves it out.
    NotPlanned,
    /// The simulation did not reach it, or cannot model it.
    NotSimulated,
    /// The API server denied the request.
    Forbidden,
    /// A request, a file or an expression failed.
    Unreadable,
    /// A flag or the configuration file leaves it out.
    Excluded,
    /// A waiver or the baseline accepts the finding.
    Waived,
    /// A rule matched no object, or no rule knows the objects.
    Unmatched,
    /// The input files do not contain it.
    NotInInput,
}

/// One thing that the verdict does not cover.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Gap {
    pub kind: GapKind,
    /// A short name, such as `node worker-1`, `rule MIN_REPLICAS` or `secrets`.
    pub subject: String,
    pub reason: String,
}

impl Gap {
    pub fn new(kind: GapKind, subject: impl Into<String>, reason: impl Into<String>) -> Self {
        Self { kind, subject: subject.into(), reason: reason.into() }
    }
}
