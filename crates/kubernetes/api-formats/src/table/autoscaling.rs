//! Table rows of HorizontalPodAutoscalers.

use super::cells::{Cells, cells, quantity};
use crate::age::age;
use object::{Time, Value};

/// The maximum number of metrics in a cell.
const METRICS_SHOWN: usize = 2;

pub(super) fn autoscaler(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let target = &spec["scaleTargetRef"];
    let min = spec["minReplicas"].as_i64().map_or_else(|| "<unset>".to_owned(), |min| min.to_string());
    cells![
        object["metadata"]["name"].str(),
        format!("{}/{}", target["kind"].str(), target["name"].str()),
        metrics(spec, status),
        min,
        spec["maxReplicas"].int(),
        status["currentReplicas"].int(),
        age(object, now),
    ]
}

fn metrics(spec: &Value, status: &Value) -> String {
    let current = status["currentMetrics"].items();
    let mut texts: Vec<String> = spec["metrics"]
        .items()
        .iter()
        .enumerate()
        .map(|(at, metric)| one(metric, current.get(at).unwrap_or(&Value::Null)))
        .collect();
    // `autoscaling/v1` has one metric, in fields of its own.
    if texts.is_empty() && !spec["targetCPUUtilizationPercentage"].is_null() {
        let [current, target] =
            [&status["currentCPUUtilizationPercentage"], &spec["targetCPUUtilizationPercentage"]];
        texts.push(format!("cpu: {}/{}", percent(current, "<unknown>"), percent(target, "<auto>")));
    }
    match texts.len() {
        0 => "<none>".to_owned(),
        count if count > METRICS_SHOWN => {
            format!("{} + {} more...", texts[..METRICS_SHOWN].join(", "), count - METRICS_SHOWN)
        }
        _ => texts.join(", "),
    }
}

/// Formats a metric as `current/target`. As upstream, the status at the same index is used even if it belongs
/// to another metric.
fn one(metric: &Value, status: &Value) -> String {
    let (field, is_resource) = match metric["type"].str() {
        "External" => ("external", false),
        "Pods" => ("pods", false),
        "Object" => ("object", false),
        "Resource" => ("resource", true),
        "ContainerResource" => ("containerResource", true),
        _ => return "<unknown type>".to_owned(),
    };
    let target = &metric[field]["target"];
    let present = !status[field].is_null();
    let current = &status[field]["current"];
    let prefix = if is_resource { format!("{}: ", metric[field]["name"].str()) } else { String::new() };
    let average = &target["averageValue"];
    if field == "pods" || (is_resource && !average.is_null()) {
        let current = if present { pointer(&current["averageValue"]) } else { "<unknown>".to_owned() };
        return format!("{prefix}{current}/{}", pointer(average));
    }
    if is_resource {
        let current = &current["averageUtilization"];
        let target = &target["averageUtilization"];
        return format!("{prefix}{}/{}", percent(current, "<unknown>"), percent(target, "<auto>"));
    }
    if average.is_null() {
        let current = if present { pointer(&current["value"]) } else { "<unknown>".to_owned() };
        return format!("{current}/{}", pointer(&target["value"]));
    }
    let current = &current["averageValue"];
    let current = if current.is_null() { "<unknown>".to_owned() } else { quantity(current) };
    format!("{current}/{} (avg)", quantity(average))
}

/// Formats an optional quantity like Go formats a pointer.
fn pointer(value: &Value) -> String {
    if value.is_null() { "<nil>".to_owned() } else { quantity(value) }
}

fn percent(value: &Value, absent: &str) -> String {
    value.as_i64().map_or_else(|| absent.to_owned(), |percent| format!("{percent}%"))
}
