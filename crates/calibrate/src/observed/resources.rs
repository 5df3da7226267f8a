//! Makes the simulated objects that clients get, patch and copy, and the CRDs of custom resources.

use object::names::{dns1035_label_errors, dns1123_subdomain_errors};
use object::{Value, value, yaml};
use schema::{KubernetesVersion, Schema};
use std::sync::LazyLock;

/// The smallest valid object of each built-in kind that clients commonly read or write. No controller acts on them.
static TEMPLATES: LazyLock<Value> =
    LazyLock::new(|| yaml::parse(include_str!("objects.yaml")).expect("a test uses every template"));

/// The size of an object if no scrape shows it. These are assumptions.
const BYTES_ASSUMED: [(&str, f64); 4] =
    [("events", 1024.0), ("leases.coordination.k8s.io", 1024.0), ("nodes", 8192.0), ("pods", 8192.0)];
const OTHER_BYTES_ASSUMED: f64 = 4096.0;

/// A resource that the simulated API server can serve.
pub(super) struct Served {
    /// An object without a name; `None` if only lists and watches can be simulated.
    pub template: Option<Value>,
    /// The CRD of a custom resource.
    pub definition: Option<Value>,
}

pub(super) fn assumed_bytes(resource: &str) -> f64 {
    BYTES_ASSUMED.iter().find(|(name, _)| *name == resource).map_or(OTHER_BYTES_ASSUMED, |(_, bytes)| *bytes)
}

/// Returns whether a resource is in one of Kubernetes's own API groups.
pub(super) fn is_built_in(resource: &str) -> bool {
    let Some((_, group)) = resource.split_once('.') else { return true };
    !group.contains('.')
        || Schema::for_version(KubernetesVersion::LATEST)
            .resources()
            .iter()
            .any(|known| *known.group == *group)
}

/// Returns how a resource is simulated; `None` if the API server does not store it.
pub(super) fn serve(resource: &str, schema: &Schema) -> Option<Served> {
    if !is_built_in(resource) {
        return serve_custom(resource);
    }

    let known = schema.find(resource).filter(|known| known.group_resource().to_string() == resource)?;
    let is_stored =
        known.verbs.contains(schema::Verb::Watch) && schema.served_by_default(&known.group, &known.version);
    let template = TEMPLATES.get(resource).map(|fields| {
        let mut object =
            fields.clone().with(&["apiVersion"], known.api_version()).with(&["kind"], &known.kind);
        if known.namespaced {
            object.set(&["metadata", "namespace"], "default");
        }
        object
    });
    is_stored.then_some(Served { template, definition: None })
}

fn serve_custom(resource: &str) -> Option<Served> {
    let (plural, group) = resource.split_once('.')?;
    let kind = format!("Observed{plural}");
    let is_valid = dns1035_label_errors(&format!("{kind}list").to_lowercase()).is_empty()
        && dns1035_label_errors(plural).is_empty()
        && dns1123_subdomain_errors(resource).is_empty();
    // The metrics APIs are aggregated: another server responds to them.
    if !is_valid || group.ends_with("metrics.k8s.io") {
        return None;
    }

    let version = value!({
        "name": "v1", "served": true, "storage": true,
        "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}},
    });
    let definition = value!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        // A group that ends with k8s.io needs this annotation.
        "metadata": {"name": resource, "annotations": {"api-approved.kubernetes.io": "unapproved"}},
        "spec": {"group": group, "scope": "Namespaced", "names": {"plural": plural, "kind": &kind}, "versions": [version]},
    });
    let template =
        value!({"apiVersion": format!("{group}/v1"), "kind": kind, "metadata": {"namespace": "default"}});
    Some(Served { template: Some(template), definition: Some(definition) })
}
