//! Declarations and their sources.

use object::{GroupVersionResource, Key, ObjectExt, Value, json};
use std::collections::BTreeMap;
use std::fmt::Display;
use view::View;

use crate::added::is_declarable;
use crate::normalizer::{ResourceInfo, resource_of};

pub(crate) const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The desired state of one object.
#[derive(Clone, Debug)]
pub struct Declaration {
    pub object: Value,
    /// A description of where it was declared.
    pub location: String,
    /// Whether it is a complete object from an earlier snapshot, which already has its defaults.
    pub is_snapshot: bool,
    /// The result of a server-side dry-run apply on the live cluster, if one was sent.
    pub merged: Option<Value>,
}

impl Declaration {
    /// Returns the declaration of a manifest.
    pub fn new(object: Value, location: impl Into<String>) -> Self {
        Self { object, location: location.into(), is_snapshot: false, merged: None }
    }
}

/// Returns the declarations that a cluster stores, which are Helm release manifests and last-applied
/// configurations, and a message for each that is unreadable.
pub fn declared_in_cluster(view: &View) -> (Vec<Declaration>, Vec<String>) {
    let mut declared = Vec::new();
    let mut unreadable = Vec::new();

    for secret in view::helm::deployed(view) {
        let release = &secret["release"];
        let name = format!("Helm release {}/{}", secret.namespace(), release["name"].str());
        if let Some(message) = release["error"].as_str() {
            unreadable.push(format!("{name} cannot be read: {message}"));
        }

        let location = format!("{name}, revision {}", release["revision"].int());
        for object in release["objects"].items() {
            let mut object = object.clone();
            if object.namespace().is_empty()
                && resource_of(view, &object).is_some_and(|kind| kind.is_namespaced)
            {
                object.set(&["metadata", "namespace"], secret.namespace());
            }
            declared.push(Declaration::new(object, &*location));
        }
    }

    for (_, object) in view.snapshot().iter() {
        let Some(text) = object.annotation(LAST_APPLIED) else { continue };
        if view.namespace().is_some() && object.namespace().is_empty() {
            continue;
        }

        match json::parse(text.as_bytes()) {
            // Controllers copy annotations to the objects that they create.
            Ok(applied) if applied.kind() != object.kind() || applied.name() != object.name() => {}
            Ok(applied) => {
                declared.push(Declaration::new(applied, "the last-applied-configuration annotation"))
            }
            Err(error) => unreadable.push(format!(
                "{} {}: cannot parse the last-applied-configuration annotation: {error}",
                object.kind(),
                object.full_name()
            )),
        }
    }

    (declared, unreadable)
}

/// Returns the user-created objects of an earlier snapshot as declarations.
pub fn declared_by_snapshot(view: &View) -> Vec<Declaration> {
    let location = format!("the snapshot of {}", view.now());
    let wanted =
        view.snapshot().iter().filter(|(resource, object)| is_declarable(&resource.to_string(), object));
    let whole = |(_, object): (_, &Value)| Declaration {
        is_snapshot: true,
        ..Declaration::new(object.clone(), &*location)
    };
    wanted.map(whole).collect()
}

/// Returns the dry-run applies to send to a live cluster: the index of the declaration, the resource and the
/// object. Secrets are excluded, because their values are redacted.
pub fn dry_run_requests(declared: &[Declaration], view: &View) -> Vec<(usize, GroupVersionResource, Value)> {
    let of = |(at, declaration): (usize, &Declaration)| {
        let object = &declaration.object;
        let kind =
            resource_of(view, object).filter(|_| !declaration.is_snapshot && object.kind() != "Secret")?;
        let object = in_namespace(view, &kind, object);
        let running = view.get(&kind.resource.group_resource(), object.namespace(), object.name())?;
        let is_alike = running["apiVersion"] == object["apiVersion"];
        is_alike.then(|| (at, kind.resource, desired_state(&object)))
    };
    declared.iter().enumerate().filter_map(of).collect()
}

/// Stores the responses to the [`dry_run_requests`], each with the index of its declaration. Returns a note if any failed.
pub fn record_dry_runs<E: Display>(
    declared: &mut [Declaration],
    responses: impl ExactSizeIterator<Item = (usize, Result<Value, E>)>,
) -> Option<String> {
    let total = responses.len();
    let mut errors: BTreeMap<String, usize> = BTreeMap::new();
    for (at, response) in responses {
        match response {
            Ok(merged) => declared[at].merged = Some(merged),
            Err(error) => *errors.entry(error.to_string()).or_default() += 1,
        }
    }
    let first = errors.keys().next()?;
    let failed = errors.values().sum::<usize>();
    Some(format!(
        "the server-side dry run failed for {failed} of {}, so Seaworthy computed the defaults itself: {first}",
        report::plural(total, "object")
    ))
}

/// Sets the namespace as kubectl would: none for a cluster-scoped object, and the view's namespace or
/// `default` if it is missing.
pub(crate) fn in_namespace(view: &View, kind: &ResourceInfo, object: &Value) -> Value {
    let mut object = object.clone();
    if !kind.is_namespaced {
        object.remove(&["metadata", "namespace"]);
    } else if object.namespace().is_empty() {
        object.set(&["metadata", "namespace"], view.namespace().unwrap_or("default"));
    }
    object
}

/// The metadata fields that the API server and controllers manage.
const METADATA: [&str; 10] = [
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generation",
    "managedFields",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
    "uid",
];

/// Prefixes of annotations and labels that record history or tool ownership, and do not affect behaviour.
const BOOKKEEPING: [&str; 14] = [
    LAST_APPLIED,
    "argocd.argoproj.io/",
    "autoscaling.alpha.kubernetes.io/",
    "control-plane.alpha.kubernetes.io/leader",
    "deployment.kubernetes.io/",
    "deprecated.daemonset.template.generation",
    "endpoints.kubernetes.io/last-change-trigger-time",
    "helm.toolkit.fluxcd.io/",
    "kubectl.kubernetes.io/restartedAt",
    "kubernetes.io/change-cause",
    "kustomize.toolkit.fluxcd.io/",
    "meta.helm.sh/",
    "objectset.rio.cattle.io/",
    "pv.kubernetes.io/",
];

/// Returns an object without its status and bookkeeping metadata.
pub(crate) fn desired_state(object: &Value) -> Value {
    let mut object = object.clone();
    object.remove(&["status"]);
    for field in METADATA {
        object.remove(&["metadata", field]);
    }
    for location in [&["metadata"][..], &["spec", "template", "metadata"]] {
        for field in ["annotations", "labels"] {
            let is_record = |key: &&Key| BOOKKEEPING.iter().any(|record| key.as_str().starts_with(record));
            let path: Vec<&str> = location.iter().copied().chain([field]).collect();
            let records: Vec<Key> =
                object.at(&path).entries().map(|(key, _)| key).filter(is_record).cloned().collect();
            for record in &records {
                object.remove(&path.iter().copied().chain([record.as_str()]).collect::<Vec<_>>());
            }
            if object.at(&path).is_empty() {
                object.remove(&path);
            }
        }
    }
    // Helm adds it to what it installs.
    if object.label("app.kubernetes.io/managed-by") == Some("Helm") {
        object.remove(&["metadata", "labels", "app.kubernetes.io/managed-by"]);
        if object.labels().is_empty() {
            object.remove(&["metadata", "labels"]);
        }
    }
    object
}
