//! The result of each call and route of `check --probe`. The next run reads it as its memory.

use serde::{Deserialize, Serialize};

use crate::{Impact, ObjectRef};

/// Whether a call or a route is known to work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProbeStatus {
    Passed,
    Failed,
    /// There was no probe, or it left out a step such as the login.
    #[default]
    NotTested,
}

impl ProbeStatus {
    /// Returns the text for people.
    pub fn words(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::NotTested => "not tested",
        }
    }
}

/// A problem of one call. The problems of all callers of a server make one finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeProblem {
    pub code: String,
    /// The effect on this caller. [`Impact::AtRisk`] gives a warning, and any other a failure.
    pub impact: Impact,
    pub title: String,
}

/// The result of one call or route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProbeRecord {
    /// The calling workload, or the Ingress or HTTPRoute.
    pub object: ObjectRef,
    /// The Service, or a stand-in of the kind `Server`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<ObjectRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub url: String,
    /// Where the caller has the address.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub origin: String,
    pub status: ProbeStatus,
    /// Why it has not passed, or what its pass leaves open.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The time of the run that probed it, in RFC 3339.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub probed_at: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub problems: Vec<ProbeProblem>,
    /// How many logins in a row the server has rejected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rejected_logins: Option<u32>,
    /// The HTTP status with which a route last worked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_good_status: Option<u16>,
}
