//! Converts objects of removed API versions to their current version.
//!
//! They occur in old dumps and manifests. Upstream converted them in `pkg/apis/*/v*beta*`.

use super::hpa;
use crate::edit::{default_to, each};
use object::{ObjectExt, Value, value};

/// Converts the fields that differ between a removed version and the current one.
pub fn from_removed_version(mut object: Value) -> Value {
    match (object.api_version(), object.kind()) {
        ("autoscaling/v2beta1", "HorizontalPodAutoscaler") => hpa::from_v2beta1(object),
        ("policy/v1beta1", "PodDisruptionBudget") => {
            // An empty selector used to match nothing and now matches every pod.
            let selector = &object["spec"]["selector"];
            if selector.as_map().is_some() && selector.is_empty() {
                let key = "pdb.kubernetes.io/deprecated-v1beta1-empty-selector-match";
                let nothing = value!({"matchExpressions": [{"key": key, "operator": "Exists"}]});
                object.set(&["spec", "selector"], nothing);
            }
            object
        }
        (_, "Ingress") => ingress(object),
        _ => object,
    }
}

fn ingress(mut object: Value) -> Value {
    if let Some(backend) = object.remove(&["spec", "backend"]) {
        object.set(&["spec", "defaultBackend"], self::backend(&backend));
    }
    each(&mut object, &["spec", "rules"], |rule| {
        each(rule, &["http", "paths"], |path| {
            let backend = self::backend(&path["backend"]);
            path.set(&["backend"], backend);
            default_to(path, &["pathType"], "ImplementationSpecific");
        });
    });
    object
}

fn backend(old: &Value) -> Value {
    if old["serviceName"].is_null() {
        return old.clone();
    }
    let port = &old["servicePort"];
    let port = if port.as_str().is_some() { value!({"name": port}) } else { value!({"number": port}) };
    value!({"service": {"name": &old["serviceName"], "port": port}})
}
