//! What explains a finding.

use std::fmt;

use serde::{Deserialize, Serialize};

/// How an observation relates to its finding. A diagnosis is sorted by this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ObservationKind {
    /// The objects show that it causes the finding.
    Cause,
    /// A container's termination message, which may be the end of its log.
    Message,
    /// A line of a container's log.
    Log,
    /// A change that preceded the problem. Only the time connects the two.
    Change,
}

impl ObservationKind {
    /// Returns the name used in JSON and before the text.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Cause => "cause",
            Self::Message => "message",
            Self::Log => "log",
            Self::Change => "change",
        }
    }

    /// Returns whether an application wrote the text, which may then contain its users' data.
    pub fn is_from_application(self) -> bool {
        matches!(self, Self::Message | Self::Log)
    }
}

/// One line of a finding's diagnosis.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Observation {
    pub kind: ObservationKind,
    pub text: String,
}

impl Observation {
    pub fn new(kind: ObservationKind, text: impl Into<String>) -> Self {
        Self { kind, text: text.into() }
    }
}

impl fmt::Display for Observation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind.as_str(), self.text)
    }
}
