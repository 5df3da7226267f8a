//! Translates ownership of the replica count between a resource and its `scale` subresource.
//!
//! Upstream: `managedfields/scalehandler.go` of apimachinery.

use super::managers::{Entry, ManagerId, read, write};
use super::set::FieldSet;
use object::Value;

/// The API version of `Scale`.
const SCALE: &str = "autoscaling/v1";
const REPLICAS: &[&str] = &["spec", "replicas"];

/// Returns the path of the replica count in an API version: empty if the version has no `scale` subresource,
/// and `None` if the version is unknown.
pub type ReplicasPath<'a> = &'a dyn Fn(&str) -> Option<Vec<&'a str>>;

/// Returns the managed fields of a resource's `Scale`.
pub fn to_scale(parent: &Value, path: ReplicasPath<'_>) -> Value {
    let owners = read(parent, true).unwrap_or_default().into_iter().filter_map(|entry| {
        let path = path(&entry.api_version).filter(|path| !path.is_empty())?;
        entry.fields.contains(&path).then(|| {
            let id = ManagerId::new(&entry.id.manager, entry.id.operation, SCALE, &entry.id.subresource);
            Entry::new(id, SCALE, entry.time, FieldSet::of(&[REPLICAS]))
        })
    });
    write(owners.collect())
}

/// Returns the managed fields of a resource after its `Scale` was written, in `api_version` of the resource.
pub fn from_scale(parent: &Value, scale: &Value, api_version: &str, path: ReplicasPath<'_>) -> Value {
    let mut owners = read(scale, true).unwrap_or_default();
    let parents = read(parent, true).unwrap_or_default();
    let mut entries: Vec<Entry> = Vec::new();
    for entry in &parents {
        let Some(path) = path(&entry.api_version) else { continue };
        let mut entry = entry.clone();
        if !path.is_empty() && entry.fields.contains(&path) {
            match owners.iter().position(|owner| owner.id == entry.id) {
                Some(at) => drop(owners.remove(at)),
                // The identity of an `Update` entry includes the API version, which differs for `Scale`. So
                // the replica count always moves to its own entry.
                None => entry.set_fields(entry.fields.difference(&FieldSet::of(&[&path]))),
            }
            if entry.fields.is_empty() {
                continue;
            }
        }
        entries.push(entry);
    }
    let path = path(api_version).filter(|path| !path.is_empty());
    let owners = owners.into_iter().filter(|owner| owner.fields.contains(REPLICAS));
    for (owner, path) in owners.zip(path.iter().cycle()) {
        let known = parents.iter().find(|entry| entry.id == owner.id);
        let time = known.map_or(Value::Null, |entry| entry.time.clone());
        let ManagerId { manager, operation, subresource, .. } = &owner.id;
        let id = ManagerId::new(manager, *operation, api_version, subresource);
        entries.push(Entry::new(id, api_version, time, FieldSet::of(&[path])));
    }
    write(entries)
}
