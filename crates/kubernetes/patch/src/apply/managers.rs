//! The entries of `metadata.managedFields`.
//!
//! Upstream: `managedfields/internal/managedfields.go` and `capmanagers.go` of apimachinery.

use super::error::ManagedFieldsError;
use super::set::FieldSet;
use object::{Text, Time, Value, json, value};
use std::cmp::Ordering;

/// The maximum number of `Update` entries per object. Older ones are merged.
pub const UPDATE_MANAGERS_MAX: usize = 10;

/// The name of the entry into which old ones are merged.
const ANCIENT: &str = "ancient-changes";

/// The operation of a managed fields entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Operation {
    /// Server-side apply. The entry lists the fields of the applied configuration.
    Apply,
    /// Any other write. The entry lists the fields that the manager changed.
    Update,
}

/// The identity of a managed fields entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManagerId {
    pub manager: Text,
    pub operation: Operation,
    /// The API version of the write. Empty for `Apply`, where one entry covers all versions.
    pub api_version: Text,
    pub subresource: Text,
}

/// One entry of `metadata.managedFields`.
#[derive(Clone, Debug)]
pub struct Entry {
    pub id: ManagerId,
    /// The API version that the fields refer to.
    pub api_version: Text,
    /// When the entry last changed, or null if unknown.
    pub time: Value,
    pub fields: FieldSet,
    /// The entry as stored in the object, until it is modified.
    pub(super) held: Value,
}

impl ManagerId {
    /// Creates an identity. The API version is kept only for `Update`.
    pub fn new(manager: &str, operation: Operation, api_version: &str, subresource: &str) -> Self {
        let manager = if manager.is_empty() { "unknown" } else { manager };
        let api_version = if operation == Operation::Apply { "" } else { api_version };
        Self {
            manager: manager.into(),
            operation,
            api_version: api_version.into(),
            subresource: subresource.into(),
        }
    }

    /// Returns the API server's sort key for managers: the identity as JSON.
    pub(super) fn sort_text(&self) -> String {
        let operation = if self.operation == Operation::Apply { "Apply" } else { "Update" };
        let parts = [
            ("manager", &*self.manager),
            ("operation", operation),
            ("apiVersion", &*self.api_version),
            ("subresource", &*self.subresource),
        ];
        let written = parts.iter().filter(|(_, part)| !part.is_empty());
        let written = written.map(|(name, part)| format!("\"{name}\":{}", json::to_string(&(*part).into())));
        format!("{{{}}}", written.collect::<Vec<_>>().join(","))
    }
}

impl Entry {
    pub fn new(id: ManagerId, api_version: &str, time: Value, fields: FieldSet) -> Self {
        Self { id, api_version: api_version.into(), time, fields, held: Value::Null }
    }

    pub fn set_fields(&mut self, fields: FieldSet) {
        if !fields.same(&self.fields) {
            self.fields = fields;
            self.held = Value::Null;
        }
    }

    fn seconds(&self) -> i64 {
        self.time.as_str().and_then(|time| Time::parse(time).ok()).map_or(0, Time::unix_seconds)
    }

    fn to_value(&self) -> Value {
        if !self.held.is_null() {
            return self.held.clone();
        }
        let mut entry = value!({
            "manager": &self.id.manager,
            "operation": if self.id.operation == Operation::Apply { "Apply" } else { "Update" },
            "apiVersion": &self.api_version,
            "fieldsType": "FieldsV1",
            "fieldsV1": self.fields.to_value(),
        });
        if !self.time.is_null() {
            entry.set(&["time"], &self.time);
        }
        if !self.id.subresource.is_empty() {
            entry.set(&["subresource"], &self.id.subresource);
        }
        entry
    }
}

/// Parses an object's managed fields. If several entries have the same identity, the last one wins.
///
/// `stored` means that the server wrote the entries, so their field sets are already normalized.
pub fn read(list: &Value, stored: bool) -> Result<Vec<Entry>, ManagedFieldsError> {
    let mut entries: Vec<Entry> = Vec::with_capacity(list.items().len());
    for (at, held) in list.items().iter().enumerate() {
        let entry = read_entry(held, at, stored)?;
        match entries.iter_mut().find(|other| other.id == entry.id) {
            Some(other) => *other = entry,
            None => entries.push(entry),
        }
    }
    Ok(entries)
}

fn read_entry(held: &Value, at: usize, stored: bool) -> Result<Entry, ManagedFieldsError> {
    let operation = match held["operation"].str() {
        "Apply" => Operation::Apply,
        "Update" => Operation::Update,
        _ => return Err(ManagedFieldsError::InvalidOperation),
    };
    let text = |name: &str| held[name].as_text().cloned().unwrap_or_else(|| "".into());
    let api_version = text("apiVersion");
    if api_version.is_empty() {
        return Err(ManagedFieldsError::MissingApiVersion);
    }
    match held["fieldsType"].str() {
        "FieldsV1" => {}
        "" => return Err(ManagedFieldsError::MissingFieldsType { index: at }),
        other => {
            return Err(ManagedFieldsError::InvalidFieldsType { index: at, fields_type: other.to_owned() });
        }
    }
    let fields = if stored {
        FieldSet::from_stored(&held["fieldsV1"])
    } else {
        let invalid = |source| ManagedFieldsError::InvalidFieldSet { entry: held.clone(), source };
        FieldSet::read(&held["fieldsV1"]).map_err(invalid)?
    };
    let id = ManagerId {
        manager: text("manager"),
        operation,
        api_version: if operation == Operation::Apply { "".into() } else { api_version.clone() },
        subresource: text("subresource"),
    };
    let time = held["time"].clone();
    Ok(Entry { id, api_version, time, fields, held: if stored { held.clone() } else { Value::Null } })
}

