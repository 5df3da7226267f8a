//! Reads the status of a custom resource by convention, with no knowledge of its kind.

use std::time::Duration;

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, Outcome};
use view::View;

use super::words::{
    CHANGING, FINISHED, STOPPED, Tone, WORKING, condition_tone, ends_with, has_word, is_in, tone, words,
};
use super::{is_paused, runs};
use crate::age::{Age, created_at};
use crate::condition;
use crate::format::cause;

/// Conditions that say whether the whole object works.
const READINESS: &[&str] = &["available", "healthy", "ready"];
/// Other conditions that must be True.
const REQUIRED: &[&str] =
    &["accepted", "admitted", "established", "programmed", "reconciled", "synced", "valid"];
/// With those above, the last words of conditions about one step or part, such as `DatabaseProvisioned`.
const STEPS: &[&str] = &[
    "applied",
    "bound",
    "configured",
    "connected",
    "deployed",
    "initialized",
    "installed",
    "provisioned",
    "reachable",
    "refs",
    "succeeded",
    "success",
    "successful",
    "validated",
];
/// The last words of reasons for which a condition may be False: `NotRequired`, `ScaledToZero`.
const HARMLESS: &[&str] = &[
    "applicable",
    "idle",
    "inactive",
    "needed",
    "requested",
    "skipped",
    "standby",
    "unmanaged",
    "unused",
    "zero",
];

/// The last words of fields that hold a state.
const STATES: &[&str] = &["health", "outcome", "phase", "result", "state", "status"];
/// Boolean fields that must be true.
const FLAGS: &[&str] = &[
    "available",
    "healthy",
    "isHealthy",
    "isReady",
    "pass",
    "passed",
    "ready",
    "readyToUse",
    "succeeded",
    "success",
    "synced",
    "valid",
];
/// The flags that give the result of a run.
const VERDICTS: &[&str] = &["pass", "passed", "succeeded", "success"];
const ERRORS: &[&str] = &["err", "error", "errors", "failure"];
/// Fields with the operator's explanation, the best one first.
const MESSAGES: &[&str] = &[
    "failureMessage",
    "errorMessage",
    "errorDescription",
    "error",
    "message",
    "msg",
    "statusMessage",
    "reason",
    "failureReason",
    "description",
    "details",
];
/// Fields with the number of ready replicas, each with the field for the desired number.
const REPLICAS: &[(&str, &str)] = &[
    ("readyReplicas", "replicas"),
    ("availableReplicas", "replicas"),
    ("numberReady", "desiredNumberScheduled"),
];

/// Words in the names of fields that hold the past, the desired state or data about other objects.
const NOT_CURRENT: &[&str] = &[
    "attempts",
    "deprecated",
    "desired",
    "events",
    "expected",
    "history",
    "log",
    "logs",
    "old",
    "prev",
    "previous",
    "report",
    "results",
    "retries",
    "spec",
    "template",
    "violations",
];
/// States and conditions are read down to `status.a.b.state`. A list index counts as a level.
const DEPTH_MAX: usize = 3;

/// What the conventions make of a status.
#[derive(Default)]
pub(super) struct Reading {
    /// Whether the status has anything that the conventions know.
    pub(super) is_understood: bool,
    /// The strongest sign of a problem that has outlasted the grace period.
    pub(super) problem: Option<Problem>,
}

pub(super) struct Problem {
    pub(super) code: Code,
    pub(super) outcome: Outcome,
    pub(super) title: String,
    pub(super) evidence: Evidence,
    /// Whether a condition such as `Ready` shows the problem.
    pub(super) is_readiness: bool,
    /// The operator's explanation; empty if there is none.
    pub(super) message: String,
}

impl Problem {
    fn strength(&self) -> (Outcome, bool, bool) {
        (self.outcome, !self.message.is_empty(), self.is_readiness)
    }
}

/// The place of a value in an object. It becomes text only for a problem.
#[derive(Clone, Copy)]
enum Path<'p> {
    Status,
    Field(&'p Path<'p>, &'p str),
    Item(&'p Path<'p>, usize),
}

impl Path<'_> {
    fn pointer(self) -> String {
        match self {
            Self::Status => "/status".to_owned(),
            Self::Field(parent, key) => {
                format!("{}/{}", parent.pointer(), key.replace('~', "~0").replace('/', "~1"))
            }
            Self::Item(parent, at) => format!("{}/{at}", parent.pointer()),
        }
    }

    fn dotted(self) -> String {
        match self {
            Self::Status => "status".to_owned(),
            Self::Field(parent, key) => format!("{}.{key}", parent.dotted()),
            Self::Item(parent, at) => format!("{}[{at}]", parent.dotted()),
        }
    }
}

