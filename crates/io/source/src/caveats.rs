//! What a view of manifests does not show: what was written twice, and what could not be rendered.

use crate::repository::{RenderedObject, Rendering, Tool, Unit};
use object::{FieldPath, ObjectExt};
use report::{Gap, GapKind, ObjectRef};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// How the objects that were read differ from the files. It is empty for a cluster or a dump.
#[derive(Clone, Debug, Default)]
pub struct Caveats {
    pub duplicates: Vec<Duplicate>,
    /// One gap for each unit that could not be rendered.
    pub unrendered: Vec<Gap>,
    /// The reasons among those that name a tool that is not installed.
    pub missing_tools: BTreeSet<String>,
    /// One gap for each value that a placeholder stands for.
    pub assumptions: Vec<Gap>,
    /// The objects that have such a placeholder.
    pub with_placeholders: BTreeSet<ObjectRef>,
    /// The fields that differ each time a chart is rendered.
    pub generated: BTreeMap<ObjectRef, Vec<FieldPath>>,
}

impl Caveats {
    pub fn gaps(&self) -> impl Iterator<Item = Gap> {
        self.unrendered.iter().chain(&self.assumptions).cloned()
    }

    pub fn add_gaps(&mut self, unit: &Unit) {
        let gap = |reason: &String| Gap::new(GapKind::NotVerified, unit.shown_name(), reason);

        if let Rendering::Unknown(reason) = &unit.rendering {
            self.unrendered.push(gap(reason));
            self.missing_tools.extend(unit.lacks_tool.then(|| reason.clone()));
        }
        self.assumptions.extend(unit.assumptions.iter().map(gap));
    }
}

/// Returns why a unit was not rendered, or what its rendering had to assume.
pub fn repository_gaps(unit: &Unit) -> Vec<Gap> {
    let mut caveats = Caveats::default();
    caveats.add_gaps(unit);
    caveats.gaps().collect()
}

/// Something that is written twice, of which only one can take effect.
#[derive(Clone, Debug)]
pub struct Duplicate {
    pub object: ObjectRef,
    pub kind: DuplicateKind,
    /// The file of the later occurrence, or else the name of its unit.
    pub file: String,
    pub line: Option<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DuplicateKind {
    /// A map of the object has this key twice.
    Key(String),
    /// The same unit has a different object with this name.
    Object { other_file: String },
    /// Another unit of the environment has one.
    AcrossUnits { other_unit: String },
}

impl Duplicate {
    pub fn in_unit(root: &Path, unit: &Unit) -> Vec<Self> {
        let mut duplicates = Vec::new();
        let mut seen: BTreeMap<ObjectRef, &RenderedObject> = BTreeMap::new();

        for rendered in unit.objects() {
            let mut object = ObjectRef::of(&rendered.object);
            if object.namespace.is_empty() {
                object.namespace = unit.namespace.clone().unwrap_or_default();
            }
            let duplicate = |kind, line| Self {
                object: object.clone(),
                kind,
                file: source_of(root, unit, rendered),
                line,
            };

            for written in &rendered.duplicate_keys {
                let line = Some(written.line).filter(|line| *line > 0);
                duplicates.push(duplicate(DuplicateKind::Key(written.key.clone()), line));
            }

            if !may_be_repeated(unit, rendered) {
                let first = *seen.entry(without_version(&object)).or_insert(rendered);
                if first.object != rendered.object {
                    duplicates.push(duplicate(
                        DuplicateKind::Object { other_file: source_of(root, unit, first) },
                        None,
                    ));
                }
            }
        }
        duplicates
    }

    /// Returns whether both are the same mistake, possibly in different revisions.
    pub fn is_same(&self, other: &Self) -> bool {
        self.object == other.object && self.key() == other.key()
    }

    pub fn key(&self) -> Option<&str> {
        match &self.kind {
            DuplicateKind::Key(key) => Some(key),
            DuplicateKind::Object { .. } | DuplicateKind::AcrossUnits { .. } => None,
        }
    }
}

/// Returns whether an object cannot collide with another: it replaces that one, yields to it, or gets a generated name.
pub(crate) fn may_be_repeated(unit: &Unit, rendered: &RenderedObject) -> bool {
    is_hook(unit, rendered) || rendered.is_in_crds || rendered.object.name().is_empty()
}

pub(crate) fn is_hook(unit: &Unit, rendered: &RenderedObject) -> bool {
    let has = |annotation| rendered.object.annotation(annotation).is_some();

    match unit.tool {
        Tool::Helm => has("helm.sh/hook"),
        Tool::ArgoCd => has("helm.sh/hook") || has("argocd.argoproj.io/hook"),
        Tool::Kubectl | Tool::Flux => false,
    }
}

/// Returns a reference that is equal in all versions of an API group.
pub(crate) fn without_version(object: &ObjectRef) -> ObjectRef {
    let (group, _) = schema::split_api_version(&object.api_version);
    ObjectRef::new(group, &object.kind, &object.namespace, &object.name)
}

/// Names the file of an object, from the working directory if that has it, or else its unit.
pub(crate) fn source_of(root: &Path, unit: &Unit, rendered: &RenderedObject) -> String {
    let Some(file) = &rendered.file else { return unit.name.clone() };

    let path = root.join(file);
    let here = std::env::current_dir().unwrap_or_default();
    path.strip_prefix(here).unwrap_or(&path).display().to_string()
}
