//! `seaworthy up --run`: a run that is over, served at any of its moments.

use crate::commands::{programs, scenario_input};
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{complain, print};
use clap::Args;
use explore::story::describe;
use object::{GoDuration, ObjectExt, Time, name_fits};
use report::duration::timestamp;
use rules::likeness::is_sign_of_life;
use scenario::{History, RecordOptions, RunResult};
use schema::{KubernetesVersion, Schema};
use std::collections::BTreeSet;
use std::time::Duration;
use store::{Event, Snapshot};

const HELP: &str = "\
step [N], back [N]   go over changes
continue             go to the next stop, or to the end
stop WHAT            stop at the violation of a property, or at changes of KIND[/NAMESPACE]/NAME; alone it clears all stops
at TIME              go to a time
as PROCESS           show what its watches have told it; alone it shows etcd again
quit";
/// The most changes that one command prints.
const LISTED_MAX: usize = 20;

#[derive(Args, Debug)]
#[command(next_help_heading = "Back in time")]
pub(super) struct PastArgs {
    /// Serve the past of a run, read-only: its key, or the folder of a bug. Type step, continue or help
    #[arg(long, value_name = "KEY", conflicts_with_all = ["kubernetes_version", "nodes", "without", "manifests", "state", "clock", "seed", "after", "speed"])]
    pub(super) run: Option<String>,

    /// The time in the run [default: its beginning]
    #[arg(long, value_name = "TIME", requires = "run", value_parser = time)]
    at: Option<Duration>,

    /// Show what the watches of a process had told it by then
    #[arg(long, value_name = "PROCESS", requires = "run")]
    as_seen_by: Option<String>,

    /// Go on to the violation of a property, or to the next change of KIND/NAME
    #[arg(long, value_name = "WHAT", requires = "run")]
    stop_at: Vec<String>,
}

fn time(text: &str) -> Result<Duration, String> {
    let time = GoDuration::parse(text).ok().filter(|time| time.as_nanos() >= 0);
    time.map(GoDuration::to_std).ok_or_else(|| format!("{text:?} is no time; write it as in 12m30s"))
}

/// A place in the history, and the time there.
type Position = (usize, Duration);

/// A run, and where in it the viewer is.
pub(super) struct Past {
    pub(super) version: KubernetesVersion,
    history: History,
    result: RunResult,
    here: Position,
    viewer: Option<String>,
    stops: BTreeSet<Position>,
}

impl Past {
    /// Runs a key again, and goes where the arguments say.
    pub(super) fn open(
        args: &PastArgs,
        key: &str,
        file: Option<&str>,
        console: &Console,
    ) -> Result<Self, Failure> {
        let (mut key, file) = scenario_input::find_run(key, file)?;
        programs::load(&file, &mut key.settings, console)?;
        let version = file.resolve(&key.settings).map_err(scenario::RunError::from)?.version;
        sim::quiet_panics();
        let run = scenario::replay_keeping(
            &file,
            &key,
            &RecordOptions { history: true, ..RecordOptions::default() },
        );
        let run = run.map_err(|error| Failure::usage(error.to_string()))?;
        let (history, mut result) = (run.history.expect("it was kept"), run.result);
        if let Some((at, _)) = history.entries.last().filter(|_| !history.is_whole()) {
            complain(&format!("note: the run is too long to keep; it is shown up to {}", timestamp(*at)));
            result.virtual_time = *at;
        }
        let mut past = Self {
            version,
            history,
            result,
            here: Position::default(),
            viewer: None,
            stops: BTreeSet::new(),
        };
        past.go_to(args.at.unwrap_or_default()).map_err(Failure::usage)?;
        let viewer = args.as_seen_by.iter().map(|name| ("as", name.as_str()));
        let stops = args
            .stop_at
            .iter()
            .map(|what| ("stop", what.as_str()))
            .chain(args.stop_at.first().map(|_| ("continue", "")));
        for (command, what) in viewer.chain(stops) {
            past.obey(command, what).map_err(Failure::usage)?;
        }
        Ok(past)
    }

    /// Gives what clients are to see.
    pub(super) fn shown(&self) -> (Snapshot, Time) {
        let truth = self.history.state(self.here.0);
        let seen =
            self.viewer.as_ref().map(|process| self.history.beliefs(process, self.here.0).state(truth));
        (seen.unwrap_or_else(|| truth.clone()), self.history.epoch + self.here.1)
    }

    /// Says where the viewer is.
    pub(super) fn status(&self) -> String {
        let ((place, now), result) = (self.here, &self.result);
        let truth = self.history.state(place);
        let mut text = format!(
            "at {} of {}, revision {}",
            timestamp(now),
            timestamp(result.virtual_time),
            truth.revision()
        );
        if let Some(process) = &self.viewer {
            let beliefs = self.history.beliefs(process, place);
            let (watched, wrong) = (
                report::plural(beliefs.resources().count(), "resource"),
                report::plural(beliefs.errors(truth).len(), "object"),
            );
            text += &format!(", as seen by {process}, which watches {watched} and is behind on {wrong}");
        }
        let faults = result.faults.iter().filter(|fault| (fault.at..fault.until).contains(&now));
        text.extend(faults.map(|fault| format!("; fault {} is in force", fault.name)));
        for verdict in &result.verdicts {
            let violation = verdict.violation.iter().filter(|it| it.at == now);
            text.extend(
                violation
                    .map(|it| format!("; {} is violated: {}: {}", verdict.property, it.object, it.observed)),
            );
        }
        text + "\n"
    }

