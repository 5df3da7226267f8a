//! HorizontalPodAutoscalers, in their `autoscaling/v2` form.
//!
//! Upstream: `pkg/apis/autoscaling/v2/defaults.go`, `pkg/apis/autoscaling/validation`.

mod metrics;

use super::path::{ErrorList, PathRef};
use super::strategy::Strategy;
use super::{resource_lists, rules};
use crate::edit::{canonical_quantity, default_to, each, omit_zeros, try_each};
use object::{QuantityError, Value, value};

const SPEC: PathRef<'static> = PathRef::root("spec");
/// The maximum `periodSeconds` of a scaling policy.
const PERIOD_S_MAX: i64 = 1_800;
/// The maximum `stabilizationWindowSeconds`.
const HESITATION_S_MAX: i64 = 3_600;

pub(super) struct HorizontalPodAutoscaler;

impl Strategy for HorizontalPodAutoscaler {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["spec", "minReplicas"], 1);
        if object["spec"]["metrics"].is_empty() {
            object.set(&["spec", "metrics"], value!([cpu_metric(80)]));
        }
        try_each(object, &["spec", "metrics"], |metric| {
            for source in metrics::SOURCES {
                for field in ["value", "averageValue"] {
                    canonical_quantity(metric, &[source, "target", field])?;
                }
            }
            Ok::<(), QuantityError>(())
        })?;
        if object["spec"]["behavior"].is_null() {
            return Ok(());
        }
        let percent = value!({"type": "Percent", "value": 100, "periodSeconds": 15});
        let pods = value!({"type": "Pods", "value": 4, "periodSeconds": 15});
        let behavior = object.slot(&["spec", "behavior"]);
        default_to(behavior, &["scaleUp", "stabilizationWindowSeconds"], 0);
        for (direction, policies) in
            [("scaleUp", value!([pods, &percent])), ("scaleDown", value!([&percent]))]
        {
            default_to(behavior, &[direction, "selectPolicy"], "Max");
            default_to(behavior, &[direction, "policies"], policies);
            canonical_quantity(behavior, &[direction, "tolerance"])?;
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        default_to(object, &["status", "desiredReplicas"], 0);
        default_to(object, &["status", "currentMetrics"], Value::Null);
        omit_zeros(object.slot(&["status"]), &["currentReplicas"]);
        each(object, &["status", "conditions"], |condition| {
            default_to(condition, &["lastTransitionTime"], Value::Null);
        });
        Ok(())
    }

    fn validate(&self, object: &Value, errors: &mut ErrorList) {
        validate(&object["spec"], &Value::Null, errors);
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut ErrorList) {
        if !new["spec"].same(&old["spec"]) {
            validate(&new["spec"], &old["spec"], errors);
        }
    }

    fn validate_status(&self, new: &Value, _: &Value, errors: &mut ErrorList) {
        let numbers = ["currentReplicas", "desiredReplicas"];
        rules::none_negative(&new["status"], &numbers, &PathRef::root("status"), errors);
    }
}

/// Creates a CPU utilization metric.
pub(super) fn cpu_metric(percent: i64) -> Value {
    let target = value!({"type": "Utilization", "averageUtilization": percent});
    value!({"type": "Resource", "resource": {"name": "cpu", "target": target}})
}

fn validate(spec: &Value, old: &Value, errors: &mut ErrorList) {
    let min = &spec["minReplicas"];
    let max = spec["maxReplicas"].int();
    let max_at = SPEC.field("maxReplicas");
    // An HPA that already scales to zero may keep doing so.
    let lowest = i64::from(old["minReplicas"] != 0);
    if !min.is_null() && min.int() < lowest {
        let detail = format!("must be greater than or equal to {lowest}");
        SPEC.field("minReplicas").invalid(errors, min.int(), &detail);
    }
    match max {
        0 => max_at.required(errors, "must be set and greater than 0"),
        1.. => {}
        _ => max_at.invalid(errors, max, "must be greater than or equal to 1"),
    }
    if !min.is_null() && max < min.int() {
        max_at.invalid(errors, max, "must be greater than or equal to `minReplicas`");
    }

    let target = &spec["scaleTargetRef"];
    let before = &old["scaleTargetRef"];
    let is_unchanged =
        !before.is_null() && ["apiVersion", "kind"].iter().all(|field| target[*field] == before[*field]);
    let needs_group = target["kind"] != "ReplicationController";
    let version = if is_unchanged { None } else { Some(needs_group) };
    metrics::reference(target, version, &SPEC.field("scaleTargetRef"), errors);

    let at = SPEC.field("metrics");
    for (index, metric) in spec["metrics"].items().iter().enumerate() {
        metrics::validate(metric, &at.index(index), errors);
    }
    let works_without_pods = |metric: &Value| matches!(metric["type"].str(), "Object" | "External");
    if *min == 0 && !spec["metrics"].items().iter().any(works_without_pods) {
        let detail =
            "must specify at least one Object or External metric to support scaling to zero replicas";
        at.forbidden(errors, detail);
    }

    let at = SPEC.field("behavior");
    for direction in ["scaleUp", "scaleDown"] {
        let found = &spec["behavior"][direction];
        if !found.is_null() {
            scaling(found, &at.field(direction), errors);
        }
    }
}

fn scaling(scaling: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let window = scaling["stabilizationWindowSeconds"].int();
    let window_at = at.field("stabilizationWindowSeconds");
    if window < 0 {
        window_at.invalid(errors, window, "must be greater than or equal to zero");
    }
    if window > HESITATION_S_MAX {
        window_at.invalid(errors, window, &format!("must be less than or equal to {HESITATION_S_MAX}"));
    }
    let choices = ["Disabled", "Max", "Min"];
    rules::any_one_of(&scaling["selectPolicy"], &choices, &at.field("selectPolicy"), errors);
    let policies = scaling["policies"].items();
    let policies_at = at.field("policies");
    if policies.is_empty() {
        policies_at.required(errors, "must specify at least one Policy");
    }
    for (index, policy) in policies.iter().enumerate() {
        let at = policies_at.index(index);
        rules::one_of(&policy["type"], &["Percent", "Pods"], &at.field("type"), errors);
        for field in ["value", "periodSeconds"] {
            if policy[field].int() <= 0 {
                at.field(field).invalid(errors, policy[field].int(), "must be greater than zero");
            }
        }
        let period = policy["periodSeconds"].int();
        if period > PERIOD_S_MAX {
            let detail = format!("must be less than or equal to {PERIOD_S_MAX}");
            at.field("periodSeconds").invalid(errors, period, &detail);
        }
    }
    let tolerance = resource_lists::read(&scaling["tolerance"]);
    if tolerance.is_negative() {
        at.field("tolerance").invalid(errors, &*tolerance.to_string(), rules::NEGATIVE);
    }
}
