//! Updates the managed fields for writes other than apply.
//!
//! Upstream: `Updater.Update` in `merge/update.go` of structured-merge-diff, and the chain of managers in
//! `managedfields/internal` of apimachinery.

use super::compare::{Comparison, compare};
use super::managers::{self, Entry, ManagerId, Operation};
use super::reconcile::reconciled;
use super::set::FieldSet;
use super::types::Type;
use object::{ObjectExt, Time, Value, value};
use std::sync::LazyLock;

/// Metadata fields that have no manager.
///
/// Upstream: `managedfields/internal/stripmeta.go`.
static UNMANAGED: LazyLock<FieldSet> = LazyLock::new(|| {
    FieldSet::from_stored(&value!({
        "f:apiVersion": {},
        "f:kind": {},
        "f:metadata": {
            ".": {},
            "f:clusterName": {},
            "f:creationTimestamp": {},
            "f:generation": {},
            "f:managedFields": {},
            "f:name": {},
            "f:namespace": {},
            "f:resourceVersion": {},
            "f:selfLink": {},
            "f:uid": {},
        },
    }))
});

/// The fields that a write to a resource or subresource cannot change, and therefore does not own.
///
/// Upstream: `GetResetFields` of the strategies.
#[derive(Clone, Debug, Default)]
pub enum ResetFields {
    /// Every field can be changed.
    #[default]
    Nothing,
    /// These fields and their descendants cannot be changed.
    Fields(FieldSet),
}

impl ResetFields {
    /// Returns the fields without those that are reset.
    #[must_use]
    pub fn filter(&self, fields: FieldSet) -> FieldSet {
        match self {
            Self::Nothing => fields,
            Self::Fields(reset) => fields.recursive_difference(reset),
        }
    }
}

/// Converts an object to another API version, and returns it with its type. Returns `None` for an unknown
/// version.
pub type Convert<'a> = &'a dyn Fn(&Value, &str) -> Option<(Value, Type<'a>)>;

/// The field manager and context of one write.
#[derive(Clone, Copy)]
pub struct FieldManager<'a> {
    pub manager: &'a str,
    /// The API version of the request.
    pub api_version: &'a str,
    /// The subresource of the request, or `""`.
    pub subresource: &'a str,
    /// The type of the object in that version.
    pub ty: Type<'a>,
    /// The zero-value object of this kind.
    pub empty: &'a Value,
    /// Whether the schema may have changed since the object was written, as a CRD's can.
    pub is_custom: bool,
    /// The fields that this write cannot change.
    pub reset: &'a ResetFields,
    /// Converts objects to other API versions.
    pub convert: Convert<'a>,
    pub now: Time,
}

/// Comparisons of two objects, by API version.
pub(super) struct Comparisons<'a> {
    old: &'a Value,
    new: &'a Value,
    made: Vec<(object::Text, Option<Comparison>)>,
}

impl<'a> Comparisons<'a> {
    pub(super) fn new(writer: &FieldManager<'_>, old: &'a Value, new: &'a Value) -> Self {
        let own = compare(writer.ty, old, new).map(|fields| writer.reset.filter(fields));
        Self { old, new, made: vec![(writer.api_version.into(), Some(own))] }
    }

    /// Returns the comparison in the writer's own version.
    pub(super) fn own(&self) -> Comparison {
        self.made[0].1.clone().unwrap_or_default()
    }

    /// Returns the comparison in a version; `None` if that version is not known.
    pub(super) fn get(&mut self, writer: &FieldManager<'_>, version: &object::Text) -> Option<&Comparison> {
        let at = match self.made.iter().position(|(other, _)| other == version) {
            Some(at) => at,
            None => {
                let both = (writer.convert)(self.old, version).zip((writer.convert)(self.new, version));
                let made = both.map(|((old, ty), (new, _))| {
                    compare(ty, &old, &new).map(|fields| writer.reset.filter(fields))
                });
                self.made.push((version.clone(), made));
                self.made.len() - 1
            }
        };
        self.made[at].1.as_ref()
    }
}

impl FieldManager<'_> {
    /// Returns the managed fields after a create, update or patch, or null if there are none.
    ///
    /// `sent` is the `managedFields` value in the request, if any. An empty list, or a list with one empty
    /// entry, resets the managed fields. It is ignored for subresources.
    pub fn update(&self, old: &Value, new: &Value, sent: &Value) -> Value {
        let held = &old["metadata"]["managedFields"];
        let mut entries = match self.sent_entries(held, sent) {
            Some(entries) => entries,
            None => managers::read(held, true).unwrap_or_default(),
        };
        if self.is_custom {
            self.reconcile(&mut entries);
        }
        if entries.is_empty() && !old.uid().is_empty() {
            // Field ownership is not tracked until the object's first apply.
            return Value::Null;
        }
        self.note_update(&mut entries, old, new);
        managers::cap(&mut entries);
        if entries.len() == held.items().len()
            && entries.iter().zip(held.items()).all(|(entry, held)| entry.held.same(held))
        {
            return held.clone();
        }
        managers::write(entries)
    }

    /// Parses the managed fields in the request, unless they must be ignored.
    fn sent_entries(&self, held: &Value, sent: &Value) -> Option<Vec<Entry>> {
        let list = sent.as_list().filter(|list| {
            self.subresource.is_empty() && !sent.same(held) && {
                // Nearly every client sends back the managed fields that it received.
                sent != held || list.is_empty()
            }
        })?;
        if let [] | [Value::Map(_)] = list.as_slice()
            && sent[0].entries().all(|(_, field)| field.is_empty())
        {
            return Some(Vec::new());
        }
        let mut entries = managers::read(sent, false).ok().filter(|entries| !entries.is_empty())?;
        self.reconcile(&mut entries);
        Some(entries)
    }

    /// Reconciles the entries with the schema, and drops entries of unknown API versions.
    pub(super) fn reconcile(&self, entries: &mut Vec<Entry>) {
        entries.retain_mut(|entry| {
            let ty = if *entry.api_version == *self.api_version {
                Some(self.ty)
            } else {
                (self.convert)(&Value::map(), &entry.api_version).map(|(_, ty)| ty)
            };
            if let Some(ty) = ty {
                entry.set_fields(reconciled(ty, &entry.fields));
            }
            ty.is_some()
        });
    }

    /// Transfers the changed fields from all other managers to this one.
    pub(super) fn note_update(&self, entries: &mut Vec<Entry>, old: &Value, new: &Value) {
        let mut comparisons = Comparisons::new(self, old, new);
        let written = comparisons.own().written();
        entries.retain_mut(|entry| {
            let Some(changes) = comparisons.get(self, &entry.api_version) else { return false };
            let left = entry.fields.difference(&changes.modified).difference(&changes.added);
            entry.set_fields(left.difference(&changes.removed));
            !entry.fields.is_empty()
        });
        let written = self.reset.filter(written).difference(&UNMANAGED);
        if written.is_empty() {
            return;
        }
        let id = ManagerId::new(self.manager, Operation::Update, self.api_version, self.subresource);
        let now = Value::from(self.now.rfc3339());
        match entries.iter_mut().find(|entry| entry.id == id) {
            Some(entry) => {
                entry.set_fields(written.union(&entry.fields));
                entry.time = now;
                entry.held = Value::Null;
            }
            None => entries.push(Entry::new(id, self.api_version, now, written)),
        }
    }
}

/// Removes the unmanaged fields from an entry, and returns whether any fields remain.
pub(super) fn strip(entry: &mut Entry) -> bool {
    entry.set_fields(entry.fields.difference(&UNMANAGED));
    !entry.fields.is_empty()
}
