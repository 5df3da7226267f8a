//! Restores objects from dumps of other clusters, which are often incomplete and may use removed API
//! versions.
//!
//! A real cluster already accepted these objects, so admission and most validation are skipped. An object is
//! rejected only if it cannot be decoded or would make its controller loop forever.

use crate::decode::conform::Normalizer;
use crate::decode::document::Node;
use crate::decode::error::{DecodeError, StrictError};
use crate::decode::{diagnose, former_groups};
use crate::edit::default_to;
use crate::kinds;
use crate::registry;
use crate::server::{BuiltIn, Server};
use object::{ObjectExt, Selector, SelectorError, Time, Value, fnv, value};
use schema::{KubernetesVersion, Resource, TypeRef, split_api_version};

/// Why an object cannot be restored.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RestoreError {
    /// The kind is not built into this Kubernetes version. A CRD may define it.
    #[error("Kubernetes {0} does not serve this kind itself")]
    NotServed(KubernetesVersion),
    /// A value does not fit the type of its field.
    #[error(transparent)]
    Undecodable(DecodeError),
    /// A value does not fit the type of its field, and the decoder cannot say which.
    #[error("a value is of another type than its field")]
    WrongType,
    #[error("spec.selector: {0}")]
    InvalidSelector(#[source] SelectorError),
    /// The controller would not recognize its own pods and would create them forever.
    #[error("spec.selector does not match the labels of spec.template")]
    SelectsOthers,
}

/// Returns whether an object appears to come from a cluster, because it has fields that only a server or
/// controller sets.
pub fn was_stored(object: &Value) -> bool {
    let metadata = &object["metadata"];
    ["uid", "resourceVersion", "creationTimestamp"].iter().any(|field| !metadata[*field].is_empty())
        || has_content(&object["status"])
}

/// Returns whether a value is more than the empty status that tools emit, such as `{loadBalancer: {}}` or
/// `{replicas: 0}`.
fn has_content(value: &Value) -> bool {
    match value {
        Value::Map(map) => map.iter().any(|(_, field)| has_content(field)),
        Value::List(list) => list.iter().any(has_content),
        Value::Int(0) | Value::Bool(false) => false,
        other => !other.is_empty(),
    }
}

impl Server {
    /// Converts an object from another cluster to the form in which this server would store it: in a served
    /// version, with defaults, UID, creation time and generation. Existing values are kept, so a complete
    /// object is unchanged.
    ///
    /// `now` is the creation time of an object that has none. A missing UID is derived from the name.
    pub fn restored(&self, object: Value, now: Time) -> Result<Value, RestoreError> {
        self.restored_after(object, &Value::Null, now)
    }

    /// Like [`Self::restored`], but skips the subtrees that the object shares with `previous`, an earlier result of
    /// this server. The result shares subtrees with both.
    pub fn restored_after(&self, object: Value, previous: &Value, now: Time) -> Result<Value, RestoreError> {
        let (resource, given) = self.in_served_version(object)?;
        let built_in = BuiltIn::find(self.schema(), &resource.group, &resource.version, &resource.plural);
        let built_in = built_in.ok_or(RestoreError::NotServed(self.version()))?;

        let is_same_type =
            previous["kind"] == *resource.kind && previous["apiVersion"] == *built_in.api_version;
        let mut known = if is_same_type { previous.clone() } else { Value::Null };
        let completes_status = built_in.traits.completes_status;
        let object = match built_in.object_type {
            // Drop unknown fields. Pods created from a template would lack them and never match it.
            Some(ty) => {
                in_form(&given, ty, &known, Normalizer { completes_status, ..Normalizer::default() })?
            }
            None => given.clone(),
        };
        if completes_status {
            known.set(&["status"], &object["status"]);
        }

        let mut object = kinds::to_stored(object, &built_in.api_version);
        let unreadable = |error| RestoreError::Undecodable(DecodeError::Quantity(error));
        let strategy = registry::strategy(resource);
        strategy.default(&mut object).map_err(unreadable)?;
        strategy.normalize_status(&mut object).map_err(unreadable)?;
        complete_metadata(&mut object, built_in, now);
        complete_workload(&mut object, resource, now)?;

        let (group, version) = split_api_version(object.api_version());
        let (ty, known) = if object["apiVersion"] == *built_in.api_version {
            (built_in.object_type, &known)
        } else {
            (self.schema().type_for_kind(group, version, &resource.kind), &Value::Null)
        };
        if !known["spec"].is_null() && object["spec"] != given["spec"] {
            // The pods of one template got the same defaults.
            let spec = object["spec"].clone().shared_with(&known["spec"]);
            object.set(&["spec"], spec);
        }

        if let Some(ty) = ty {
            object = in_form(&object, ty, known, Normalizer { completes: true, ..Normalizer::default() })?;
        }
        Ok(if object == given { given } else { object })
    }

