//! The reasons why a Testkube object cannot become a task.

use super::trigger::{EVENTS, OPERATORS};
use crate::schedule::ScheduleError;
use document::unknown;
use object::{DurationError, SelectorError};

#[derive(Debug, thiserror::Error)]
pub(super) enum TestkubeError {
    #[error("{field} is {value:?}, and only {supported} is supported")]
    UnsupportedValue { field: &'static str, value: String, supported: &'static str },
    #[error("the event {name:?} is not supported; these are: {}", EVENTS.map(|event| event.name).join(", "))]
    UnsupportedEvent { name: String },
    #[error("{}", unknown("concurrencyPolicy", .policy, &["allow", "forbid", "replace"]))]
    UnknownConcurrencyPolicy { policy: String },
    #[error("its workflows are in the namespace {namespace}; add --testkube {namespace}")]
    NamespaceNotEnabled { namespace: String },
    #[error("testSelector finds no TestWorkflow in the namespace {namespace}")]
    NoWorkflow { namespace: String },

    #[error("{field}Regex {pattern:?} is no regular expression")]
    InvalidRegex { field: &'static str, pattern: String, source: regex::Error },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
    #[error("selector asks for {key}, and there is no agent here; leave that out")]
    AgentSelector { key: String },
    #[error("resourceRef needs group, version and kind")]
    IncompleteResourceRef,
    #[error("no kind fits its resource, selector and event; other kinds are named by resourceRef")]
    NoMatchingKind,

    #[error("{}", unknown("operator", .operator, &OPERATORS.map(|(name, _)| name)))]
    UnknownOperator { operator: String },
    #[error("the operator {operator} needs the event modified")]
    OperatorNeedsModified { operator: String },
    #[error("{path:?} is no path; write it as in .spec.replicas")]
    InvalidPath { path: String },

    #[error("the status of a condition is \"True\", \"False\" or \"Unknown\", in quotes")]
    InvalidConditionStatus,
    #[error("a probe of a {kind} needs a host")]
    ProbeWithoutHost { kind: String },
    #[error("delay: {0}")]
    InvalidDelay(#[from] DurationError),
    #[error("the parameter {name} can only name fields; write it as in jsonpath={{.metadata.name}}")]
    UnsupportedParameter { name: String },
    #[error(transparent)]
    InvalidSchedule(#[from] ScheduleError),
}
