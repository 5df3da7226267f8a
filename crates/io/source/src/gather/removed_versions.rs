//! Converts objects of removed API versions to the current ones, so that checks find them.

use object::{GroupVersion, ObjectExt, Value, value};
use schema::{KubernetesVersion, Schema};
use view::group_of_today;

/// Converts an object whose API version no known Kubernetes version serves. Returns whether it did.
///
/// Fields are moved as the API server did while it served both versions (`pkg/apis/networking/v1beta1` and
/// `pkg/apis/discovery/v1beta1` of Kubernetes 1.21, `conversion.go`).
pub(super) fn renew(object: &mut Value) -> bool {
    let Ok(old) = GroupVersion::parse(object.api_version()) else { return false };
    if old.version.is_empty() {
        return false;
    }
    let kind = object.kind();
    let serves = |release: &KubernetesVersion| {
        Schema::for_version(*release).resource_for_kind(&old.group, &old.version, kind).is_some()
    };
    if KubernetesVersion::ALL.iter().any(serves) {
        return false;
    }
    let [.., newest] = KubernetesVersion::ALL;
    let group = group_of_today(&old.group, kind);
    let mut known = Schema::for_version(newest).resources_by_default();
    let Some(today) = known.find(|known| *known.group == *group && *known.kind == *kind) else {
        return false;
    };
    match kind {
        "Ingress" => renew_ingress(object),
        "EndpointSlice" => renew_slice(object),
        _ => {}
    }
    object.set(&["apiVersion"], today.api_version());
    true
}

fn renew_ingress(ingress: &mut Value) {
    if let Some(backend) = ingress.remove(&["spec", "backend"]) {
        ingress.set(&["spec", "defaultBackend"], renewed_backend(&backend));
    }
    let renewed_path = |path: &Value| {
        let mut path = path.clone();
        path.set(&["backend"], renewed_backend(&path["backend"]));
        if path["pathType"].is_null() {
            path.set(&["pathType"], "ImplementationSpecific");
        }
        path
    };
    let renewed_rule = |rule: &Value| {
        let paths: Value = rule["http"]["paths"].items().iter().map(renewed_path).collect();
        if rule["http"].is_null() { rule.clone() } else { rule.clone().with(&["http", "paths"], paths) }
    };
    if !ingress["spec"]["rules"].is_null() {
        let rules: Value = ingress["spec"]["rules"].items().iter().map(renewed_rule).collect();
        ingress.set(&["spec", "rules"], rules);
    }
}

fn renewed_backend(old: &Value) -> Value {
    if old["serviceName"].is_null() {
        return old.clone();
    }
    let port = &old["servicePort"];
    let field = if port.as_str().is_some() { "name" } else { "number" };
    value!({"service": {"name": old["serviceName"].clone(), "port": {field: port.clone()}}})
}

fn renew_slice(slice: &mut Value) {
    let renewed = |endpoint: &Value| {
        let mut endpoint = endpoint.clone();
        let topology = endpoint.remove(&["topology"]).unwrap_or_default();
        for (field, label) in
            [("nodeName", "kubernetes.io/hostname"), ("zone", "topology.kubernetes.io/zone")]
        {
            if endpoint[field].is_null() && !topology[label].is_null() {
                endpoint.set(&[field], topology[label].clone());
            }
        }
        endpoint
    };
    let endpoints: Value = slice["endpoints"].items().iter().map(renewed).collect();
    slice.set(&["endpoints"], endpoints);
}
