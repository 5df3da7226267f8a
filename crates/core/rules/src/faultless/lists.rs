//! Turns lists whose items have merge keys into maps, so that their order makes no difference.

use object::{Key, ObjectExt, OrderBy, Value, json};
use schema::{CustomType, KubernetesVersion, ListType, Schema, TypeRef, split_api_version};

/// Lists that have merge keys, but whose items run or are evaluated in order.
const ORDERED: [&str; 5] = ["initContainers", "webhooks", "variables", "podIPs", "hostIPs"];

/// Types whose lists have no meaningful order, although the schema calls them atomic.
const UNORDERED: [&str; 3] = ["discovery.v1.EndpointPort", "core.v1.EndpointPort", "core.v1.EndpointSubset"];

/// Returns whether two values are lists with the same items, in whatever order.
pub fn is_reordered(one: &Value, other: &Value) -> bool {
    let sorted = |list: &Value| {
        let mut items: Vec<String> = list.items().iter().map(json::to_string).collect();
        items.sort_unstable();
        items
    };
    one.items().len() > 1 && one.items().len() == other.items().len() && sorted(one) == sorted(other)
}

/// Returns whether a part of a field path names a list item by its key, as in `name=web`.
pub(super) fn is_item(part: &str) -> bool {
    part.contains('=')
}

/// Returns an object with its keyed lists as maps and its sets sorted. `definitions` are the cluster's CRDs.
pub(super) fn by_key(object: &Value, definitions: &[&Value]) -> Value {
    let schema = Schema::for_version(KubernetesVersion::LATEST);
    let (group, version) = split_api_version(object.api_version());
    let kind = object.kind();
    let defines_kind = |it: &&&Value| it["spec"]["group"] == group && it["spec"]["names"]["kind"] == kind;
    let versions = definitions.iter().find(defines_kind).map_or(&[][..], |it| it["spec"]["versions"].items());
    let custom = versions.iter().find(|it| it["name"] == version).map(|it| {
        CustomType::read(kind, &it["schema"]["openAPIV3Schema"], schema.type_named("meta.v1.ObjectMeta"))
    });
    let ty = custom.as_ref().map(CustomType::ty).or_else(|| schema.type_for_kind(group, version, kind));
    let mut keyed = convert(object, "", ty);
    if (group, kind) == ("apps", "ControllerRevision") {
        // The untyped data is a workload with only its pod template.
        let workload = schema.type_for_kind("apps", "v1", "StatefulSet");
        keyed.set_or_omit(&["data"], convert(&object["data"], "", workload));
    }
    keyed
}

fn convert(value: &Value, field: &str, ty: Option<TypeRef<'_>>) -> Value {
    let inner = |key: &str| ty.and_then(|ty| ty.at(&[key]));
    match value {
        Value::Map(map) => map
            .iter()
            .map(|(key, it)| (key.clone(), convert(it, key.as_str(), inner(key.as_str()))))
            .collect(),
        Value::List(list) => {
            let mut items: Vec<Value> = list.iter().map(|item| convert(item, "", inner(""))).collect();
            // A variable can refer only to the variables before it.
            let has_references = field == "env" && items.iter().any(|it| it["value"].str().contains("$("));
            if has_references || ORDERED.contains(&field) {
                return items.into();
            }
            let is_unordered =
                inner("").and_then(TypeRef::name).is_some_and(|name| UNORDERED.contains(&name));
            if is_unordered || ty.is_some_and(|ty| ty.list_type() == ListType::Set) {
                items.order_by_key(json::to_string);
            }
            let mut keys: Vec<&str> = ty.iter().flat_map(|ty| ty.map_keys()).map(|key| &**key).collect();
            if keys.is_empty() && field == "conditions" {
                keys.push("type");
            }
            as_map(&items, &keys).unwrap_or_else(|| items.into())
        }
        other => other.clone(),
    }
}

/// Returns the items by key, or `None` if an item has no key or shares it with another.
fn as_map(items: &[Value], keys: &[&str]) -> Option<Value> {
    let name = |item: &Value| {
        let parts = keys.iter().filter_map(|key| match &item[*key] {
            Value::Null => None,
            Value::Str(text) => Some(format!("{key}={text}")),
            other => Some(format!("{key}={other}")),
        });
        Some(parts.collect::<Vec<_>>().join(",")).filter(|name| !name.is_empty())
    };
    let map: Value =
        items.iter().map(|item| Some((Key::new(&name(item)?), item.clone()))).collect::<Option<_>>()?;
    (!keys.is_empty() && map.entries().count() == items.len()).then_some(map)
}
