//! Decides which objects of a copy are loaded, and changes them so that a local API server can store them safely.

use crate::api::Kind;
use object::{Key, ObjectExt, Value, value};
use std::collections::{BTreeMap, BTreeSet};
use view::{PodTemplate, View};

pub(crate) const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";
/// The labels by which a Job selects its pods. Their value is the UID of the Job.
const JOB_UID_LABELS: [&str; 2] = ["batch.kubernetes.io/controller-uid", "controller-uid"];

/// Why an object is not loaded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Exclusion {
    /// The object says nothing about an upgrade, or the local API server creates its own.
    Irrelevant,
    NotTested(&'static str),
}

pub(crate) fn exclusion(object: &Value) -> Option<Exclusion> {
    use Exclusion::{Irrelevant, NotTested};
    Some(match (Kind::of(object).pair(), object.full_name().as_str()) {
        (
            (
                "admissionregistration.k8s.io",
                "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration",
            ),
            _,
        ) => NotTested("admission webhooks are not called"),
        (("apiregistration.k8s.io", "APIService"), _) if !object["spec"]["service"].is_empty() => {
            NotTested("aggregated API servers are not called")
        }
        (
            ("", "ComponentStatus" | "Event")
            | ("apiregistration.k8s.io", "APIService")
            | ("coordination.k8s.io", "Lease")
            | ("events.k8s.io", "Event")
            | ("networking.k8s.io", "IPAddress" | "ServiceCIDR"),
            _,
        )
        | (("", "Service"), "default/kubernetes")
        | (("", "ConfigMap"), "kube-system/extension-apiserver-authentication") => Irrelevant,
        _ if object.is_deleting() => NotTested("objects that are being deleted are not loaded"),
        _ => return None,
    })
}

pub(crate) fn has_conversion_webhook(crd: &Value) -> bool {
    crd["spec"]["conversion"]["strategy"] == "Webhook"
}

/// Returns the object to create. `uids` maps UIDs in the copy to those of the loaded objects.
pub(crate) fn for_creation(view: &View, object: &Value, uids: &BTreeMap<String, String>) -> Value {
    let kept = ["annotations", "finalizers", "labels", "name", "namespace"].into_iter();
    let metadata = kept.filter_map(|field| Some((Key::from(field), object["metadata"].get(field)?.clone())));
    let mut new = object.clone().with(&["metadata"], metadata.collect::<Value>());
    let with_new_uid = |owner: &Value| match uids.get(owner["uid"].str()) {
        Some(uid) => owner.clone().with(&["uid"], uid),
        None => owner.clone(),
    };
    let owners: Value = object["metadata"]["ownerReferences"].items().iter().map(with_new_uid).collect();
    new.set_or_omit(&["metadata", "ownerReferences"], owners);

    match Kind::of(object).pair() {
        ("", "Pod") => {
            // The API server rejects them in a new pod.
            new.remove(&["spec", "ephemeralContainers"]);
            for label in JOB_UID_LABELS {
                if let Some(uid) = object.label(label).and_then(|uid| uids.get(uid)) {
                    new.set(&["metadata", "labels", label], uid);
                }
            }
        }
        ("", "Secret") => {
            // An empty JSON object is valid in every type of Secret.
            for (field, placeholder) in [("data", "e30="), ("stringData", "{}")] {
                let entries = object[field].entries().map(|(key, _)| (key.clone(), Value::from(placeholder)));
                new.set_or_omit(&[field], entries.collect::<Value>());
            }
        }
        ("", "Service") if object["spec"]["clusterIP"] != "None" => {
            new.remove(&["spec", "clusterIP"]);
            new.remove(&["spec", "clusterIPs"]);
        }
        ("batch", "Job") if !object["spec"]["manualSelector"].bool() => {
            new.remove(&["spec", "selector"]);
            for label in JOB_UID_LABELS {
                new.remove(&["spec", "template", "metadata", "labels", label]);
            }
        }
        ("admissionregistration.k8s.io", "MutatingAdmissionPolicy" | "ValidatingAdmissionPolicy") => {
            // A policy that denied the writes of the controllers would hide a restart.
            let expression = "has(request.dryRun) && request.dryRun";
            new.push(
                &["spec", "matchConditions"],
                value!({"name": "seaworthy-dry-run", "expression": expression}),
            );
        }
        ("apiextensions.k8s.io", "CustomResourceDefinition") => remove_conversion(view, &mut new),
        _ => {}
    }
    new
}

/// Removes a CRD's conversion webhook. Its objects are then stored in their version in the copy, so that none is converted.
fn remove_conversion(view: &View, crd: &mut Value) {
    let needs_conversion = has_conversion_webhook(crd);
    crd.remove(&["spec", "conversion"]);
    crd.remove(&["status"]);
    let Some(example) = view.list(crd.name()).next().filter(|_| needs_conversion) else { return };
    let used = example.api_version().rsplit('/').next().unwrap_or_default();
    let versions = crd["spec"]["versions"].items();
    if versions.iter().any(|version| version["name"] == used) {
        let versions: Value =
            versions.iter().map(|it| it.clone().with(&["storage"], it["name"] == used)).collect();
        crd.set(&["spec", "versions"], versions);
    }
}

/// Returns the Namespaces, ServiceAccounts and Nodes that `objects` need and do not include.
pub(crate) fn placeholders(objects: &[Value]) -> Vec<Value> {
    let mut needed = BTreeSet::new();
    for object in objects {
        let namespace = Some(object.namespace()).filter(|name| !name.is_empty()).unwrap_or("default");
        needed.insert(("Namespace", "", namespace));
        if let Some(template) = PodTemplate::of(object) {
            let accounts =
                ["serviceAccountName", "serviceAccount"].map(|field| template.spec().value[field].str());
            let account = accounts.into_iter().find(|name| !name.is_empty()).unwrap_or("default");
            needed.insert(("ServiceAccount", namespace, account));
        }
        if object.kind() == "Pod" && !object.node_name().is_empty() {
            needed.insert(("Node", "", object.node_name()));
        }
    }
    let has_nodes = objects.iter().any(|object| object.kind() == "Node");
    if !has_nodes && needed.iter().all(|(kind, ..)| *kind != "Node") {
        // Without a Node, a DaemonSet has no pod that could restart.
        needed.insert(("Node", "", "seaworthy-placeholder"));
    }
    for object in objects.iter().filter(|object| object.api_version() == "v1") {
        needed.remove(&(object.kind(), object.namespace(), object.name()));
    }
    let placeholder = |(kind, namespace, name): (&str, &str, &str)| {
        let mut object = value!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}});
        object.set_or_omit(&["metadata", "namespace"], namespace);
        if kind == "Node" {
            object.set(&["metadata", "labels", "kubernetes.io/os"], "linux");
        }
        object
    };
    needed.into_iter().map(placeholder).collect()
}
