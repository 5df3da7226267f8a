//! What was learnt of one server.

use crate::format::counted;
use crate::rules::{self, Rule};
use report::Outcome;
use std::fmt;
use std::time::Duration;

/// How far a conversation has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// The host's addresses are looked up.
    Resolve,
    /// One of them accepts a connection.
    Connect,
    /// Both sides agree on how it is encrypted.
    Tls,
    /// The server knows who asks.
    Login,
    /// It answers a question.
    Query,
}

impl Phase {
    /// Every phase, in order.
    pub const ALL: [Self; 5] = [Self::Resolve, Self::Connect, Self::Tls, Self::Login, Self::Query];

    /// Gives its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resolve => "name",
            Self::Connect => "connect",
            Self::Tls => "TLS",
            Self::Login => "login",
            Self::Query => "query",
        }
    }

    /// Gives the rule that is broken when it fails.
    pub(crate) const fn code(self) -> &'static str {
        match self {
            Self::Resolve => "SERVER_NAME_UNKNOWN",
            Self::Connect => "SERVER_UNREACHABLE",
            Self::Tls => "SERVER_TLS",
            Self::Login => "SERVER_LOGIN",
            Self::Query => "SERVER_ANSWER",
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// Something that is wrong with a server.
#[derive(Clone, Debug)]
pub struct ProbeFinding {
    /// The rule that is broken.
    pub rule: &'static Rule,
    /// How bad it is.
    pub outcome: Outcome,
    /// What was seen.
    pub title: String,
}

/// What was learnt of a server.
#[derive(Clone, Debug, Default)]
pub struct ProbeResult {
    /// How long each phase took.
    pub timings: Vec<(Phase, Duration)>,
    /// The phase that failed.
    pub failed: Option<Phase>,
    /// What it answered to the question.
    pub response: Option<String>,
    /// What it says of itself.
    pub facts: Vec<String>,
    /// What could not be found out, and why.
    pub unknown: Vec<String>,
    /// What is wrong.
    pub findings: Vec<ProbeFinding>,
}

impl ProbeResult {
    /// Adds how long a phase took; one that comes twice counts as one.
    pub(crate) fn took(&mut self, phase: Phase, time: Duration) {
        match self.timings.iter_mut().find(|(known, _)| *known == phase) {
            Some((_, sum)) => *sum += time,
            None => self.timings.push((phase, time)),
        }
    }

    /// Notes something that is worth knowing and not wrong.
    pub(crate) fn add_fact(&mut self, fact: impl Into<String>) {
        self.facts.push(fact.into());
    }

    /// Notes something that could not be found out.
    pub(crate) fn add_unknown(&mut self, what: impl Into<String>) {
        self.unknown.push(what.into());
    }

    /// Notes something that is wrong, as bad as its rule says.
    pub(crate) fn add_finding(&mut self, code: &'static str, title: impl Into<String>) {
        self.add_finding_as(code, rules::find(code).outcome, title);
    }

    /// Notes something that is wrong.
    pub(crate) fn add_finding_as(&mut self, code: &'static str, outcome: Outcome, title: impl Into<String>) {
        self.findings.push(ProbeFinding { rule: rules::find(code), outcome, title: title.into() });
    }

    /// Judges how many connections are left of those that clients may have.
    pub(crate) fn check_connections(&mut self, used: u64, limit: u64, whose: &str) {
        let left = limit.saturating_sub(used);
        let text = format!("{left} of {} left{whose}", counted(limit, "connection"));
        match left * 100 {
            few if few < limit * 5 => self.add_finding("SERVER_CONNECTIONS", text),
            few if few < limit * 20 => self.add_finding_as("SERVER_CONNECTIONS", Outcome::Warn, text),
            _ => self.add_fact(text),
        }
    }
}
