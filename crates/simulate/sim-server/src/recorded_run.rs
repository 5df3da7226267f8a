//! Navigates the history of a finished run, for `seaworthy up --run`.

use explore::story::describe;
use object::{GoDuration, ObjectExt, Time, name_fits};
use report::duration::timestamp;
use rules::equivalence::is_sign_of_life;
use scenario::{History, RunResult};
use schema::{KubernetesVersion, Schema};
use std::collections::BTreeSet;
use std::time::Duration;
use store::{Event, Snapshot};

const HELP: &str = "\
step [N], back [N]   move forward or back by N changes
continue             go to the next stop, or to the end
stop WHAT            stop when the property WHAT is violated, or when the object
                     KIND[/NAMESPACE]/NAME changes; without WHAT, clear all stops
at TIME              go to a time, such as 12m30s
as PROCESS           show the process's cache; without PROCESS, show etcd again
quit                 stop the server";
/// The maximum number of changes that one command prints.
const LISTED_MAX: usize = 20;

/// Why a command cannot be executed.
#[derive(Debug, thiserror::Error)]
pub enum NavigationError {
    #[error("invalid time {0:?}: expected a duration such as 12m30s")]
    InvalidTime(String),
    #[error("invalid number of changes {0:?}: expected a whole number, as in `step 10`")]
    InvalidCount(String),
    #[error("{} is after the end of the simulated run ({})", timestamp(*time), timestamp(*end))]
    AfterEnd { time: Duration, end: Duration },
    #[error("cannot show the cluster as {process} sees it, because no simulated process with that name watches the API server; choose one of these processes: {}", known.join(", "))]
    UnknownProcess { process: String, known: Vec<String> },
    #[error("unknown command {0:?}\n{HELP}")]
    UnknownCommand(String),
    #[error(
        "cannot stop the replay at a violation of the condition {property}: no such violation happens in this simulated run"
    )]
    NotViolated { property: String },
    #[error("cannot stop the replay at {what}; pass an object that changes in the simulation (KIND/NAME), or one of these tested conditions: {}", properties.join(", "))]
    UnknownStop { what: String, properties: Vec<String> },
}

/// Parses a time within a run, such as `12m30s`.
pub fn parse_run_time(text: &str) -> Result<Duration, NavigationError> {
    GoDuration::parse_non_negative(text).map_err(|_| NavigationError::InvalidTime(text.to_owned()))
}

/// An index into the history, and the time there.
type Position = (usize, Duration);

/// A finished run and the current position in it.
pub struct RecordedRun {
    version: KubernetesVersion,
    history: History,
    result: RunResult,
    here: Position,
    viewer: Option<String>,
    stops: BTreeSet<Position>,
}

impl RecordedRun {
    /// Starts at the beginning of a run.
    pub fn new(version: KubernetesVersion, history: History, result: RunResult) -> Self {
        Self { version, history, result, here: Position::default(), viewer: None, stops: BTreeSet::new() }
    }

    pub fn version(&self) -> KubernetesVersion {
        self.version
    }

    /// Returns the state and the time that clients should see.
    pub fn visible_state(&self) -> (Snapshot, Time) {
        let truth = self.history.state(self.here.0);
        let seen =
            self.viewer.as_ref().map(|process| self.history.beliefs(process, self.here.0).state(truth));
        (seen.unwrap_or_else(|| truth.clone()), self.history.epoch + self.here.1)
    }

    /// Describes the current position.
    pub fn status(&self) -> String {
        let (place, now) = self.here;
        let result = &self.result;
        let truth = self.history.state(place);
        let mut text = format!(
            "at {} of {}, revision {}",
            timestamp(now),
            timestamp(result.virtual_time),
            truth.revision()
        );
        if let Some(process) = &self.viewer {
            let beliefs = self.history.beliefs(process, place);
            let watched = report::plural(beliefs.resources().count(), "resource");
            let wrong = report::plural(beliefs.errors(truth).len(), "object");
            text +=
                &format!(", as seen by {process}, which watches {watched} and has a stale view of {wrong}");
        }
        let faults = result.faults.iter().filter(|fault| (fault.at..fault.until).contains(&now));
        text.extend(faults.map(|fault| format!("; fault {} is active", fault.name)));
        for verdict in &result.verdicts {
            let violation = verdict.violation.iter().filter(|it| it.at == now);
            text.extend(
                violation
                    .map(|it| format!("; {} is violated: {}: {}", verdict.property, it.object, it.observed)),
            );
        }
        text + "\n"
    }