struct Reader<'a> {
    view: &'a View,
    grace: Duration,
    object: &'a Value,
    /// A condition such as `Ready` that is True. Every other sign is then a warning at most.
    ready: Option<&'a Value>,
    /// Whether the object is a run that has ended well.
    is_finished: bool,
    /// Whether the summary of the status is good, so that its details are not read.
    is_working: bool,
    reading: Reading,
}

/// Reads an object's status. It does not allocate unless there is a problem.
pub(super) fn read(view: &View, object: &Value, grace: Duration) -> Reading {
    let status = &object["status"];
    let holding = |types: &[&str]| {
        object.conditions().iter().find(|condition| {
            is_in(condition["type"].str(), types) && truth(&condition["status"]) == Some(true)
        })
    };
    let is_in_state = |states| STATES.iter().any(|field| is_in(status[*field].str(), states));
    let ready = holding(READINESS);
    let is_finished = is_in_state(FINISHED) || holding(&["complete", "completed", "succeeded"]).is_some();
    let is_working = ready.is_some() || is_finished || is_in_state(WORKING) || status["ready"].bool();
    let mut reader =
        Reader { view, grace, object, ready, is_finished, is_working, reading: Reading::default() };
    if status.as_str().is_some() {
        reader.state(status, &Value::Null, Path::Status, true);
    }
    reader.fields(status, Path::Status, 0);
    if !reader.reading.is_understood {
        reader.replicas(status);
    }
    reader.reading
}

/// Describes a state such as `status.phase is Pending`. The checks do not report it, because a snapshot does not show
/// how long it has lasted.
pub fn unfinished_state(object: &Value) -> Option<String> {
    let is_ready = |it: &Value| is_in(it["type"].str(), READINESS) && truth(&it["status"]) == Some(true);
    if is_paused(object) || object.conditions().iter().any(is_ready) {
        return None;
    }
    let mut states = object["status"].entries().filter(|(key, _)| ends_with(key.as_str(), STATES));
    let (key, state) = states.find(|(key, state)| {
        let is_over = [WORKING, FINISHED, STOPPED].iter().any(|table| has_word(state.str(), table));
        has_word(state.str(), CHANGING) && !is_over && !has_word(key.as_str(), NOT_CURRENT)
    })?;
    Some(format!("status.{} is {}", key.as_str(), cause(state.str())))
}

/// Reads `true`, `"True"` and `"true"`.
fn truth(value: &Value) -> Option<bool> {
    value
        .as_bool()
        .or_else(|| [true, false].into_iter().find(|flag| is_in(value.str(), &[truth_text(*flag)])))
}

fn truth_text(flag: bool) -> &'static str {
    if flag { "True" } else { "False" }
}

/// Returns the text of a string, of a map with a message, or of the first item of a list.
fn text_of(value: &Value) -> &str {
    let value = value.items().first().unwrap_or(value);
    let text = value.as_str().unwrap_or(value["message"].str()).trim();
    if is_in(text, &["<nil>", "false", "nil", "none", "null"]) { "" } else { text }
}

fn message_in(parent: &Value) -> &str {
    MESSAGES.iter().map(|field| text_of(&parent[*field])).find(|text| !text.is_empty()).unwrap_or_default()
}

fn changed(condition: &Value) -> Option<Time> {
    condition["lastTransitionTime"].as_time()
}

fn with_message(fact: &str, message: &str) -> String {
    if message.is_empty() { fact.to_owned() } else { format!("{fact}: {}", cause(message)) }
}

