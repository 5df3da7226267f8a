//! The failure, success and pod replacement policies of Jobs.

use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::{go_format, rules};
use object::Value;

const RULES_MAX: usize = 20;
const EXIT_CODES_MAX: usize = 255;
const ACTIONS: [&str; 4] = ["Count", "FailIndex", "FailJob", "Ignore"];

/// Checks all policies of a Job, in upstream's order.
pub fn validate(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let failure = &spec["podFailurePolicy"];
    if !failure.is_null() {
        let at = at.field("podFailurePolicy");
        let at = at.field("rules");
        let rules = failure["rules"].items();
        limited(rules.len(), RULES_MAX, &at, errors);
        for (index, rule) in rules.iter().enumerate() {
            failure_rule(rule, spec, &at.index(index), errors);
        }
    }
    let success = &spec["successPolicy"];
    let success_at = at.field("successPolicy");
    if !success.is_null() && spec["completionMode"] != "Indexed" {
        let shown = go_format::shown("batch.SuccessPolicy", success);
        errors.push(FieldError::invalid_shown(&success_at, &shown, "requires indexed completion mode"));
    } else if !success.is_null() {
        let rules = success["rules"].items();
        let at = success_at.field("rules");
        if rules.is_empty() {
            let detail = "at least one rules must be specified when the successPolicy is specified";
            at.required(errors, detail);
        }
        limited(rules.len(), RULES_MAX, &at, errors);
        for (index, rule) in rules.iter().enumerate() {
            success_rule(rule, spec["completions"].int(), &at.index(index), errors);
        }
    }
    let policies = if failure.is_null() { &["Failed", "TerminatingOrFailed"][..] } else { &["Failed"] };
    rules::any_one_of(&spec["podReplacementPolicy"], policies, &at.field("podReplacementPolicy"), errors);
}

fn limited(count: usize, count_max: usize, at: &PathRef<'_>, errors: &mut ErrorList) {
    if count > count_max {
        errors.push(FieldError::too_many(at, count, count_max));
    }
}

/// Validates a required enum. If it is missing, upstream lists the valid values in Go syntax.
fn listed(found: &Value, supported: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    if found.str().is_empty() {
        let quoted: Vec<String> = supported.iter().map(|text| format!("{text:?}")).collect();
        at.required(errors, &format!("valid values: [{}]", quoted.join(" ")));
    } else {
        rules::one_of(found, supported, at, errors);
    }
}

fn failure_rule(rule: &Value, spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let action = &rule["action"];
    let action_at = at.field("action");
    if *action == "FailIndex" && spec["backoffLimitPerIndex"].is_null() {
        action_at.invalid(errors, action.str(), "requires the backoffLimitPerIndex to be set");
    } else {
        listed(action, &ACTIONS, &action_at, errors);
    }
    let codes = &rule["onExitCodes"];
    let conditions = rule["onPodConditions"].items();
    if !codes.is_null() {
        exit_codes(codes, spec, &at.field("onExitCodes"), errors);
    }
    let conditions_at = at.field("onPodConditions");
    limited(conditions.len(), RULES_MAX, &conditions_at, errors);
    for (index, condition) in conditions.iter().enumerate() {
        let at = conditions_at.index(index);
        rules::qualified(condition["type"].str(), &at.field("type"), errors);
        listed(&condition["status"], &["False", "True", "Unknown"], &at.field("status"), errors);
    }
    let detail = match (codes.is_null(), conditions.is_empty()) {
        (false, false) => "specifying both OnExitCodes and OnPodConditions is not supported",
        (true, true) => "specifying one of OnExitCodes and OnPodConditions is required",
        _ => return,
    };
    errors.push(FieldError::invalid_omitted(at, detail));
}