    /// Obeys the standard input until it ends; tells whether it said to quit.
    pub(super) fn converse(mut self, show: impl Fn(Snapshot, Time)) -> bool {
        for line in std::io::stdin().lines().map_while(Result::ok).filter(|line| !line.trim().is_empty()) {
            let (command, what) = line.trim().split_once(' ').unwrap_or((line.trim(), ""));
            if matches!(command, "quit" | "q") {
                return true;
            }
            let said = self.obey(command, what.trim()).unwrap_or_else(|why| format!("error: {why}\n"));
            let (state, now) = self.shown();
            show(state, now);
            if print(&redact::text(&(said + &self.status()))).is_err() {
                break;
            }
        }
        false
    }

    /// Gives the changes, each with the position just after it and its writer.
    fn changes(&self) -> impl DoubleEndedIterator<Item = (Position, &str, &Event)> {
        self.history.commits().flat_map(|(place, it)| {
            it.events.iter().map(move |event| ((place + 1, it.at.elapsed()), &*it.user_agent, event))
        })
    }

    fn go_to(&mut self, time: Duration) -> Result<(), String> {
        let end = self.result.virtual_time;
        if time > end {
            return Err(format!("{} is after the end of the run, at {}", timestamp(time), timestamp(end)));
        }
        self.here = (self.history.place(time), time);
        Ok(())
    }

    fn obey(&mut self, command: &str, what: &str) -> Result<String, String> {
        let (from, end) = (self.here, (self.history.entries.len(), self.result.virtual_time));
        let skip = || {
            if what.is_empty() {
                Ok(0)
            } else {
                what.parse::<std::num::NonZeroUsize>()
                    .map(|count| count.get() - 1)
                    .map_err(|_| format!("{what:?} is no number of changes"))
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
            "at" => self.go_to(time(what)?)?,
            "stop" if what.is_empty() => self.stops.clear(),
            "stop" => self.stops.extend(self.stops_at(what)?),
            "as" if what.is_empty() || what == "etcd" => self.viewer = None,
            "as" => {
                let watches = self
                    .history
                    .receipts()
                    .filter(|(_, it)| matches!(it.what, controlplane::Received::Watch { .. }));
                let known: BTreeSet<&str> = watches.map(|(_, it)| &*it.client).collect();
                if !known.contains(what) {
                    let some: Vec<&str> = known.into_iter().take(LISTED_MAX).collect();
                    return Err(format!(
                        "no process {what} watches anything in this run; these do: {}",
                        some.join(", ")
                    ));
                }
                self.viewer = Some(what.to_owned());
            }
            "help" => return Ok(format!("{HELP}\n")),
            _ => return Err(format!("there is no command {command:?}\n{HELP}")),
        }
        let is_stepped = |at: &Position| {
            matches!(command, "step" | "s")
                && from < *at
                && *at < self.here
                && steps.binary_search(at).is_ok()
        };
        let told =
            self.changes().rev().filter(|(at, ..)| (*at == self.here && from != self.here) || is_stepped(at));
        let told: Vec<String> = told
            .take(LISTED_MAX)
            .map(|(at, who, event)| format!("  {} {who} {}\n", timestamp(at.1), describe(event)))
            .collect();
        Ok(told.into_iter().rev().collect())
    }

    fn stops_at(&self, what: &str) -> Result<Vec<Position>, String> {
        if let Some(verdict) = self.result.verdict(what) {
            let violation =
                verdict.violation.as_ref().ok_or_else(|| format!("{what} is not violated in this run"))?;
            let commit = self
                .changes()
                .find(|(at, _, event)| at.1 == violation.at && event.revision == violation.revision);
            return Ok(vec![commit.map_or((self.history.place(violation.at), violation.at), |(at, ..)| at)]);
        }
        let (kind, name) = what.split_once('/').unwrap_or((what, ""));
        let (namespace, name) = name.split_once('/').unwrap_or(("", name));
        let kind = Schema::for_version(self.version).find(kind).map_or(kind, |resource| &resource.kind);
        let is_it = |it: &Event| {
            (it.object.kind().eq_ignore_ascii_case(kind) || *it.resource.resource == *kind)
                && name_fits(namespace, it.namespace())
                && name_fits(name, it.name())
        };
        let stops: Vec<Position> =
            self.changes().filter(|(.., event)| is_it(event)).map(|(at, ..)| at).collect();
        let known: Vec<&str> = self.result.verdicts.iter().map(|verdict| &*verdict.property).collect();
        let none = || {
            format!(
                "{what} is no object that changes in this run, and none of its properties: {}",
                known.join(", ")
            )
        };
        if stops.is_empty() { Err(none()) } else { Ok(stops) }
    }
}
