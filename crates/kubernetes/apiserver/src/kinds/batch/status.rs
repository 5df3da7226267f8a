//! Validation of Job status.

use super::policies::count_indexes;
use crate::field_error::FieldError;
use crate::kinds::has_condition;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::{go_format, rules};
use object::Value;

const STATUS: PathRef<'static> = PathRef::root("status");

/// Validates a new status.
///
/// Upstream: `ValidateJobStatusUpdate`, with the options that its strategy sets for what changed.
pub fn validate(new: &Value, old: &Value, errors: &mut ErrorList) {
    let status = &new["status"];
    rules::none_negative(status, &["active", "succeeded", "failed", "ready", "terminating"], &STATUS, errors);

    let now = |kind: &str| has_condition(new, kind);
    let complete = now("Complete");
    let failed = now("Failed");
    let failure_target = now("FailureTarget");
    let criteria_met = now("SuccessCriteriaMet");
    let finished = complete || failed;
    let indexed = new["spec"]["completionMode"] == "Indexed";

    let conditions = |is_wrong: bool, detail: &str, errors: &mut ErrorList| {
        if is_wrong {
            errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), detail));
        }
    };
    conditions(complete && failed, "cannot set Complete=True and Failed=true conditions", errors);
    conditions(
        complete && failure_target,
        "cannot set Complete=True and FailureTarget=true conditions",
        errors,
    );

    let start = &status["startTime"];
    let end = &status["completionTime"];
    if !end.is_null() && !complete {
        let detail = "cannot set completionTime when there is no Complete=True condition";
        STATUS.field("completionTime").invalid(errors, end, detail);
    }
    if end.is_null() && complete {
        STATUS.field("completionTime").required(errors, "completionTime is required for Complete jobs");
    }
    // Normalized RFC 3339 timestamps sort as strings.
    if !start.is_null() && !end.is_null() && end.str() < start.str() {
        STATUS.field("completionTime").invalid(errors, end, "must be equal to or after `startTime`");
    }

    let detail = "cannot set Failed=True condition without the FailureTarget=true condition";
    conditions(failed && !failure_target, detail, errors);
    let detail = "cannot set Complete=True condition without the SuccessCriteriaMet=true condition";
    conditions(complete && !criteria_met, detail, errors);

    let active = status["active"].int();
    if active > 0 && finished {
        STATUS.field("active").invalid(errors, active, "active>0 is invalid for finished job");
    }
    let never_began = new["spec"]["suspend"].bool() && new["spec"]["completions"] == 0;
    if start.is_null() && finished && !never_began {
        STATUS.field("startTime").required(errors, "startTime is required for finished job");
    }

    let uncounted = &status["uncountedTerminatedPods"];
    if finished && ["failed", "succeeded"].iter().any(|list| !uncounted[*list].is_empty()) {
        let shown = go_format::shown("batch.UncountedTerminatedPods", uncounted);
        let at = STATUS.field("uncountedTerminatedPods");
        errors.push(FieldError::invalid_shown(&at, &shown, "must be empty for finished job"));
    }

    indexes(new, old, indexed, errors);
    if status["terminating"].int() > 0 && finished {
        let detail = "terminating>0 is invalid for finished job";
        STATUS.field("terminating").invalid(errors, &status["terminating"], detail);
    }
    if status["ready"].int() > active {
        let detail = "cannot set more ready pods than active";
        STATUS.field("ready").invalid(errors, status["ready"].int(), detail);
    }

    conditions(
        criteria_met && failed,
        "cannot set SuccessCriteriaMet=True and Failed=true conditions",
        errors,
    );
    conditions(
        criteria_met && failure_target,
        "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions",
        errors,
    );

    change(new, old, errors);
}

fn indexes(new: &Value, old: &Value, indexed: bool, errors: &mut ErrorList) {
    let status = &new["status"];
    let spec = &new["spec"];
    for field in ["completedIndexes", "failedIndexes"] {
        let found = &status[field];
        let at = STATUS.field(field);
        if spec["completions"].is_null() || found.is_null() || *found == old["status"][field] {
            continue;
        }
        if let Err(detail) = count_indexes(found.str(), spec["completions"].int()) {
            at.invalid(errors, found.str(), &format!("error parsing {field}: {detail}"));
        }
    }
    let found = status["completedIndexes"].str();
    if !found.is_empty() && !indexed {
        let detail = "cannot set non-empty completedIndexes when non-indexed completion mode";
        STATUS.field("completedIndexes").invalid(errors, found, detail);
    }
    if spec["backoffLimitPerIndex"].is_null() && !status["failedIndexes"].is_null() {
        let detail = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
        STATUS.field("failedIndexes").invalid(errors, status["failedIndexes"].str(), detail);
    }
}

/// Checks that a finished Job stays finished and that counters do not decrease.
fn change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["status"];
    let before = &old["status"];
    for kind in ["Failed", "Complete", "FailureTarget"] {
        if has_condition(old, kind) && !has_condition(new, kind) {
            let detail = format!("cannot disable the terminal {kind}=True condition");
            errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), &detail));
        }
    }
    // An elastic indexed Job, whose completions equal its parallelism, can be scaled down.
    let is_elastic = new["spec"]["completionMode"] == "Indexed"
        && new["spec"]["completions"] == new["spec"]["parallelism"];
    for field in ["failed", "succeeded"] {
        if now[field].int() < before[field].int() && !(field == "succeeded" && is_elastic) {
            let detail = format!("cannot decrease the {field} counter");
            STATUS.field(field).invalid(errors, now[field].int(), &detail);
        }
    }
    let end = "completionTime";
    let start = "startTime";
    if !now[end].is_null() && !before[end].is_null() && now[end] != before[end] {
        STATUS.field(end).invalid(errors, &now[end], rules::IMMUTABLE);
    }
    let resumes = has_condition(old, "Suspended") && !has_condition(new, "Suspended");
    let is_free = new["spec"]["suspend"].bool() || resumes;
    if !before[start].is_null() && now[start] != before[start] && !is_free {
        let detail = "field is immutable for unsuspended job once set";
        STATUS.field(start).invalid(errors, &now[start], detail);
    }
    if has_condition(old, "SuccessCriteriaMet") && !has_condition(new, "SuccessCriteriaMet") {
        let detail = "cannot disable the SuccessCriteriaMet=True condition";
        errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), detail));
    }
}
