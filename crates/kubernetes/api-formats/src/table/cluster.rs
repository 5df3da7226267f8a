//! Table rows of Nodes, Namespaces, Events and small core kinds.

use super::cells::{Cells, cells, count, labels, or_none, quantity};
use crate::age::{age, since};
use object::{ObjectExt, Time, Value};

fn name(object: &Value) -> &str {
    object["metadata"]["name"].str()
}

/// Returns the cells of a kind that shows only name and age.
pub(super) fn name_and_age(object: &Value, now: Time) -> Cells {
    cells![name(object), age(object, now)]
}

pub(super) fn node(object: &Value, now: Time) -> Cells {
    let status = &object["status"];
    let info = &object["status"]["nodeInfo"];
    let ready = status["conditions"].items().iter().rfind(|condition| condition["type"] == "Ready");
    let ready = match ready.map(|condition| condition["status"].str()) {
        Some("True") => "Ready",
        Some(_) => "NotReady",
        None => "Unknown",
    };
    let cordoned = if object["spec"]["unschedulable"].bool() { ",SchedulingDisabled" } else { "" };
    let address = |kind: &str| {
        let found = status["addresses"].items().iter().find(|address| address["type"] == kind);
        found.map_or("<none>", |address| address["address"].str())
    };
    let known = |field: &str| match info[field].str() {
        "" => "<unknown>",
        text => text,
    };
    let architecture = match info["architecture"].str() {
        "" => String::new(),
        architecture => format!(" ({architecture})"),
    };
    cells![
        name(object),
        format!("{ready}{cordoned}"),
        or_none(&roles(&object["metadata"]["labels"]).join(",")),
        age(object, now),
        info["kubeletVersion"].str(),
        address("InternalIP"),
        address("ExternalIP"),
        known("osImage"),
        format!("{}{architecture}", known("kernelVersion")),
        known("containerRuntimeVersion"),
    ]
}

/// Lists a node's roles from its labels.
fn roles(labels: &Value) -> Vec<&str> {
    let mut roles: Vec<&str> = labels
        .entries()
        .filter_map(|(key, value)| match key.as_str().strip_prefix("node-role.kubernetes.io/") {
            Some(role) => Some(role),
            None => (key.as_str() == "kubernetes.io/role").then(|| value.str()),
        })
        .filter(|role| !role.is_empty())
        .collect();
    roles.sort_unstable();
    roles.dedup();
    roles
}

pub(super) fn namespace(object: &Value, now: Time) -> Cells {
    cells![name(object), object.phase(), age(object, now)]
}

pub(super) fn config_map(object: &Value, now: Time) -> Cells {
    cells![name(object), count(&object["data"]) + count(&object["binaryData"]), age(object, now)]
}

pub(super) fn secret(object: &Value, now: Time) -> Cells {
    cells![name(object), object["type"].str(), count(&object["data"]), age(object, now)]
}

/// Returns the cells of a `v1` or `events.k8s.io/v1` Event.
pub(super) fn event(object: &Value, now: Time) -> Cells {
    let either = |a: &str, b: &str| {
        let first = &object[a];
        if first.is_null() { &object[b] } else { first }
    };
    let first = either("firstTimestamp", "deprecatedFirstTimestamp");
    let first = since(if first.is_null() { &object["eventTime"] } else { first }, now);
    let last = either("lastTimestamp", "deprecatedLastTimestamp");
    let series = &object["series"];
    let (last, times) = if !series.is_null() {
        (since(&series["lastObservedTime"], now), series["count"].int())
    } else {
        let last = if last.is_null() { first.clone() } else { since(last, now) };
        (last, either("count", "deprecatedCount").int().max(1))
    };
    let target = either("involvedObject", "regarding");
    let kind = target["kind"].str().to_lowercase();
    let subject =
        if target["name"].str().is_empty() { kind } else { format!("{kind}/{}", target["name"].str()) };
    let source = either("source", "deprecatedSource");
    let first_of = |a: &'_ str, b: &'_ str| if a.is_empty() { b.to_owned() } else { a.to_owned() };
    let component =
        first_of(source["component"].str(), either("reportingComponent", "reportingController").str());
    let instance = first_of(source["host"].str(), object["reportingInstance"].str());
    cells![
        last,
        object["type"].str(),
        object["reason"].str(),
        subject,
        target["fieldPath"].str(),
        if instance.is_empty() { component } else { format!("{component}, {instance}") },
        either("message", "note").str().trim(),
        first,
        times,
        name(object),
    ]
}

