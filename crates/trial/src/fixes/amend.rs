//! Applies patches to the manifests of a change, as an edit of their source would.

use super::edit::{Body, Patch};
use crate::{Change, ChangeUnit};
use object::ObjectExt;
use report::ObjectRef;

/// Returns `None` if no manifest fits the patch.
pub(super) fn amend(change: &mut Change, patch: &Patch) -> Option<()> {
    let object = patch.edits[0].owned();
    let has_object = |unit: &ChangeUnit| position(unit, &object).is_some();

    // The patch makes an unchanged unit part of the change.
    if let Some(at) = change.context.iter().position(has_object) {
        let unit = change.context.remove(at);
        change.units.push(ChangeUnit { previous: Some(unit.manifests.clone()), ..unit });
    }

    let unit = change.units.iter_mut().find(|unit| has_object(unit))?;
    let at = position(unit, &object)?;
    match &patch.body {
        Body::Json { operations, .. } => {
            unit.manifests[at] = patch::json(&unit.manifests[at], &operations.clone().into()).ok()?;
        }
        Body::Create => unit.manifests.push(patch.object.clone()),
        Body::Delete => drop(unit.manifests.remove(at)),
    }
    Some(())
}

fn position(unit: &ChangeUnit, object: &ObjectRef) -> Option<usize> {
    unit.manifests.iter().position(|manifest| {
        let namespace = Some(manifest.namespace()).filter(|own| !own.is_empty()).unwrap_or(&unit.namespace);

        manifest.kind() == object.kind
            && manifest.name() == object.name
            && (object.namespace.is_empty() || object.namespace == namespace)
    })
}