    /// Returns the paths, without list indexes, of the fields that this Kubernetes version would drop as
    /// unknown. The object must be in a current API version.
    pub fn unknown_fields(&self, object: &Value) -> Vec<String> {
        let (group, version) = split_api_version(object.api_version());
        let ty = self.schema().type_for_kind(group, version, object.kind());
        let has_unknown = |ty: &TypeRef<'_>| {
            let mut conform = Normalizer::default();
            conform.object(object, *ty, &Value::Null).is_err() || conform.has_unknown
        };
        let strict_errors = ty
            .filter(has_unknown)
            .and_then(|ty| diagnose::explain(&Node::from(object), ty).ok())
            .unwrap_or_default();
        let fields = strict_errors.iter().filter_map(|complaint| match complaint {
            StrictError::UnknownField { path } => Some(patch::go::quoted(path)),
            _ => None,
        });
        let mut fields: Vec<String> =
            fields.map(|field| without_indexes(field[1..].trim_end_matches('"'))).collect();
        fields.sort_unstable();
        fields.dedup();
        fields
    }

    /// Finds the resource of an object, converting it from a removed version if necessary.
    fn in_served_version(&self, object: Value) -> Result<(&'static Resource, Value), RestoreError> {
        let schema = self.schema();
        let (group, version) = split_api_version(object.api_version());
        if let Some(resource) = schema.resource_for_kind(group, version, object.kind()) {
            return Ok((resource, object));
        }
        let successor = match (group, version, object.kind()) {
            ("autoscaling", "v2beta1" | "v2beta2", "HorizontalPodAutoscaler") => Some("autoscaling"),
            // These changed too much to be converted.
            (_, _, "CustomResourceDefinition" | "Event") | ("resource.k8s.io", _, _) => None,
            (group, version, kind) => former_groups::group(group, version, kind)
                .or_else(|| schema::lifecycle(group, version, kind).map(|_| group)),
        };
        let resource = successor.and_then(|group| {
            schema.resource_for_kind(group, schema.preferred_version(group)?, object.kind())
        });
        let resource = resource.ok_or(RestoreError::NotServed(self.version()))?;
        let object = kinds::from_removed_version(object).with(&["apiVersion"], resource.api_version());
        Ok((resource, object))
    }
}

/// Removes list indexes from a path: `spec.containers[0].image` becomes `spec.containers.image`.
fn without_indexes(path: &str) -> String {
    let steps = path.split('[').enumerate();
    steps
        .map(|(at, step)| if at == 0 { step } else { step.split_once(']').map_or(step, |(_, rest)| rest) })
        .collect()
}

/// Normalizes an object and reports a wrong type as a [`RestoreError`].
fn in_form(
    object: &Value,
    ty: TypeRef<'_>,
    known: &Value,
    mut conform: Normalizer,
) -> Result<Value, RestoreError> {
    conform.object(object, ty, known).map_err(|_| {
        diagnose::explain(&Node::from(object), ty)
            .err()
            .map_or(RestoreError::WrongType, RestoreError::Undecodable)
    })
}

fn complete_metadata(object: &mut Value, built_in: &BuiltIn, now: Time) {
    let resource = built_in.resource;
    if !resource.namespaced {
        object.remove(&["metadata", "namespace"]);
    } else if object.namespace().is_empty() {
        object.set(&["metadata", "namespace"], "default");
    }
    if object.uid().is_empty() {
        let uid = uid_by_name(&format!("{}/{}", resource.group_resource(), object.full_name()));
        object.set(&["metadata", "uid"], uid);
    }
    default_to(object, &["metadata", "creationTimestamp"], now);
    // Pods had no generation until 1.33.
    if built_in.traits.tracks_generation && &*resource.plural != "pods" && object.generation() == 0 {
        let seen = object["status"]["observedGeneration"].int();
        object.set(&["metadata", "generation"], seen.max(1));
    }
    let phase = match &*resource.kind {
        "Pod" | "PersistentVolumeClaim" => "Pending",
        "Namespace" => "Active",
        _ => return,
    };
    default_to(object, &["status", "phase"], phase);
}

/// Ensures that a workload has a selector that matches its pods.
fn complete_workload(object: &mut Value, resource: &Resource, now: Time) -> Result<(), RestoreError> {
    let strategy = registry::strategy(resource);
    match &*resource.group {
        "apps" if !object["spec"]["template"].is_null() => {
            let labels = object["spec"]["template"]["metadata"]["labels"].clone();
            if object["spec"]["selector"].is_null() && !labels.is_empty() {
                // The versions before v1 defaulted the selector this way.
                object.set(&["spec", "selector"], value!({"matchLabels": labels}));
            }
            // This drops the template fields that pods lose on creation.
            strategy.prepare_create(object, now);
        }
        "batch" if &*resource.kind == "Job" && object["spec"]["selector"].is_null() => {
            strategy.prepare_create(object, now);
        }
        "" if &*resource.kind == "ReplicationController" => {}
        _ => return Ok(()),
    }
    let spec = &object["spec"];
    let is_old = &*resource.kind == "ReplicationController";
    let selector = if is_old {
        Ok(Selector::from_map(&spec["selector"]))
    } else {
        Selector::from_label_selector(&spec["selector"])
    };
    match selector {
        Ok(selector) if selector.matches(&spec["template"]["metadata"]["labels"]) => Ok(()),
        Ok(_) => Err(RestoreError::SelectsOthers),
        Err(error) => Err(RestoreError::InvalidSelector(error)),
    }
}

/// Derives a stable UID from a name with FNV-1a.
fn uid_by_name(name: &str) -> String {
    let hash = |seed: u64| fnv::extend(seed, name.as_bytes());
    uid(hash(fnv::OFFSET), hash(0x6c62_272e_07bb_0142))
}

/// Writes 128 bits as a UID.
pub(crate) fn uid(high: u64, low: u64) -> String {
    format!(
        "{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}",
        high >> 32,
        high >> 16 & 0xffff,
        high & 0xfff,
        low >> 48 & 0x3fff | 0x8000,
        low & 0xffff_ffff_ffff
    )
}
