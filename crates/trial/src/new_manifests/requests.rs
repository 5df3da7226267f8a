//! The request that applies each manifest.

use super::plan::Plan;
use super::results::{Doubt, Results};
use super::retries::{Retries, Retry};
use super::units::{controller_of, is_applied_by};
use super::{Tool, merge, previous};
use crate::references::is_custom_version;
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

/// The labels and annotations that Flux and Argo CD add to each manifest.
const TRACKING: [[&str; 2]; 6] = [
    ["annotations", "argocd.argoproj.io/tracking-id"],
    ["labels", "argocd.argoproj.io/instance"],
    ["labels", "helm.toolkit.fluxcd.io/name"],
    ["labels", "helm.toolkit.fluxcd.io/namespace"],
    ["labels", "kustomize.toolkit.fluxcd.io/name"],
    ["labels", "kustomize.toolkit.fluxcd.io/namespace"],
];

/// Identifies an object in any API version.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(ObjectRef);

impl Key {
    pub(super) fn new(api_version: &str, kind: &str, namespace: &str, name: &str) -> Self {
        // Built-in kinds have moved between groups.
        let group = if is_custom_version(api_version) { split_api_version(api_version).0 } else { "" };
        Self(ObjectRef::new(group, kind, namespace, name))
    }

    pub(super) fn of(object: &Value) -> Self {
        Self::new(object.api_version(), object.kind(), object.namespace(), object.name())
    }
}

/// An object with its resource.
pub(super) struct Item {
    pub(super) resource: GroupVersionResource,
    pub(super) object: Value,
}

impl Item {
    pub(super) fn namespace(name: &str) -> Self {
        let object = object::value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        Self { resource: GroupVersionResource::new("", "v1", "namespaces"), object }
    }

