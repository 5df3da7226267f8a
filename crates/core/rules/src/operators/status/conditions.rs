//! Reads the conditions of a status by their polarity, their reasons and their order in time.

use object::{ObjectExt, Value};
use report::{Code, Evidence, Outcome};

use super::{Path, Problem, READINESS, Reader, changed, message_in, truth, truth_text, with_message};
use crate::age::{Age, created_at};
use crate::codes;
use crate::condition;
use crate::format::cause;
use crate::words::{
    CHANGING, FINISHED, STOPPED, Tone, WORKING, condition_tone, ends_with, has_word, is_about_whole, is_in,
    tone, words,
};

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
/// The last words of reasons for which a condition may be False: `NotNeeded`, `ScaledToZero`, `AwaitingApproval`.
const HARMLESS: &[&str] = &[
    "applicable",
    "approval",
    "consumer",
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

/// Words of a reason for a stop that no user asked for: `StoppedUnexpectedly`, `AccountSuspended`.
const INVOLUNTARY: &[&str] =
    &["abnormally", "account", "billing", "license", "subscription", "unexpected", "unexpectedly"];

/// What a condition such as `UpdateAvailable` offers. Nothing is wrong if there is none.
const OFFERS: &[&str] = &["update", "updates", "upgrade", "upgrades"];
/// Conditions that end an earlier error when they become True.
const RECOVERIES: &[&str] = &["reconciled", "succeeded", "success", "successful"];
/// After a negation, the last words of reasons which say that an optional part is not wanted: `NotEnabled`.
const OPTIONAL: &[&str] = &["configured", "defined", "enabled", "required", "specified", "used"];

/// Returns whether a condition describes an earlier generation of the spec.
pub(in crate::operators) fn is_outdated(object: &Value, condition: &Value) -> bool {
    condition["observedGeneration"].as_i64().is_some_and(|seen| 0 < seen && seen < object.generation())
}

impl Reader<'_> {
    /// Reads a list of conditions, or a map from their types to conditions.
    pub(super) fn conditions(&mut self, conditions: &Value, path: Path<'_>, is_of_whole: bool) {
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
        self.clock.is_some() && is_outdated(self.object, condition)
    }

    /// Returns whether the whole object has recovered since a condition changed. Many operators never clear an error.
    fn has_recovered(&self, condition: &Value) -> bool {
        let is_recovery = |other: &&Value| {
            let is_about = |heads| is_about_whole(other["type"].str(), heads, self.object.kind());
            let is_good = is_about(RECOVERIES) || self.is_working && is_about(WORKING);
            is_good && truth(&other["status"]) == Some(true) && tone(other["reason"].str()) == Tone::Neutral
        };
        let mut recoveries = self.object.conditions().iter().filter(is_recovery).chain(self.ready);

        changed(condition).is_some() && recoveries.any(|recovery| changed(recovery) > changed(condition))
    }

    /// Returns whether a reason, or the rest of the status, says that a condition is False on purpose.
    fn is_harmless(&self, name: &str, reason: &str) -> bool {
        let status = &self.object["status"];
        let wants_no_pods =
            ["replicas", "unavailableReplicas"].iter().all(|field| status[*field].as_i64() == Some(0));
        let last = words(reason).last().unwrap_or_default();
        let is_negated = has_word(reason, &["no", "not"]);

        self.is_finished
            || ends_with(name, &["available"]) && has_word(name, OFFERS)
            || wants_no_pods && name == "Available" && reason.is_empty()
            || ends_with(reason, FINISHED)
            || !is_negated && has_word(reason, STOPPED) && !has_word(reason, INVOLUNTARY)
            || is_in(last, HARMLESS)
            || is_negated && is_in(last, OPTIONAL) && !is_in(name, READINESS) && !is_in(name, REQUIRED)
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
            // Degraded outlives a recovery by design.
            let is_past = self.has_recovered(condition) && !has_word(name, &["degraded"]);
            let is_advice =
                condition["severity"] == "Info" || self.ready.is_some() && of_type == Tone::Doubtful;
            let outcome =
                if of_type == Tone::Failed && !self.is_finished { Outcome::Fail } else { Outcome::Warn };
            return (status == Some(true) && !is_past && !is_advice)
                .then_some((codes::CUSTOM_RESOURCE_FAILED, outcome));
        }

        // Some operators write a word such as `Failed` in place of `False`.
        let of_reason = tone(reason).max(tone(condition["status"].str()));
        let is_mild = is_in(condition["severity"].str(), &["info", "warning"]);
        let is_changing = of_reason != Tone::Failed && has_word(reason, CHANGING);
        let is_step = [READINESS, REQUIRED, STEPS].iter().any(|table| ends_with(name, table));

        match status {
            Some(true) => (of_reason == Tone::Failed && !self.is_working && !is_step)
                .then_some((codes::CUSTOM_RESOURCE_FAILED, Outcome::Warn)),
            _ if condition["status"].is_null()
                || of_reason != Tone::Failed && self.is_harmless(name, reason) =>
            {
                None
            }
            // The operator has not evaluated this condition, but says that the object works.
            None if self.ready.is_some() && of_reason == Tone::Neutral => None,
            _ if is_in(name, READINESS) || is_in(name, REQUIRED) => {
                let is_plain = (status.is_some() || of_reason == Tone::Failed) && !is_mild && !is_changing;
                Some((codes::CUSTOM_RESOURCE_NOT_READY, if is_plain { Outcome::Fail } else { Outcome::Warn }))
            }
            _ if self.is_working && (condition["severity"] == "Info" || of_reason != Tone::Failed) => None,
            // A rollout that has timed out stays so while the old pods are available.
            _ if name != "Progressing" && self.has_recovered(condition) => None,
            _ if of_reason != Tone::Neutral || condition["severity"] == "Error" => {
                Some((codes::CUSTOM_RESOURCE_FAILED, Outcome::Warn))
            }
            Some(false) if is_step && !is_changing => Some((codes::CUSTOM_RESOURCE_NOT_READY, Outcome::Warn)),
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
        let state = match self.clock {
            Some((view, _)) => format!("has been {status} {}", Age::of(view, since).lasted()),
            None => format!("is {status}"),
        };
        let fact = format!("condition {}{place} {state}", cause(name));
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
}