impl Reader<'_> {
    fn fields(&mut self, parent: &Value, path: Path<'_>, depth: usize) {
        for (key, value) in parent.entries() {
            let key = key.as_str();
            let last = words(key).last().unwrap_or_default();
            let path = Path::Field(&path, key);
            let is_error = || is_in(last, ERRORS) || has_word(key, ERRORS) && is_in(last, MESSAGES);

            if is_in(last, &["conditions"]) {
                self.conditions(value, path, depth == 0 && key == last);
            } else if has_word(key, NOT_CURRENT) && !is_error() {
                // This field does not describe the object as it is now.
            } else if is_in(last, STATES) && value.as_str().is_some() {
                self.state(value, parent, path, depth == 0 && !has_word(key, &["last"]));
            } else if let Some(flag) = truth(value).filter(|_| is_in(key, FLAGS)) {
                self.reading.is_understood = true;
                // A run that has ended is no longer ready, but its verdict still counts.
                let is_outranked = self.ready.is_some() || self.is_finished && !ends_with(key, VERDICTS);
                if !flag && depth == 0 && !is_outranked {
                    let evidence = Evidence::new(path.pointer(), "false").expected("true");
                    let fact = format!("{} is false", path.dotted());
                    self.field_problem(
                        Code::CUSTOM_RESOURCE_NOT_READY,
                        Outcome::Warn,
                        &fact,
                        parent,
                        evidence,
                    );
                }
            } else if depth == 0 && is_in(key, STATES) && value["status"].as_str().is_some() {
                // As in `health: {status: Degraded}`.
                self.state(&value["status"], value, Path::Field(&path, "status"), true);
            } else if self.is_working {
                // Errors and parts of an object that works are often left from earlier attempts.
            } else if is_error() {
                if !runs::is_past_error(parent, key) {
                    self.error(text_of(value), parent, path);
                }
            } else if depth < DEPTH_MAX && !has_word(key, &["last"]) {
                self.fields(value, path, depth + 1);
                for (at, item) in value.items().iter().enumerate().filter(|_| depth + 1 < DEPTH_MAX) {
                    self.fields(item, Path::Item(&path, at), depth + 2);
                }
            }
        }
    }

    /// Reads a field such as `phase`. Only a state of the whole object can be a failure.
    fn state(&mut self, value: &Value, parent: &Value, path: Path<'_>, is_of_whole: bool) {
        let text = value.str();
        let outcome = match tone(text) {
            Tone::Failed if is_of_whole => Outcome::Fail,
            Tone::Neutral => {
                let is_known =
                    [WORKING, FINISHED, CHANGING, STOPPED].iter().any(|known| has_word(text, known));
                self.reading.is_understood |= is_known;
                return;
            }
            _ => Outcome::Warn,
        };
        let fact = format!("{} is {}", path.dotted(), cause(text));
        self.field_problem(
            Code::CUSTOM_RESOURCE_FAILED,
            outcome,
            &fact,
            parent,
            Evidence::new(path.pointer(), cause(text)),
        );
    }

    fn error(&mut self, text: &str, parent: &Value, path: Path<'_>) {
        if !text.is_empty() {
            let evidence = Evidence::new(path.pointer(), cause(text)).expected("absent");
            let title = with_message(&format!("{} is set", path.dotted()), text);
            let code = Code::CUSTOM_RESOURCE_FAILED;
            let outcome = Outcome::Warn;
            self.add(
                changed(parent),
                Problem { code, outcome, title, evidence, is_readiness: false, message: text.to_owned() },
            );
        }
    }

    /// Reads the replica counts. Fewer ready replicas than desired are normal during a rollout, but none are not.
    fn replicas(&mut self, status: &Value) {
        let Some((ready, desired)) = REPLICAS.iter().find(|(ready, _)| status[*ready].as_i64().is_some())
        else {
            return;
        };
        self.reading.is_understood = true;
        let desired = status[*desired].int();
        if status[*ready].int() == 0 && desired > 0 {
            let evidence = Evidence::new(format!("/status/{ready}"), "0").expected(desired.to_string());
            let fact = format!("status.{ready} is 0 of {desired}");
            self.field_problem(Code::CUSTOM_RESOURCE_NOT_READY, Outcome::Warn, &fact, status, evidence);
        }
    }

    fn field_problem(
        &mut self,
        code: Code,
        outcome: Outcome,
        fact: &str,
        parent: &Value,
        evidence: Evidence,
    ) {
        let message = message_in(parent);
        let title = with_message(fact, message);
        // A field has no time of its own. It usually changes together with the Ready condition.
        let ready = self.object.condition("Ready");
        let since = changed(parent).or_else(|| changed(ready));
        self.add(
            since,
            Problem { code, outcome, title, evidence, is_readiness: false, message: message.to_owned() },
        );
    }

    /// Reads a list of conditions, or a map from their types to conditions.
    fn conditions(&mut self, conditions: &Value, path: Path<'_>, is_of_whole: bool) {
        for (name, condition) in conditions.entries() {
            self.condition(name.as_str(), condition, Path::Field(&path, name.as_str()), is_of_whole);
        }
        let all = conditions.items();
        for (at, condition) in all.iter().enumerate() {
            let name = condition["type"].str();
            let is_replaced = || {
                // Some operators append conditions instead of updating them.
                let is_later = |(index, other): (usize, &Value)| {
                    other["type"] == name && (changed(other), index) > (changed(condition), at)
                };
                all.iter().enumerate().any(is_later)
            };
            self.reading.is_understood |=
                truth(&condition["status"]).is_some() && !self.is_outdated(condition);
            if self.judge(name, condition).is_some() && !is_replaced() {
                self.condition(name, condition, Path::Item(&path, at), is_of_whole);
            }
        }
    }

    fn is_outdated(&self, condition: &Value) -> bool {
        condition["observedGeneration"]
            .as_i64()
            .is_some_and(|seen| 0 < seen && seen < self.object.generation())
    }

    /// Returns the code and the severity of a condition that shows a problem.
    fn judge(&self, name: &str, condition: &Value) -> Option<(Code, Outcome)> {
        let status = truth(&condition["status"]);
        let reason = condition["reason"].str();
        if self.is_outdated(condition) || status == Some(true) && is_in(name, READINESS) {
            return None;
        }

        let of_type = condition_tone(name);
        if of_type != Tone::Neutral {
            // An error from before the object became Ready was never cleared. Degraded outlives a recovery by design.
            let is_past = |ready| changed(condition).is_some() && changed(condition) < changed(ready);
            let is_past = self.ready.is_some_and(is_past) && !has_word(name, &["degraded"]);
            let outcome =
                if of_type == Tone::Failed && !self.is_finished { Outcome::Fail } else { Outcome::Warn };
            return (status == Some(true) && !is_past).then_some((Code::CUSTOM_RESOURCE_FAILED, outcome));
        }

        // Some operators write a word such as `Failed` in place of `False`.
        let of_reason = tone(reason).max(tone(condition["status"].str()));
        let is_harmless = || {
            self.is_finished
                || [STOPPED, FINISHED].iter().any(|table| ends_with(reason, table))
                || words(reason).last().is_some_and(|last| is_in(last, HARMLESS))
        };
        let is_mild = is_in(condition["severity"].str(), &["info", "warning"]);
        let is_changing = of_reason != Tone::Failed && has_word(reason, CHANGING);
        let is_step = [READINESS, REQUIRED, STEPS].iter().any(|table| ends_with(name, table));

        match status {
            Some(true) => (of_reason == Tone::Failed && !self.is_working && !is_step)
                .then_some((Code::CUSTOM_RESOURCE_FAILED, Outcome::Warn)),
            _ if condition["status"].is_null() || of_reason != Tone::Failed && is_harmless() => None,
            _ if is_in(name, READINESS) || is_in(name, REQUIRED) => {
                let is_plain = (status.is_some() || of_reason == Tone::Failed) && !is_mild && !is_changing;
                Some((Code::CUSTOM_RESOURCE_NOT_READY, if is_plain { Outcome::Fail } else { Outcome::Warn }))
            }
            _ if self.is_working && (condition["severity"] == "Info" || of_reason != Tone::Failed) => None,
            _ if of_reason != Tone::Neutral || condition["severity"] == "Error" => {
                Some((Code::CUSTOM_RESOURCE_FAILED, Outcome::Warn))
            }
            Some(false) if is_step && !is_changing => Some((Code::CUSTOM_RESOURCE_NOT_READY, Outcome::Warn)),
            _ => None,
        }
    }

    fn condition(&mut self, name: &str, condition: &Value, path: Path<'_>, is_of_whole: bool) {
        self.reading.is_understood |= truth(&condition["status"]).is_some() && !self.is_outdated(condition);
        let Some((code, outcome)) = self.judge(name, condition) else { return };
        let status = truth(&condition["status"]).map(truth_text).or(condition["status"].as_str());
        let status = status.filter(|status| !status.is_empty()).unwrap_or("Unknown");
        let since = changed(condition).or_else(|| created_at(self.object));
        let place = match path {
            Path::Item(list, _) | Path::Field(list, _) if !is_of_whole => format!(" in {}", list.dotted()),
            _ => String::new(),
        };
        let fact = format!(
            "condition {}{place} has been {status} {}",
            cause(name),
            Age::of(self.view, since).lasted()
        );
        let detail = condition::message(condition);
        let evidence = Evidence::new(Path::Field(&path, "status").pointer(), status);
        let problem = Problem {
            code,
            outcome: if is_of_whole { outcome } else { Outcome::Warn },
            title: with_message(
                &fact,
                if detail.is_empty() { message_in(&self.object["status"]) } else { &detail },
            ),
            evidence: evidence.expected(truth_text(status != "True")),
            is_readiness: is_of_whole && is_in(name, READINESS),
            message: condition["message"].str().to_owned(),
        };
        self.add(since, problem);
    }

    /// Keeps a problem if its grace period is over and it is the strongest so far.
    fn add(&mut self, since: Option<Time>, mut problem: Problem) {
        self.reading.is_understood = true;
        if self.ready.is_some() && !problem.is_readiness {
            problem.outcome = Outcome::Warn;
        }
        let since = since.or_else(|| created_at(self.object));
        let is_stronger =
            self.reading.problem.as_ref().is_none_or(|known| problem.strength() > known.strength());
        if is_stronger && !Age::of(self.view, since).is_within(self.grace) {
            self.reading.problem = Some(problem);
        }
    }
}
