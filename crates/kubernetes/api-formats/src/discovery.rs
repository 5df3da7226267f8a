//! API discovery documents.
//!
//! Legacy discovery needs one request for the groups and one for each group-version. Aggregated discovery
//! returns everything in `/api` and `/apis`, which clients cache by `ETag`.

use object::{OrderBy, Value};
use schema::{KubernetesVersion, Resource, Subresource, Verb, Verbs};

use crate::digest;
use crate::node::{Fields, Node};
use crate::served::{CustomVersion, Group, ServedApis, storage_version};

/// The verbs of a custom resource, in the order of upstream's `customresource_discovery_controller.go`.
const CUSTOM_VERBS: [&str; 8] =
    ["delete", "deletecollection", "get", "list", "patch", "create", "update", "watch"];

/// The verbs that remain while the CRD is being deleted.
const TERMINATING_VERBS: [&str; 5] = ["delete", "deletecollection", "get", "list", "watch"];

/// Returns `GET /api`: the versions of the core group and the server's address.
pub(crate) fn api_versions(server_address: &str) -> Node<'_> {
    let reached = Fields::new().with("clientCIDR", "0.0.0.0/0").with("serverAddress", server_address);
    Fields::new()
        .with("kind", "APIVersions")
        .with("versions", Node::texts(["v1"]))
        .with("serverAddressByClientCIDRs", vec![reached.into()])
        .into()
}

/// Returns `GET /apis`: the groups with their versions.
pub(crate) fn group_list<'a>(served: &ServedApis<'a>) -> Node<'a> {
    let groups = served.groups().iter().map(|group| group_fields(Fields::new(), group).into()).collect();
    Fields::new()
        .with("kind", "APIGroupList")
        .with("apiVersion", "v1")
        .with("groups", Node::List(groups))
        .into()
}

/// Returns `GET /apis/GROUP`.
pub(crate) fn group<'a>(served: &ServedApis<'a>, name: &str) -> Option<Node<'a>> {
    let groups = served.groups();
    let group = groups.iter().find(|group| group.name == name)?;
    Some(group_fields(Fields::new().with("kind", "APIGroup").with("apiVersion", "v1"), group).into())
}

fn group_fields<'a>(fields: Fields<'a>, group: &Group<'a>) -> Fields<'a> {
    let version = |version: &'a str| -> Node<'a> {
        let full = schema::api_version(group.name, version);
        Fields::new().with("groupVersion", full).with("version", version).into()
    };
    fields
        .with("name", group.name)
        .with("versions", Node::List(group.versions.iter().map(|name| version(name)).collect()))
        .with("preferredVersion", version(group.versions[0]))
}

/// Returns `GET /api/v1` or `GET /apis/GROUP/VERSION`: the resources and subresources of a group-version.
pub(crate) fn resource_list<'a>(
    served: &ServedApis<'a>,
    group: &'a str,
    version: &'a str,
) -> Option<Node<'a>> {
    let release = served.schema.version().minor();
    let mut built_in: Vec<(String, Node<'a>)> = Vec::new();
    for resource in served.built_in(group, version) {
        let hash = storage_version(release, resource)
            .map(|(group, version)| digest::storage_version(group, version, &resource.kind));
        built_in.push((resource.plural.to_string(), resource_entry(resource, verbs(resource.verbs), hash)));
        for sub in &resource.subresources {
            let entry = subresource_entry(resource, sub);
            built_in.push((format!("{}/{}", resource.plural, sub.name), entry));
        }
    }
    built_in.order_by(|(a, _), (b, _)| a.cmp(b));
    let mut entries: Vec<Node<'a>> = built_in.into_iter().map(|(_, entry)| entry).collect();
    for custom in served.custom(group, version) {
        let resource = &custom.resource;
        let hash = digest::storage_version(group, &custom.storage_version, &resource.kind);
        entries.push(resource_entry(resource, custom_verbs(custom), Some(hash)));
        entries.extend(resource.subresources.iter().map(|sub| subresource_entry(resource, sub)));
    }
    if entries.is_empty() {
        return None;
    }
    // Upstream omits this field for the core group, which predates it.
    let api_version = (!group.is_empty()).then_some("v1");
    let list = Fields::new()
        .with("kind", "APIResourceList")
        .with_some("apiVersion", api_version)
        .with("groupVersion", schema::api_version(group, version))
        .with("resources", Node::List(entries));
    Some(list.into())
}