    /// Returns the changes, each with the position just after it and its writer.
    fn changes(&self) -> impl DoubleEndedIterator<Item = (Position, &str, &Event)> {
        self.history.commits().flat_map(|(place, it)| {
            it.events.iter().map(move |event| ((place + 1, it.at.elapsed()), &*it.user_agent, event))
        })
    }

    /// Moves to a time in the run.
    pub fn go_to(&mut self, time: Duration) -> Result<(), NavigationError> {
        let end = self.result.virtual_time;
        if time > end {
            return Err(NavigationError::AfterEnd { time, end });
        }
        self.here = (self.history.place(time), time);
        Ok(())
    }

    /// Executes a command, such as `step` or `stop`, with its argument. Returns the text to print.
    pub fn execute(&mut self, command: &str, argument: &str) -> Result<String, NavigationError> {
        let from = self.here;
        let end = (self.history.entries.len(), self.result.virtual_time);
        let skip = || {
            if argument.is_empty() {
                Ok(0)
            } else {
                argument
                    .parse::<std::num::NonZeroUsize>()
                    .map(|count| count.get() - 1)
                    .map_err(|_| NavigationError::InvalidCount(argument.to_owned()))
            }
        };

        let steps: Vec<Position> =
            self.changes().filter(|(.., event)| !is_sign_of_life(&event.object)).map(|(at, ..)| at).collect();
        let passed = steps.partition_point(|at| at.0 <= from.0);

        match command {
            "step" | "s" => self.here = steps[passed..].get(skip()?).copied().unwrap_or(end),
            "back" | "b" => {
                self.here = steps[..passed].iter().rev().skip(1).nth(skip()?).copied().unwrap_or_default()
            }
            "continue" | "c" => self.here = self.stops.iter().copied().find(|at| *at > from).unwrap_or(end),
            "at" => self.go_to(parse_run_time(argument)?)?,
            "stop" if argument.is_empty() => self.stops.clear(),
            "stop" => self.stops.extend(self.stops_at(argument)?),
            "as" if argument.is_empty() || argument == "etcd" => self.viewer = None,
            "as" => {
                let watches = self
                    .history
                    .receipts()
                    .filter(|(_, it)| matches!(it.what, controlplane::ReceiptKind::Watch { .. }));
                let known: BTreeSet<&str> = watches.map(|(_, it)| &*it.client).collect();
                if !known.contains(argument) {
                    let some = known.into_iter().take(LISTED_MAX).map(str::to_owned).collect();
                    return Err(NavigationError::UnknownProcess {
                        process: argument.to_owned(),
                        known: some,
                    });
                }
                self.viewer = Some(argument.to_owned());
            }
            "help" => return Ok(format!("{HELP}\n")),
            _ => return Err(NavigationError::UnknownCommand(command.to_owned())),
        }

        // A step lists every change that it passed; other commands list only the one that they stop at.
        let is_stepped = |at: &Position| {
            matches!(command, "step" | "s")
                && from < *at
                && *at < self.here
                && steps.binary_search(at).is_ok()
        };
        let listed =
            self.changes().rev().filter(|(at, ..)| (*at == self.here && from != self.here) || is_stepped(at));
        let listed: Vec<String> = listed
            .take(LISTED_MAX)
            .map(|(at, who, event)| format!("  {} {who} {}\n", timestamp(at.1), describe(event)))
            .collect();
        Ok(listed.into_iter().rev().collect())
    }

    fn stops_at(&self, what: &str) -> Result<Vec<Position>, NavigationError> {
        if let Some(verdict) = self.result.verdict(what) {
            let violation = verdict
                .violation
                .as_ref()
                .ok_or_else(|| NavigationError::NotViolated { property: what.to_owned() })?;
            let commit = self
                .changes()
                .find(|(at, _, event)| at.1 == violation.at && event.revision == violation.revision);
            return Ok(vec![commit.map_or((self.history.place(violation.at), violation.at), |(at, ..)| at)]);
        }
        let (kind, name) = what.split_once('/').unwrap_or((what, ""));
        let (namespace, name) = name.split_once('/').unwrap_or(("", name));
        let kind = Schema::for_version(self.version).find(kind).map_or(kind, |resource| &resource.kind);
        let matches_argument = |it: &Event| {
            (it.object.kind().eq_ignore_ascii_case(kind) || *it.resource.resource == *kind)
                && name_fits(namespace, it.namespace())
                && name_fits(name, it.name())
        };
        let stops: Vec<Position> =
            self.changes().filter(|(.., event)| matches_argument(event)).map(|(at, ..)| at).collect();
        if stops.is_empty() {
            let properties = self.result.verdicts.iter().map(|verdict| verdict.property.clone()).collect();
            return Err(NavigationError::UnknownStop { what: what.to_owned(), properties });
        }
        Ok(stops)
    }
}
