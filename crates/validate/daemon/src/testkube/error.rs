//! The reasons why a Testkube object cannot become a task.

use super::trigger::{EVENTS, OPERATORS};
use crate::schedule::ScheduleError;
use crate::trigger::KindError;
use document::unknown;
use object::{DurationError, SelectorError};

#[derive(Debug, thiserror::Error)]
pub(super) enum TestkubeError {
    #[error("the field `{field}` is set to {value:?}, but Seaworthy supports only {supported}")]
    UnsupportedValue { field: &'static str, value: String, supported: &'static str },
    #[error("the event {name:?} is not supported; supported events: {}", EVENTS.map(|event| event.name).join(", "))]
    UnsupportedEvent { name: String },
    #[error("{}", unknown("concurrencyPolicy", .policy, &["allow", "forbid", "replace"]))]
    UnknownConcurrencyPolicy { policy: String },
    #[error(
        "Testkube support is not enabled in namespace {namespace}; to run TestWorkflows from that namespace, add the option --testkube {namespace}"
    )]
    NamespaceNotEnabled { namespace: String },
    #[error("the field `testSelector` matches no TestWorkflow in namespace {namespace}")]
    NoWorkflow { namespace: String },
    #[error("the field `testSelector` must contain `name`, `nameRegex` or `labelSelector`")]
    EmptyTestSelector,

    #[error("the value {pattern:?} of the field `{field}Regex` is not a valid regular expression")]
    InvalidRegex { field: &'static str, pattern: String, source: regex::Error },
    #[error(transparent)]
    InvalidSelector(#[from] SelectorError),
    #[error(
        "Seaworthy does not support the label {key} in a TestTrigger's selector; remove the label from the selector"
    )]
    AgentSelector { key: String },
    #[error("the field `resourceRef` must contain `group`, `version` and `kind`")]
    IncompleteResourceRef,
    #[error("resourceRef: {0}")]
    UnknownKind(#[from] KindError),
    #[error(
        "the TestTrigger does not match any built-in Kubernetes resource type; check the fields `resource`, `selector` and `event`; for a custom resource, set `resourceRef`"
    )]
    NoMatchingKind,

    #[error("{}", unknown("operator", .operator, &OPERATORS.map(|(name, _)| name)))]
    UnknownOperator { operator: String },
    #[error("to use the operator `{operator}`, set `event: modified` in the TestTrigger")]
    OperatorNeedsModified { operator: String },
    #[error("invalid path {path:?}; expected a path such as .spec.replicas")]
    InvalidPath { path: String },

    #[error(
        "in a TestTrigger, the `status` of a condition must be \"True\", \"False\" or \"Unknown\", in quotes"
    )]
    InvalidConditionStatus,
    #[error(
        "set `host` in each probe of the TestTrigger; `host` is optional only when the TestTrigger watches a Pod or a Service, not a {kind}"
    )]
    ProbeWithoutHost { kind: String },
    #[error("delay: {0}")]
    InvalidDelay(#[from] DurationError),
    #[error(
        "the TestTrigger's parameter {name} can read only fields of the watched object; example: jsonpath={{.metadata.name}}"
    )]
    UnsupportedParameter { name: String },
    #[error(transparent)]
    InvalidSchedule(#[from] ScheduleError),
}
