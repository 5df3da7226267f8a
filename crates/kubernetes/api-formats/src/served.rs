//! The served APIs: the built-in resources of a Kubernetes version plus CRDs.

use object::{OrderBy, Text, Value};
use schema::{Resource, Schema, Subresource, Verb, Verbs};

/// The APIs that discovery and OpenAPI describe.
#[derive(Clone, Copy, Debug)]
pub struct ServedApis<'a> {
    /// The Kubernetes version. Its group-versions that are enabled by default are served.
    pub schema: &'static Schema,
    /// The served versions of established custom resources, in any order.
    pub custom: &'a [CustomVersion],
}

/// One served version of a custom resource.
#[derive(Clone, Debug)]
pub struct CustomVersion {
    /// The resource in this version, with `status` and `scale` among its subresources if it has them.
    pub resource: Resource,
    /// The kind of its lists.
    pub list_kind: Text,
    /// The version in which its objects are stored.
    pub storage_version: Text,
    /// Whether the CRD is being deleted, which rejects writes.
    pub terminating: bool,
    /// The version's `openAPIV3Schema`, or null.
    pub schema: Value,
    /// The version's `selectableFields`, or null.
    pub selectable_fields: Value,
}

impl CustomVersion {
    /// Returns the served versions of a CRD, or nothing until it is established.
    pub fn all(definition: &Value) -> Vec<Self> {
        let has_condition = |condition: &str| {
            let conditions = definition["status"]["conditions"].items().iter();
            conditions.filter(|found| found["type"] == condition).any(|found| found["status"] == "True")
        };
        if !has_condition("Established") {
            return Vec::new();
        }

        let text = |value: &Value| value.as_text().cloned().unwrap_or_default();
        let texts = |value: &Value| value.items().iter().map(text).collect();
        let spec = &definition["spec"];
        let names = &definition["status"]["acceptedNames"];
        let versions = spec["versions"].items();
        let stored = versions.iter().find(|version| version["storage"].bool());

        let read_version = |version: &Value| {
            let group = text(&spec["group"]);
            let name = text(&version["name"]);
            let kind = text(&names["kind"]);
            let sub = |sub: &str, group: &Text, version: &Text, kind: &Text| Subresource {
                name: sub.into(),
                group: group.clone(),
                version: version.clone(),
                kind: kind.clone(),
                verbs: [Verb::Get, Verb::Patch, Verb::Update].into_iter().collect(),
            };

            let mut subresources = Vec::new();
            if !version["subresources"]["status"].is_null() {
                subresources.push(sub("status", &group, &name, &kind));
            }
            if !version["subresources"]["scale"].is_null() {
                subresources.push(sub("scale", &"autoscaling".into(), &"v1".into(), &"Scale".into()));
            }

            let resource = Resource {
                group,
                version: name,
                kind,
                plural: text(&names["plural"]),
                singular: text(&names["singular"]),
                short_names: texts(&names["shortNames"]),
                categories: texts(&names["categories"]),
                namespaced: spec["scope"] == "Namespaced",
                verbs: Verbs::ALL,
                subresources,
            };
            Self {
                resource,
                list_kind: text(&names["listKind"]),
                storage_version: text(&stored.unwrap_or(version)["name"]),
                terminating: has_condition("Terminating"),
                schema: version["schema"]["openAPIV3Schema"].clone(),
                selectable_fields: version["selectableFields"].clone(),
            }
        };

        versions.iter().filter(|version| version["served"].bool()).map(read_version).collect()
    }
}

/// A group as discovery lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Group<'a> {
    pub(crate) name: &'a str,
    /// The preferred version first.
    pub(crate) versions: Vec<&'a str>,
}

