//! HPA conversion. `autoscaling/v1` has fields only for CPU and keeps everything else in annotations.
//!
//! Upstream: `pkg/apis/autoscaling/v1/conversion.go`.

use crate::edit::{default_to, each};
use crate::kinds::autoscaler::cpu_metric;
use crate::kinds::go_format;
use object::{ObjectExt, OrderBy, Quantity, Value, json, value};

const METRICS: &str = "autoscaling.alpha.kubernetes.io/metrics";
const STATUSES: &str = "autoscaling.alpha.kubernetes.io/current-metrics";
const CONDITIONS: &str = "autoscaling.alpha.kubernetes.io/conditions";
const BEHAVIOR: &str = "autoscaling.alpha.kubernetes.io/behavior";

/// The order in which Go serializes the fields of metrics and conditions.
const ORDER: [&str; 30] = [
    "type",
    "status",
    "lastTransitionTime",
    "reason",
    "message",
    "object",
    "pods",
    "resource",
    "containerResource",
    "external",
    "kind",
    "name",
    "apiVersion",
    "target",
    "metricName",
    "metricSelector",
    "targetValue",
    "currentValue",
    "targetAverageUtilization",
    "currentAverageUtilization",
    "targetAverageValue",
    "currentAverageValue",
    "selector",
    "averageValue",
    "container",
    "matchLabels",
    "matchExpressions",
    "key",
    "operator",
    "values",
];

/// Returns the target of a CPU utilization metric, or `None` for other metrics.
fn cpu_percent(metric: &Value) -> Option<&Value> {
    let resource = &metric["resource"];
    let percent = &resource["target"]["averageUtilization"];
    (metric["type"] == "Resource" && resource["name"] == "cpu" && !percent.is_null()).then_some(percent)
}

/// Converts a stored HPA to `autoscaling/v1`.
pub fn to_v1(mut object: Value) -> Value {
    let spec = object["spec"].clone();
    let status = object["status"].clone();
    let metrics = spec["metrics"].items();

    // What autoscaling/v1 has no field for goes into annotations, so that it survives a round trip.
    let mut annotations: Vec<(&str, String)> = Vec::new();
    let others: Vec<Value> = metrics
        .iter()
        .filter(|metric| cpu_percent(metric).is_none())
        .map(|metric| old_metric(metric, "target"))
        .collect();
    if !others.is_empty() {
        annotations.push((METRICS, ordered(&others.into_iter().collect())));
    }
    let current = status["currentMetrics"].items();
    if !current.is_empty() {
        annotations
            .push((STATUSES, ordered(&current.iter().map(|metric| old_metric(metric, "current")).collect())));
    }
    if !spec["behavior"].is_null() {
        let text = go_format::shown("autoscaling.HorizontalPodAutoscalerBehavior", &spec["behavior"]);
        annotations.push((BEHAVIOR, text));
    }
    if !status["conditions"].is_empty() {
        annotations.push((CONDITIONS, ordered(&status["conditions"])));
    }

    for (key, text) in annotations {
        object.set(&["metadata", "annotations", key], text);
    }

    object.remove(&["spec", "metrics"]);
    object.remove(&["spec", "behavior"]);
    if let Some(percent) = metrics.iter().find_map(cpu_percent) {
        object.set(&["spec", "targetCPUUtilizationPercentage"], percent);
    }

    object.remove(&["status", "currentMetrics"]);
    object.remove(&["status", "conditions"]);
    default_to(&mut object, &["status", "currentReplicas"], 0);
    let is_cpu = |metric: &&Value| metric["type"] == "Resource" && metric["resource"]["name"] == "cpu";
    if let Some(metric) = current.iter().rfind(is_cpu) {
        let percent = &metric["resource"]["current"]["averageUtilization"];
        if !percent.is_null() {
            object.set(&["status", "currentCPUUtilizationPercentage"], percent);
        }
    }

    object
}

