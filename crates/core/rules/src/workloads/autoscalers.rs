//! HPAs that cannot scale.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef};
use view::Lookup;

use super::{AUTOSCALER_GRACE, LIMIT_WARN};
use crate::codes;
use crate::context::CheckContext;
use crate::{condition, workload};

/// `autoscaling/v1` has no `status.conditions`, and keeps them in this annotation as JSON.
const V1_CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";

/// Unhealthy conditions: type, status, code, and what the condition means.
const CONDITIONS: &[(&str, &str, Code, &str)] = &[
    ("AbleToScale", "False", codes::AUTOSCALER_STUCK, "has been unable to scale"),
    ("ScalingActive", "False", codes::AUTOSCALER_NO_METRICS, "has had no metrics"),
    ("ScalingLimited", "True", codes::AUTOSCALER_AT_LIMIT, "has been at its scaling limit"),
];

pub(super) fn judge(context: &mut CheckContext<'_>) {
    for autoscaler in context.view().list("horizontalpodautoscalers.autoscaling") {
        if !target_is_missing(context, autoscaler) {
            conditions(context, autoscaler);
        }
    }
}

fn target_is_missing(context: &mut CheckContext<'_>, autoscaler: &Value) -> bool {
    let target = &autoscaler["spec"]["scaleTargetRef"];
    let kind = target["kind"].str();
    let name = target["name"].str();
    let namespace = autoscaler.namespace();
    let Some(resource) = workload::resource_of(kind) else { return false };
    let consequence =
        || format!("could not check whether {kind} {namespace}/{name}, the target of an HPA, exists");
    if !matches!(context.get(resource, namespace, name, consequence), Lookup::Absent) {
        return false;
    }
    let missing = ObjectRef::new(target["apiVersion"].str(), kind, namespace, name);
    let finding = context
        .finding(
            codes::AUTOSCALER_TARGET_MISSING,
            autoscaler,
            format!("HPA target {kind} {name:?} not found"),
        )
        .evidence(Evidence::new("/spec/scaleTargetRef/name", name))
        .evidence(Evidence::new("", "absent").expected("present").on(missing));
    context.report(finding);
    true
}

fn conditions(context: &mut CheckContext<'_>, autoscaler: &Value) {
    let annotated = autoscaler.annotation(V1_CONDITIONS).filter(|_| autoscaler.conditions().is_empty());
    let Ok(annotated) = annotated.map(|text| object::json::parse(text.as_bytes())).transpose() else {
        let name = autoscaler.full_name();
        return context
            .error(format!("HPA {name} was not checked: the annotation {V1_CONDITIONS} is not valid JSON"));
    };
    let all = annotated.as_ref().map_or(autoscaler.conditions(), Value::items);
    for (kind, wrong, code, problem) in CONDITIONS {
        let Some(condition) = all.iter().find(|condition| condition["type"] == *kind) else { continue };
        let reason = condition["reason"].str();
        // An HPA is disabled at zero replicas, and reaching `minReplicas` is normal.
        if condition["status"] != *wrong || matches!(reason, "ScalingDisabled" | "TooFewReplicas") {
            continue;
        }
        let spec = &autoscaler["spec"];
        let is_limit = *code == codes::AUTOSCALER_AT_LIMIT;
        if is_limit && spec["minReplicas"].as_i64().unwrap_or(1) == spec["maxReplicas"].int() {
            continue;
        }
        let lasted = context
            .since(condition["lastTransitionTime"].as_time().or_else(|| condition::since(autoscaler, kind)));
        if lasted.is_within(context.duration(if is_limit { &LIMIT_WARN } else { &AUTOSCALER_GRACE })) {
            continue;
        }
        let title =
            format!("HPA {problem} {} ({reason}): {}", lasted.lasted(), condition::message(condition));
        let expected = if *wrong == "True" { "False" } else { "True" };
        let evidence = if annotated.is_some() {
            let pointer = format!("/metadata/annotations/{}", V1_CONDITIONS.replace('/', "~1"));
            Evidence::new(pointer, format!("{kind}={wrong}")).expected(format!("{kind}={expected}"))
        } else {
            condition::evidence(autoscaler, kind, "status", expected)
        };
        return context.report(context.finding(*code, autoscaler, title).evidence(evidence));
    }
}
