//! Tracks field ownership in `metadata.managedFields`.
//!
//! As with the `FieldManager` in the handlers of `k8s.io/apiserver`, ownership is computed from the submitted
//! object after defaulting, before admission and the kind's strategy change it.

mod apply;
mod reset;
mod scale;

use crate::call::Call;
use crate::driver::Driver;
use crate::kinds::to_stored;
use crate::options::MANAGER_BYTES_MAX;
use crate::watch::in_version;
use object::Value;
use patch::apply::{FieldManager, Type};
use reset::reset_fields;

/// The annotation that holds a field removed from the DaemonSet spec.
const TEMPLATE_GENERATION: &str = "deprecated.daemonset.template.generation";

impl<D: Driver> Call<'_, D> {
    /// Updates the managed fields of an object. `sent` is the client's `managedFields` and `old` the stored
    /// object.
    ///
    /// If tracking is disabled, the existing entries are kept.
    pub fn track(&self, new: &mut Value, old: Option<&Value>, sent: &Value) {
        let held = old.map_or(&Value::Null, |old| &old["metadata"]["managedFields"]);
        let entries = if self.tracks_fields() {
            let new = &self.versioned(&self.in_requested_version(new));
            self.with_writer(|writer| match old {
                // Defaults added to the CRD since the last write are not changes by this manager.
                Some(old) if self.custom.is_some() => writer.update(&self.shown(old.clone()), new, sent),
                Some(old) => writer.update(&self.in_requested_version(old), new, sent),
                None => writer.update(writer.empty, new, sent),
            })
        } else {
            held.clone()
        };
        set_entries(new, entries);
    }

    /// Converts an object to the requested version.
    fn in_requested_version(&self, object: &Value) -> Value {
        let is_requested_version = self.custom.is_some() || object["apiVersion"] == *self.api_version;
        if is_requested_version { object.clone() } else { self.shown(object.clone()) }
    }

    /// Round-trips a new object through its storage version.
    fn versioned(&self, new: &Value) -> Value {
        let annotation = ["metadata", "annotations", TEMPLATE_GENERATION];
        if &*self.resource.plural != "daemonsets" || !new.at(&annotation).is_null() {
            return new.clone();
        }
        new.clone().with(&annotation, "0")
    }

    /// Returns whether the server tracks managed fields.
    fn tracks_fields(&self) -> bool {
        self.server.options().tracks_managed_fields
    }

    /// Runs `work` with the field manager for the main resource or a subresource of the same kind.
    fn with_writer<T>(&self, work: impl FnOnce(&FieldManager<'_>) -> T) -> T {
        let is_custom = self.custom.is_some();
        let ty = self.object_type.map_or(Type::UNKNOWN, Type::from);
        let mut empty = match self.object_type {
            Some(ty) if !is_custom => ty.zero(),
            _ => Value::map(),
        };
        empty.set(&["apiVersion"], &self.api_version);
        empty.set(&["kind"], &self.resource.kind);
        let convert = |object: &Value, version: &str| {
            let (group, version_only) = schema::split_api_version(version);
            let schema = self.server.schema();
            let ty = match schema.type_for_kind(group, version_only, &self.resource.kind) {
                Some(ty) => Type::from(ty),
                None if is_custom && group == &*self.resource.group => ty,
                None => return None,
            };
            let converted = if object.is_empty() {
                object.clone()
            } else {
                let stored = to_stored(object.clone(), &self.api_version);
                in_version(stored, &version.into(), &self.resource.kind)
            };
            Some((converted, ty))
        };
        work(&FieldManager {
            manager: &self.manager(),
            api_version: &self.api_version,
            subresource: &self.request.subresource,
            ty,
            empty: &empty,
            is_custom,
            reset: &reset_fields(self.resource, &self.request.subresource),
            convert: &convert,
            now: self.driver.now(),
        })
    }

    /// Returns the manager's name: the `fieldManager` option, or else one derived from the user agent.
    fn manager(&self) -> String {
        let requested = &self.request.options.field_manager;
        if !requested.is_empty() {
            return requested.to_string();
        }
        let program = self.request.user_agent.split('/').next().unwrap_or("");
        let mut name = String::with_capacity(program.len());
        for letter in program.chars().filter(|letter| !letter.is_control()) {
            if name.len() + letter.len_utf8() > MANAGER_BYTES_MAX {
                break;
            }
            name.push(letter);
        }
        name
    }
}

/// Sets the managed fields of an object, or removes them if there are none.
pub(crate) fn set_entries(object: &mut Value, entries: Value) {
    if entries.is_null() {
        object.remove(&["metadata", "managedFields"]);
    } else if !object["metadata"]["managedFields"].same(&entries) {
        object.set(&["metadata", "managedFields"], entries);
    }
}

/// Returns the new object, keeping the old `managedFields` timestamps if nothing else changed.
///
/// Upstream: `IgnoreManagedFieldsTimestampsTransformer` in
/// `k8s.io/apiserver/pkg/endpoints/handlers/fieldmanager`.
pub(crate) fn settled(new: Value, old: &Value) -> Value {
    let now = &new["metadata"]["managedFields"];
    let before = &old["metadata"]["managedFields"];
    if now.same(before) || now.items().len() != before.items().len() {
        return new;
    }
    let untimed = |entry: &Value| {
        let mut entry = entry.clone();
        entry.remove(&["time"]);
        entry
    };
    if !now.items().iter().zip(before.items()).all(|(now, before)| untimed(now) == untimed(before)) {
        return new;
    }
    let restored = new.clone().with(&["metadata", "managedFields"], before);
    if restored == *old { restored } else { new }
}

#[cfg(test)]
mod tests {
    use super::settled;
    use object::value;

    #[test]
    fn timestamps_alone_are_not_a_change() {
        let object = |time: &str, data: &str| value!({"metadata": {"name": "a", "managedFields": [{"manager": "m", "time": time}]}, "data": data});
        let old = object("2026-01-01T00:00:00Z", "x");
        assert_eq!(settled(object("2026-01-01T00:00:01Z", "x"), &old), old);
        let changed = object("2026-01-01T00:00:01Z", "y");
        assert_eq!(settled(changed.clone(), &old), changed);
    }
}
