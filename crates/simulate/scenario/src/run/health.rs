//! Assesses whether a user's program works, from its errors and from the status of the custom resources.
//!
//! The result means something only for a run without faults. Most errors of a controller are temporary, so an error
//! counts only if a retry cannot help, or if it still occurs after the cluster has stopped changing.

mod advice;

use super::controller_rules::is_listed;
use super::{Finding, FindingKind, Users, is_activity};
use crate::format::Scenario;
use controlplane::{Commit, ErrorCause, ProgramError, World};
use object::{ObjectExt, OrderBy, Time, Value};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;
use store::{Event, EventKind, Snapshot};
use view::View;

/// How long after the last step a program may still fail or not be ready.
const GRACE: Duration = Duration::from_secs(15);
/// How long after a change a program's reaction to it may come.
const REACTION: Duration = Duration::from_secs(2);
/// How long a pod may take to become Ready, and how long a program that writes all the time may fail.
const PATIENCE: Duration = Duration::from_secs(60);
/// How often an error must occur to be repeated.
const REPEATS_MIN: u64 = 3;
/// After this many failures, the backoff of a work queue (5 ms, doubled each time) can outlast a short run.
const BACKED_OFF: u64 = 10;

/// The first word in the key of an unanswered request.
pub(super) const UNANSWERED: &str = "unanswered";

/// The kinds of problems. Causes sort before their effects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ProblemKind {
    /// The program that plays a container crashed.
    PodProgram,
    /// RBAC denied a request.
    Denied,
    /// Validation or admission rejected a request.
    Rejected,
    /// A kind or API version is not served.
    NotServed,
    /// No rule answers a command in a pod.
    Exec,
    /// A connection failed, or no rule answers an HTTP request.
    Connection,
    /// The program keeps logging an error.
    Log,
    /// A custom resource is not ready.
    NotReady,
    /// A request to a pod has no response. A long poll looks the same, so this stops a search but fails no run by default.
    Unanswered,
}

/// A sign that a user's program does not work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    pub kind: ProblemKind,
    /// Identifies the problem in all runs, and under `acceptedProblems`.
    pub key: String,
    pub message: String,
    /// The API server's own message, if it has rejected a request.
    pub rejection: Option<String>,
    /// What to change in the scenario.
    pub fix: String,
    /// Since the start of the run.
    pub first_seen: Duration,
    pub last_seen: Duration,
}

impl Problem {
    /// Returns whether the problem shows that the program fails, instead of leaving that unknown.
    pub fn is_failure(&self) -> bool {
        self.kind != ProblemKind::Unanswered
    }

    /// Returns the finding for a problem of a run without faults.
    pub fn finding(&self) -> Finding {
        let accept = advice::quoted(&self.key);
        let message = format!(
            "without faults, {self}\n  fix: {}\n  or accept it: acceptedProblems: [{accept}]",
            self.fix
        );
        Finding::new(FindingKind::Unhealthy, self.key.clone(), message)
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.message)
    }
}

/// When the cluster was last changed, by whom. Heartbeats and Events are not changes.
#[derive(Clone, Copy, Debug, Default)]
struct Changes {
    by_steps: Duration,
    by_programs: Duration,
    /// By anything but the user's programs.
    by_others: Duration,
}

impl Changes {
    /// Returns whether an error that a retry could resolve is still occurring.
    fn is_ongoing(self, error: &ProgramError, now: Duration) -> bool {
        let ProgramError { count, first, last, interval, .. } = *error;
        let in_quiet = last.saturating_sub(self.by_others);
        // A backoff doubles the interval, and adds jitter.
        let is_due = now <= last + 3 * interval + REACTION;
        // A write after the last error shows progress, except for the status that reports the error.
        let is_stuck = self.by_programs <= last + REACTION / 2 || in_quiet >= PATIENCE;
        let is_retried = count >= REPEATS_MIN && in_quiet >= REACTION && is_due && is_stuck;
        let is_last_word = self.by_programs <= last && self.by_others <= last + REACTION / 2;
        is_retried || count >= BACKED_OFF && last >= first + REACTION && is_last_word
    }
}

/// Follows a run with a user's program.
pub(super) struct Health {
    scenario: Rc<Scenario>,
    epoch: Time,
    changes: Changes,
    /// The state after the last change.
    state: Snapshot,
    /// When each custom resource was first written in this run, by UID.
    written: BTreeMap<String, Duration>,
    /// The problems that existed when a step deleted a custom resource, which ends them without solving them.
    at_deletions: BTreeMap<String, Problem>,
    /// When an aggregated ClusterRole that started without rules was filled in.
    aggregated: Option<Duration>,
    /// The IP addresses of deleted pods.
    released_addresses: BTreeSet<String>,
}

