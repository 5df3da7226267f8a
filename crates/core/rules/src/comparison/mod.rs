//! Compares what workloads did before and after a change: responses, exit codes, restarts and errors in logs.
//!
//! A check must know what is healthy, so it accepts almost any HTTP status. A comparison needs only the earlier answer.

mod body;
mod containers;
mod recurrence;

pub use body::BodyDigest;
pub use containers::{LoggedError, logs_of_run, upgraded_first};
pub use recurrence::Recurrence;

use report::{Gap, GapKind, ObjectRef, abbreviate};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// How many subjects a gap names.
const NAMED_MAX: usize = 10;

/// What was observed at one time. Its serialized form has names and numbers, but no text from a log or a server.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Observations(pub Vec<Observed>);

/// One observation. A subject has one for each pod or node on which it was observed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Observed {
    pub subject: Subject,
    pub behavior: Behavior,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub body: Option<BodyDigest>,
    /// The pod or node, in words.
    #[serde(skip)]
    pub place: String,
    /// Why it has failed, or is unknown.
    #[serde(skip)]
    pub reason: String,
}

/// What is observed. It stays the same when pods are replaced.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Subject {
    /// A call or a route.
    Call(String),
    /// A port of a Service, or of its pods.
    Port(String),
    Container {
        workload: ObjectRef,
        name: String,
    },
    Log {
        workload: ObjectRef,
        container: String,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Behavior {
    Unknown,
    Fails,
    /// A server accepts connections, a container runs, or a log can be read.
    Works,
    LogsIn,
    HttpStatus(u16),
    ExitCode(i64),
    Restarts {
        code: i64,
        recurrence: Recurrence,
    },
    Logs(LoggedError),
}

/// An observation that nothing before the change explains.
#[derive(Clone, Debug)]
pub struct Difference {
    pub now: Observed,
    earlier_status: Option<u16>,
}

#[derive(Default)]
pub struct Comparison {
    pub differences: Vec<Difference>,
    /// What does not work, and did not before.
    pub never_worked: Vec<Observed>,
    /// What is unknown in some place, or was unknown before too.
    pub unknown: Vec<Observed>,
    /// What worked before, and can now be observed nowhere.
    pub lost: Vec<Observed>,
}

impl Observations {
    /// Compares later observations with these.
    pub fn compare(&self, later: &Self) -> Comparison {
        let before = self.by_subject();
        let after = later.by_subject();
        let mut comparison = Comparison::default();

        for (subject, now) in &after {
            comparison.add(before.get(subject).map_or(&[], Vec::as_slice), now);
        }
        for (subject, earlier) in before {
            if !after.contains_key(subject) && earlier.iter().any(|it| it.works()) {
                let reason = "it no longer exists, or can no longer be observed";
                comparison.lost.push(Observed::unknown(subject.clone(), reason));
            }
        }
        comparison
    }

    fn by_subject(&self) -> BTreeMap<&Subject, Vec<&Observed>> {
        let mut groups: BTreeMap<&Subject, Vec<&Observed>> = BTreeMap::new();
        for observed in &self.0 {
            groups.entry(&observed.subject).or_default().push(observed);
        }
        groups
    }
}

impl Comparison {
    fn add(&mut self, before: &[&Observed], after: &[&Observed]) {
        let is_unknown =
            |all: &[&Observed]| !all.is_empty() && all.iter().all(|it| it.behavior == Behavior::Unknown);
        let had = |behavior: Behavior| before.iter().any(|it| it.behavior == behavior);
        let has_worked = before.iter().any(|it| it.works());

        // A port that only the leader opens fails on the other pods, so it is broken only if it works on none.
        let may_fail = !has_worked || before.iter().any(|it| it.fails()) && after.iter().any(|it| it.works());

        for &now in after {
            let unknown = |reason| Observed::unknown(now.subject.clone(), reason);

            match &now.behavior {
                Behavior::Unknown if has_worked && is_unknown(after) => self.lost.push(now.clone()),
                Behavior::Unknown => self.unknown.push(now.clone()),
                _ if now.fails() && may_fail => self.never_worked.push(now.clone()),
                _ if is_unknown(before) => self.unknown.push(unknown("it could not be observed before")),
                Behavior::Works if had(Behavior::LogsIn) => {
                    self.unknown.push(unknown("its login can no longer be tested"));
                }
                // New versions often warn of harmless deprecations, so a warning is no regression.
                Behavior::Logs(LoggedError { is_warning: true, recurrence, .. }) => {
                    let is_current = recurrence.is_none_or(|it| it.keeps_repeating());
                    if is_current && now.differs_from(before) {
                        self.unknown.push(unknown("it has a new warning, which may report a failure"));
                    }
                }
                _ if now.fails() || now.differs_from(before) => {
                    let earlier_status = before.iter().find_map(|it| it.status());
                    self.differences.push(Difference { now: now.clone(), earlier_status });
                }
                Behavior::HttpStatus(500..) => self.never_worked.push(now.clone()),
                _ => self.unknown.extend(now.doubt_about_body(before).map(unknown)),
            }
        }
    }

    /// Returns one gap for each reason why something could not be compared.
    pub fn gaps(&self) -> Vec<Gap> {
        let unknown = self.unknown.iter().chain(&self.lost).map(|it| (it, it.reason.as_str()));
        let broken =
            self.never_worked.iter().map(|it| (it, "it does not work, and did not work before either"));

        let mut by_reason: BTreeMap<&str, Vec<&Subject>> = BTreeMap::new();
        for (observed, reason) in unknown.chain(broken) {
            by_reason.entry(reason).or_default().push(&observed.subject);
        }

        let mut gaps = Vec::new();
        for (reason, mut subjects) in by_reason {
            subjects.dedup();
            gaps.push(Gap::new(GapKind::NotVerified, abbreviate(subjects, NAMED_MAX), reason));
        }
        gaps
    }
}

impl Observed {
    pub fn new(subject: Subject, behavior: Behavior) -> Self {
        Self { subject, behavior, body: None, place: String::new(), reason: String::new() }
    }

    pub fn failed(subject: Subject, reason: &str) -> Self {
        Self { reason: reason.to_owned(), ..Self::new(subject, Behavior::Fails) }
    }

    pub fn unknown(subject: Subject, reason: &str) -> Self {
        Self { reason: reason.to_owned(), ..Self::new(subject, Behavior::Unknown) }
    }

    pub fn at(self, place: String) -> Self {
        Self { place, ..self }
    }

    pub fn with_body(self, body: Option<BodyDigest>) -> Self {
        Self { body, ..self }
    }

    pub fn works(&self) -> bool {
        self.behavior != Behavior::Unknown && !self.fails()
    }

    pub fn fails(&self) -> bool {
        self.behavior == Behavior::Fails || matches!(self.behavior, Behavior::ExitCode(code) if code != 0)
    }

    pub fn status(&self) -> Option<u16> {
        if let Behavior::HttpStatus(status) = self.behavior { Some(status) } else { None }
    }

    pub fn recurrence(&self) -> Option<&Recurrence> {
        match &self.behavior {
            Behavior::Restarts { recurrence, .. } => Some(recurrence),
            Behavior::Logs(error) => error.recurrence.as_ref(),
            _ => None,
        }
    }

    /// Returns whether both are restarts of one container, or errors with one template in its log.
    pub fn is_like(&self, other: &Self) -> bool {
        self.subject == other.subject
            && match (&self.behavior, &other.behavior) {
                (Behavior::Restarts { .. }, Behavior::Restarts { .. }) => true,
                (Behavior::Logs(one), Behavior::Logs(other)) => {
                    one.is_warning == other.is_warning && one.template.matches(&other.template)
                }
                _ => false,
            }
    }

    /// A new body may be an error page or only new data, so it is no regression.
    fn doubt_about_body(&self, before: &[&Self]) -> Option<&'static str> {
        let class = |it: &Self| it.status().map(|status| status / 100);
        let earlier: Vec<BodyDigest> =
            before.iter().filter(|it| class(it) == class(self)).filter_map(|it| it.body).collect();
        let first = earlier.first()?;

        match self.body {
            None => Some("its response body can no longer be compared"),
            Some(body) if earlier.contains(&body) => None,
            Some(_) if earlier.iter().all(|body| body == first) => {
                Some("its response body has changed, and may be an error page")
            }
            Some(_) => Some("its response body varies, so only the status was compared"),
        }
    }

    fn differs_from(&self, before: &[&Self]) -> bool {
        let explains = |earlier: &&Self| {
            let both = self.recurrence().zip(earlier.recurrence());
            self.is_like(earlier) && both.is_none_or(|(now, earlier)| !now.exceeds(earlier))
        };
        if matches!(self.behavior, Behavior::Restarts { .. } | Behavior::Logs(_)) {
            return !before.iter().any(explains);
        }

        let is_as_good = |earlier: u16| match (earlier, self.status()) {
            (200..300, Some(200..300)) | (404, Some(..400)) | (500.., Some(_)) => true,
            (earlier, now) => now == Some(earlier),
        };
        let mut working = before.iter().filter(|it| it.works()).peekable();
        working.peek().is_some() && !working.any(|earlier| earlier.status().is_none_or(is_as_good))
    }
}

