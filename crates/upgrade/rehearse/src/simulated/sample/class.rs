//! Describes a Deployment without its names and numbers, so that equal descriptions mean equal treatment by an upgrade.
//!
//! A field counts with its value unless it is listed here. A field that Kubernetes adds later therefore separates Deployments.

use super::deployments::Deployment;
use super::room::placement;
use object::{ObjectExt, Value, json, value};
use std::collections::BTreeSet;
use std::sync::LazyLock;
use view::View;

/// The fields that only record what has happened.
const RECORDS: [&str; 6] =
    ["creationTimestamp", "generation", "managedFields", "resourceVersion", "status", "uid"];

/// The fields that only count by being set. Those that size a workload are judged for each Deployment, before it gets a class.
const FREE: &str = "args averageUtilization averageValue clusterIP clusterIPs command containerPort cpu failureThreshold \
    generateName image initialDelaySeconds key labelSelector labels maxReplicas maxUnavailable memory \
    minAvailable minReplicas mountPath name namespace nodeName nodePort path periodSeconds port prefix \
    replicas secretName selector serviceAccount serviceAccountName subPath targetPort timeoutSeconds value";

/// A linear search is fastest, because most names differ in length.
static FREE_FIELDS: LazyLock<Vec<&str>> = LazyLock::new(|| FREE.split(' ').collect());

/// Returns the class of a Deployment, as text.
pub(super) fn of(whole: &View, deployment: &Deployment<'_>) -> String {
    let Deployment { object, pods, services, budgets, autoscaler } = deployment;
    let spec = &object["spec"]["template"]["spec"];

    let account = spec["serviceAccountName"].as_str().unwrap_or("default");
    let has_account = whole.get("serviceaccounts", object.namespace(), account).is_some();

    // The simulated kubelet reads from its command how long an init container takes, and whether it ends.
    let init_commands =
        spec["initContainers"].items().iter().map(|init| value!([&init["command"], &init["args"]]));
    let facts = value!([has_account, init_commands.collect::<Value>(), admission(whole, object)]);

    let mut class = json::to_string(&facts) + &placement(pods[0]);
    for object in [object, &pods[0]].into_iter().chain(services).chain(budgets).chain(autoscaler) {
        outline(object, &mut class);
    }
    class
}

/// Returns the settings of a Deployment's namespace that can reject its pods, with the values to which they apply.
fn admission(whole: &View, deployment: &Value) -> Value {
    let name = deployment.namespace();
    let namespace = whole.get("namespaces", "", name).unwrap_or(&Value::Null);

    let labels = namespace.labels().entries().filter(|(key, _)| key.as_str().starts_with("pod-security."));
    let labels: Value = labels.map(|(key, value)| (key.clone(), value.clone())).collect();

    let limits = whole.list_in("limitranges", name).chain(whole.list_in("resourcequotas", name));
    let limits: Value = limits.map(|limit| limit["spec"].clone()).collect();

    let spec = &deployment["spec"]["template"]["spec"];
    let containers = spec["containers"].items().iter().chain(spec["initContainers"].items());
    let resources = containers.map(|container| &container["resources"]).chain([&spec["resources"]]);
    let resources: Value = resources.filter(|_| !limits.is_empty()).cloned().collect();

    value!([namespace.is_deleting(), labels, limits, resources])
}

/// Appends the fields of a value to a text. The items of a list count once each, in any order.
fn outline(value: &Value, text: &mut String) {
    match value {
        Value::Str(string) => text.push_str(string),
        Value::List(list) => {
            let of_item = |item| {
                let mut own = String::new();
                outline(item, &mut own);
                own
            };
            text.extend(list.iter().map(of_item).collect::<BTreeSet<String>>());
        }
        Value::Map(_) => {
            for (key, child) in value.entries().filter(|(key, _)| !RECORDS.contains(&key.as_str())) {
                text.extend([key.as_str(), "("]);
                match key.as_str() {
                    "annotations" => text.push_str(&settings_among(child)),
                    // Pod Security admission reads the names of sysctls, and a hook decides how long a pod takes to stop.
                    "lifecycle" | "securityContext" => text.push_str(&json::to_string(child)),
                    key if FREE_FIELDS.contains(&key) => {}
                    _ => outline(child, text),
                }
                text.push(')');
            }
        }
        _ => text.push_str(&json::to_string(value)),
    }
    text.push(';');
}

/// Returns the annotations that Kubernetes acts on, as text.
fn settings_among(annotations: &Value) -> String {
    let is_setting = |key: &str| {
        key.contains("kubernetes.io/") && !key.starts_with("deployment.") && !key.starts_with("kubectl.")
    };

    let settings = annotations.entries().filter(|(key, _)| is_setting(key.as_str()));
    settings.map(|(key, value)| format!("{}={},", key.as_str(), json::to_string(value))).collect()
}
