//! Table rows of role bindings, certificates, admission and flow control.

use super::cells::{Cells, cells, condition, or_none, text_or};
use super::columns::definition;
use super::network::listed;
use crate::age::{age, human_duration};
use object::{Time, Value};

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

pub(super) fn role_binding(object: &Value, now: Time) -> Cells {
    let role = &object["roleRef"];
    let subjects = |kind: &str| -> String {
        let of_kind = object["subjects"].items().iter().filter(|subject| subject["kind"] == kind);
        let written = of_kind.map(|subject| match kind {
            "ServiceAccount" => format!("{}/{}", subject["namespace"].str(), subject["name"].str()),
            _ => subject["name"].str().to_owned(),
        });
        written.collect::<Vec<_>>().join(", ")
    };
    cells![
        name(object),
        format!("{}/{}", role["kind"].str(), role["name"].str()),
        age(object, now),
        subjects("User"),
        subjects("Group"),
        subjects("ServiceAccount"),
    ]
}

pub(super) fn signing_request(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let status = &object["status"];
    let is = |name: &str| condition(object, name).is_some();
    let decision = match (is("Denied"), is("Approved")) {
        (true, _) => "Denied",
        (_, true) => "Approved",
        _ => "Pending",
    };
    let failed = if is("Failed") { ",Failed" } else { "" };
    let issued = if status["certificate"].is_empty() { "" } else { ",Issued" };
    let expires = spec["expirationSeconds"].as_i64();
    cells![
        name(object),
        age(object, now),
        or_none(spec["signerName"].str()),
        spec["username"].str(),
        expires.map_or_else(|| "<none>".to_owned(), human_duration),
        format!("{decision}{failed}{issued}"),
    ]
}

pub(super) fn trust_bundle(object: &Value, _: Time) -> Cells {
    cells![name(object), or_none(object["spec"]["signerName"].str())]
}

pub(super) fn webhooks(object: &Value, now: Time) -> Cells {
    cells![name(object), object["webhooks"].items().len(), age(object, now)]
}

pub(super) fn validating_policy(object: &Value, now: Time) -> Cells {
    policy(object, now, "validations")
}

pub(super) fn mutating_policy(object: &Value, now: Time) -> Cells {
    policy(object, now, "mutations")
}

fn policy(object: &Value, now: Time, rules: &str) -> Cells {
    let spec = &object["spec"];
    let parameters = &spec["paramKind"];
    let parameters = match parameters {
        Value::Null => "<unset>".to_owned(),
        _ => format!("{}/{}", parameters["apiVersion"].str(), parameters["kind"].str()),
    };
    cells![name(object), spec[rules].items().len(), parameters, age(object, now)]
}

pub(super) fn policy_binding(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let parameters = &spec["paramRef"];
    let parameters = match (parameters["name"].str(), parameters["namespace"].str()) {
        ("", _) if !parameters["selector"].is_null() => go_selector(&parameters["selector"]),
        ("", _) => "<unset>".to_owned(),
        (name, "") => format!("*/{name}"),
        (name, namespace) => format!("{namespace}/{name}"),
    };
    cells![name(object), spec["policyName"].str(), parameters, age(object, now)]
}

/// Formats a label selector like the generated `String` method of its Go type.
fn go_selector(selector: &Value) -> String {
    let labels: String =
        selector["matchLabels"].entries().map(|(key, value)| format!("{key}: {},", value.str())).collect();
    let expressions = selector["matchExpressions"].items().iter().map(|expression| {
        let values: Vec<&str> = expression["values"].items().iter().map(Value::str).collect();
        format!(
            "LabelSelectorRequirement{{Key:{},Operator:{},Values:[{}],}},",
            expression["key"].str(),
            expression["operator"].str(),
            values.join(" ")
        )
    });
    let expressions: String = expressions.collect();
    format!(
        "&LabelSelector{{MatchLabels:map[string]string{{{labels}}},MatchExpressions:[]LabelSelectorRequirement{{{expressions}}},}}"
    )
}

pub(super) fn flow_schema(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let method = &spec["distinguisherMethod"];
    cells![
        name(object),
        spec["priorityLevelConfiguration"]["name"].str(),
        spec["matchingPrecedence"].int(),
        if method.is_null() { "<none>" } else { method["type"].str() },
        age(object, now),
        condition(object, "Dangling").map_or("?", |condition| condition["status"].str()),
    ]
}

pub(super) fn priority_level(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let limited = &object["spec"]["limited"];
    let queuing = &limited["limitResponse"]["queuing"];
    let number = |owner: &Value, field: &str| match owner {
        Value::Null => Value::from("<none>"),
        _ => Value::from(owner[field].int()),
    };
    cells![
        name(object),
        spec["type"].str(),
        number(limited, "nominalConcurrencyShares"),
        number(queuing, "queues"),
        number(queuing, "handSize"),
        number(queuing, "queueLengthLimit"),
        age(object, now),
    ]
}

/// Returns the columns of an APIService, which the aggregator defines.
///
/// Upstream: `pkg/registry/apiservice/etcd/etcd.go` of `k8s.io/kube-aggregator`.
pub(super) fn api_service_columns(namespace: &Value) -> Value {
    let column = |name, description: &str| definition(name, "string", "", description.into(), 0);
    let columns = [
        namespace[0].clone(),
        column("Service", "The reference to the service that hosts this API endpoint."),
        column("Available", "Whether this service is available."),
        namespace[2].clone(),
    ];
    columns.into_iter().collect()
}

pub(super) fn api_service(object: &Value, now: Time) -> Cells {
    let service = &object["spec"]["service"];
    let service = match service {
        Value::Null => "Local".to_owned(),
        _ => format!("{}/{}", service["namespace"].str(), service["name"].str()),
    };
    let available = condition(object, "Available");
    let available = available.map(|condition| (condition["status"].str(), condition["reason"].str()));
    let available = match available {
        None => "Unknown".to_owned(),
        Some((status @ "True", _) | (status, "")) => status.to_owned(),
        Some((status, reason)) => format!("{status} ({reason})"),
    };
    cells![name(object), service, available, age(object, now)]
}

pub(super) fn storage_version(object: &Value, now: Time) -> Cells {
    let status = &object["status"];
    let server =
        |version: &Value| format!("{}={}", version["apiServerID"].str(), version["encodingVersion"].str());
    let versions: Vec<String> = status["storageVersions"].items().iter().map(server).collect();
    cells![
        name(object),
        text_or(&status["commonEncodingVersion"], "<unset>"),
        listed(&versions),
        age(object, now)
    ]
}

pub(super) fn storage_migration(object: &Value, _: Time) -> Cells {
    let resource = &object["spec"]["resource"];
    let group = resource["group"].str();
    let separator = if group.is_empty() { "" } else { "." };
    let state = object["status"]["conditions"].items().iter().rfind(|condition| {
        condition["status"] == "True" && matches!(condition["type"].str(), "Running" | "Failed" | "Succeeded")
    });
    cells![
        name(object),
        format!("{}{separator}{group}", resource["resource"].str()),
        state.map_or("Unknown", |condition| condition["type"].str()),
    ]
}
