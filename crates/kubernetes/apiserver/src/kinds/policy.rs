//! PodDisruptionBudgets and PriorityClasses.
//!
//! Upstream: `pkg/apis/policy/validation`, `pkg/apis/scheduling/validation`.

use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use super::{go_format, rules};
use crate::edit::{default_to, omit_zeros};
use crate::field_error::FieldError;
use object::{ObjectExt, QuantityError, Value, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
/// The highest priority of a user-defined class.
const PRIORITY_MAX: i64 = 1_000_000_000;
/// The built-in system classes.
const SYSTEM_CLASSES: [(&str, i64); 2] =
    [("system-node-critical", 2_000_001_000), ("system-cluster-critical", 2_000_000_000)];

pub(super) struct PodDisruptionBudget;

impl Strategy for PodDisruptionBudget {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec"], value!({}));
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        for field in ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"] {
            default_to(object, &["status", field], 0);
        }
        omit_zeros(object.slot(&["status"]), &["observedGeneration"]);
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let spec = &object["spec"];
        if !spec["minAvailable"].is_null() && !spec["maxUnavailable"].is_null() {
            let shown = go_format::shown("policy.PodDisruptionBudgetSpec", spec);
            let detail = "minAvailable and maxUnavailable cannot be both set";
            errors.push(FieldError::invalid_shown(&SPEC, &shown, detail));
        }
        for field in ["minAvailable", "maxUnavailable"] {
            rules::amount_or_percent(&spec[field], &SPEC.field(field), errors);
            rules::at_most_all(&spec[field], &SPEC.field(field), errors);
        }
        rules::selector(&spec["selector"], &SPEC.field("selector"), errors);
        let field = "unhealthyPodEvictionPolicy";
        let policies = ["AlwaysAllow", "IfHealthyBudget"];
        rules::any_one_of(&spec[field], &policies, &SPEC.field(field), errors);
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let at = PathRef::root("status");
        rules::conditions(&new["status"]["conditions"], &at.field("conditions"), errors);
        let numbers = ["disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods"];
        rules::none_negative(&new["status"], &numbers, &at, errors);
    }
}

pub(super) struct PriorityClass;

impl Strategy for PriorityClass {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["preemptionPolicy"], "PreemptLowerPriority");
        default_to(object, &["value"], 0);
        omit_zeros(object, &["globalDefault", "description"]);
        Ok(())
    }

    /// The relevant fields of a PriorityClass are immutable.
    fn changes_spec(&self, _: &Value, _: &Value) -> bool {
        false
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        let name = object.name();
        let priority = object["value"].int();
        if name.starts_with("system-") {
            let problem = match SYSTEM_CLASSES.iter().find(|(known, _)| *known == name) {
                None => Some(format!("{name} is not a known system priority class")),
                Some((_, value)) if *value != priority => {
                    Some(format!("value of {name} PriorityClass must be {value}"))
                }
                Some(_) if object["globalDefault"].bool() => {
                    Some(format!("globalDefault of {name} PriorityClass must be false"))
                }
                Some(_) => None,
            };
            if let Some(problem) = problem {
                let at = PathRef::root("metadata");
                let detail = format!(
                    "priority class names with 'system-' prefix are reserved for system use only. error: {problem}"
                );
                at.field("name").forbidden(errors, &detail);
            }
        } else if priority > PRIORITY_MAX {
            let detail = format!("maximum allowed value of a user defined priority is {PRIORITY_MAX}");
            PathRef::root("value").forbidden(errors, &detail);
        }
        let policies = ["PreemptLowerPriority", "Never"];
        rules::any_one_of(&object["preemptionPolicy"], &policies, &PathRef::root("preemptionPolicy"), errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if new["value"] != old["value"] {
            PathRef::root("value").forbidden(errors, "may not be changed in an update.");
        }
        let field = "preemptionPolicy";
        rules::unchanged(&new[field], &old[field], &PathRef::root(field), errors);
    }
}