fn resource_entry<'a>(resource: &'a Resource, verbs: Node<'a>, storage_hash: Option<String>) -> Node<'a> {
    Fields::new()
        .with("name", &*resource.plural)
        .with("singularName", &*resource.singular)
        .with("namespaced", resource.namespaced)
        .with("kind", &*resource.kind)
        .with("verbs", verbs)
        .with_list("shortNames", resource.short_names.iter().map(|name| Node::from(&**name)).collect())
        .with_list("categories", resource.categories.iter().map(|name| Node::from(&**name)).collect())
        .with_some("storageVersionHash", storage_hash)
        .into()
}

fn subresource_entry<'a>(resource: &'a Resource, sub: &'a Subresource) -> Node<'a> {
    let foreign = sub.group != resource.group || sub.version != resource.version;
    Fields::new()
        .with("name", format!("{}/{}", resource.plural, sub.name))
        .with("singularName", "")
        .with("namespaced", resource.namespaced)
        .with_some("group", Some(&*sub.group).filter(|group| foreign && !group.is_empty()))
        .with_some("version", foreign.then_some(&*sub.version))
        .with("kind", &*sub.kind)
        .with("verbs", verbs(sub.verbs))
        .into()
}

/// Returns the items of the aggregated form: the core group for `/api`, all others for `/apis`.
pub(crate) fn aggregated<'a>(served: &ServedApis<'a>, core: bool) -> Node<'a> {
    let groups = if core { vec![Group { name: "", versions: vec!["v1"] }] } else { served.groups() };
    let item = |group: &Group<'a>| -> Node<'a> {
        let versions =
            group.versions.iter().map(|version| aggregated_version(served, group.name, version)).collect();
        // Since 1.34, Go's encoder omits an unset time.
        let unset = (served.schema.version() < KubernetesVersion::V1_34).then_some(Node::Tree(Value::Null));
        let metadata = Fields::new()
            .with_some("name", Some(group.name).filter(|name| !name.is_empty()))
            .with_some("creationTimestamp", unset);
        Fields::new().with("metadata", metadata).with("versions", Node::List(versions)).into()
    };
    Node::List(groups.iter().map(item).collect())
}

fn aggregated_version<'a>(served: &ServedApis<'a>, group: &'a str, version: &'a str) -> Node<'a> {
    let own = served
        .built_in(group, version)
        .map(|resource| aggregated_resource(resource, verbs(resource.verbs), false));
    let custom = served.custom(group, version);
    let custom =
        custom.iter().map(|custom| aggregated_resource(&custom.resource, custom_verbs(custom), true));
    Fields::new()
        .with("version", version)
        .with("resources", Node::List(own.chain(custom).collect()))
        .with("freshness", "Current")
        .into()
}

/// Returns the entry of one resource. A built-in kind names its group and version only if they differ from
/// the resource's.
fn aggregated_resource<'a>(resource: &'a Resource, verbs_of: Node<'a>, named: bool) -> Node<'a> {
    let kind_of = |group: &'a str, version: &'a str, kind: &'a str| {
        let foreign = named || *resource.group != *group || *resource.version != *version;
        let (group, version) = if foreign { (group, version) } else { ("", "") };
        Fields::new().with("group", group).with("version", version).with("kind", kind)
    };
    let sub = |sub: &'a Subresource| -> Node<'a> {
        Fields::new()
            .with("subresource", &*sub.name)
            .with("responseKind", kind_of(&sub.group, &sub.version, &sub.kind))
            .with("verbs", verbs(sub.verbs))
            .into()
    };
    Fields::new()
        .with("resource", &*resource.plural)
        .with("responseKind", kind_of(&resource.group, &resource.version, &resource.kind))
        .with("scope", if resource.namespaced { "Namespaced" } else { "Cluster" })
        .with("singularResource", &*resource.singular)
        .with("verbs", verbs_of)
        .with_list("shortNames", resource.short_names.iter().map(|name| Node::from(&**name)).collect())
        .with_list("categories", resource.categories.iter().map(|name| Node::from(&**name)).collect())
        .with_list("subresources", resource.subresources.iter().map(sub).collect())
        .into()
}

fn verbs(verbs: Verbs) -> Node<'static> {
    Node::texts(verbs.iter().map(Verb::as_str))
}

fn custom_verbs(custom: &CustomVersion) -> Node<'static> {
    match custom.resource.verbs {
        // Resources of an aggregated API server can be read-only.
        few if few != Verbs::ALL => verbs(few),
        _ if custom.terminating => Node::texts(TERMINATING_VERBS),
        _ => Node::texts(CUSTOM_VERBS),
    }
}