fn exit_codes(rule: &Value, spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    listed(&rule["operator"], &["In", "NotIn"], &at.field("operator"), errors);
    let name = &rule["containerName"];
    let pod = &spec["template"]["spec"];
    let mut containers = pod["containers"].items().iter().chain(pod["initContainers"].items());
    if !name.is_null() && !containers.any(|container| container["name"] == *name) {
        let detail = "must be one of the container or initContainer names in the pod template";
        at.field("containerName").invalid(errors, name.str(), detail);
    }
    let values = rule["values"].items();
    let at = at.field("values");
    if values.is_empty() {
        at.invalid(errors, &rule["values"], "at least one value is required");
    }
    limited(values.len(), EXIT_CODES_MAX, &at, errors);
    for (index, code) in values.iter().enumerate() {
        if rule["operator"] == "In" && code.int() == 0 {
            at.index(index).invalid(errors, code.int(), "must not be 0 for the In operator");
        }
        if values[..index].contains(code) {
            at.index(index).duplicate(errors, code.int());
        }
    }
    if !values.is_sorted_by_key(Value::int) {
        at.invalid(errors, &rule["values"], "must be ordered");
    }
}

fn success_rule(rule: &Value, completions: i64, at: &PathRef<'_>, errors: &mut ErrorList) {
    let count = &rule["succeededCount"];
    let indexes = &rule["succeededIndexes"];
    if count.is_null() && indexes.is_null() {
        let detail = "at least one of succeededCount or succeededIndexes must be specified";
        at.required(errors, detail);
    }
    let mut total = 0;
    if !indexes.is_null() {
        match count_indexes(indexes.str(), completions) {
            Ok(found) => total = found,
            Err(detail) => {
                let detail = format!("error parsing succeededIndexes: {detail}");
                at.field("succeededIndexes").invalid(errors, indexes.str(), &detail);
            }
        }
    }
    if count.is_null() {
        return;
    }
    let at = at.field("succeededCount");
    rules::not_negative(count, &at, errors);
    if count.int() > completions {
        let detail =
            format!("must be less than or equal to {completions} (the number of specified completions)");
        at.invalid(errors, count.int(), &detail);
    }
    if !indexes.is_null() && count.int() > total {
        let detail = format!(
            "must be less than or equal to {total} (the number of indexes in the specified succeededIndexes field)"
        );
        at.invalid(errors, count.int(), &detail);
    }
}

/// A malformed list of Job completion indexes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum IndexesError {
    #[error(
        "the fragment {interval:?} violates the requirement that an index interval can have at most two parts \
             separated by '-'"
    )]
    TooManyParts { interval: String },
    #[error("cannot convert string to integer for index: {index:?}")]
    NotAnInteger { index: String },
    #[error("too large index: {index:?}")]
    TooLarge { index: String },
    #[error("non-increasing order, previous: {previous}, current: {current}")]
    NotIncreasing { previous: i64, current: i64 },
}

/// Counts the indexes of a text such as `1,3-5`.
pub fn count_indexes(text: &str, completions: i64) -> Result<i64, IndexesError> {
    let mut last = -1;
    let mut total = 0;
    if text.is_empty() {
        return Ok(0);
    }
    for interval in text.split(',') {
        let limits: Vec<&str> = interval.split('-').collect();
        if limits.len() > 2 {
            return Err(IndexesError::TooManyParts { interval: interval.to_owned() });
        }
        let mut ends = [0; 2];
        for (end, limit) in ends.iter_mut().zip(limits.iter().chain(limits.last())) {
            let to_error = |_| IndexesError::NotAnInteger { index: (*limit).to_owned() };
            *end = limit.parse::<i64>().map_err(to_error)?;
            if *end >= completions {
                return Err(IndexesError::TooLarge { index: (*limit).to_owned() });
            }
        }
        let [first, end] = ends;
        if limits.len() == 2 && first >= end {
            return Err(IndexesError::NotIncreasing { previous: first, current: end });
        }
        if last >= first {
            return Err(IndexesError::NotIncreasing { previous: last, current: first });
        }
        total += end - first + 1;
        last = end;
    }
    Ok(total)
}

#[cfg(test)]
mod tests {
    use super::count_indexes;

    #[test]
    fn indexes_are_counted() {
        assert_eq!(count_indexes("0,2-4", 5), Ok(4));
        let error = |text| count_indexes(text, 5).expect_err("invalid indexes").to_string();
        assert_eq!(error("5"), "too large index: \"5\"");
        assert_eq!(error("3-1"), "non-increasing order, previous: 3, current: 1");
        assert!(error("x").starts_with("cannot convert"));
    }
}
