//! The resource and scope of each kind.

use super::batch::{CompleteList, FileName};
use object::{GroupResource, GroupVersion, ObjectExt, Text, Value, value};
use schema::{KubernetesVersion, Schema, Verb};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use view::Plurals;

/// Every built-in resource that can be listed, in any known Kubernetes version.
static BUILT_IN: LazyLock<BTreeSet<GroupResource>> = LazyLock::new(|| {
    let listed = |version: &KubernetesVersion| {
        let resources = Schema::for_version(*version).resources_by_default();
        resources.filter(|resource| resource.verbs.contains(Verb::List)).map(schema::Resource::group_resource)
    };
    KubernetesVersion::SUPPORTED.iter().flat_map(listed).collect()
});

/// Whether a built-in kind is namespaced, by group and kind.
static SCOPES: LazyLock<BTreeMap<(Text, Text), bool>> = LazyLock::new(|| {
    let resources =
        KubernetesVersion::SUPPORTED.iter().flat_map(|version| Schema::for_version(*version).resources());
    resources.map(|resource| ((resource.group.clone(), resource.kind.clone()), resource.namespaced)).collect()
});

/// Resources that are never empty, because the API server, controllers and kubelets create objects in every
/// new cluster.
const NEVER_EMPTY: [(&str, &str); 14] = [
    ("", "configmaps"),
    ("", "namespaces"),
    ("", "serviceaccounts"),
    ("", "services"),
    ("apiregistration.k8s.io", "apiservices"),
    ("coordination.k8s.io", "leases"),
    ("discovery.k8s.io", "endpointslices"),
    ("flowcontrol.apiserver.k8s.io", "flowschemas"),
    ("flowcontrol.apiserver.k8s.io", "prioritylevelconfigurations"),
    ("rbac.authorization.k8s.io", "clusterrolebindings"),
    ("rbac.authorization.k8s.io", "clusterroles"),
    ("rbac.authorization.k8s.io", "rolebindings"),
    ("rbac.authorization.k8s.io", "roles"),
    ("scheduling.k8s.io", "priorityclasses"),
];

/// Resources that dumps often omit on purpose, because they are secret or large.
const OFTEN_LEFT_OUT: [(&str, &str); 3] = [("", "secrets"), ("", "events"), ("events.k8s.io", "events")];

/// Returns whether input with these resources is a full cluster dump.
pub(super) fn is_whole_cluster(read: &BTreeSet<GroupResource>) -> bool {
    NEVER_EMPTY.iter().all(|(group, resource)| read.contains(&GroupResource::new(group, resource)))
}

/// Returns whether even a full cluster dump may omit a resource.
pub(super) fn is_often_left_out(resource: &GroupResource) -> bool {
    OFTEN_LEFT_OUT.iter().any(|(group, name)| *resource.group == **group && *resource.resource == **name)
}

/// Returns whether a resource is built in and cluster-scoped.
pub(super) fn is_cluster_scoped(resource: &GroupResource) -> bool {
    newest()
        .resources()
        .iter()
        .any(|known| !known.namespaced && known.group == resource.group && known.plural == resource.resource)
}

/// Returns every built-in resource that can be listed.
pub(crate) fn built_in() -> impl Iterator<Item = GroupResource> {
    BUILT_IN.iter().cloned()
}

/// Returns the `apiVersion` and `kind` of the List in a file that is named after a built-in resource.
pub(super) fn list_named(stem: &str) -> Option<Value> {
    let resource = newest().find(stem)?;
    Some(value!({"apiVersion": resource.api_version(), "kind": format!("{}List", resource.kind)}))
}

fn newest() -> &'static Schema {
    let [.., newest] = KubernetesVersion::ALL;
    Schema::for_version(newest)
}

/// The built-in kinds, and those of the CRDs in the input.
#[derive(Debug, Default)]
pub(super) struct Kinds {
    pub plurals: Plurals,
    /// Whether the kind of a CRD is namespaced, by group and kind.
    defined: BTreeMap<(Text, Text), bool>,
    /// The resources of the CRDs.
    resources: BTreeSet<GroupResource>,
}

impl Kinds {
    /// Collects the CRDs among some objects.
    pub(super) fn of<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let mut kinds = Self::default();
        for object in objects.filter(|object| object.kind() == "CustomResourceDefinition") {
            kinds.plurals.learn(object);
            let spec = &object["spec"];
            let key = (spec["group"].str().into(), spec["names"]["kind"].str().into());
            kinds.resources.insert(GroupResource::new(spec["group"].str(), spec["names"]["plural"].str()));
            kinds.defined.insert(key, spec["scope"] == "Namespaced");
        }
        kinds
    }

    /// Returns whether a kind is known to be namespaced.
    pub(super) fn is_namespaced(&self, group: &str, kind: &str) -> bool {
        self.has_namespaces(group, kind).unwrap_or(false)
    }

    /// Returns whether a kind is namespaced, or `None` for a custom kind without a CRD.
    pub(super) fn has_namespaces(&self, group: &str, kind: &str) -> Option<bool> {
        let key = (group.into(), kind.into());
        self.defined.get(&key).or_else(|| SCOPES.get(&key)).copied()
    }

    /// Returns the resource of an object that has a kind.
    pub(super) fn resource(&self, object: &Value) -> GroupResource {
        let group = GroupVersion::parse(object.api_version()).map(|version| version.group);
        self.plurals.resource(&group.unwrap_or_default(), object.kind())
    }

    /// Returns the resource of an `apiVersion` and a kind, or `None` if they are malformed.
    pub(super) fn resource_named(&self, api_version: &str, kind: &str) -> Option<GroupResource> {
        let is_kind = kind.starts_with(|first: char| first.is_ascii_uppercase())
            && kind.chars().all(|character| character.is_ascii_alphanumeric());
        let version =
            GroupVersion::parse(api_version).ok().filter(|version| is_kind && !version.version.is_empty())?;
        Some(self.plurals.resource(&version.group, kind))
    }

    /// Returns the resource of a typed or empty List, if it can be determined.
    ///
    /// `kubectl get -o json` writes an untyped List even if it is empty. Then the file name may identify the
    /// resource.
    pub(super) fn of_list(&self, list: &CompleteList, files: &[FileName]) -> Option<GroupResource> {
        let kind = list.kind.strip_suffix("List").unwrap_or_default();
        if !kind.is_empty() {
            return self.resource_named(&list.api_version, kind);
        }
        let stem = &files[list.file].stem;
        let (resource, group) = stem.split_once('.').unwrap_or((stem, ""));
        let named = GroupResource::new(group, resource);
        if self.resources.contains(&named) || BUILT_IN.contains(&named) {
            return Some(named);
        }
        newest().find(stem).map(schema::Resource::group_resource)
    }
}
