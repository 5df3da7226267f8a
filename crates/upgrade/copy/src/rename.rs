//! Replaces names in every key and string of every object, including base64 and gzip content.

use crate::NameMap;
use crate::attachments::recompute_attachment_names;
use crate::encoding::{decode, gunzip, gzip, pem};
use base64ct::{Base64, Encoding};
use object::{GroupResource, Key, ObjectExt, Value};
use source::Record;
use std::collections::BTreeMap;
use view::View;

/// The maximum nesting depth of encodings. A Helm release is JSON in gzip in base64 in base64.
const DEPTH_MAX: usize = 6;

/// A copy with replaced names.
#[derive(Clone, Debug, Default)]
pub struct Renamed {
    pub objects: Vec<(GroupResource, Value)>,
    /// The number of matches of each name, in the order of [`NameMap::names`].
    pub counts: Vec<usize>,
    /// The old names that remain, because they are in a signed certificate or an unknown binary format.
    pub leftovers: Vec<LeftoverName>,
}

/// An occurrence of an old name that could not be replaced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftoverName {
    /// The kind and new name of the object.
    pub object: String,
    pub field: String,
    pub name: String,
}

/// Two objects would get the same name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{resource}: {first} and {second} would both be renamed to {new_name}")]
pub struct NameCollision {
    pub resource: String,
    pub first: String,
    pub second: String,
    pub new_name: String,
}

/// Replaces the names in all objects of a view.
pub fn rename(view: &View, names: &NameMap) -> Result<Renamed, NameCollision> {
    let mut renamed = Renamed { counts: vec![0; names.names().len()], ..Renamed::default() };
    let mut places: BTreeMap<(GroupResource, String), String> = BTreeMap::new();
    for (resource, object) in view.snapshot().iter() {
        let new = Renamer { names, counts: &mut renamed.counts }.value(object);
        // The group and plural of a custom resource may contain a name too.
        let mut part = |text: &str| names.replace(text, &mut renamed.counts).into_owned();
        let resource = GroupResource::new(&part(&resource.group), &part(&resource.resource));
        let old_name = object.full_name();
        let name = new.full_name();
        if let Some(other) = places.insert((resource.clone(), name.clone()), old_name.clone()) {
            return Err(NameCollision {
                resource: resource.to_string(),
                first: other,
                second: old_name,
                new_name: name,
            });
        }
        find_leftovers(&new, names, &mut Vec::new(), &mut |field, left| {
            renamed.leftovers.push(LeftoverName {
                object: format!("{} {name}", new.kind()),
                field,
                name: left,
            });
        });
        renamed.objects.push((resource, new));
    }
    recompute_attachment_names(&mut renamed.objects);
    Ok(renamed)
}

impl NameMap {
    /// Replaces the names in the metadata of a copy.
    pub fn rename_record(&self, record: &Record) -> Record {
        let mut counts = vec![0; self.names().len()];
        let mut new = |text: &str| self.replace(text, &mut counts).into_owned();
        let mut renamed = record.clone();
        renamed.namespace = record.namespace.as_deref().map(&mut new);
        for unread in &mut renamed.unread {
            unread.namespace = unread.namespace.as_deref().map(&mut new);
            unread.reason = new(&unread.reason);
        }
        for list in &mut renamed.lists {
            list.namespace = list.namespace.as_deref().map(&mut new);
        }
        let kubelets = record.kubelets.iter();
        let kubelets =
            kubelets.map(|(config, nodes)| (new(config), nodes.iter().map(|node| new(node)).collect()));
        renamed.kubelets = kubelets.collect();
        renamed.changed_by.push("renamed".to_owned());
        renamed
    }
}

struct Renamer<'a> {
    names: &'a NameMap,
    counts: &'a mut Vec<usize>,
}

impl Renamer<'_> {
    fn value(&mut self, value: &Value) -> Value {
        match value {
            Value::Str(text) => self.text(text, DEPTH_MAX).map_or_else(|| value.clone(), Value::from),
            Value::List(list) => list.iter().map(|item| self.value(item)).collect(),
            Value::Map(map) => {
                let pair = |(key, value): (&Key, &Value)| {
                    let new = self.names.replace(key.as_str(), self.counts);
                    let key = if *new == *key.as_str() { key.clone() } else { Key::from(&*new) };
                    (key, self.value(value))
                };
                map.iter().map(pair).collect()
            }
            other => other.clone(),
        }
    }

    /// Returns the string with replaced names, or `None` if it contains none.
    fn text(&mut self, text: &str, depth: usize) -> Option<String> {
        if let Some(bytes) = decode(text).filter(|_| depth > 0)
            && let Some(renamed) = self.bytes(&bytes, depth - 1)
        {
            return Some(Base64::encode_string(&renamed));
        }
        let renamed = self.names.replace(text, self.counts);
        (*renamed != *text).then(|| renamed.into_owned())
    }

    fn bytes(&mut self, bytes: &[u8], depth: usize) -> Option<Vec<u8>> {
        if let Some(unpacked) = gunzip(bytes) {
            let renamed = self.bytes(&unpacked, depth.checked_sub(1)?)?;
            return gzip(&renamed);
        }
        self.text(std::str::from_utf8(bytes).ok()?, depth).map(String::into_bytes)
    }
}

/// Reports the old names that remain in certificates and other binary data.
fn find_leftovers(
    value: &Value,
    names: &NameMap,
    path: &mut Vec<String>,
    report: &mut dyn FnMut(String, String),
) {
    match value {
        Value::Str(text) => {
            let found =
                decode(text).and_then(|bytes| rest(&bytes, names)).or_else(|| rest_of_pem(text, names));
            if let Some(left) = found {
                report(path.join("."), left);
            }
        }
        Value::List(list) => list.iter().for_each(|item| find_leftovers(item, names, path, report)),
        Value::Map(map) => {
            for (key, value) in map.iter() {
                path.push(key.as_str().to_owned());
                find_leftovers(value, names, path, report);
                path.pop();
            }
        }
        _ => {}
    }
}

fn rest(bytes: &[u8], names: &NameMap) -> Option<String> {
    match std::str::from_utf8(bytes) {
        Ok(text) => rest_of_pem(text, names),
        Err(_) => names.within(bytes).map(|name| name.from.clone()),
    }
}

/// Finds an old name in the PEM certificates of a text.
fn rest_of_pem(text: &str, names: &NameMap) -> Option<String> {
    let certificates = text.split_inclusive("-----END").filter(|text| text.contains("BEGIN CERTIFICATE"));
    certificates.filter_map(pem).find_map(|bytes| names.within(&bytes).map(|name| name.from.clone()))
}