impl Subject {
    pub fn workload(&self) -> Option<&ObjectRef> {
        match self {
            Self::Container { workload, .. } | Self::Log { workload, .. } => Some(workload),
            Self::Call(_) | Self::Port(_) => None,
        }
    }
}

impl Difference {
    pub fn is_in_log(&self) -> bool {
        matches!(self.now.behavior, Behavior::Logs(_))
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Call(name) | Self::Port(name) => out.write_str(name),
            Self::Container { workload, name } => write!(out, "container {name} of {workload}"),
            Self::Log { workload, container } => write!(out, "the log of {workload} ({container})"),
        }
    }
}

/// It leaves out the workload of a container, which is the object of the finding.
impl fmt::Display for Observed {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.subject {
            Subject::Call(name) | Subject::Port(name) => out.write_str(name)?,
            Subject::Container { name, .. } | Subject::Log { container: name, .. } => {
                write!(out, "container {name}")?
            }
        }
        if !self.place.is_empty() {
            write!(out, " ({})", self.place)?;
        }

        match &self.behavior {
            Behavior::Unknown | Behavior::Fails => write!(out, ": {}", self.reason),
            Behavior::Works | Behavior::LogsIn => out.write_str(": no HTTP response"),
            Behavior::HttpStatus(status) => write!(out, ": HTTP {status}"),
            Behavior::ExitCode(code) => write!(out, " exited with code {code}"),
            Behavior::Restarts { code, .. } => write!(out, " keeps restarting, with exit code {code}"),
            Behavior::Logs(LoggedError { recurrence: Some(recurrence), .. }) => {
                write!(out, " keeps logging {}, last at {}", self.reason, recurrence.last().rfc3339())
            }
            Behavior::Logs(_) => write!(out, " has logged {}", self.reason),
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.earlier_status.filter(|_| self.now.works()) {
            Some(status) => write!(out, "{} instead of {status}", self.now),
            None => self.now.fmt(out),
        }
    }
}