/// Converts an `autoscaling/v1` HPA to its storage form.
pub fn from_v1(mut object: Value) -> Value {
    let note = |key: &str| object.annotation(key).and_then(|text| json::parse(text.as_bytes()).ok());
    let others = note(METRICS);
    let behavior = note(BEHAVIOR);
    let current = note(STATUSES);
    let conditions = note(CONDITIONS);
    let mut metrics: Vec<Value> =
        others.iter().flat_map(Value::items).map(|metric| new_metric(metric, "target")).collect();
    if let Some(percent) = object.remove(&["spec", "targetCPUUtilizationPercentage"]) {
        metrics.push(cpu_metric(percent.int()));
    }
    if !metrics.is_empty() {
        object.set(&["spec", "metrics"], metrics.into_iter().collect::<Value>());
    }
    if let Some(behavior) = behavior.filter(|behavior| !behavior.is_empty()) {
        object.set(&["spec", "behavior"], lowered(&behavior));
    }
    if let Some(percent) = object.remove(&["status", "currentCPUUtilizationPercentage"]) {
        let status = value!({"name": "cpu", "current": {"averageUtilization": percent}});
        object.set(&["status", "currentMetrics"], value!([{"type": "Resource", "resource": status}]));
    }
    if let Some(current) = current {
        let list: Value = current.items().iter().map(|metric| new_metric(metric, "current")).collect();
        object.set(&["status", "currentMetrics"], list);
    }
    if let Some(conditions) = conditions {
        object.set(&["status", "conditions"], conditions);
    }
    for key in [METRICS, STATUSES, CONDITIONS, BEHAVIOR] {
        object.remove(&["metadata", "annotations", key]);
    }
    if object["metadata"]["annotations"].is_empty() {
        object.remove(&["metadata", "annotations"]);
    }
    object
}

/// Converts an `autoscaling/v2beta1` HPA, whose metrics have the same form as the v1 annotations.
pub fn from_v2beta1(mut object: Value) -> Value {
    for (path, measure) in [(["spec", "metrics"], "target"), (["status", "currentMetrics"], "current")] {
        each(&mut object, &path, |metric| *metric = new_metric(metric, measure));
    }
    object
}

/// Converts a metric spec or, with `current`, a metric status to its v1 form.
fn old_metric(metric: &Value, measure: &str) -> Value {
    let mut old = value!({"type": &metric["type"]});
    let capital = |name: &str| {
        let mut name = name.to_owned();
        name[..1].make_ascii_uppercase();
        format!("{measure}{name}")
    };
    for (kind, source) in metric.entries().filter(|(key, _)| key.as_str() != "type") {
        let kind = kind.as_str();
        let amounts = &source[measure];
        let mut found = value!({});
        let selector = if kind == "external" { "metricSelector" } else { "selector" };
        found.set_or_omit(&["metricName"], &source["metric"]["name"]);
        found.set_or_omit(&[selector], &source["metric"]["selector"]);
        for field in ["name", "container"] {
            found.set_or_omit(&[field], &source[field]);
        }
        for field in ["value", "averageValue", "averageUtilization"] {
            let name =
                if (kind, field) == ("object", "averageValue") { field.to_owned() } else { capital(field) };
            found.set_or_omit(&[name.as_str()], &amounts[field]);
        }
        if kind == "object" {
            found.set(&["target"], &source["describedObject"]);
        }
        // Some values are never omitted.
        let always = match (kind, measure) {
            ("object", _) | ("external", "current") => "value",
            ("pods", _) | ("resource" | "containerResource", "current") => "averageValue",
            _ => "",
        };
        if !always.is_empty() {
            default_to(&mut found, &[capital(always).as_str()], "0");
        }
        old.set(&[kind], found);
    }
    old
}