    /// Returns the item with another revision of its object, which may have another API version.
    pub(super) fn with_object(&self, object: Value) -> Self {
        let (group, version) = split_api_version(object.api_version());
        Self { resource: GroupVersionResource::new(group, version, &self.resource.resource), object }
    }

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
pub(super) fn apply(
    plan: &Plan<'_>,
    item: &Item,
    stored: Option<&Value>,
    retries: &Retries,
    results: &mut Results,
) -> Request {
    let manager = plan.unit_of(&item.name()).server_side_manager(&item.object);
    let manager = manager.filter(|_| !plan.is_rollback && !retries.has(item, Retry::ClientSide));
    let request = strict_request(plan, item, stored, manager, results);

    if retries.has(item, Retry::Lenient) {
        request.with(|options| options.field_validation = "Warn".into())
    } else {
        request
    }
}

/// `manager` is the field manager of a server-side apply.
fn strict_request(
    plan: &Plan<'_>,
    item: &Item,
    stored: Option<&Value>,
    manager: Option<&'static str>,
    results: &mut Results,
) -> Request {
    let Item { resource, object } = item;
    let unit = plan.unit_of(&item.name());
    let built_in = plan.schema.type_for_kind(&resource.group, &resource.version, object.kind());
    let ty = built_in.filter(|_| object.kind() != CRD);
    let patch = |patch_type, body| {
        strict(Request::patch(resource, object.namespace(), object.name(), patch_type, body))
    };

    let mut manifest = without_server_fields(object);
    let live = item.find(plan.cluster);
    if let Some((stored, live)) = stored.zip(live) {
        keep_tracking(&mut manifest, live);
        keep_stand_ins(&mut manifest, stored, live);

        if object.kind() == "Secret" && stored["immutable"].bool() {
            keep_values(&mut manifest, stored);
            results.doubt(
                Doubt::NotSimulated,
                item.name(),
                "it is immutable, and its values are never compared",
            );
        }
    }

    // Server-side apply removes only the fields that its manager is known to own. Without that record a merge takes its
    // place, unless the server would reject the manifest before it merges anything.
    if let Some(manager) = manager
        && (stored.is_none_or(|stored| is_applied_by(stored, manager))
            || ty.is_some_and(|ty| !patch::apply::Type::from(ty).validate(&manifest, false).is_empty()))
    {
        return patch(PatchType::Apply, manifest).with(|options| {
            options.field_manager = manager.into();
            options.force = Some(!unit.tool.is_helm());
        });
    }

    // The API server creates these when it starts.
    let is_system = object.kind() == "Namespace" && controlplane::SYSTEM_NAMESPACES.contains(&object.name());
    let Some(stored) = stored else {
        return if is_system { patch(PatchType::Merge, manifest) } else { create(resource, object) };
    };
    let Some(live) = live else { return patch(PatchType::Merge, manifest) };

    let previous = previous::find(plan, unit, live);
    if let Some(reason) = previous.assumption {
        // The claim has this as an assumption, and that of a Secret already assumes all its data.
        let subject = format!("the previous manifest of {}", item.name());
        results.gaps.push(Gap::new(GapKind::NotInInput, subject, reason).affecting_no_claim());

        if object.kind() != "Secret" {
            let assumption =
                Assumption::new("the change removes no other field from", item.name().to_string());
            results.seen.assumptions.insert((item.name(), assumption));
        }
    }

    // The tools always add annotations of their own, so they delete single keys and never the whole map.
    for map in ["annotations", "labels"] {
        if manifest["metadata"][map].is_null() {
            manifest.set(&["metadata", map], Value::map());
        }
    }

    let mut body =
        merge::without_unused_directives(&merge::three_way(&previous.manifest, &manifest, ty), stored, ty);

    // Server-side apply keeps the default of `rollingUpdate`, which no manager owns, when the strategy changes.
    if manager.is_some() {
        body.remove(&["spec", "strategy", "$retainKeys"]);
    }

    // Client-side apply records the new manifest, and Flux removes the record.
    if unit.release.is_none() && stored.annotation(previous::LAST_APPLIED).is_some() {
        let record = if manager.is_some() { Value::Null } else { essence(&manifest).to_string().into() };
        body.set(&["metadata", "annotations", previous::LAST_APPLIED], record);
    }
    patch(if ty.is_some() { PatchType::StrategicMerge } else { PatchType::Merge }, body)
}

fn keep_tracking(manifest: &mut Value, live: &Value) {
    let instance =
        (controller_of(live) == Some(Tool::ArgoCd)).then_some(["labels", "app.kubernetes.io/instance"]);

    for [map, key] in TRACKING.into_iter().chain(instance) {
        let path = ["metadata", map, key];
        if manifest.at(&path).is_null() && !live.at(&path).is_null() {
            manifest.set(&path, live.at(&path));
        }
    }
}

/// A copy calls a stand-in by URL instead of a webhook whose pods it lacks. That stays so unless the webhook moves.
fn keep_stand_ins(manifest: &mut Value, stored: &Value, live: &Value) {
    let conversion = ["spec", "conversion", "webhook"];
    if manifest.kind() == CRD && !manifest.at(&conversion).is_null() {
        keep_stand_in(manifest.slot(&conversion), stored.at(&conversion), live.at(&conversion));
    }

    if manifest["webhooks"].as_list().is_some() {
        for webhook in manifest.slot(&["webhooks"]).items_mut().unwrap_or_default() {
            let same = [stored, live]
                .map(|it| it["webhooks"].items().iter().find(|of| of["name"] == webhook["name"]));
            if let [Some(stored), Some(live)] = same {
                keep_stand_in(webhook, stored, live);
            }
        }
    }
}

fn keep_stand_in(webhook: &mut Value, stored: &Value, live: &Value) {
    let [new, stored, live] = [&*webhook, stored, live].map(|it| it["clientConfig"].clone());
    if stored["url"] == live["url"] {
        return;
    }

    let port = |config: &Value| {
        if config["service"]["port"].is_null() { 443 } else { config["service"]["port"].int() }
    };
    let is_same = new["url"] == live["url"]
        && port(&new) == port(&live)
        && ["namespace", "name", "path"]
            .iter()
            .all(|field| new["service"][*field] == live["service"][*field]);

    if !is_same {
        webhook.set(&["clientConfig", "url"], &new["url"]);
    } else if new["caBundle"].is_null() || new["caBundle"] == live["caBundle"] {
        webhook.set(&["clientConfig"], stored);
    } else {
        webhook.set(&["clientConfig"], stored.with(&["caBundle"], &new["caBundle"]));
    }
}

/// Removes the whole patched object, which the API server quotes before it says why it cannot decode it.
pub(super) fn without_patch(message: &str) -> &str {
    let Some((_, quoted)) = message.split_once("is invalid: patch: Invalid value: \"") else {
        return message;
    };

    let mut is_escaped = false;
    for (at, letter) in quoted.char_indices() {
        if letter == '"' && !is_escaped {
            return quoted[at..].strip_prefix("\": ").unwrap_or(message);
        }
        is_escaped = letter == '\\' && !is_escaped;
    }
    message
}

/// Names the field that has the wrong type, which the API server does for a creation but not for a patch.
pub(super) fn with_field(plan: &Plan<'_>, item: &Item, message: &str) -> String {
    let is_bare =
        ["cannot convert", "cannot restore", "unrecognized type"].iter().any(|it| message.starts_with(it));
    let of_creation =
        || crate::manifests::rejections(plan.cluster, std::slice::from_ref(&item.object)).pop()?;

    is_bare.then(of_creation).flatten().unwrap_or_else(|| message.to_owned())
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

pub(super) fn without_server_fields(object: &Value) -> Value {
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
