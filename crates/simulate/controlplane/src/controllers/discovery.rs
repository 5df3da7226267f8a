//! API discovery for controllers.
//!
//! A controller manager knows the built-in resources of its own version and learns custom ones from CRDs. It
//! does not query the API server (`controllers-discovery` in `docs/DIVERGENCE.md`).

use object::{GroupVersionResource, ObjectExt, Text, Value};
use schema::{Resource, Schema, Verb, Verbs};
use std::collections::BTreeSet;

/// Lists the resources that support all these verbs, each in its preferred version
/// (`ServerPreferredResources`).
pub(super) fn preferred(schema: &'static Schema, verbs: &[Verb]) -> Vec<&'static Resource> {
    let mut seen = BTreeSet::new();
    let mut found: Vec<&'static Resource> =
        schema.resources_by_default().filter(|r| seen.insert(r.group_resource())).collect();
    found.retain(|resource| verbs.iter().all(|verb| resource.verbs.contains(*verb)));
    found
}

/// Finds the resource of a kind in exactly this version, with whether it is namespaced (`RESTMapping`).
pub(super) fn mapping(
    schema: &'static Schema,
    api_version: &str,
    kind: &str,
) -> Option<(GroupVersionResource, bool)> {
    let (group, version) = schema::split_api_version(api_version);
    let found = schema.resource_for_kind(group, version, kind)?;
    schema.served_by_default(group, version).then(|| (found.group_version_resource(), found.namespaced))
}

/// Returns the resource of a CRD in its preferred version; `None` until it is established.
pub(super) fn defined(definition: &Value) -> Option<Resource> {
    let served = served_versions(definition);
    let version = served.max_by_key(|version| schema::version_rank(version))?;
    let names = &definition["status"]["acceptedNames"];
    let text = |value: &Value| value.as_text().cloned().unwrap_or_default();
    let texts = |value: &Value| value.items().iter().map(text).collect::<Vec<Text>>();
    Some(Resource {
        group: text(&definition["spec"]["group"]),
        version: version.into(),
        kind: text(&names["kind"]),
        plural: text(&names["plural"]),
        singular: text(&names["singular"]),
        short_names: texts(&names["shortNames"]),
        categories: texts(&names["categories"]),
        namespaced: definition["spec"]["scope"] == "Namespaced",
        verbs: Verbs::ALL,
        subresources: Vec::new(),
    })
}

/// Like [`mapping`], for CRDs.
pub(super) fn defined_mapping(
    definitions: &[Value],
    api_version: &str,
    kind: &str,
) -> Option<(GroupVersionResource, bool)> {
    let (group, version) = schema::split_api_version(api_version);
    let mut of_group = definitions.iter().filter(|definition| definition["spec"]["group"] == *group);
    let found = of_group.find(|definition| {
        definition["status"]["acceptedNames"]["kind"] == *kind
            && served_versions(definition).any(|served| served == version)
    })?;
    let plural = found["status"]["acceptedNames"]["plural"].str();
    Some((GroupVersionResource::new(group, version, plural), found["spec"]["scope"] == "Namespaced"))
}

/// Lists the served versions of an established CRD.
fn served_versions(definition: &Value) -> impl Iterator<Item = &str> {
    let is_established = definition.is_condition_true("Established");
    let versions = definition["spec"]["versions"].items().iter();
    versions
        .filter(move |version| is_established && version["served"].bool())
        .map(|version| version["name"].str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;
    use schema::KubernetesVersion;

    #[test]
    fn crds_add_resources_once_they_are_established() {
        let names = value!({"plural": "ships", "kind": "Ship"});
        let version = |name: &str, served: bool| value!({"name": name, "served": served});
        let mut definition = value!({
            "spec": {"group": "sea.io", "scope": "Namespaced",
                "versions": [(version("v1beta1", true)), (version("v1", true)), (version("v2", false))]},
            "status": {"acceptedNames": names},
        });
        assert_eq!(defined(&definition), None);
        definition.set(&["status", "conditions"], value!([{"type": "Established", "status": "True"}]));
        assert_eq!(&*defined(&definition).expect("it is served").version, "v1");
        let found =
            |api_version: &str| defined_mapping(std::slice::from_ref(&definition), api_version, "Ship");
        assert_eq!(found("sea.io/v1beta1").map(|(_, namespaced)| namespaced), Some(true));
        assert_eq!(found("sea.io/v2"), None);
        assert_eq!(found("lake.io/v1"), None);
    }

    #[test]
    fn each_resource_is_found_once_in_its_preferred_version() {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let found = preferred(schema, &[Verb::Delete, Verb::List, Verb::Watch]);
        let named = |plural: &str| found.iter().filter(|r| &*r.plural == plural).collect::<Vec<_>>();
        assert_eq!(named("horizontalpodautoscalers").len(), 1);
        assert_eq!(&*named("horizontalpodautoscalers")[0].version, "v2");
        assert_eq!(named("pods").len(), 1);
        assert!(
            named("bindings").is_empty() && named("componentstatuses").is_empty(),
            "nobody deletes those"
        );
    }

    #[test]
    fn a_kind_is_mapped_in_the_version_that_is_named() {
        let schema = Schema::for_version(KubernetesVersion::V1_36);
        let (pods, namespaced) = mapping(schema, "v1", "Pod").expect("it is served");
        assert_eq!((&*pods.resource, namespaced), ("pods", true));
        assert!(!mapping(schema, "v1", "Node").expect("it is served").1);
        assert_eq!(mapping(schema, "extensions/v1beta1", "Deployment"), None);
        assert_eq!(mapping(schema, "example.io/v1", "Ship"), None);
    }
}
