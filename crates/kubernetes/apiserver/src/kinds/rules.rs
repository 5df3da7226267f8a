//! Validation of single values that many kinds share: numbers, names, labels and paths.
//!
//! Upstream: `k8s.io/apimachinery/pkg/util/validation` and the helpers of `pkg/apis/core/validation`.

use super::path::{ErrorList, PathRef};
use crate::field_error::FieldError;
use object::{Value, names};

/// The maximum length of a ConfigMap or Secret key.
const CONFIG_KEY_LENGTH_MAX: usize = 253;
/// The maximum length of a condition's reason.
const REASON_LENGTH_MAX: usize = 1024;
/// The maximum length of a condition's message.
const MESSAGE_LENGTH_MAX: usize = 32 * 1024;
pub const NEGATIVE: &str = "must be greater than or equal to 0";
pub const IMMUTABLE: &str = "field is immutable";

/// Checks that a number, if given, is not negative.
pub fn not_negative(number: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if number.int() < 0 {
        at.invalid(errors, number.int(), NEGATIVE);
    }
}

/// Checks that none of these fields is negative.
pub fn none_negative(object: &Value, fields: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    for field in fields {
        not_negative(&object[*field], &at.field(field), errors);
    }
}

/// Checks that a field was not changed.
pub fn unchanged(new: &Value, old: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if new != old {
        at.invalid(errors, new, IMMUTABLE);
    }
}

/// Validates an enum value.
pub fn one_of(found: &Value, supported: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    if !supported.contains(&found.str()) {
        at.unsupported(errors, found.str(), supported);
    }
}

/// Validates a required enum value.
pub fn given_one_of(found: &Value, supported: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    if found.str().is_empty() {
        at.required(errors, "");
    } else {
        one_of(found, supported, at, errors);
    }
}

/// Validates an optional enum value.
pub fn any_one_of(found: &Value, supported: &[&str], at: &PathRef<'_>, errors: &mut ErrorList) {
    if !found.is_null() {
        one_of(found, supported, at, errors);
    }
}

/// Checks a DNS label.
pub fn label(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, text, names::dns1123_label_errors(text));
}

/// Validates a required DNS label.
pub fn given_label(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if text.is_empty() {
        at.required(errors, "");
    } else {
        label(text, at, errors);
    }
}

/// Checks a DNS subdomain.
pub fn subdomain(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, text, names::dns1123_subdomain_errors(text));
}

/// Validates a required DNS subdomain.
pub fn given_subdomain(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if text.is_empty() {
        at.required(errors, "");
    } else {
        subdomain(text, at, errors);
    }
}

/// Validates an optional DNS subdomain.
pub fn any_subdomain(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !text.is_empty() {
        subdomain(text, at, errors);
    }
}

/// Validates a qualified name, such as a label key.
pub fn qualified(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    at.messages(errors, text, names::qualified_name_errors(text));
}

/// Checks the number of a port.
pub fn port_number(number: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if !(1..=65_535).contains(&number.int()) {
        at.invalid(errors, number.int(), "must be between 1 and 65535, inclusive");
    }
}

/// Checks a port that is given by number or name.
pub fn port(port: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    match port.as_str() {
        Some(name) => at.messages(errors, name, port_name_errors(name)),
        None => port_number(port, at, errors),
    }
}

/// Returns the errors of a port name.
pub fn port_name_errors(name: &str) -> Vec<String> {
    let rules = [
        (name.len() > 15, "must be no more than 15 characters"),
        (
            name.is_empty()
                || !name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-'),
            "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)",
        ),
        (!name.bytes().any(|b| b.is_ascii_lowercase()), "must contain at least one letter (a-z)"),
        (name.contains("--"), "must not contain consecutive hyphens"),
        (name.starts_with('-') || name.ends_with('-'), "must not begin or end with a hyphen"),
    ];
    rules.iter().filter(|(broken, _)| *broken).map(|(_, detail)| (*detail).to_owned()).collect()
}

