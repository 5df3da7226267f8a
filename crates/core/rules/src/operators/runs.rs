//! Custom resources that run once, such as pipeline runs, workflows and backups.
//!
//! A failed run stays in the cluster and never recovers, so only a recent and last run is a problem.

use std::collections::BTreeMap;
use std::time::Duration;

use object::{GroupResource, ObjectExt, Time, Value};
use view::View;

use super::status::Problem;
use crate::age::created_at;
use crate::words::{ends_with, has_word, is_in, words};

/// How long a failed run is reported.
pub(super) const WINDOW: Duration = Duration::from_hours(24);

/// Fields of the status that say when a run ended.
const END_TIMES: &[&str] = &[
    "completedAt",
    "completionTime",
    "completionTimestamp",
    "endTime",
    "finishTime",
    "finishedAt",
    "stoppedAt",
];
/// The last words of kinds that run once.
const KINDS: &[&str] =
    &["backup", "build", "execution", "job", "restore", "run", "snapshot", "task", "workflow"];
/// Words of kinds that start runs.
const SCHEDULERS: &[&str] = &["cron", "periodic", "recurring", "scaled", "schedule", "scheduled"];

/// Words in the names of fields that record the outcome of an operation.
const FAILURE: &[&str] = &["error", "errors", "failed", "failure"];
const SUCCESS: &[&str] = &["succeeded", "success", "successful"];
const SUFFIXES: &[&str] = &["at", "message", "time", "timestamp"];

/// Returns whether an object with a problem is a run.
pub(super) fn is_run(object: &Value, problem: &Problem) -> bool {
    (has_ended(object) || has_run_kind(object) && !problem.is_readiness) && !is_scheduler(object)
}

pub(super) fn has_ended(object: &Value) -> bool {
    END_TIMES.iter().any(|field| object["status"][*field].as_time().is_some())
}

pub(super) fn has_run_kind(object: &Value) -> bool {
    ends_with(object.kind(), KINDS) && !is_scheduler(object)
}

fn is_scheduler(object: &Value) -> bool {
    has_word(object.kind(), SCHEDULERS) || !object["spec"]["schedule"].is_null()
}

/// Returns the last time that a run's status mentions.
pub(super) fn last_change(run: &Value) -> Option<Time> {
    let fields = run["status"].entries().map(|(_, value)| value);
    let conditions = run.conditions().iter().map(|condition| &condition["lastTransitionTime"]);
    fields.chain(conditions).filter_map(Value::as_time).chain(created_at(run)).max()
}

/// Returns the name that repeated runs share: the prefix of their generated names, or else the name of their schedule.
pub(super) fn series(run: &Value) -> &str {
    let prefix = run["metadata"]["generateName"].as_str().filter(|prefix| !prefix.is_empty());
    let scheduler =
        || run.controller_of().filter(|owner| has_word(owner.kind, SCHEDULERS)).map(|owner| owner.name);
    prefix.or_else(scheduler).unwrap_or(run.name())
}

/// Returns the last run for each namespace and series.
pub(super) fn last_runs<'a>(
    view: &'a View,
    resource: &GroupResource,
) -> BTreeMap<(&'a str, &'a str), &'a Value> {
    let mut last: BTreeMap<(&str, &str), &Value> = BTreeMap::new();
    for run in view.list(resource) {
        let known = last.entry((run.namespace(), series(run))).or_insert(run);
        if created_at(run) >= created_at(known) {
            *known = run;
        }
    }
    last
}

/// Returns whether a status records a success after the error in a field such as `lastSyncError`.
pub(super) fn is_past_error(status: &Value, field: &str) -> bool {
    // `currentRevision` is the last one that was deployed successfully (`NodeStatus` in openshift/api, operator/v1).
    if field == "lastFailedRevisionErrors" {
        return (1..=status["currentRevision"].int()).contains(&status["lastFailedRevision"].int());
    }

    let time_of = |outcome: &[&str]| {
        let is_match = |key: &str| has_word(key, outcome) && operation(key).eq(operation(field));
        status.entries().filter(|(key, _)| is_match(key.as_str())).find_map(|(_, value)| value.as_time())
    };

    time_of(FAILURE).is_some_and(|failed| time_of(SUCCESS) > Some(failed))
}

/// Returns the words that `lastSyncError` and `lastSuccessfulSyncTime` have in common.
fn operation(field: &str) -> impl Iterator<Item = &str> {
    words(field).filter(|word| ![FAILURE, SUCCESS, SUFFIXES].iter().any(|table| is_in(word, table)))
}

/// Returns whether another StorageVersionMigration has migrated the same resource since this one was created. The
/// API version through which it read the objects makes no difference.
pub(super) fn is_superseded_migration(view: &View, resource: &GroupResource, failed: &Value) -> bool {
    let supersedes = |other: &Value| {
        let is_same = |field: &str| other["spec"]["resource"][field] == failed["spec"]["resource"][field];
        let success = other.condition("Succeeded");
        let is_later = success["lastUpdateTime"].as_time() > created_at(failed);

        is_same("group") && is_same("resource") && success["status"] == "True" && is_later
    };

    failed.kind() == "StorageVersionMigration" && view.list(resource).any(supersedes)
}
