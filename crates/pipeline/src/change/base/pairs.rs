//! Finds for each unit of the working tree the same unit in the base.

use report::ObjectRef;
use source::repository::{Rendering, Tool, Unit};
use std::collections::BTreeSet;
use std::path::PathBuf;

/// A unit in both revisions, of which one may lack it.
pub(super) struct Pair {
    pub(super) old: Option<Unit>,
    pub(super) new: Option<Unit>,
}

impl Pair {
    pub(super) fn all(old: &[Unit], new: &[Unit]) -> Vec<Self> {
        let mut left: Vec<&Unit> = old.iter().collect();
        let mut pairs: Vec<Self> =
            new.iter().map(|unit| Self { old: None, new: Some(unit.clone()) }).collect();
        assign(&mut pairs, &mut left, |old, new| old.name == new.name && old.environment == new.environment);
        assign(&mut pairs, &mut left, |old, new| old.name == new.name && old.directory == new.directory);

        // Files count as a unit of their own while nothing includes them. If only that changes, no tool applies or removes them.
        let [old_files, new_files] = [old, new].map(|units| super::inputs_of(units.iter().collect()));
        pairs.retain(|pair| pair.old.is_some() || !is_included(pair.unit(), &old_files));
        left.retain(|unit| !is_included(unit, &new_files));

        assign(&mut pairs, &mut left, is_moved);
        pairs.extend(left.into_iter().map(|unit| Self { old: Some(unit.clone()), new: None }));
        pairs
    }

    /// Returns the latest version.
    pub(super) fn unit(&self) -> &Unit {
        self.new.as_ref().or(self.old.as_ref()).expect("one revision has the unit")
    }

    /// Plain directories are split into environments if they define the same object. If that is new, it is a mistake to report.
    pub(super) fn environment(&self) -> &str {
        match (&self.old, &self.new) {
            (Some(old), Some(new)) if old.name == new.name && is_plain(old) && is_plain(new) => {
                &old.environment
            }
            _ => &self.unit().environment,
        }
    }

    pub(super) fn versions(&self) -> impl Iterator<Item = &Unit> {
        self.old.iter().chain(&self.new)
    }

    /// Returns whether only the new version can be rendered.
    pub(super) fn is_repaired(&self) -> bool {
        let (Some(old), Some(new)) = (&self.old, &self.new) else { return false };
        matches!(
            (&old.rendering, &new.rendering),
            (Rendering::Failed(_) | Rendering::Unknown(_), Rendering::Done(_))
        )
    }

    /// Returns whether both versions deploy the same, or `None` if they were not rendered.
    pub(super) fn deploys_the_same(&self) -> Option<bool> {
        let (Some(old), Some(new)) = (&self.old, &self.new) else { return Some(false) };

        match (&old.rendering, &new.rendering) {
            (Rendering::Done(before), Rendering::Done(after)) => Some(
                old.namespace == new.namespace
                    && old.release == new.release
                    && before
                        .objects
                        .iter()
                        .map(|it| &it.object)
                        .eq(after.objects.iter().map(|it| &it.object)),
            ),
            (Rendering::Done(_), Rendering::Failed(_) | Rendering::Unknown(_)) => Some(false),
            _ => None,
        }
    }
}

/// Gives each pair without an old version the first of those `left` that fits.
fn assign(pairs: &mut [Pair], left: &mut Vec<&Unit>, is_same: fn(&Unit, &Unit) -> bool) {
    for pair in pairs.iter_mut().filter(|pair| pair.old.is_none()) {
        let at = left.iter().position(|old| is_same(old, pair.unit()));
        pair.old = at.map(|at| left.remove(at).clone());
    }
}

fn is_included(unit: &Unit, files: &BTreeSet<PathBuf>) -> bool {
    unit.declared_by.is_none() && !unit.inputs.is_empty() && unit.inputs.is_subset(files)
}

/// Returns whether kubectl applies a unit.
pub(super) fn is_plain(unit: &Unit) -> bool {
    unit.tool == Tool::Kubectl
}

/// A unit that stands alone is named after its directory, so only its objects show that it was moved.
fn is_moved(old: &Unit, new: &Unit) -> bool {
    if old.declared_by.is_some() || new.declared_by.is_some() || old.environment == new.environment {
        return false;
    }

    let names: BTreeSet<ObjectRef> = old.objects().iter().map(|it| ObjectRef::of(&it.object)).collect();
    let shared = new.objects().iter().filter(|it| names.contains(&ObjectRef::of(&it.object))).count();
    2 * shared > names.len()
}
