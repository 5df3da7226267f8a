//! Validation of Job status.

use super::policies::count_indexes;
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::{go_format, rules};
use object::Value;

const STATUS: PathRef<'static> = PathRef::root("status");

fn is_so(object: &Value, kind: &str) -> bool {
    let conditions = object["status"]["conditions"].items();
    conditions.iter().any(|condition| condition["type"] == kind && condition["status"] == "True")
}

/// Validates a new status.
///
/// Upstream: `ValidateJobStatusUpdate`, with the options that its strategy sets for what changed.
pub fn validate(new: &Value, old: &Value, errors: &mut ErrorList) {
    let status = &new["status"];
    rules::none_negative(status, &["active", "succeeded", "failed", "ready", "terminating"], &STATUS, errors);
    let now = |kind: &str| is_so(new, kind);
    let complete = now("Complete");
    let failed = now("Failed");
    let target = now("FailureTarget");
    let met = now("SuccessCriteriaMet");
    let finished = complete || failed;
    let indexed = new["spec"]["completionMode"] == "Indexed";
    let conditions = |is_wrong: bool, fault: &str, errors: &mut ErrorList| {
        if is_wrong {
            errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), fault));
        }
    };
    conditions(complete && failed, "cannot set Complete=True and Failed=true conditions", errors);
    conditions(complete && target, "cannot set Complete=True and FailureTarget=true conditions", errors);
    let start = &status["startTime"];
    let end = &status["completionTime"];
    if !end.is_null() && !complete {
        let fault = "cannot set completionTime when there is no Complete=True condition";
        STATUS.field("completionTime").invalid(errors, end, fault);
    }
    if end.is_null() && complete {
        STATUS.field("completionTime").required(errors, "completionTime is required for Complete jobs");
    }
    if !start.is_null() && !end.is_null() && end.str() < start.str() {
        STATUS.field("completionTime").invalid(errors, end, "must be equal to or after `startTime`");
    }
    let fault = "cannot set Failed=True condition without the FailureTarget=true condition";
    conditions(failed && !target, fault, errors);
    let fault = "cannot set Complete=True condition without the SuccessCriteriaMet=true condition";
    conditions(complete && !met, fault, errors);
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
        let fault = "terminating>0 is invalid for finished job";
        STATUS.field("terminating").invalid(errors, &status["terminating"], fault);
    }
    if status["ready"].int() > active {
        let fault = "cannot set more ready pods than active";
        STATUS.field("ready").invalid(errors, status["ready"].int(), fault);
    }
    conditions(met && failed, "cannot set SuccessCriteriaMet=True and Failed=true conditions", errors);
    conditions(met && target, "cannot set SuccessCriteriaMet=True and FailureTarget=true conditions", errors);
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
        if let Err(fault) = count_indexes(found.str(), spec["completions"].int()) {
            at.invalid(errors, found.str(), &format!("error parsing {field}: {fault}"));
        }
    }
    let found = status["completedIndexes"].str();
    if !found.is_empty() && !indexed {
        let fault = "cannot set non-empty completedIndexes when non-indexed completion mode";
        STATUS.field("completedIndexes").invalid(errors, found, fault);
    }
    if spec["backoffLimitPerIndex"].is_null() && !status["failedIndexes"].is_null() {
        let fault = "cannot set non-null failedIndexes when backoffLimitPerIndex is null";
        STATUS.field("failedIndexes").invalid(errors, status["failedIndexes"].str(), fault);
    }
}

/// Checks that a finished Job stays finished and that counters do not decrease.
fn change(new: &Value, old: &Value, errors: &mut ErrorList) {
    let now = &new["status"];
    let before = &old["status"];
    for kind in ["Failed", "Complete", "FailureTarget"] {
        if is_so(old, kind) && !is_so(new, kind) {
            let fault = format!("cannot disable the terminal {kind}=True condition");
            errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), &fault));
        }
    }
    // An elastic indexed Job, whose completions equal its parallelism, can be scaled down.
    let is_elastic = new["spec"]["completionMode"] == "Indexed"
        && new["spec"]["completions"] == new["spec"]["parallelism"];
    for field in ["failed", "succeeded"] {
        if now[field].int() < before[field].int() && !(field == "succeeded" && is_elastic) {
            let fault = format!("cannot decrease the {field} counter");
            STATUS.field(field).invalid(errors, now[field].int(), &fault);
        }
    }
    let end = "completionTime";
    let start = "startTime";
    if !now[end].is_null() && !before[end].is_null() && now[end] != before[end] {
        STATUS.field(end).invalid(errors, &now[end], rules::IMMUTABLE);
    }
    let resumes = is_so(old, "Suspended") && !is_so(new, "Suspended");
    let is_free = new["spec"]["suspend"].bool() || resumes;
    if !before[start].is_null() && now[start] != before[start] && !is_free {
        let fault = "field is immutable for unsuspended job once set";
        STATUS.field(start).invalid(errors, &now[start], fault);
    }
    if is_so(old, "SuccessCriteriaMet") && !is_so(new, "SuccessCriteriaMet") {
        let fault = "cannot disable the SuccessCriteriaMet=True condition";
        errors.push(FieldError::invalid_omitted(&STATUS.field("conditions"), fault));
    }
}
