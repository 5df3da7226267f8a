//! Compares the status of an object with the `states` of a rule file.
//!
//! The conventions read every part of the status that the file does not list, so that a file cannot hide a problem by
//! leaving it out.

use object::{ObjectExt, Time, Value};
use report::{Evidence, Outcome};
use view::View;

use super::status::{self, Problem, Reading};
use super::{runs, writers};
use crate::age::{Age, created_at};
use crate::codes;
use crate::condition;
use crate::format::cause;
use crate::rule_file::{GraceSettings, Meaning, States, state_text};

/// The current value of a field or condition that a rule file lists.
struct State<'a> {
    name: &'a str,
    value: String,
    pointer: String,
    /// The condition, or the map that has the field.
    holder: &'a Value,
    meaning: Option<Meaning>,
}

pub(super) fn read(view: &View, object: &Value, states: &States, settings: GraceSettings) -> Reading {
    let grace = settings.default;
    let current: Vec<State<'_>> = states.names().filter_map(|name| State::of(object, states, name)).collect();
    let with = |meaning| current.iter().filter(move |state| state.meaning == meaning);
    let understood = |problem| Reading { is_understood: true, problem };

    if with(Some(Meaning::LeftToRules)).next().is_some() {
        return understood(None);
    }

    for state in with(None) {
        let since = state.changed().or_else(|| created_at(object));
        if !Age::of(view, since).is_within(grace) {
            return understood(Some(state.problem(view, "")));
        }
    }

    if let Some(state) = with(Some(Meaning::Transient)).next() {
        let changed = with(Some(Meaning::Transient)).filter_map(State::changed).max();

        // An old object may have entered the state a second ago, so an unknown duration is not a finding.
        let Some(since) = changed.or_else(|| start_of_change(object)) else { return Reading::default() };
        let is_stuck = !Age::of(view, Some(since)).is_within(settings.or_default(states.grace));
        return understood(is_stuck.then(|| state.problem(view, "still ")));
    }

    let is_listed = |pointer: &str| {
        let mut rests = current.iter().filter_map(|state| pointer.strip_prefix(&state.pointer));
        rests.any(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let mut reading = status::read_except(view, object, grace, &is_listed);

    reading.is_understood |=
        !current.is_empty() || states.names().next().is_none() && !object["status"].is_empty();
    if let Some(problem) = &mut reading.problem {
        problem.outcome = Outcome::Warn;
    }
    reading
}

/// Returns a time since which an object has been in its current state, if its status has none.
fn start_of_change(object: &Value) -> Option<Time> {
    if runs::has_run_kind(object) {
        return created_at(object);
    }

    writers::last_write(object).or_else(|| created_at(object).filter(|_| object.generation() <= 1))
}

impl<'a> State<'a> {
    fn of(object: &'a Value, states: &States, name: &'a str) -> Option<Self> {
        let (holder, value, pointer) = if let Some((parents, key)) = field_path(name) {
            let holder = parents.split('.').fold(object, |parent, key| &parent[key]);
            (holder, &holder[key], format!("/{}", name.replace('.', "/")))
        } else {
            let at = object.conditions().iter().rposition(|condition| condition["type"] == name)?;
            let holder = &object.conditions()[at];
            (holder, &holder["status"], format!("/status/conditions/{at}/status"))
        };
        if value.is_null()
            || value.as_str().is_some_and(str::is_empty)
            || field_path(name).is_none() && status::is_outdated(object, holder)
        {
            return None;
        }

        let value = state_text(value).unwrap_or_default();
        let meaning = states.meaning(name, &value);
        (meaning.is_some() || states.is_complete(name)).then_some(Self {
            name,
            value,
            pointer,
            holder,
            meaning,
        })
    }

    fn changed(&self) -> Option<Time> {
        self.holder["lastTransitionTime"].as_time()
    }

    fn problem(&self, view: &View, still: &str) -> Problem {
        let value = cause(&self.value);
        let (fact, message) = if field_path(self.name).is_some() {
            (format!("{} is {still}{value}", self.name), status::message_in(self.holder).to_owned())
        } else {
            let lasted = Age::of(view, self.changed()).lasted();
            (format!("condition {} has been {value} {lasted}", self.name), condition::message(self.holder))
        };

        Problem {
            code: codes::CUSTOM_RESOURCE_NOT_READY,
            outcome: Outcome::Warn,
            title: status::with_message(&fact, &message),
            evidence: Evidence::new(&self.pointer, &value),
            // The object has not ended, so the problem is not one of a past run.
            is_readiness: true,
            message: format!("{} {value} {message}", self.name),
        }
    }
}

/// Splits `status.health.status` at its last dot. Returns `None` for the type of a condition.
fn field_path(name: &str) -> Option<(&str, &str)> {
    name.rsplit_once('.').filter(|_| name.starts_with("status."))
}
