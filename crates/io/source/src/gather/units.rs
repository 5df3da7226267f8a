//! Adds the rendered units of a repository to the objects of plain files.

use super::batch::{Batch, FileName, Location, ParsedObject};
use super::kinds::Kinds;
use crate::caveats::{is_hook, may_be_repeated, source_of, without_version};
use crate::repository::{RenderedObject, Rendering, Unit, has_unknown_value};
use crate::{Duplicate, DuplicateKind};
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeMap;
use std::path::Path;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hooks {
    Included,
    /// Only what stays in a cluster is added.
    Omitted,
}

/// The first definition of an object.
struct Definition<'a> {
    unit: &'a Unit,
    rendered: &'a RenderedObject,
    /// Its index in the batch.
    at: usize,
}

/// Adds each object once, in the namespace that its tool would give it.
pub(crate) fn add(batch: &mut Batch, root: &Path, units: &[Unit], hooks: Hooks) {
    let of_units = units.iter().flat_map(Unit::objects).map(|rendered| &rendered.object);
    let kinds = Kinds::of(of_units.chain(batch.objects.iter().map(|given| &given.object)));
    let mut defined: BTreeMap<ObjectRef, Definition<'_>> = BTreeMap::new();

    for unit in units {
        add_problems(batch, root, unit);

        for rendered in unit.objects().iter().filter(|it| hooks == Hooks::Included || !is_hook(unit, it)) {
            let object = in_namespace(&rendered.object, unit, &kinds);
            let name = ObjectRef::of(&object);
            let file = source_of(root, unit, rendered);
            if has_unknown_value(&object) {
                batch.caveats.with_placeholders.insert(name.clone());
            }
            if !rendered.generated.is_empty() {
                batch.caveats.generated.insert(name.clone(), rendered.generated.clone());
            }

            let mut key = without_version(&name);
            if key.namespace == "default" {
                key.namespace.clear();
            }
            let Some(first) = defined.get(&key).filter(|_| !name.name.is_empty()) else {
                defined.insert(key, Definition { unit, rendered, at: batch.objects.len() });
                add_object(batch, file, object);
                continue;
            };

            // Applications often declare the Namespace that they share.
            let is_harmless = object.kind() == "Namespace"
                || may_be_repeated(unit, rendered)
                || may_be_repeated(first.unit, first.rendered)
                || has_same_content(&batch.objects[first.at].object, &object);
            if !is_harmless && first.unit.name != unit.name {
                let kind = DuplicateKind::AcrossUnits { other_unit: first.unit.name.clone() };
                batch.caveats.duplicates.push(Duplicate { object: name, kind, file, line: None });
            }
        }
    }
}

pub(crate) fn add_object(batch: &mut Batch, file: String, object: Value) {
    if batch.files.last().is_none_or(|last| last.name != file) {
        batch.files.push(FileName { name: file, stem: String::new(), is_discovered: true });
    }

    let place = Location { file: batch.files.len() - 1, ..Location::default() };
    batch.objects.push(ParsedObject { object, place });
}

fn add_problems(batch: &mut Batch, root: &Path, unit: &Unit) {
    batch.caveats.add_gaps(unit);
    batch.caveats.duplicates.extend(Duplicate::in_unit(root, unit));

    match &unit.rendering {
        Rendering::Done(rendered) => batch.problems.extend_from_slice(&rendered.problems),
        Rendering::Failed(problem) => batch.problems.push(problem.clone()),
        Rendering::Skipped | Rendering::Unknown(_) => {}
    }
}

/// Like Kustomize, it takes a custom kind without a CRD to be namespaced.
fn in_namespace(object: &Value, unit: &Unit, kinds: &Kinds) -> Value {
    let (group, _) = schema::split_api_version(object.api_version());
    let mut placed = object.clone();

    if kinds.has_namespaces(group, object.kind()) == Some(false) {
        placed.remove(&["metadata", "namespace"]);
    } else if let Some(namespace) =
        unit.namespace.as_deref().filter(|_| object["metadata"]["namespace"].is_empty())
    {
        placed.set(&["metadata", "namespace"], namespace);
    }
    placed
}

/// Ignores the metadata, to which each unit adds its own labels.
fn has_same_content(one: &Value, other: &Value) -> bool {
    let content = |object: &Value| object.clone().with(&["metadata"], Value::Null);
    content(one) == content(other)
}
