//! The apply operation: a manager sends a configuration and becomes the owner of its fields.
//!
//! Upstream: `Updater.Apply` in `merge/update.go` of structured-merge-diff, and the chain of managers in
//! `managedfields/internal` of apimachinery.

use super::compare::{compare, equal, fields_of};
use super::conflict::Conflict;
use super::managers::{self, Entry, ManagerId, Operation};
use super::merge::{merge, remove};
use super::set::FieldSet;
use super::types::{Type, validation_message};
use super::write::{Comparisons, FieldManager, strip};
use object::{ObjectExt, Text, Value, json};
use schema::split_api_version;

/// kubectl's field manager name. It may take over fields that it set with client-side apply.
const KUBECTL: &str = "kubectl";

/// The annotation in which client-side apply stores the last applied configuration.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The maximum total size of an object's annotations.
const ANNOTATION_BYTES_MAX: usize = 256 * 1024;

/// The manager of the fields that an object had before its first apply.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Why an apply was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// The request is invalid.
    #[error("{0}")]
    BadRequest(String),
    /// Other managers own fields that the apply would change.
    #[error("{}", Conflict::message(.0))]
    Conflicts(Vec<Conflict>),
    /// The configuration does not match the schema. The API server reports this as an internal error.
    #[error("{0}")]
    Unfit(String),
}

/// The resulting object and its managed fields.
struct Applied {
    object: Value,
    entries: Vec<Entry>,
}

