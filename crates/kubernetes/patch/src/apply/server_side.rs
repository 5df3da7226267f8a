//! Server-side apply: a manager says what it wants, and owns that.
//!
//! Upstream: `Updater.Apply` in `merge/update.go` of structured-merge-diff, and the chain of managers in
//! `managedfields/internal` of apimachinery.

use super::compare::{compare, equal, fields_of};
use super::conflict::Conflict;
use super::managers::{self, Entry, ManagerId, Operation};
use super::merge::{merge, remove};
use super::set::FieldSet;
use super::types::{Type, faults_message};
use super::write::{Comparisons, Writer, strip};
use object::{ObjectExt, Text, Value, json};
use schema::split_api_version;

/// The name by which kubectl applies: it may take over what it applied from the client's side before.
const KUBECTL: &str = "kubectl";

/// Where kubectl keeps what it applied last from the client's side.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The most bytes that all annotations of an object may have.
const ANNOTATION_BYTES_MAX: usize = 256 * 1024;

/// Who manages what an object had before anybody applied to it.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// Says why an apply was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// The request cannot be meant so.
    #[error("{0}")]
    BadRequest(String),
    /// Others manage fields that the manager wants otherwise.
    #[error("{}", Conflict::message(.0))]
    Conflicts(Vec<Conflict>),
    /// What was applied does not fit its type; the real server takes that for an error of its own.
    #[error("{0}")]
    Unfit(String),
}

/// The object as it becomes, and the managed fields it gets.
struct Applied {
    object: Value,
    entries: Vec<Entry>,
}

impl Writer<'_> {
    /// Gives the live object with what the manager applies and without what it no longer does, and its new managed
    /// fields. An object that is not there yet is an empty one.
    ///
    /// # Errors
    /// When the body is of another kind or does not fit its type, or when others manage what it wants to change, unless
    /// it is applied with `force`.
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
        let faults = self.ty.faults(config, false);
        if !faults.is_empty() {
            let (group, version) = split_api_version(config.api_version());
            let place = format!(
                "{}/{}; {group}/{version}, Kind={}",
                config.namespace(),
                config.name(),
                config.kind()
            );
            let faults = faults_message(&faults);
            return Err(ApplyError::Unfit(format!(
                "failed to create typed patch object ({place}): {faults}"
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
        let new = match last.filter(|last| !last.fields.is_empty()) {
            Some(last) => self.pruned(&merged, &entries, &last),
            None => merged,
        };
        self.settle_conflicts(&mut entries, live, &new, force)?;
        // An apply that changes nothing leaves the times, and gives a new entry none.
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

    /// Takes what the apply changes from others, the last entry being the manager's own.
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

    /// Removes what the manager applied last time, does not apply now, and nobody else manages.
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
        // What is not the manager's own to remove comes back.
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

    /// Gives what kubectl applied last from the client's side, as far as the object still has it so.
    ///
    /// Upstream: `managedfields/internal/lastappliedmanager.go`.
    fn applied_before(&self, live: &Value) -> Option<FieldSet> {
        let text = live.at(&["metadata", "annotations", LAST_APPLIED]).as_str()?;
        let last = json::parse(text.as_bytes()).ok()?;
        let fits = last.api_version() == self.api_version
            && self.ty.faults(&last, false).is_empty()
            && self.ty.faults(live, false).is_empty();
        if !fits {
            return None;
        }
        let changes = compare(self.ty, &last, live);
        let fields = fields_of(self.ty, &last).difference(&changes.modified);
        Some(fields.difference(&changes.added).difference(&changes.removed))
    }
}

/// Keeps the annotation with which kubectl applies from the client's side in agreement.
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
