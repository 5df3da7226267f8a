//! The request that applies each manifest.

use super::plan::Plan;
use super::results::{Doubt, Results};
use super::{merge, previous};
use apiserver::{PatchType, Request};
use object::{GroupVersionResource, ObjectExt, Value};
use report::claims::Assumption;
use report::{Gap, GapKind, ObjectRef};
use scenario::InitialState;
use schema::split_api_version;
use steps::Target;
use view::View;

pub(super) const CRDS: &str = "customresourcedefinitions.apiextensions.k8s.io";
pub(super) const CRD: &str = "CustomResourceDefinition";

/// An object with its resource.
pub(super) struct Item {
    pub(super) resource: GroupVersionResource,
    pub(super) object: Value,
}

impl Item {
    pub(super) fn name(&self) -> ObjectRef {
        ObjectRef::of(&self.object)
    }

    pub(super) fn target(&self) -> Target {
        let ObjectRef { namespace, name, .. } = self.name();
        Target { resource: self.resource.clone(), namespace, name }
    }

    pub(super) fn find<'a>(&self, view: &'a View) -> Option<&'a Value> {
        view.get(&self.resource.group_resource(), self.object.namespace(), self.object.name())
    }

    /// Returns the object as the API server of a copy has it.
    pub(super) fn stored_in<'a>(&self, state: &'a InitialState) -> Option<&'a Value> {
        state.stored().get(&self.resource.group_resource(), self.object.namespace(), self.object.name())
    }
}

pub(super) fn is_same_kind(one: &Value, other: &Value) -> bool {
    one.kind() == other.kind()
        && split_api_version(one.api_version()).0 == split_api_version(other.api_version()).0
}

/// Returns what a user could have written of an object.
pub(super) fn essence(object: &Value) -> Value {
    let mut essence = object.clone();
    essence.remove(&["status"]);
    essence.remove(&["metadata"]);

    for field in ["name", "namespace", "labels"] {
        essence.set_or_omit(&["metadata", field], &object["metadata"][field]);
    }
    let annotations = object["metadata"]["annotations"].entries();
    let annotations = annotations.filter(|(key, _)| key.as_str() != previous::LAST_APPLIED);
    let annotations: Value = annotations.map(|(key, value)| (key.clone(), value.clone())).collect();
    essence.set_or_omit(&["metadata", "annotations"], annotations);
    essence
}

/// Returns the request that puts an existing custom resource into a copy.
pub(super) fn restore(item: &Item, live: &Value) -> Option<Request> {
    let (group, version) = split_api_version(live.api_version());
    let resource = GroupVersionResource::new(group, version, &item.resource.resource);

    group.contains('.').then(|| create(&resource, &essence(live)))
}

pub(super) fn create(resource: &GroupVersionResource, object: &Value) -> Request {
    strict(Request::create(resource, without_server_fields(object)))
}

/// Returns the request that creates an object, or merges it into the `stored` one.
pub(super) fn apply(plan: &Plan<'_>, item: &Item, stored: Option<&Value>, results: &mut Results) -> Request {
    let Item { resource, object } = item;
    let mut manifest = without_server_fields(object);
    let patch = |patch_type, body| {
        strict(Request::patch(resource, object.namespace(), object.name(), patch_type, body))
    };

    // The API server creates these when it starts.
    let is_system = object.kind() == "Namespace" && controlplane::SYSTEM_NAMESPACES.contains(&object.name());
    let Some(stored) = stored else {
        return if is_system { patch(PatchType::Merge, manifest) } else { create(resource, object) };
    };
    let Some(live) = item.find(plan.cluster) else { return patch(PatchType::Merge, manifest) };

    if object.kind() == "Secret" && stored["immutable"].bool() {
        keep_values(&mut manifest, stored);
        results.doubt(Doubt::NotSimulated, item.name(), "it is immutable, and its values are never compared");
    }

    // Helm 4 installs with server-side apply, and keeps to it in upgrades.
    let mut managers = stored["metadata"]["managedFields"].items().iter();
    if plan.release.is_some()
        && managers.any(|entry| entry["manager"] == "helm" && entry["operation"] == "Apply")
    {
        return patch(PatchType::Apply, manifest).with(|options| options.field_manager = "helm".into());
    }

    let previous = previous::find(plan, live);
    if let Some(reason) = previous.assumption {
        // The claim has this as an assumption, and that of a Secret already assumes all its data.
        let subject = format!("the previous manifest of {}", item.name());
        results.gaps.push(Gap::new(GapKind::NotInInput, subject, reason).affecting_no_claim());

        if object.kind() != "Secret" {
            let assumption =
                Assumption::new("the change removes no other field from", item.name().to_string());
            results.seen.assumptions.insert(item.name(), assumption);
        }
    }

    // The tools always add annotations of their own, so they delete single keys and never the whole map.
    for map in ["annotations", "labels"] {
        if manifest["metadata"][map].is_null() {
            manifest.set(&["metadata", map], Value::map());
        }
    }

    let built_in = plan.schema.type_for_kind(&resource.group, &resource.version, object.kind());
    let ty = built_in.filter(|_| object.kind() != CRD);
    let body =
        merge::without_unused_directives(&merge::three_way(&previous.manifest, &manifest, ty), stored, ty);
    patch(if ty.is_some() { PatchType::StrategicMerge } else { PatchType::Merge }, body)
}

/// Returns what to do about a message of the API server.
pub(super) fn remedy(message: &str) -> &'static str {
    if message.starts_with("Apply failed with") {
        "remove the field from the chart, or take it over with helm upgrade --force-conflicts"
    } else if message.contains("field is immutable") || message.contains("updates to statefulset spec") {
        "keep the old value of the field, or delete the object and create it again"
    } else if message.ends_with("already exists") {
        "delete the object first; for a hook, add before-hook-creation to helm.sh/hook-delete-policy"
    } else {
        "correct the manifest, or first create the object that the error message names"
    }
}

/// Unknown fields are rejected, as with kubectl.
fn strict(request: Request) -> Request {
    request.with(|options| options.field_validation = "Strict".into())
}

fn without_server_fields(object: &Value) -> Value {
    let mut object = object.clone();
    for field in ["uid", "resourceVersion", "creationTimestamp", "managedFields", "generation"] {
        object.remove(&["metadata", field]);
    }
    object.remove(&["status"]);
    object
}

/// Replaces the masked values of a Secret with the redacted ones of the cluster, from which they would always differ.
fn keep_values(manifest: &mut Value, stored: &Value) {
    for (key, value) in stored["data"].entries() {
        let key = key.as_str();
        if manifest.remove(&["stringData", key]).is_some() || !manifest["data"][key].is_null() {
            manifest.set(&["data", key], value);
        }
    }
}