/// Serializes managed fields in the API server's order. Returns null if there are none.
pub fn write(mut entries: Vec<Entry>) -> Value {
    if entries.is_empty() {
        return Value::Null;
    }
    entries.sort_by(|a, b| {
        let by_time = || a.seconds().cmp(&b.seconds());
        let by_name = || a.id.manager.cmp(&b.id.manager).then_with(|| a.api_version.cmp(&b.api_version));
        let order = a.id.operation.cmp(&b.id.operation).then_with(by_time).then_with(by_name);
        order.then_with(|| a.id.subresource.cmp(&b.id.subresource))
    });
    entries.iter().map(Entry::to_value).collect()
}

/// Merges the oldest `Update` entries, per API version, until at most [`UPDATE_MANAGERS_MAX`] remain.
pub(super) fn cap(entries: &mut Vec<Entry>) {
    let mut updates: Vec<(i64, String, ManagerId)> = entries
        .iter()
        .filter(|entry| entry.id.operation == Operation::Update)
        .map(|entry| (entry.seconds(), entry.id.sort_text(), entry.id.clone()))
        .collect();
    let mut remaining = updates.len();
    if remaining <= UPDATE_MANAGERS_MAX {
        return;
    }

    updates.sort_by(|(a, a_text, _), (b, b_text, _)| match a.cmp(b) {
        Ordering::Equal => a_text.cmp(b_text),
        order => order,
    });

    // The first entry of a version becomes the one into which others are merged.
    let mut firsts: Vec<(Text, ManagerId)> = Vec::new();
    for (_, _, id) in updates {
        if remaining <= UPDATE_MANAGERS_MAX {
            return;
        }
        let Some(at) = entries.iter().position(|entry| entry.id == id) else { continue };
        let version = entries[at].api_version.clone();
        let Some((_, first)) = firsts.iter().find(|(other, _)| *other == version) else {
            firsts.push((version, id));
            continue;
        };

        let bucket = ManagerId::new(ANCIENT, Operation::Update, &version, "");
        let merged = entries.remove(at);
        remaining -= 1;
        if id == bucket {
            // The API server also drops it if an entry with the same timestamp sorts before it.
            continue;
        }

        if !entries.iter().any(|entry| entry.id == bucket)
            && let Some(first) = entries.iter_mut().find(|entry| entry.id == *first)
        {
            first.id = bucket.clone();
        }
        if let Some(ancient) = entries.iter_mut().find(|entry| entry.id == bucket) {
            ancient.fields = merged.fields.union(&ancient.fields);
            ancient.time = merged.time;
            ancient.held = Value::Null;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(manager: &str, second: u32, field: &str) -> Entry {
        let time = format!("2026-01-01T00:00:{second:02}Z");
        let id = ManagerId::new(manager, Operation::Update, "v1", "");
        Entry::new(id, "v1", time.into(), FieldSet::of(&[&["data", field]]))
    }

    #[test]
    fn the_oldest_of_many_updates_are_merged() {
        let mut entries: Vec<Entry> =
            (0..12).map(|at| entry(&format!("m{at:02}"), 59 - at, &format!("k{at:02}"))).collect();
        cap(&mut entries);
        let written = write(entries);
        let names: Vec<&str> = written.items().iter().map(|entry| entry["manager"].str()).collect();
        assert_eq!(names.len(), UPDATE_MANAGERS_MAX);
        assert_eq!(names[0], "ancient-changes");
        assert_eq!(written[0]["time"], "2026-01-01T00:00:50Z", "the time of the last one merged");
        assert_eq!(written[0]["fieldsV1"], value!({"f:data": {"f:k09": {}, "f:k10": {}, "f:k11": {}}}));
    }

    #[test]
    fn errors_name_the_invalid_entry() {
        let check = |entry: Value, expected: &str| {
            assert_eq!(read(&value!([entry]), false).expect_err("an error").to_string(), expected);
        };
        check(value!({"manager": "m"}), "operation must be `Apply` or `Update`");
        check(value!({"operation": "Apply"}), "apiVersion must not be empty");
        check(
            value!({"operation": "Apply", "apiVersion": "v1"}),
            "missing fieldsType in managed fields entry 0",
        );
        check(
            value!({"operation": "Apply", "apiVersion": "v1", "fieldsType": "V9"}),
            "invalid fieldsType \"V9\" in managed fields entry 0",
        );
    }
}
