//! The fields that field selectors support for each resource.
//!
//! Upstream: the field label conversions in `pkg/apis/*/v1/conversion.go` and `GetAttrs` of each strategy.

use crate::status::StatusError;
use object::{FieldSelector, GroupResource, Value};
use std::borrow::Cow;

/// The message for an unsupported field, which differs between resources.
enum UnknownFieldMessage {
    /// `field label not supported: x`
    Plain,
    /// `field label "x" not supported for Job`
    Job,
    /// `"x" is not a known field selector: …`
    Generic,
}

const POD: &[&str] = &[
    "spec.nodeName",
    "spec.restartPolicy",
    "spec.schedulerName",
    "spec.serviceAccountName",
    "spec.hostNetwork",
    "status.phase",
    "status.podIP",
    "status.podIPs",
    "status.nominatedNodeName",
];

const EVENT: &[&str] = &[
    "involvedObject.kind",
    "involvedObject.namespace",
    "involvedObject.name",
    "involvedObject.uid",
    "involvedObject.apiVersion",
    "involvedObject.resourceVersion",
    "involvedObject.fieldPath",
    "reason",
    "reportingComponent",
    "source",
    "type",
];

/// Maps `events.k8s.io` field names to those of the stored core Events. `reason` and `type` are the same in
/// both.
const EVENT_RENAMED: [(&str, &str); 8] = [
    ("regarding.kind", "involvedObject.kind"),
    ("regarding.namespace", "involvedObject.namespace"),
    ("regarding.name", "involvedObject.name"),
    ("regarding.uid", "involvedObject.uid"),
    ("regarding.apiVersion", "involvedObject.apiVersion"),
    ("regarding.resourceVersion", "involvedObject.resourceVersion"),
    ("regarding.fieldPath", "involvedObject.fieldPath"),
    ("reportingController", "reportingComponent"),
];

/// Returns the fields of a resource besides name and namespace.
fn known(resource: &GroupResource) -> (&'static [&'static str], UnknownFieldMessage) {
    match (&*resource.group, &*resource.resource) {
        ("", "pods") => (POD, UnknownFieldMessage::Plain),
        ("", "events") => (EVENT, UnknownFieldMessage::Plain),
        ("", "nodes") => (&["spec.unschedulable"], UnknownFieldMessage::Plain),
        ("", "namespaces") => (&["status.phase"], UnknownFieldMessage::Plain),
        ("", "replicationcontrollers") => (&["status.replicas"], UnknownFieldMessage::Plain),
        ("", "secrets") => (&["type"], UnknownFieldMessage::Plain),
        ("", "services") => (&["spec.clusterIP", "spec.type"], UnknownFieldMessage::Plain),
        ("batch", "jobs") => (&["status.successful"], UnknownFieldMessage::Job),
        ("apps", "statefulsets") => (&["status.successful"], UnknownFieldMessage::Plain),
        ("certificates.k8s.io", "certificatesigningrequests") => {
            (&["spec.signerName"], UnknownFieldMessage::Plain)
        }
        ("resource.k8s.io", "resourceslices") => {
            (&["spec.nodeName", "spec.driver"], UnknownFieldMessage::Plain)
        }
        _ => (&[], UnknownFieldMessage::Generic),
    }
}

/// Checks that a resource, as served in `group`, supports every field of a selector.
///
/// # Errors
/// Status 400 if it does not.
pub fn check(resource: &GroupResource, group: &str, selector: &FieldSelector) -> Result<(), StatusError> {
    let (fields, complaint) = known(resource);
    let always = ["metadata.name", "metadata.namespace"];
    let is_served = |field: &str| {
        let is_renamed = EVENT_RENAMED.iter().any(|(new, _)| *new == field);
        match group {
            "events.k8s.io" => is_renamed || matches!(field, "reason" | "type"),
            _ => !is_renamed,
        }
    };
    let unknown =
        selector.requirements().iter().map(|requirement| requirement.field.as_str()).find(|field| {
            let is_known = fields.contains(&current_name(resource, field)) && is_served(field);
            !always.contains(field) && !is_known
        });
    let Some(field) = unknown else { return Ok(()) };
    Err(StatusError::bad_request(match complaint {
        UnknownFieldMessage::Plain => format!("field label not supported: {field}"),
        UnknownFieldMessage::Job => format!("field label {field:?} not supported for Job"),
        UnknownFieldMessage::Generic => {
            format!("{field:?} is not a known field selector: only \"metadata.name\", \"metadata.namespace\"")
        }
    }))
}

/// Returns the stored name of a field. For example, `spec.host` is a legacy alias.
fn current_name<'a>(resource: &GroupResource, field: &'a str) -> &'a str {
    match &*resource.resource {
        "pods" if field == "spec.host" => "spec.nodeName",
        "events" => EVENT_RENAMED.iter().find(|(new, _)| *new == field).map_or(field, |(_, stored)| stored),
        _ => field,
    }
}