/// Returns the errors of a ConfigMap or Secret key.
pub fn config_key_errors(key: &str) -> Vec<String> {
    let mut messages = Vec::new();
    if key.len() > CONFIG_KEY_LENGTH_MAX {
        messages.push(format!("must be no more than {CONFIG_KEY_LENGTH_MAX} characters"));
    }
    if key.is_empty() || !key.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._".contains(&b)) {
        messages.push(
            "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or \
             'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
                .to_owned(),
        );
    }
    match key {
        "." | ".." => messages.push(format!("must not be '{key}'")),
        _ if key.starts_with("..") => messages.push("must not start with '..'".to_owned()),
        _ => {}
    }
    messages
}

/// Returns the errors of an environment variable name.
pub fn variable_name_errors(name: &str) -> Vec<String> {
    if name.is_empty() {
        return vec!["environment variable name must be non-empty".to_owned()];
    }
    let good = name.bytes().all(|b| (b' '..=b'~').contains(&b) && b != b'=');
    let detail =
        "a valid environment variable name must consist only of printable ASCII characters other than '='";
    if good { Vec::new() } else { vec![detail.to_owned()] }
}

/// Returns the errors of a name that is used as a URL path segment.
pub fn path_segment_errors(name: &str) -> Vec<String> {
    if matches!(name, "." | "..") {
        return vec![format!("may not be '{name}'")];
    }
    let found = ['/', '%'].into_iter().filter(|letter| name.contains(*letter));
    found.map(|letter| format!("may not contain '{letter}'")).collect()
}

/// Validates a required name that is used as a URL path segment.
pub fn given_segment(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if text.is_empty() {
        at.required(errors, "");
    } else {
        at.messages(errors, text, path_segment_errors(text));
    }
}

/// Validates a domain-prefixed path, such as `acme.io/foo`.
pub fn domain_path(text: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if text.is_empty() {
        return at.required(errors, "");
    }
    let Some((host, path)) = text.split_once('/').filter(|(host, path)| !host.is_empty() && !path.is_empty())
    else {
        return at.invalid(errors, text, "must be a domain-prefixed path (such as \"acme.io/foo\")");
    };
    subdomain(host, at, errors);
    let allowed = |b: u8| b.is_ascii_alphanumeric() || b"/-._~%!$&'()*+,;=:".contains(&b);
    if !path.bytes().all(allowed) {
        let rule = r"Invalid path (regex used for validation is '[A-Za-z0-9/\-._~%!$&'()*+,;=:]+')";
        at.invalid(errors, path, rule);
    }
}

/// Validates labels or a map of the same form.
pub fn labels(labels: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    for (key, text) in labels.entries() {
        qualified(key.as_str(), at, errors);
        at.messages(errors, text.str(), names::label_value_errors(text.str()));
    }
}

/// Returns the errors of an annotation key, whose case does not matter.
pub fn annotation_key_errors(key: &str) -> Vec<String> {
    let errors = names::qualified_name_errors(key);
    if errors.is_empty() { errors } else { names::qualified_name_errors(&key.to_lowercase()) }
}

pub fn selector(selector: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    labels(&selector["matchLabels"], &at.field("matchLabels"), errors);
    let expressions = at.field("matchExpressions");
    for (index, rule) in selector["matchExpressions"].items().iter().enumerate() {
        let at = expressions.index(index);
        let values = at.field("values");
        match rule["operator"].str() {
            "In" | "NotIn" if rule["values"].items().is_empty() => {
                values.required(errors, "must be specified when `operator` is 'In' or 'NotIn'");
            }
            "Exists" | "DoesNotExist" if !rule["values"].items().is_empty() => {
                let detail = "may not be specified when `operator` is 'Exists' or 'DoesNotExist'";
                values.forbidden(errors, detail);
            }
            "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
            other => at.field("operator").invalid(errors, other, "not a valid selector operator"),
        }
        qualified(rule["key"].str(), &at.field("key"), errors);
        for (index, text) in rule["values"].items().iter().enumerate() {
            values.index(index).messages(errors, text.str(), names::label_value_errors(text.str()));
        }
    }
}

/// Returns whether a label selector selects everything.
pub fn selects_all(selector: &Value) -> bool {
    selector["matchLabels"].is_empty() && selector["matchExpressions"].is_empty()
}