impl Health {
    /// Starts to follow a run; `None` if it has no program of the user.
    pub(super) fn follow(
        scenario: &Rc<Scenario>,
        world: &Rc<World>,
        epoch: Time,
        users: &Users,
    ) -> Option<Rc<RefCell<Self>>> {
        scenario.topology.places.first_key_value()?;
        let (changes, written, at_deletions, aggregated) = Default::default();
        let scenario = scenario.clone();
        let state = world.snapshot();
        let health = Rc::new(RefCell::new(Self {
            scenario,
            epoch,
            changes,
            state,
            written,
            at_deletions,
            aggregated,
            released_addresses: BTreeSet::new(),
        }));
        let observer = health.clone();
        let users = users.clone();
        let observed = Rc::downgrade(world);
        world.observe(Box::new(move |commit| {
            if let Some(world) = observed.upgrade().filter(|_| is_activity(commit)) {
                observer.borrow_mut().observe(&world, commit, users.borrow().contains(&*commit.process()));
            }
        }));
        Some(health)
    }

    fn observe(&mut self, world: &World, commit: &Commit, is_step: bool) {
        let at = commit.at.elapsed();
        for event in commit.events.iter().filter(|event| is_custom(&self.state, event)).collect::<Vec<_>>() {
            let is_deleted = event.kind == EventKind::Deleted || event.object.is_deleting();
            if is_step && is_deleted && self.has_settled(at) {
                let problems = self.assess(world, at).into_iter();
                self.at_deletions.extend(problems.map(|problem| (problem.key.clone(), problem)));
            }
            if event.kind == EventKind::Deleted {
                self.written.remove(event.object.uid());
            } else if !self.written.contains_key(event.object.uid()) {
                self.written.insert(event.object.uid().to_owned(), at);
            }
        }

        for event in commit.events.iter().filter(|event| event.object.kind() == "Pod") {
            let address = event.object["status"]["podIP"].str();
            if event.kind == EventKind::Deleted {
                self.released_addresses.insert(address.to_owned());
            } else {
                self.released_addresses.remove(address);
            }
        }

        let fills_role = |event: &Event| {
            event.object.get("aggregationRule").is_some()
                && event.previous.iter().any(|it| it["rules"].is_empty())
        };
        if commit.events.iter().any(fills_role) {
            self.aggregated = Some(at);
        }

        if self.scenario.topology.places.contains_key(&*commit.process()) {
            self.changes.by_programs = at;
        } else {
            self.changes.by_others = at;
        }
        if is_step {
            self.changes.by_steps = at;
        }
        self.state = commit.after.clone();
    }

    /// Returns whether only the programs have written for a while, and no pod is still starting.
    fn has_settled(&self, at: Duration) -> bool {
        let is_starting = |pod: &Value| {
            let created = pod["metadata"]["creationTimestamp"].as_time();
            let is_young = created.is_some_and(|created| (self.epoch + at).since(created) < PATIENCE);
            is_young && !pod.is_finished() && !pod.is_ready()
        };
        self.changes.by_others + GRACE <= at && !self.state.list("pods", None).any(is_starting)
    }

    /// Returns the problems of the run that are not accepted.
    pub(super) fn problems(&self, world: &World, now: sim::Instant) -> Vec<Problem> {
        let mut problems = self.assess(world, now.elapsed());
        problems.extend(self.at_deletions.values().cloned());

        // A port to which connections may fail need not answer either.
        let accepted = &self.scenario.accepted_problems;
        let is_accepted = |key: &str| {
            is_listed(key, accepted)
                || key
                    .strip_prefix(UNANSWERED)
                    .is_some_and(|port| is_listed(&format!("connect{port}"), accepted))
        };
        let mut keys = BTreeSet::new();
        problems.retain(|problem| !is_accepted(&problem.key) && keys.insert(problem.key.clone()));
        problems.order_by(|one, other| (one.kind, &one.key).cmp(&(other.kind, &other.key)));

        // A log line may only repeat what a request or a connection has already shown.
        let is_effect =
            |problem: &Problem| problem.kind >= ProblemKind::Log || problem.key.starts_with("log ");
        let has_cause = problems.first().is_some_and(|first| !is_effect(first));
        for effect in problems.iter_mut().filter(|problem| has_cause && is_effect(problem)) {
            "fix the problems above first, because they may be the cause".clone_into(&mut effect.fix);
        }
        problems
    }

    fn assess(&self, world: &World, now: Duration) -> Vec<Problem> {
        let is_early = now < self.changes.by_steps + GRACE;
        let errors = world.program_errors.borrow();
        let lasting = errors.iter().filter(|(cause, error)| {
            // In a real cluster, the role is filled in long before the operator's pod has started.
            let was_too_soon = matches!(cause, ErrorCause::Denied { .. })
                && self.aggregated.is_some_and(|at| error.last <= at + REACTION / 2);
            !was_too_soon && (cause.is_permanent() || !is_early && self.changes.is_ongoing(error, now))
        });

        let waiting: Vec<_> = errors.unanswered().filter(|(_, error)| error.first + GRACE <= now).collect();
        // Only a later response removes a timeout, however long ago it was.
        let timed_out = errors.iter().filter(|(cause, error)| self.is_lasting_timeout(cause, error, now));

        let mut problems: Vec<Problem> = lasting
            .chain(timed_out)
            .map(|(cause, error)| advice::of_error(&self.scenario, &self.state, cause, error))
            .collect();
        for (cause, error) in &waiting {
            problems.push(advice::of_error(&self.scenario, &self.state, cause, error));
        }
        if !is_early && !self.written.is_empty() {
            problems.extend(self.not_ready(now, world.clock.skipped()));
        }
        problems
    }

