//! Maps objects from a cluster dump to their storage resource and form.
//!
//! Not everything that `kubectl get -o json` returns is stored: reviews and ComponentStatuses are computed,
//! and aggregated API servers serve their own groups. Events appear in two groups but are stored once.

use crate::kinds::{stored_resource, to_stored};
use object::{GroupResource, ObjectExt, Text, Value};
use schema::{Schema, Verb, split_api_version};
use std::collections::BTreeMap;

/// Finds where exported objects are stored, using the CRDs among them for custom kinds.
#[derive(Clone, Debug)]
pub struct StorageLocator {
    schema: &'static Schema,
    /// The resources of custom kinds, by group and kind.
    custom: BTreeMap<(Text, Text), GroupResource>,
}

impl StorageLocator {
    /// Creates a locator from the CRDs among `objects`.
    pub fn of<'a>(schema: &'static Schema, objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let is_definition = |object: &&Value| object.kind() == "CustomResourceDefinition";
        let defined = objects.into_iter().filter(is_definition).map(|definition| {
            let spec = &definition["spec"];
            let group = spec["group"].str();
            let names = &spec["names"];
            let resource = GroupResource::new(group, names["plural"].str());
            ((group.into(), names["kind"].str().into()), resource)
        });
        Self { schema, custom: defined.collect() }
    }

    /// Returns an object's storage resource and stored form, or `None` if this Kubernetes version would not
    /// store it.
    pub fn place(&self, object: &Value) -> Option<(GroupResource, Value)> {
        let (group, version) = split_api_version(object.api_version());
        if let Some(resource) = self.schema.resource_for_kind(group, version, object.kind()) {
            let is_stored = [Verb::Create, Verb::Get].iter().all(|verb| resource.verbs.contains(*verb));
            let api_version = resource.api_version().into();
            return is_stored.then(|| {
                (stored_resource(resource.group_resource()), to_stored(object.clone(), &api_version))
            });
        }
        let resource = self.custom.get(&(group.into(), object.kind().into()))?;
        Some((resource.clone(), object.clone()))
    }

    /// Returns whether an object's kind is built into this Kubernetes version, whether or not it is stored.
    pub fn is_built_in(&self, object: &Value) -> bool {
        let (group, version) = split_api_version(object.api_version());
        self.schema.resource_for_kind(group, version, object.kind()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;
    use schema::KubernetesVersion;

    #[test]
    fn exported_objects_have_at_most_one_storage_location() {
        let definition = value!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "spec": {"group": "sea.io", "names": {"plural": "ships", "kind": "Ship"}},
        });
        let exports = StorageLocator::of(Schema::for_version(KubernetesVersion::V1_36), [&definition]);
        let check = |api_version: &str, kind: &str, expected: Option<&str>| {
            let object =
                value!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a"}, "note": "n"});
            let place = exports.place(&object);
            assert_eq!(place.map(|(resource, _)| resource.to_string()).as_deref(), expected, "{kind}");
        };
        check("v1", "Pod", Some("pods"));
        check("v1", "Event", Some("events"));
        check("events.k8s.io/v1", "Event", Some("events"));
        check("sea.io/v1", "Ship", Some("ships.sea.io"));
        check("v1", "ComponentStatus", None);
        check("authorization.k8s.io/v1", "SubjectAccessReview", None);
        check("metrics.k8s.io/v1beta1", "PodMetrics", None);
        let event = value!({"apiVersion": "events.k8s.io/v1", "kind": "Event", "note": "Started"});
        let (_, stored) = exports.place(&event).expect("stored");
        assert_eq!((stored.api_version(), stored["message"].str()), ("v1", "Started"));
    }
}