/// Checks that a path contains no `..`.
pub fn no_backsteps(path: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if path.split('/').any(|part| part == "..") {
        at.invalid(errors, path, "must not contain '..'");
    }
}

/// Checks that a path is relative and contains no `..`.
pub fn descending_path(path: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    if path.starts_with('/') {
        at.invalid(errors, path, "must be a relative path");
    }
    no_backsteps(path, at, errors);
}

/// Like [`descending_path`], and also rejects names that the kubelet reserves.
pub fn unreserved_path(path: &str, at: &PathRef<'_>, errors: &mut ErrorList) {
    descending_path(path, at, errors);
    if path.starts_with("..") && !path.starts_with("../") {
        at.invalid(errors, path, "must not start with '..'");
    }
}

/// Validates a non-negative integer or a percentage.
pub fn amount_or_percent(amount: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    match amount.as_str() {
        None => not_negative(amount, at, errors),
        Some(text) if percent(text).is_some() => {}
        Some(_) => {
            let detail = "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or \
                          '93%', regex used for validation is '[0-9]+%')";
            at.invalid(errors, amount, detail);
        }
    }
}

/// Checks that a percentage is at most 100%.
pub fn at_most_all(amount: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    if percent(amount.str()).is_some_and(|number| number > 100) {
        at.invalid(errors, amount, "must not be greater than 100%");
    }
}

/// Reads a percentage.
fn percent(text: &str) -> Option<u64> {
    let digits = text.strip_suffix('%')?;
    let good = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
    good.then(|| digits.parse().unwrap_or(u64::MAX))
}

/// Returns the number in an integer or percentage.
pub fn bare_number(amount: &Value) -> i64 {
    match amount.as_str() {
        None => amount.int(),
        Some(text) => match percent(text) {
            Some(number) => i64::try_from(number).unwrap_or(i64::MAX),
            None => text.parse().unwrap_or(0),
        },
    }
}

/// Validates standard `metav1.Condition`s.
///
/// Upstream: `ValidateConditions` of `k8s.io/apimachinery/pkg/apis/meta/v1/validation`.
pub fn conditions(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let list = list.items();
    for (index, condition) in list.iter().enumerate() {
        let at = at.index(index);
        let kind = condition["type"].str();
        if list[..index].iter().any(|other| other["type"].str() == kind) {
            at.field("type").duplicate(errors, kind);
        }
        qualified(kind, &at.field("type"), errors);
        one_of(&condition["status"], &["False", "True", "Unknown"], &at.field("status"), errors);

        let generation = condition["observedGeneration"].int();
        if generation < 0 {
            at.field("observedGeneration").invalid(
                errors,
                generation,
                "must be greater than or equal to zero",
            );
        }
        if condition["lastTransitionTime"].is_null() {
            at.field("lastTransitionTime").required(errors, "");
        }

        let reason = condition["reason"].str();
        let reason_at = at.field("reason");
        if reason.is_empty() {
            reason_at.required(errors, "");
        } else if !is_reason(reason) {
            let detail = "a condition reason must start with alphabetic character, optionally followed by a string of \
                         alphanumeric characters or '_,:', and must end with an alphanumeric character or '_' (e.g. \
                         'my_name',  or 'MY_NAME',  or 'MyName',  or 'ReasonA,ReasonB',  or 'ReasonA:ReasonB', regex \
                         used for validation is '[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?')";
            reason_at.invalid(errors, reason, detail);
        }
        if reason.len() > REASON_LENGTH_MAX {
            errors.push(FieldError::too_long(&reason_at, REASON_LENGTH_MAX));
        }

        if condition["message"].str().len() > MESSAGE_LENGTH_MAX {
            errors.push(FieldError::too_long(&at.field("message"), MESSAGE_LENGTH_MAX));
        }
    }
}

fn is_reason(text: &str) -> bool {
    let good = text.bytes().all(|b| b.is_ascii_alphanumeric() || b"_,:".contains(&b));
    good && text.starts_with(|first: char| first.is_ascii_alphabetic()) && !text.ends_with([',', ':'])
}