/// The inverse of [`old_metric`].
fn new_metric(old: &Value, measure: &str) -> Value {
    let mut metric = value!({"type": &old["type"]});
    for (kind, source) in old.entries().filter(|(key, _)| key.as_str() != "type") {
        let kind = kind.as_str();
        let value = &source[format!("{measure}Value").as_str()];
        let average = &source[format!("{measure}AverageValue").as_str()];
        let average = if kind == "object" { &source["averageValue"] } else { average };
        let percent = &source[format!("{measure}AverageUtilization").as_str()];
        let is_zero = Quantity::of(value).is_ok_and(Quantity::is_zero);

        let mut amounts = value!({});
        if measure == "target" {
            let form = if !percent.is_null() {
                "Utilization"
            } else if value.is_null() || (kind == "object" && !average.is_null()) {
                "AverageValue"
            } else {
                "Value"
            };
            amounts.set(&["type"], form);
        }
        if !(measure == "target" && is_zero && !average.is_null()) {
            amounts.set_or_omit(&["value"], value);
        }
        amounts.set_or_omit(&["averageValue"], average);
        amounts.set_or_omit(&["averageUtilization"], percent);

        let mut found = value!({});
        found.set(&[measure], amounts);
        let selector = if kind == "external" { "metricSelector" } else { "selector" };
        found.set_or_omit(&["metric", "name"], &source["metricName"]);
        found.set_or_omit(&["metric", "selector"], &source[selector]);
        for field in ["name", "container"] {
            found.set_or_omit(&[field], &source[field]);
        }
        if kind == "object" {
            found.set(&["describedObject"], &source["target"]);
        }

        metric.set(&[kind], found);
    }
    metric
}

/// Writes JSON with the fields in the order of Go's structs.
fn ordered(value: &Value) -> String {
    match value {
        Value::List(items) => {
            format!("[{}]", items.iter().map(ordered).collect::<Vec<_>>().join(","))
        }
        Value::Map(_) => {
            let mut fields: Vec<(usize, &str, &Value)> = value
                .entries()
                .map(|(key, field)| {
                    let place = ORDER.iter().position(|name| *name == key.as_str());
                    (place.unwrap_or(ORDER.len()), key.as_str(), field)
                })
                .collect();
            fields.order_by_key(|(place, ..)| *place);
            let texts = fields.iter().map(|(_, key, field)| format!("\"{key}\":{}", ordered(field)));
            format!("{{{}}}", texts.collect::<Vec<_>>().join(","))
        }
        other => json::to_string(other),
    }
}

/// Converts Go field names to API names and drops nulls.
fn lowered(value: &Value) -> Value {
    match value {
        Value::List(items) => items.iter().map(lowered).collect(),
        Value::Map(_) => {
            let mut map = value!({});
            for (key, field) in value.entries().filter(|(_, field)| !field.is_null()) {
                let mut name = key.as_str().to_owned();
                if let Some(first) = name.get_mut(..1) {
                    first.make_ascii_lowercase();
                }
                map.set(&[name.as_str()], lowered(field));
            }
            map
        }
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_utilization_has_its_own_v1_field() {
        let stored = value!({
            "metadata": {"name": "a"},
            "spec": {"maxReplicas": 3, "metrics": [cpu_metric(60)]},
            "status": {"currentMetrics": null, "desiredReplicas": 0},
        });
        let old = to_v1(stored.clone());
        let expected = value!({"maxReplicas": 3, "targetCPUUtilizationPercentage": 60});
        assert_eq!(old["spec"], expected);
        assert_eq!(from_v1(old)["spec"], stored["spec"]);
    }

    #[test]
    fn other_metrics_are_kept_in_an_annotation() {
        let target = value!({"type": "AverageValue", "averageValue": "1k"});
        let pods = value!({"type": "Pods", "pods": {"metric": {"name": "packets"}, "target": target}});
        let stored = value!({"metadata": {"name": "a"}, "spec": {"maxReplicas": 3, "metrics": [pods]}});
        let old = to_v1(stored.clone());
        assert_eq!(
            old.annotation(METRICS),
            Some("[{\"type\":\"Pods\",\"pods\":{\"metricName\":\"packets\",\"targetAverageValue\":\"1k\"}}]")
        );
        let back = from_v1(old);
        assert_eq!(back["spec"], stored["spec"]);
        assert_eq!(back["metadata"], stored["metadata"]);
    }
}
