//! What every request needs to know about a built-in resource, computed once for each Kubernetes version.

use crate::kinds::stored_resource;
use crate::resource_traits::ResourceTraits;
use object::{GroupResource, OrderBy, Text};
use schema::{KubernetesVersion, Resource, Schema, TypeRef};
use std::sync::OnceLock;

#[derive(Debug)]
pub(crate) struct BuiltIn {
    pub resource: &'static Resource,
    pub object_type: Option<TypeRef<'static>>,
    /// The resource under which objects are stored.
    pub storage: GroupResource,
    pub api_version: Text,
    pub traits: ResourceTraits,
    pub is_served_by_default: bool,
}

/// The resources of each version with their [`sort_key`], ascending.
static TABLES: [OnceLock<Vec<(usize, BuiltIn)>>; KubernetesVersion::SUPPORTED.len()] =
    [const { OnceLock::new() }; _];

/// Returns a number that tells most resources apart without comparing their names.
fn sort_key(group: &str, plural: &str) -> usize {
    (group.len() << 16) + (plural.len() << 8) + usize::from(plural.bytes().next().unwrap_or(0))
}

impl BuiltIn {
    pub fn find(schema: &'static Schema, group: &str, version: &str, plural: &str) -> Option<&'static Self> {
        let table = TABLES[schema.version().index()].get_or_init(|| {
            let entry = |resource: &'static Resource| {
                (sort_key(&resource.group, &resource.plural), Self::of(schema, resource))
            };
            let mut table: Vec<_> = schema.resources().iter().map(entry).collect();
            table.order_by_key(|(key, _)| *key);
            table
        });
        let wanted = sort_key(group, plural);
        let from = &table[table.partition_point(|(key, _)| *key < wanted)..];
        from.iter().take_while(|(key, _)| *key == wanted).map(|(_, found)| found).find(|found| {
            let resource = found.resource;
            (&*resource.plural, &*resource.version, &*resource.group) == (plural, version, group)
        })
    }

    fn of(schema: &'static Schema, resource: &'static Resource) -> Self {
        Self {
            resource,
            object_type: schema.type_for_kind(&resource.group, &resource.version, &resource.kind),
            storage: stored_resource(resource.group_resource()),
            api_version: resource.api_version().into(),
            traits: ResourceTraits::of(resource, schema.version()),
            is_served_by_default: schema.served_by_default(&resource.group, &resource.version),
        }
    }
}
