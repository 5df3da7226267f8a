//! The result of probing one server.

use crate::codes;
use report::{Code, Outcome, count_of};
use rules::comparison::BodyDigest;
use std::fmt;
use std::time::Duration;

/// A timed step of a probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// DNS resolution.
    Resolve,
    /// The TCP connection.
    Connect,
    /// The TLS handshake.
    Tls,
    /// Authentication.
    Login,
    /// The query and its response.
    Query,
}

impl Phase {
    /// Every phase, in order.
    pub const ALL: [Self; 5] = [Self::Resolve, Self::Connect, Self::Tls, Self::Login, Self::Query];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Resolve => "DNS",
            Self::Connect => "connect",
            Self::Tls => "TLS",
            Self::Login => "login",
            Self::Query => "query",
        }
    }

    /// Returns the words that start the title of a failure in this phase.
    pub const fn failure(self) -> &'static str {
        match self {
            Self::Resolve => "DNS lookup failed",
            Self::Connect => "TCP connection failed",
            Self::Tls => "TLS handshake failed",
            Self::Login => "login failed",
            Self::Query => "query failed",
        }
    }

    /// Returns the finding code for a failure in this phase.
    pub(crate) const fn code(self) -> Code {
        match self {
            Self::Resolve => codes::SERVER_NAME_UNKNOWN,
            Self::Connect => codes::SERVER_UNREACHABLE,
            Self::Tls => codes::SERVER_TLS,
            Self::Login => codes::SERVER_LOGIN,
            Self::Query => codes::SERVER_ANSWER,
        }
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

/// A problem of a server.
#[derive(Clone, Debug)]
pub struct ProbeFinding {
    pub code: Code,
    pub outcome: Outcome,
    pub title: String,
}

#[derive(Clone, Debug, Default)]
pub struct ProbeResult {
    /// The duration of each phase.
    pub timings: Vec<(Phase, Duration)>,
    /// The phase that failed.
    pub failed: Option<Phase>,
    /// The response to the query.
    pub response: Option<String>,
    /// The status of the last response to an HTTP probe.
    pub(crate) http_status: Option<u16>,
    pub(crate) body: Option<BodyDigest>,
    /// Information that the server reported, such as its version.
    pub facts: Vec<String>,
    /// What could not be checked, and why.
    pub unknown: Vec<String>,
    /// What the user may not see, each with the privilege that would allow it. This is normal for an application's user.
    pub not_checked: Vec<(String, String)>,
    pub findings: Vec<ProbeFinding>,
}

impl ProbeResult {
    /// Returns whether everything was checked, and nothing is worse than a warning.
    pub fn has_passed(&self) -> bool {
        self.unknown.is_empty() && self.findings.iter().all(|finding| finding.outcome < Outcome::Fail)
    }

    /// Adds to the duration of a phase, which may run more than once.
    pub(crate) fn took(&mut self, phase: Phase, time: Duration) {
        match self.timings.iter_mut().find(|(known, _)| *known == phase) {
            Some((_, sum)) => *sum += time,
            None => self.timings.push((phase, time)),
        }
    }

    pub(crate) fn add_fact(&mut self, fact: impl Into<String>) {
        self.facts.push(fact.into());
    }

    pub(crate) fn add_unknown(&mut self, what: impl Into<String>) {
        self.unknown.push(what.into());
    }

    /// Records that the user lacks a privilege, such as `GRANT pg_monitor TO app`, for a health check. The probe still passes.
    pub(crate) fn add_not_checked(&mut self, what: impl Into<String>, grant: impl Into<String>) {
        self.not_checked.push((what.into(), grant.into()));
    }

    /// Adds a finding with the outcome of its rule.
    pub(crate) fn add_finding(&mut self, code: Code, title: impl Into<String>) {
        self.add_finding_as(code, code.outcome(), title);
    }

    pub(crate) fn add_finding_as(&mut self, code: Code, outcome: Outcome, title: impl Into<String>) {
        let title = title.into();
        // A probe that connects again may find the same problem again.
        if !self.findings.iter().any(|known| known.code == code && known.title == title) {
            self.findings.push(ProbeFinding { code, outcome, title });
        }
    }

    /// Fails if less than 5 % of a connection limit is left, and warns below 20 %.
    pub(crate) fn check_connections(&mut self, used: u64, limit: u64, whose: &str) {
        let left = limit.saturating_sub(used);
        let text = format!("{left} of {} available{whose}", count_of(limit, "connection"));
        match left * 100 {
            few if few < limit * 5 => self.add_finding(codes::SERVER_CONNECTIONS, text),
            few if few < limit * 20 => self.add_finding_as(codes::SERVER_CONNECTIONS, Outcome::Warn, text),
            _ => self.add_fact(text),
        }
    }
}
