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
        "Testkube support is not enabled in namespace {namespace}, which contains the selected workflows; add the option --testkube {namespace}"
    )]
    NamespaceNotEnabled { namespace: String },
    #[error("the field `testSelector` matches no TestWorkflow in namespace {namespace}")]
    NoWorkflow { namespace: String },

    #[error("{field}Regex {pattern:?} is not a valid regular expression")]
    InvalidRegex { field: &'static str, pattern: String, source: regex::Error },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
    #[error(
        "the TestTrigger's selector uses the label {key}, which Seaworthy does not support; remove that label from the selector"
    )]
    AgentSelector { key: String },
    #[error("the field `resourceRef` must contain `group`, `version` and `kind`")]
    IncompleteResourceRef,
    #[error(
        "the TestTrigger matches no built-in Kubernetes kind; check its resource, selector and event, or name the kind in the field `resourceRef`"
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
    #[error(
        "the trigger watches a {kind}, so each of the trigger's probes must set `host`; only Pods and Services have a default host"
    )]
    ProbeWithoutHost { kind: String },
    #[error("delay: {0}")]
    InvalidDelay(#[from] DurationError),
    #[error(
        "the expression in the trigger's parameter {name} must refer only to fields of the watched object, as in jsonpath={{.metadata.name}}"
    )]
    UnsupportedParameter { name: String },
    #[error(transparent)]
    InvalidSchedule(#[from] ScheduleError),
}
