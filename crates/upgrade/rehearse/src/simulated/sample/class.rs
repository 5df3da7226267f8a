//! Describes a Deployment by what decides how its pods are replaced, so that one can be simulated for all with that description.
//!
//! Admission, conversion, the start of containers, room and times are not part of it, because they are tested for each Deployment.

use super::deployments::Deployment;
use super::room::hard_constraints;
use object::{Value, json, value};
use std::collections::BTreeSet;
use std::sync::LazyLock;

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

/// The fields of a Service that decide how its endpoints are written.
const SERVICE_FIELDS: [&str; 4] = ["ipFamilies", "publishNotReadyAddresses", "trafficDistribution", "type"];

/// Returns the class of a Deployment for the simulated controllers and kubelets, as text.
pub(super) fn of(deployment: &Deployment<'_>) -> String {
    let Deployment { object, services, budgets, autoscaler, .. } = deployment;
    let spec = &object["spec"]["template"]["spec"];

    let of_service = |service: &&Value| {
        let fields: Value = SERVICE_FIELDS.into_iter().map(|field| service["spec"][field].clone()).collect();
        let is_headless = service["spec"]["clusterIP"] == "None";
        json::to_string(&value!([fields, is_headless]))
    };
    let services: BTreeSet<String> = services.iter().map(of_service).collect();

    let domains: Value = hard_constraints(spec).map(|term| term["topologyKey"].clone()).collect();
    let facts = value!([
        object["spec"]["paused"].bool(),
        &spec["nodeSelector"],
        &spec["os"],
        &spec["readinessGates"],
        domains,
        budgets.len(),
        autoscaler.is_some()
    ]);
    json::to_string(&facts) + &String::from_iter(services)
}

/// Returns what must also be equal for real controllers, which may read any field: all but the names and numbers.
///
/// A field that Kubernetes adds later is not among those, and therefore separates Deployments.
pub(super) fn for_real_controllers(deployment: &Deployment<'_>) -> String {
    let Deployment { object, pods, services, budgets, autoscaler } = deployment;

    let mut class = String::new();
    for object in [object, &pods[0]].into_iter().chain(services).chain(budgets).chain(autoscaler) {
        outline(object, &mut class);
    }
    class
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
pub(super) fn settings_among(annotations: &Value) -> String {
    let is_setting = |key: &str| {
        key.contains("kubernetes.io/") && !key.starts_with("deployment.") && !key.starts_with("kubectl.")
    };

    let settings = annotations.entries().filter(|(key, _)| is_setting(key.as_str()));
    settings.map(|(key, value)| format!("{}={},", key.as_str(), json::to_string(value))).collect()
}