pub(super) fn component_status(object: &Value, _: Time) -> Cells {
    let healthy = object["conditions"].items().iter().find(|condition| condition["type"] == "Healthy");
    let state = match healthy.map(|condition| condition["status"].str()) {
        Some("True") => "Healthy",
        Some(_) => "Unhealthy",
        None => "Unknown",
    };
    let text = |field: &str| healthy.map_or("", |condition| condition[field].str());
    cells![name(object), state, text("message"), text("error")]
}

pub(super) fn quota(object: &Value, now: Time) -> Cells {
    let status = &object["status"];
    let mut requests = Vec::new();
    let mut limits = Vec::new();
    for (resource, hard) in status["hard"].entries() {
        let used = quantity(&status["used"][resource.as_str()]);
        let text = format!("{resource}: {used}/{}", quantity(hard));
        if resource.as_str().starts_with("limits.") { &mut limits } else { &mut requests }.push(text);
    }
    cells![name(object), requests.join(", "), limits.join(", "), age(object, now)]
}

pub(super) fn lease(object: &Value, now: Time) -> Cells {
    cells![name(object), object["spec"]["holderIdentity"].str(), age(object, now)]
}

pub(super) fn lease_candidate(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    cells![
        name(object),
        spec["leaseName"].str(),
        spec["binaryVersion"].str(),
        spec["emulationVersion"].str(),
        age(object, now),
    ]
}

pub(super) fn runtime_class(object: &Value, now: Time) -> Cells {
    cells![name(object), object["handler"].str(), age(object, now)]
}

pub(super) fn priority_class(object: &Value, now: Time) -> Cells {
    cells![
        name(object),
        object["value"].int(),
        object["globalDefault"].bool(),
        age(object, now),
        object["preemptionPolicy"].str(),
    ]
}

pub(super) fn pod_group(object: &Value, now: Time) -> Cells {
    let spec = &object["spec"];
    let of = |name: &str| {
        object["status"]["conditions"].items().iter().rfind(|condition| condition["type"] == name)
    };
    let scheduled = match of("PodGroupScheduled").map(|condition| condition["status"].str()) {
        Some("True") => "Scheduled",
        Some(_) => "Unschedulable",
        None => "Pending",
    };
    let workload = &spec["podGroupTemplateRef"];
    cells![
        name(object),
        if spec["schedulingPolicy"]["gang"].is_null() { "Basic" } else { "Gang" },
        if workload.is_null() { "<none>" } else { workload["workload"]["workloadName"].str() },
        of("DisruptionTarget").map_or(scheduled, |condition| condition["reason"].str()),
        age(object, now),
    ]
}

pub(super) fn pod_certificate_request(object: &Value, _: Time) -> Cells {
    let spec = &object["spec"];
    let conditions = object["status"]["conditions"].items().iter();
    let state = conditions
        .map(|condition| condition["type"].str())
        .rfind(|state| matches!(*state, "Issued" | "Denied" | "Failed"));
    cells![
        name(object),
        spec["podName"].str(),
        spec["serviceAccountName"].str(),
        spec["nodeName"].str(),
        spec["signerName"].str(),
        state.unwrap_or("Pending"),
        labels(&spec["unverifiedUserAnnotations"]),
    ]
}