/// Returns the only node whose pods can match a selector, if there is one.
pub fn only_node<'a>(resource: &GroupResource, selector: &'a FieldSelector) -> Option<&'a str> {
    let is_pods = resource.group.is_empty() && &*resource.resource == "pods";
    selector.exact("spec.nodeName").filter(|node| is_pods && !node.is_empty())
}

/// Returns whether an object matches a field selector.
pub fn matches(resource: &GroupResource, selector: &FieldSelector, object: &Value) -> bool {
    selector.requirements().iter().all(|requirement| {
        let found = read(current_name(resource, &requirement.field), object);
        (found == requirement.value) == requirement.equal
    })
}

fn read<'a>(field: &str, object: &'a Value) -> Cow<'a, str> {
    match field {
        // The scheduler and the kubelets select every pod event by these two fields.
        "spec.nodeName" if let Some(node) = object["spec"]["nodeName"].as_str() => return node.into(),
        "status.phase" if let Some(phase) = object["status"]["phase"].as_str() => return phase.into(),
        // Older event recorders set `source.component` instead of the reporting controller.
        "source" => {
            let source = object["source"]["component"].str();
            return if source.is_empty() { object["reportingComponent"].str().into() } else { source.into() };
        }
        // Upstream accepts the field and never fills it.
        "status.podIPs" => return Cow::Borrowed(""),
        _ => {}
    }
    let found = field.split('.').fold(object, |node, key| &node[key]);
    match found {
        Value::Str(text) => Cow::Borrowed(text),
        Value::Int(number) => number.to_string().into(),
        Value::Bool(flag) => Cow::Borrowed(if *flag { "true" } else { "false" }),
        // An absent field reads as the zero value of its Go type.
        _ if matches!(field, "spec.unschedulable" | "spec.hostNetwork") => Cow::Borrowed("false"),
        _ if matches!(field, "status.replicas" | "status.successful") => Cow::Borrowed("0"),
        _ => Cow::Borrowed(""),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check_pod(selector: &str, expected: bool) {
        let pod = value!({
            "metadata": {"name": "p", "namespace": "a"},
            "spec": {"nodeName": "n1", "restartPolicy": "Always"},
            "status": {"phase": "Running", "podIPs": [{"ip": "10.0.0.1"}]},
        });
        let pods = GroupResource::new("", "pods");
        let parsed = FieldSelector::parse(selector).expect("a good selector");
        check(&pods, "", &parsed).expect("known fields");
        assert_eq!(matches(&pods, &parsed, &pod), expected, "{selector}");
    }

    #[test]
    fn fields_of_pods_are_read() {
        check_pod("spec.nodeName=n1,status.phase!=Failed", true);
        check_pod("spec.host=n2", false);
        check_pod("spec.hostNetwork=false", true);
        check_pod("status.podIPs=10.0.0.1", false);
        check_pod("metadata.namespace=a,metadata.name=p", true);
        check_pod("status.nominatedNodeName=", true);
    }

    #[test]
    fn each_group_has_its_own_names_for_the_fields_of_events() {
        let events = GroupResource::new("", "events");
        let event =
            value!({"involvedObject": {"name": "web"}, "reason": "Started", "reportingComponent": "kubelet"});
        for (group, selector, is_known) in [
            ("events.k8s.io", "regarding.name=web,reason=Started,reportingController=kubelet", true),
            ("", "involvedObject.name=web,reason=Started,reportingComponent=kubelet", true),
            ("", "regarding.name=web", false),
            ("events.k8s.io", "involvedObject.name=web", false),
        ] {
            let parsed = FieldSelector::parse(selector).expect("a good selector");
            assert_eq!(check(&events, group, &parsed).is_ok(), is_known, "{group} {selector}");
            assert!(matches(&events, &parsed, &event), "{selector}");
        }
    }

    #[test]
    fn unknown_fields_get_the_error_of_their_resource() {
        let refuse = |group: &str, resource: &str| {
            let selector = FieldSelector::parse("data.x=1").expect("a good selector");
            let refusal =
                super::check(&GroupResource::new(group, resource), group, &selector).expect_err("unknown");
            refusal.to_status()["message"].str().to_owned()
        };
        assert_eq!(refuse("", "secrets"), "field label not supported: data.x");
        assert_eq!(refuse("batch", "jobs"), "field label \"data.x\" not supported for Job");
        assert_eq!(
            refuse("", "configmaps"),
            "\"data.x\" is not a known field selector: only \"metadata.name\", \"metadata.namespace\""
        );
    }
}