impl FieldManager<'_> {
    /// Applies `config` to the live object, removes the fields that the manager no longer applies, and
    /// updates the managed fields. For an object that does not exist yet, `live` is empty.
    ///
    /// # Errors
    /// If `config` has another kind or does not match the schema, or if it conflicts with other managers and
    /// `force` is not set.
    pub fn apply(&self, live: &Value, config: &Value, kind: &str, force: bool) -> Result<Value, ApplyError> {
        let held = &live["metadata"]["managedFields"];
        let mut entries = managers::read(held, true)
            .map_err(|error| ApplyError::Unfit(format!("failed to decode managed fields: {error}")))?;
        if config.kind() != kind || config.api_version() != self.api_version {
            let (group, version) = split_api_version(config.api_version());
            let found = format!("invalid object type: {group}/{version}, Kind={}", config.kind());
            return Err(ApplyError::BadRequest(found));
        }
        if entries.is_empty() {
            let before = Self { manager: BEFORE_FIRST_APPLY, ..*self };
            before.note_update(&mut entries, self.empty, live);
        }
        let applied = match self.apply_once(live, config, entries.clone(), force) {
            Err(ApplyError::Conflicts(conflicts)) if self.manager == KUBECTL => {
                let Some(allowed) = self.applied_before(live) else {
                    return Err(ApplyError::Conflicts(conflicts));
                };
                let left: Vec<Conflict> =
                    conflicts.into_iter().filter(|conflict| !allowed.has(&conflict.steps)).collect();
                if !left.is_empty() {
                    return Err(ApplyError::Conflicts(left));
                }
                self.apply_once(live, config, entries, true)?
            }
            outcome => outcome?,
        };
        let mut object = applied.object;
        let annotation = ["metadata", "annotations", LAST_APPLIED];
        if self.manager == KUBECTL && !object.at(&annotation).is_empty() {
            set_last_applied(&mut object, config);
        }
        match managers::write(applied.entries) {
            Value::Null => drop(object.remove(&["metadata", "managedFields"])),
            entries => object.set(&["metadata", "managedFields"], entries),
        }
        Ok(object)
    }

    fn apply_once(
        &self,
        live: &Value,
        config: &Value,
        mut entries: Vec<Entry>,
        force: bool,
    ) -> Result<Applied, ApplyError> {
        if config["metadata"]["managedFields"].as_list().is_some() {
            return Err(ApplyError::BadRequest("metadata.managedFields must be nil".to_owned()));
        }

        let errors = self.ty.validate(config, false);
        if !errors.is_empty() {
            let (group, version) = split_api_version(config.api_version());
            let target = format!(
                "{}/{}; {group}/{version}, Kind={}",
                config.namespace(),
                config.name(),
                config.kind()
            );
            let errors = validation_message(&errors);
            return Err(ApplyError::Unfit(format!(
                "failed to create typed patch object ({target}): {errors}"
            )));
        }

        self.reconcile(&mut entries);
        let merged = merge(self.ty, live, config);

        let id = ManagerId::new(self.manager, Operation::Apply, self.api_version, self.subresource);
        let mut entry =
            Entry::new(id, self.api_version, Value::Null, self.reset.filter(fields_of(self.ty, config)));
        let last = entries.iter().position(|other| other.id == entry.id).map(|at| entries.remove(at));
        if let Some(last) = &last {
            entry.time = last.time.clone();
        }
        entries.push(entry);

        // Remove the fields that this manager applied before and no longer does, unless others own them.
        let new = match last.filter(|last| !last.fields.is_empty()) {
            Some(last) => self.pruned(&merged, &entries, &last),
            None => merged,
        };

        self.settle_conflicts(&mut entries, live, &new, force)?;

        // A no-op apply keeps the timestamps, and a new entry gets none.
        let changed = !equal(live, &new);
        if let Some(own) = entries.last_mut() {
            if changed {
                own.time = self.now.rfc3339().into();
            }
            if !strip(own) {
                entries.pop();
            }
        }
        Ok(Applied { object: if changed { new } else { live.clone() }, entries })
    }

    /// Takes the changed fields from the other managers. The last entry is the applying manager's.
    fn settle_conflicts(
        &self,
        entries: &mut Vec<Entry>,
        live: &Value,
        new: &Value,
        force: bool,
    ) -> Result<(), ApplyError> {
        let mut comparisons = Comparisons::new(self, live, new);
        let Some(own) = entries.pop() else { return Ok(()) };
        let mut conflicts: Vec<(String, Conflict)> = Vec::new();
        entries.retain_mut(|entry| {
            let Some(changes) = comparisons.get(self, &entry.api_version) else { return false };
            let lost = entry.fields.intersection(&changes.written());
            for steps in lost.members() {
                conflicts.push((entry.id.sort_text(), Conflict { with: entry.id.clone(), steps }));
            }
            entry.set_fields(entry.fields.difference(&lost).difference(&changes.removed));
            !entry.fields.is_empty()
        });
        if !force && !conflicts.is_empty() {
            conflicts.sort_by(|(a, _), (b, _)| a.cmp(b));
            return Err(ApplyError::Conflicts(conflicts.into_iter().map(|(_, conflict)| conflict).collect()));
        }
        if !own.fields.is_empty() {
            entries.push(own);
        }
        Ok(())
    }

    /// Removes the fields that the manager applied last time and omits now, unless another manager owns them.
    fn pruned(&self, merged: &Value, entries: &[Entry], last: &Entry) -> Value {
        let Some((merged_then, ty)) = self.in_version(merged, &last.api_version) else {
            return merged.clone();
        };
        let last_fields = last.fields.with_named_fields(ty);
        let mut pruned = remove(ty, &merged_then, &last_fields);
        let mut managed: Vec<(Text, FieldSet)> = vec![(last.api_version.clone(), FieldSet::default())];
        for entry in entries {
            match managed.iter_mut().find(|(version, _)| *version == entry.api_version) {
                Some((_, fields)) => *fields = fields.union(&entry.fields),
                None => managed.push((entry.api_version.clone(), entry.fields.clone())),
            }
        }
        for (version, fields) in managed {
            let both = self.in_version(merged, &version).zip(self.in_version(&pruned, &version));
            let Some(((all, ty), (left, _))) = both else { continue };
            let named = |object: &Value| fields_of(ty, object).with_named_fields(ty);
            let kept = named(&left).union(&fields.with_named_fields(ty));
            pruned = remove(ty, &all, &named(&all).difference(&kept));
        }
        // Restore the fields that the manager may not remove.
        let Some((left, _)) = self.in_version(&pruned, &last.api_version) else { return merged.clone() };
        let named = |object: &Value| fields_of(ty, object).with_named_fields(ty);
        let gone = named(&merged_then).difference(&named(&left)).intersection(&last_fields);
        let pruned = remove(ty, &merged_then, &gone);
        self.in_version(&pruned, self.api_version).map_or(pruned, |(object, _)| object)
    }

    fn in_version(&self, object: &Value, version: &str) -> Option<(Value, Type<'_>)> {
        if version == self.api_version
            && matches!(object.api_version(), found if found.is_empty() || found == version)
        {
            return Some((object.clone(), self.ty));
        }
        (self.convert)(object, version)
    }

    /// Returns the fields of kubectl's last client-side apply that are unchanged in the live object.
    ///
    /// Upstream: `managedfields/internal/lastappliedmanager.go`.
    fn applied_before(&self, live: &Value) -> Option<FieldSet> {
        let text = live.at(&["metadata", "annotations", LAST_APPLIED]).as_str()?;
        let last = json::parse(text.as_bytes()).ok()?;
        let fits = last.api_version() == self.api_version
            && self.ty.validate(&last, false).is_empty()
            && self.ty.validate(live, false).is_empty();
        if !fits {
            return None;
        }
        let changes = compare(self.ty, &last, live);
        let fields = fields_of(self.ty, &last).difference(&changes.modified);
        Some(fields.difference(&changes.added).difference(&changes.removed))
    }
}

/// Keeps the `last-applied-configuration` annotation up to date.
///
/// Upstream: `managedfields/internal/lastappliedupdater.go`.
fn set_last_applied(object: &mut Value, config: &Value) {
    let mut config = config.clone();
    config.remove(&["metadata", "annotations", LAST_APPLIED]);
    let mut text = json::to_string(&config);
    if text.contains(['<', '>', '&']) {
        text = text.replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026");
    }
    text.push('\n');
    object.set(&["metadata", "annotations", LAST_APPLIED], text);
    let annotations = object["metadata"]["annotations"].entries();
    let bytes: usize = annotations.map(|(key, text)| key.as_str().len() + text.str().len()).sum();
    if bytes > ANNOTATION_BYTES_MAX {
        object.remove(&["metadata", "annotations", LAST_APPLIED]);
    }
}