    /// Returns whether a request has timed out, and the program should have had a response since.
    fn is_lasting_timeout(
        &self,
        cause: &ErrorCause,
        error: &controlplane::ProgramError,
        now: Duration,
    ) -> bool {
        let ErrorCause::Unanswered { host, .. } = cause else { return false };

        // The address of a deleted pod can never respond, and its replacement has another one.
        let has_moved_on = self.released_addresses.contains(host) && error.last + 2 * GRACE < now;
        error.first + GRACE <= now && !has_moved_on
    }

    /// Returns a problem for each custom resource of this run whose status says that it does not work.
    fn not_ready(&self, now: Duration, skipped: Duration) -> Vec<Problem> {
        let view = View::new(self.state.clone(), self.epoch + now + skipped);
        let mut parameters = rules::Parameters::default();
        parameters.set("operator-health.grace", "0s").expect("the check has this parameter");
        let check = rules::find("operator-health").expect("the check exists");
        let findings = check.run(&view, None, &parameters).findings;
        let customs = view.resources().filter(|resource| resource.group.contains('.'));
        let objects = customs.flat_map(|resource| view.list(resource)).filter(|it| !it.is_deleting());
        let problem = |object: &Value| {
            let since = *self.written.get(object.uid())?;
            let finding = findings.iter().find(|it| {
                let about = &it.object;
                (&*about.kind, &*about.namespace, &*about.name)
                    == (object.kind(), object.namespace(), object.name())
                    && it.code != rules::codes::CUSTOM_RESOURCES_NOT_CHECKED.as_str()
                    // Without a grace period, this is any object that the controller is about to reconcile.
                    && it.code != rules::codes::CUSTOM_RESOURCE_NOT_RECONCILED.as_str()
            });
            let reason = finding.map(|it| it.title.clone()).or_else(|| rules::unfinished_state(object))?;
            Some(advice::of_resource(&self.scenario, &self.state, object, &reason, (since, now)))
        };
        objects.filter_map(problem).collect()
    }
}

impl Scenario {
    /// Returns whether `acceptedProblems` allows a custom resource not to be ready.
    pub fn accepts_not_ready(&self, object: &Value) -> bool {
        is_listed(&advice::not_ready_key(object), &self.accepted_problems)
    }
}

/// Returns whether an event is about a custom resource.
pub fn is_custom(state: &Snapshot, event: &Event) -> bool {
    const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";
    event.resource.group.contains('.') && state.get(CRDS, "", &event.resource.to_string()).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Times are in seconds: the first and the last error, the last writes of others and of the program, and the end.
    fn check(count: u64, interval: f64, times: [f64; 5]) -> bool {
        let [first, last, by_others, by_programs, now] = times.map(Duration::from_secs_f64);
        let process = "operator".into();
        let detail = String::new();
        let interval = Duration::from_secs_f64(interval);
        let error = ProgramError { process, detail, count, first, last, interval, after_guess: None };
        Changes { by_steps: Duration::ZERO, by_programs, by_others }.is_ongoing(&error, now)
    }

    #[test]
    fn an_error_counts_if_it_outlasts_the_changes_of_the_cluster() {
        assert!(check(12, 10.0, [48.0, 68.0, 48.0, 48.1, 70.0]), "a backoff in a short run");
        assert!(check(20, 4.0, [20.0, 48.1, 48.0, 20.5, 70.0]), "a backoff that is longer than the run");
        assert!(check(9, 30.0, [20.0, 260.0, 48.0, 275.0, 280.0]), "a program that also writes all the time");
    }

    #[test]
    fn an_error_that_has_stopped_does_not_count() {
        assert!(!check(20, 4.0, [20.0, 47.9, 48.0, 48.1, 70.0]), "until the pod was ready");
        assert!(!check(13, 10.0, [20.0, 40.0, 48.0, 20.5, 70.0]), "a success that needed no write");
        assert!(!check(9, 1.3, [48.0, 50.6, 48.0, 48.0, 70.0]), "no retry is due");
        assert!(!check(13, 10.0, [20.0, 40.0, 20.0, 60.0, 65.0]), "the last retry wrote the status");
        assert!(!check(2, 30.0, [20.0, 50.0, 20.0, 20.0, 70.0]), "only twice");
    }
}
