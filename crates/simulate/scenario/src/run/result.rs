//! The result of a run.

use crate::key::Key;
use rules::property::{Outcome, Verdict};
use serde::{Serialize, Serializer};
use std::time::Duration;

/// The result of a run. It does not depend on the machine or the wall clock.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunResult {
    pub seed: u64,
    /// The key that reproduces the run.
    pub key: Key,
    #[serde(rename = "trace_hash", serialize_with = "hex")]
    pub trace_hash: u64,
    /// Why the run was aborted: a panic, a livelock or a limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub broken_off: Option<String>,
    #[serde(rename = "virtualSeconds", serialize_with = "seconds")]
    pub virtual_time: Duration,
    /// The number of kernel events.
    pub events: u64,
    /// The number of commits to etcd.
    pub commits: u64,
    /// One verdict for each property.
    pub verdicts: Vec<Verdict>,
    /// In the order of the scenario.
    pub figures: Vec<Figure>,
    /// The injected faults.
    pub faults: Vec<FaultReport>,
    /// Writes by user agent and resource.
    pub writes: Vec<Writes>,
    /// Problems other than violations.
    pub findings: Vec<Finding>,
    /// Set if the scenario uses the capacity model.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load: Option<super::LoadSummary>,
    /// By verb and resource, the highest p99 of each class first. It is empty without the capacity model.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub latency: Vec<Latency>,
}

/// The latency of the requests with one verb on one resource.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Latency {
    pub class: crate::format::RequestClass,
    pub verb: &'static str,
    pub resource: String,
    pub requests: u64,
    pub p50_seconds: f64,
    pub p99_seconds: f64,
    /// The highest p99 that meets the SLO.
    pub slo_seconds: f64,
}

impl Latency {
    pub fn meets_slo(&self) -> bool {
        self.p99_seconds <= self.slo_seconds
    }
}

/// A measurement.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Figure {
    pub name: String,
    /// `None` if there was nothing to measure.
    pub value: Option<f64>,
}

/// A fault of a run.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FaultReport {
    pub name: String,
    /// The name of its plan.
    pub plan: String,
    pub kind: &'static str,
    #[serde(rename = "atSeconds", serialize_with = "seconds")]
    pub at: Duration,
    #[serde(rename = "untilSeconds", serialize_with = "seconds")]
    pub until: Duration,
    /// The number of its effects.
    pub fired: u64,
    /// Whether the step or event that starts it never occurred.
    #[serde(skip)]
    pub is_waiting: bool,
    /// Its parameters with all random values decided. For a reordering, this includes the delayed messages.
    #[serde(skip)]
    pub details: object::Value,
}

/// The writes of one client to one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Writes {
    pub user_agent: String,
    pub resource: String,
    pub count: u64,
}

/// A problem other than a violation: the run proves less than it appears to, or its result was unexpected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Finding {
    pub kind: FindingKind,
    /// The name of a property, fault, step or figure.
    pub subject: String,
    /// One sentence.
    pub message: String,
    /// Present if a program ended unexpectedly.
    #[serde(skip)]
    pub exit: Option<ProgramExit>,
}

/// The unexpected end of a program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProgramExit {
    /// Which program ended, when and how.
    pub summary: String,
    /// How it ended, such as its exit status.
    pub cause: String,
    /// The backtrace of a trap, and the last lines of its log.
    pub log: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum FindingKind {
    /// The run was aborted.
    BrokenOff,
    /// A property was never exercised.
    NeverReached,
    /// A fault had no effect.
    NeverFired,
    /// A step failed or did not finish.
    StepFailed,
    /// A result differs from the scenario's expectation.
    Unexpected,
    /// The run ended before a property was decided.
    Undecided,
    /// A program crashed or exited unexpectedly.
    ProgramFailed,
    /// A user's rule could not be evaluated.
    RuleFailed,
    /// A user's program does not work in a run without faults.
    Unhealthy,
}

impl Finding {
    pub(crate) fn new(kind: FindingKind, subject: String, message: String) -> Self {
        Self { kind, subject, message, exit: None }
    }

    /// Returns whether both findings have the same kind and subject.
    pub fn is_like(&self, other: &Self) -> bool {
        self.kind == other.kind && self.subject == other.subject
    }
}

impl RunResult {
    /// Returns whether a property was violated.
    pub fn is_violated(&self) -> bool {
        self.verdicts.iter().any(|verdict| verdict.outcome == Outcome::Violated)
    }

    /// Returns whether the run exceeded the wall-clock timeout. That is not reproducible, so its key has no
    /// hash.
    pub fn is_timed_out(&self) -> bool {
        self.key.trace_hash.is_none()
    }

    pub fn verdict(&self, property: &str) -> Option<&Verdict> {
        self.verdicts.iter().find(|verdict| verdict.property == property)
    }

    pub fn figure(&self, name: &str) -> Option<f64> {
        self.figures.iter().find(|figure| figure.name == name)?.value
    }

    /// Returns the findings of a kind.
    pub fn findings_of(&self, kind: FindingKind) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(move |finding| finding.kind == kind)
    }
}

/// Returns the outcome of a property in words.
pub fn describe_outcome(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Held => "held",
        Outcome::Violated => "violated",
        Outcome::NeverReached => "not tested",
        Outcome::Undecided => "undecided",
        Outcome::DidNotHappen => "did not happen",
    }
}

fn seconds<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(duration.as_secs_f64())
}

fn hex<S: Serializer>(hash: &u64, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&format_args!("{hash:016x}"))
}
