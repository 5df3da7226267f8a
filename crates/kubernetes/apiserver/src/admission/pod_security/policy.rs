//! Parses the Pod Security labels of a namespace.

use crate::field_error::{FieldError, FieldPath};
use object::Value;
use std::fmt::{self, Display};

/// A Pod Security level, from least to most restrictive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    Privileged,
    Baseline,
    Restricted,
}

/// A level as defined by a Kubernetes version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LevelVersion {
    pub level: Level,
    /// The minor version, or `None` for `latest`.
    pub version: Option<u32>,
}

impl Display for LevelVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = match self.level {
            Level::Privileged => "privileged",
            Level::Baseline => "baseline",
            Level::Restricted => "restricted",
        };
        match self.version {
            Some(minor) => write!(f, "{level}:v1.{minor}"),
            None => write!(f, "{level}:latest"),
        }
    }
}

/// The `enforce` and `warn` levels of a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Policy {
    pub enforce: LevelVersion,
    pub warn: LevelVersion,
}

impl Policy {
    /// Parses the labels. An invalid label is an error and, for `enforce`, means the most restrictive level.
    ///
    /// Upstream: `PolicyToEvaluate` in `api/helpers.go`.
    pub fn of(labels: &Value) -> (Self, Vec<FieldError>) {
        let mut errors = Vec::new();
        let unlabeled = LevelVersion { level: Level::Privileged, version: None };
        if !labels.entries().any(|(key, _)| key.as_str().starts_with("pod-security.kubernetes.io/")) {
            return (Self { enforce: unlabeled, warn: unlabeled }, errors);
        }

        let mut read = |mode: &str, if_wrong: Level| {
            let mut found = unlabeled;
            let label = ["pod-security.kubernetes.io/", mode].concat();
            let level = &labels[label.as_str()];
            if let Some(text) = level.as_str() {
                found.level = parse_level(text).unwrap_or_else(|| {
                    errors.push(wrong(&label, level, "must be one of privileged, baseline, restricted"));
                    if_wrong
                });
            }
            let label = label + "-version";
            let version = &labels[label.as_str()];
            if let Some(text) = version.as_str() {
                found.version = parse_version(text).unwrap_or_else(|()| {
                    errors.push(wrong(&label, version, "must be \"latest\" or \"v1.x\""));
                    None
                });
            }
            found
        };

        // An invalid enforce label fails closed.
        let enforce = read("enforce", Level::Restricted);
        // The audit level is not evaluated, but an invalid label is still an error.
        read("audit", Level::Privileged);
        let mut warn = read("warn", Level::Privileged);

        // The warn level defaults to the enforce level.
        let is_set = parse_level(labels["pod-security.kubernetes.io/enforce"].str()).is_some();
        if is_set && labels["pod-security.kubernetes.io/warn"].is_null() && enforce.level > Level::Privileged
        {
            warn.level = enforce.level;
            if labels["pod-security.kubernetes.io/warn-version"].is_null() {
                warn.version = enforce.version;
            }
        }

        (Self { enforce, warn }, errors)
    }
}

fn wrong(label: &str, found: &Value, detail: &str) -> FieldError {
    FieldError::invalid(&FieldPath::new("metadata").child("labels").key(label), found, detail)
}

fn parse_level(text: &str) -> Option<Level> {
    match text {
        "privileged" => Some(Level::Privileged),
        "baseline" => Some(Level::Baseline),
        "restricted" => Some(Level::Restricted),
        _ => None,
    }
}

/// Parses `v1.N` as `Some(N)` and `latest` as `None`.
fn parse_version(text: &str) -> Result<Option<u32>, ()> {
    if text == "latest" {
        return Ok(None);
    }
    let minor = text.strip_prefix("v1.").ok_or(())?;
    let is_plain =
        minor.bytes().all(|byte| byte.is_ascii_digit()) && (minor == "0" || !minor.starts_with('0'));
    if is_plain { minor.parse().map(Some).map_err(|_| ()) } else { Err(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check(labels: Value, expected: &str) {
        let (policy, errors) = Policy::of(&labels);
        let errors: Vec<String> = errors.iter().map(ToString::to_string).collect();
        assert_eq!(
            format!("{} {} {}", policy.enforce, policy.warn, errors.join("; ")),
            expected,
            "{labels:?}"
        );
    }

    #[test]
    fn labels_set_levels() {
        let label = |mode: &str| format!("pod-security.kubernetes.io/{mode}");
        check(value!({}), "privileged:latest privileged:latest ");
        let enforced = Value::map().with(&[&label("enforce")], "baseline");
        check(enforced.clone(), "baseline:latest baseline:latest ");
        check(enforced.clone().with(&[&label("enforce-version")], "v1.20"), "baseline:v1.20 baseline:v1.20 ");
        check(enforced.clone().with(&[&label("warn")], "restricted"), "baseline:latest restricted:latest ");
        check(
            enforced.with(&[&label("enforce")], "low"),
            "restricted:latest privileged:latest metadata.labels[pod-security.kubernetes.io/enforce]: Invalid value: \
             \"low\": must be one of privileged, baseline, restricted",
        );
        check(
            Value::map().with(&[&label("audit-version")], "v1.01"),
            "privileged:latest privileged:latest metadata.labels[pod-security.kubernetes.io/audit-version]: Invalid \
             value: \"v1.01\": must be \"latest\" or \"v1.x\"",
        );
    }
}