impl<'a> ServedApis<'a> {
    /// Lists all groups except the core group, in the order of `/apis`.
    ///
    /// Built-in groups come first. CRD groups have a lower priority (`crdregistration_controller.go`) and are
    /// sorted by name.
    pub(crate) fn groups(&self) -> Vec<Group<'a>> {
        let mut groups: Vec<Group<'a>> = Vec::new();
        let built_in = self.schema.group_versions().filter(|(group, _, on)| *on && !group.is_empty());
        for (name, version, _) in built_in {
            match groups.iter_mut().find(|group| group.name == name) {
                Some(group) => group.versions.push(version),
                None => groups.push(Group { name, versions: vec![version] }),
            }
        }
        let own = groups.len();
        for resource in self.custom.iter().map(|custom| &custom.resource) {
            match groups.iter_mut().find(|group| group.name == &*resource.group) {
                Some(group) if group.versions.contains(&&*resource.version) => {}
                Some(group) => group.versions.push(&resource.version),
                None => groups.push(Group { name: &resource.group, versions: vec![&resource.version] }),
            }
        }
        for group in &mut groups[own..] {
            group.versions.order_by_key(|version| std::cmp::Reverse(schema::version_rank(version)));
        }
        groups[own..].order_by_key(|group| group.name);
        groups
    }

    /// Lists the built-in resources of a group-version, sorted by plural.
    pub(crate) fn built_in(
        &self,
        group: &'a str,
        version: &'a str,
    ) -> impl Iterator<Item = &'static Resource> + use<'a> {
        let all = self.schema.resources_by_default();
        all.filter(move |resource| *resource.group == *group && *resource.version == *version)
    }

    /// Lists the custom resources of a group-version, by plural.
    pub(crate) fn custom(&self, group: &str, version: &str) -> Vec<&'a CustomVersion> {
        let here = |custom: &&CustomVersion| {
            *custom.resource.group == *group && *custom.resource.version == *version
        };
        let mut found: Vec<&CustomVersion> = self.custom.iter().filter(here).collect();
        found.order_by(|a, b| a.resource.plural.cmp(&b.resource.plural));
        found
    }
}

/// Returns the storage group and version of a resource, or `None` if it is not stored.
///
/// Most resources are stored in the served version. The exceptions follow `storageVersionHash` in each
/// release's `api/discovery`: their storage version lags one release behind to allow a rollback.
pub(crate) fn storage_version(release: u8, resource: &Resource) -> Option<(&str, &str)> {
    // ComponentStatuses and reviews are computed per request.
    if !resource.verbs.contains(Verb::Update) {
        return None;
    }
    let stored = match (&*resource.group, &*resource.plural, release) {
        ("events.k8s.io", "events", _) => return Some(("", "v1")),
        ("apiextensions.k8s.io", "customresourcedefinitions", _) => "v1beta1",
        ("autoscaling", "horizontalpodautoscalers", _) => "v2",
        ("flowcontrol.apiserver.k8s.io", _, 29) => "v1beta3",
        ("flowcontrol.apiserver.k8s.io", _, _) => "v1",
        ("discovery.k8s.io", "endpointslices", ..=30) => "v1beta1",
        (
            "admissionregistration.k8s.io",
            "validatingadmissionpolicies" | "validatingadmissionpolicybindings",
            30,
        ) => "v1beta1",
        ("networking.k8s.io", "ipaddresses" | "servicecidrs", 33) => "v1beta1",
        ("resource.k8s.io", "devicetaintrules", 37) => "v1beta2",
        ("resource.k8s.io", _, 34) => "v1beta2",
        ("storage.k8s.io", "volumeattributesclasses", 34 | 35) => "v1beta1",
        (
            "admissionregistration.k8s.io",
            "mutatingadmissionpolicies" | "mutatingadmissionpolicybindings",
            36,
        ) => "v1beta1",
        ("certificates.k8s.io", "clustertrustbundles" | "podcertificaterequests", 37) => "v1beta1",
        ("storagemigration.k8s.io", "storageversionmigrations", 37) => "v1beta1",
        _ => &resource.version,
    };
    Some((&resource.group, stored))
}
