//! The reasons why a Testkube object cannot become a task.

use super::trigger::{EVENTS, OPERATORS};
use crate::schedule::ScheduleError;
use document::unknown;
use object::{DurationError, SelectorError};

#[derive(Debug, thiserror::Error)]
pub(super) enum TestkubeError {
    #[error("{field} is {value:?}, but only {supported} is supported")]
    UnsupportedValue { field: &'static str, value: String, supported: &'static str },
    #[error("the event {name:?} is not supported; supported events: {}", EVENTS.map(|event| event.name).join(", "))]
    UnsupportedEvent { name: String },
    #[error("{}", unknown("concurrencyPolicy", .policy, &["allow", "forbid", "replace"]))]
    UnknownConcurrencyPolicy { policy: String },
    #[error(
        "the selected workflows are in namespace {namespace}, which is not enabled; add --testkube {namespace}"
    )]
    NamespaceNotEnabled { namespace: String },
    #[error("testSelector matches no TestWorkflow in namespace {namespace}")]
    NoWorkflow { namespace: String },

    #[error("{field}Regex {pattern:?} is not a valid regular expression")]
    InvalidRegex { field: &'static str, pattern: String, source: regex::Error },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
    #[error("the selector uses {key}, which only Testkube agents support; remove it")]
    AgentSelector { key: String },
    #[error("resourceRef needs group, version and kind")]
    IncompleteResourceRef,
    #[error("no built-in kind matches this resource, selector and event; use resourceRef for other kinds")]
    NoMatchingKind,

    #[error("{}", unknown("operator", .operator, &OPERATORS.map(|(name, _)| name)))]
    UnknownOperator { operator: String },
    #[error("the operator {operator} requires event: modified")]
    OperatorNeedsModified { operator: String },
    #[error("invalid path {path:?}; expected a path such as .spec.replicas")]
    InvalidPath { path: String },

    #[error("the status of a condition must be \"True\", \"False\" or \"Unknown\", in quotes")]
    InvalidConditionStatus,
    #[error("a probe of a {kind} needs a host")]
    ProbeWithoutHost { kind: String },
    #[error("delay: {0}")]
    InvalidDelay(#[from] DurationError),
    #[error("the parameter {name} can only refer to fields; use a value such as jsonpath={{.metadata.name}}")]
    UnsupportedParameter { name: String },
    #[error(transparent)]
    InvalidSchedule(#[from] ScheduleError),
}
