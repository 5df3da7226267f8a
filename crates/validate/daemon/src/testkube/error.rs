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
        "the selected workflows are in namespace {namespace}, where Testkube support is not enabled; add the option --testkube {namespace}"
    )]
    NamespaceNotEnabled { namespace: String },
    #[error("the field `testSelector` matches no TestWorkflow in namespace {namespace}")]
    NoWorkflow { namespace: String },

    #[error("{field}Regex {pattern:?} is not a valid regular expression")]
    InvalidRegex { field: &'static str, pattern: String, source: regex::Error },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
    #[error(
        "the selector uses {key}, which only Testkube agents support; remove that label from the selector"
    )]
    AgentSelector { key: String },
    #[error("the field `resourceRef` must contain `group`, `version` and `kind`")]
    IncompleteResourceRef,
    #[error(
        "no built-in Kubernetes kind matches the trigger's resource, selector and event; to watch another kind, use the field `resourceRef`"
    )]
    NoMatchingKind,

    #[error("{}", unknown("operator", .operator, &OPERATORS.map(|(name, _)| name)))]
    UnknownOperator { operator: String },
    #[error("the operator `{operator}` can be used only in a trigger that sets `event: modified`")]
    OperatorNeedsModified { operator: String },
    #[error("invalid path {path:?}; expected a path such as .spec.replicas")]
    InvalidPath { path: String },

    #[error("the status of a condition must be \"True\", \"False\" or \"Unknown\", in quotes")]
    InvalidConditionStatus,
    #[error("each probe must set `host`, because the trigger watches a {kind} and not a Pod or a Service")]
    ProbeWithoutHost { kind: String },
    #[error("delay: {0}")]
    InvalidDelay(#[from] DurationError),
    #[error(
        "an expression in the parameter {name} can only refer to fields of the watched object; use a value such as jsonpath={{.metadata.name}}"
    )]
    UnsupportedParameter { name: String },
    #[error(transparent)]
    InvalidSchedule(#[from] ScheduleError),
}
