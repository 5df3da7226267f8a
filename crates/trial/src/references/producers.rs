//! The objects that other objects create at run time, such as the Secret of a Certificate.

use super::built_in::template_of;
use super::{Edge, Need, destination_of, is_custom, namespace_of};
use object::{ObjectExt, Value};
use std::collections::BTreeSet;

/// The PVCs of a StatefulSet's later pods are not listed.
const ORDINALS_MAX: i64 = 32;

/// The endings of the kinds that configure software which already runs.
const SETTINGS: [&str; 14] = [
    "Class",
    "Config",
    "Dashboard",
    "Issuer",
    "Kustomization",
    "Middleware",
    "Monitor",
    "Objective",
    "Policy",
    "Probe",
    "Repository",
    "Route",
    "Rule",
    "Store",
];

/// An object that a manifest says will be created.
pub(super) struct Product<'a> {
    pub(super) kind: &'static str,
    pub(super) name: String,
    /// Empty if it may be any.
    pub(super) namespace: &'a str,
    /// `None` unless the manifest lists all of them.
    pub(super) keys: Option<BTreeSet<&'a str>>,
}

pub(super) fn products(object: &Value) -> Vec<Product<'_>> {
    let spec = &object["spec"];
    let namespace = namespace_of(object);
    let mut products = Vec::new();
    let mut add = |kind: &'static str, name: &str| {
        if !name.is_empty() {
            products.push(Product { kind, name: name.to_owned(), namespace, keys: None });
        }
    };

    match object.kind() {
        _ if is_custom(object) => return secrets_of(object),
        "ClusterRole" | "Role" => {
            for (resource, kind) in [("configmaps", "ConfigMap"), ("secrets", "Secret")] {
                // RBAC cannot limit `create` to a name, so another rule of the role has it.
                for rule in rules_for(object, resource).filter(|_| may_create(object, resource)) {
                    rule["resourceNames"].items().iter().for_each(|name| add(kind, name.str()));
                }
            }
        }
        "Ingress" if requests_certificates(object) => {
            spec["tls"].items().iter().for_each(|tls| add("Secret", tls["secretName"].str()));
        }
        "Job" => {
            for container in template_of(object).into_iter().flat_map(|template| template.spec().containers())
            {
                let arguments = container["command"].items().iter().chain(container["args"].items());
                for word in arguments.flat_map(|argument| argument.str().split(['=', ' ', '\n'])) {
                    add("ConfigMap", word);
                    add("Secret", word);
                }
            }
        }
        "Service" => {
            add(
                "Secret",
                object.annotation("service.beta.openshift.io/serving-cert-secret-name").unwrap_or_default(),
            );
        }
        "StatefulSet" => {
            for claim in spec["volumeClaimTemplates"].items() {
                for ordinal in 0..spec["replicas"].int().clamp(1, ORDINALS_MAX) {
                    add("PersistentVolumeClaim", &format!("{}-{}-{ordinal}", claim.name(), object.name()));
                }
            }
        }
        _ => {}
    }
    products
}

fn secrets_of(object: &Value) -> Vec<Product<'_>> {
    let spec = &object["spec"];
    let kind = object.kind();

    let mut names = vec![
        &spec["secretName"],
        &spec["acme"]["privateKeySecretRef"]["name"],
        &spec["managedSecretReference"]["secretName"],
        &spec["writeConnectionSecretToRef"]["name"],
    ];
    names.extend(spec["secretObjects"].items().iter().map(|secret| &secret["secretName"]));
    names.extend(spec["secretTemplates"].items().iter().map(|secret| &secret["name"]));
    for listener in spec["listeners"].items().iter().filter(|_| requests_certificates(object)) {
        names.extend(listener["tls"]["certificateRefs"].items().iter().map(|secret| &secret["name"]));
    }
    names.retain(|name| !name.str().is_empty());

    let mut keys = None;
    if kind.ends_with("Secret") && !kind.ends_with("PushSecret") && names.is_empty() {
        let places = [
            &spec["target"]["name"],
            &spec["destination"]["name"],
            &spec["externalSecretSpec"]["target"]["name"],
            &spec["externalSecretName"],
            &object["metadata"]["name"],
        ];
        names.extend(places.into_iter().find(|name| !name.str().is_empty()));
        names.extend(spec["template"]["metadata"].get("name"));
        keys = declared_keys(spec);
    }

    let namespace = destination_of(object);
    let secret =
        |name: &Value| Product { kind: "Secret", name: name.str().to_owned(), namespace, keys: keys.clone() };
    names.into_iter().map(secret).collect()
}

/// Reads the keys of a SealedSecret or an ExternalSecret.
fn declared_keys(spec: &Value) -> Option<BTreeSet<&str>> {
    let template = &spec["target"]["template"];
    let maps = [&spec["encryptedData"], &spec["template"]["data"], &template["data"]];
    let mut keys: BTreeSet<&str> =
        maps.into_iter().flat_map(Value::entries).map(|(key, _)| key.as_str()).collect();

    // A template replaces the keys that were fetched.
    let keeps_fetched = template["data"].is_empty() || template["mergePolicy"] == "Merge";
    if keeps_fetched {
        keys.extend(spec["data"].items().iter().map(|item| item["secretKey"].str()));
    }

    let has_more = keeps_fetched && !spec["dataFrom"].is_empty()
        || !template["templateFrom"].is_empty()
        || spec["target"]["creationPolicy"] == "Merge"
        || keys.iter().any(|key| key.is_empty() || key.contains("{{"));
    (!has_more && !keys.is_empty()).then_some(keys)
}

fn requests_certificates(object: &Value) -> bool {
    let mut annotations = object["metadata"]["annotations"].entries().map(|(key, _)| key.as_str());
    annotations.any(|key| key.starts_with("cert-manager.io/") || key == "kubernetes.io/tls-acme")
}

fn allows(list: &Value, wanted: &str) -> bool {
    list.items().iter().any(|item| *item == "*" || *item == wanted)
}

fn rules_for<'a>(role: &'a Value, resource: &'static str) -> impl Iterator<Item = &'a Value> {
    role["rules"].items().iter().filter(move |rule| allows(&rule["resources"], resource))
}

pub(super) fn may_create(role: &Value, resource: &'static str) -> bool {
    rules_for(role, resource).any(|rule| allows(&rule["verbs"], "create"))
}

/// Returns whether the operator of a custom resource may create objects that its manifest does not list, as for a database.
pub(super) fn has_unknown_products(object: &Value) -> bool {
    let spec = &object["spec"];
    let is_setting = SETTINGS.iter().any(|ending| object.kind().ends_with(*ending));

    // An Application that deploys a directory is a unit of the repository.
    let is_directory = !spec["source"]["path"].is_null();

    is_custom(object)
        && !is_setting
        && !is_directory
        && secrets_of(object).is_empty()
        && Edge::all_of(object).iter().all(|edge| edge.need != Need::Serves)
}
