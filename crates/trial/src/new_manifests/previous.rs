//! Finds the manifest that was applied last, whose fields a three-way merge may delete.

use super::helm::{self, Release};
use super::plan::Plan;
use super::units::Unit;
use object::{ObjectExt, Value, json, value};
use view::PodTemplate;

pub(super) const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The field managers that apply whole manifests. Others, such as `kubectl-edit` or an operator, change single fields.
const APPLIERS: [&str; 6] = [
    "argocd-controller",
    "helm",
    "helm-controller",
    "kubectl",
    "kubectl-client-side-apply",
    "kustomize-controller",
];

pub(super) struct Previous {
    pub(super) manifest: Value,
    /// What was assumed, if the input does not show the manifest.
    pub(super) assumption: Option<&'static str>,
}

pub(super) fn find(plan: &Plan<'_>, unit: &Unit<'_>, live: &Value) -> Previous {
    // The input may itself be manifests.
    let own = || (plan.is_rollback || !apiserver::was_stored(live)).then(|| live.clone());
    let of_release = |release: Option<Release<'_>>| release?.manifest_of(live).cloned();
    let annotated =
        || json::parse(live.annotation(LAST_APPLIED)?.as_bytes()).ok().filter(|_| unit.release.is_none());

    let known = own()
        .or_else(|| of_release(unit.release))
        .or_else(annotated)
        .or_else(|| of_release(Release::of(plan.cluster, live)).filter(|_| unit.tool.is_helm()))
        .or_else(|| from_managed_fields(live))
        .or_else(|| plan.in_base(live).cloned());

    let (manifest, assumption) = match known {
        Some(manifest) => (manifest, None),
        None if unit.tool.is_helm() || live.kind() == "Secret" => (
            usual_fields(live),
            Some("it is unknown, so the new manifest replaces the pod template, the selector and the data"),
        ),
        // No tool has applied this object.
        None if !live["metadata"]["managedFields"].is_empty() => (Value::map(), None),
        None => (
            Value::map(),
            Some("it is unknown, so fields that the new manifest omits stay, as with kubectl apply"),
        ),
    };
    Previous { manifest: without_bookkeeping(manifest), assumption }
}

/// Returns the fields that a tool owns, with their current values.
fn from_managed_fields(live: &Value) -> Option<Value> {
    let appliers = view::managers::writers(live).filter(|writer| APPLIERS.contains(&writer.name()));
    let latest = appliers.max_by_key(view::managers::FieldManager::time)?;

    Some(owned(live, latest.fields()))
}

/// Selects the part of a value that a `fieldsV1` set names.
fn owned(value: &Value, set: &Value) -> Value {
    if set.is_empty() {
        return value.clone();
    }

    if value.as_list().is_none() {
        let fields = value.entries().filter_map(|(key, field)| {
            Some((key.clone(), owned(field, set.get(&format!("f:{}", key.as_str()))?)))
        });
        return fields.collect();
    }

    let items = set.entries().filter_map(|(element, below)| {
        let (prefix, text) = element.as_str().split_once(':')?;
        let wanted = json::parse(text.as_bytes()).ok()?;
        let is_meant = |item: &&Value| match prefix {
            "k" => wanted
                .entries()
                .all(|(key, field)| item[key.as_str()].is_null() || item[key.as_str()] == *field),
            _ => **item == wanted,
        };
        Some(owned(value.items().iter().find(is_meant)?, below))
    });
    items.collect()
}

/// Returns the fields that nearly always come from a manifest, rather than from a controller or the API server.
fn usual_fields(live: &Value) -> Value {
    let mut manifest = value!({});
    for field in ["data", "binaryData"] {
        manifest.set_or_omit(&[field], &live[field]);
    }

    // The API server adds to the selector and the template of a Job.
    if live.kind() != "Job" {
        for field in ["selector"].into_iter().chain(PodTemplate::SPEC_FIELDS) {
            manifest.set_or_omit(&["spec", field], &live["spec"][field]);
        }
    }

    let annotations = ["spec", "template", "metadata", "annotations"];
    let mut kept = manifest.at(&annotations).clone();
    if kept.remove(&["kubectl.kubernetes.io/restartedAt"]).is_some() {
        manifest.set_or_omit(&annotations, kept);
    }
    manifest
}

/// Keeps only the metadata that a merge may delete.
fn without_bookkeeping(mut manifest: Value) -> Value {
    let metadata = manifest["metadata"].clone();
    for field in ["apiVersion", "kind", "metadata", "status"] {
        manifest.remove(&[field]);
    }
    for field in ["annotations", "finalizers", "labels"] {
        manifest.set_or_omit(&["metadata", field], &metadata[field]);
    }

    for annotation in [LAST_APPLIED, helm::RELEASE_NAME, helm::RELEASE_NAMESPACE] {
        manifest.remove(&["metadata", "annotations", annotation]);
    }
    manifest.remove(&["metadata", "labels", helm::MANAGED_BY]);
    manifest
}
