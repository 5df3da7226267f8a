//! The file and line of each object, and of each of its fields.
//!
//! Helm and Kustomize do not say where a field comes from, so it is traced afterwards, by comparing the object with the files of
//! its unit. Only the files that a finding or a fix asks for are parsed.

mod documents;
mod edits;
mod rejection;
mod sources;
mod templates;
mod tool_errors;
mod values;
mod yaml_edit;

pub use edits::SourceEdits;
pub use tool_errors::location_in_error;

use crate::files::STREAM;
use crate::gather::{FileName, ObjectKey, ParsedObject};
use crate::repository::{RenderedObject, Unit};
use documents::Files;
use object::{ObjectExt, Pointer, Value};
use report::{Chapter, Evidence, FieldRef, Finding, Location, ObjectRef};
use sources::Sources;
use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use view::PodTemplate;

/// Where objects were read. It is empty for a live cluster.
#[derive(Clone, Debug, Default)]
pub struct Origins(Vec<Arc<Index>>);

#[derive(Debug, Default)]
struct Index {
    /// The position of each object in `entries`.
    objects: HashMap<ObjectKey, usize>,
    entries: Vec<Entry>,
}

#[derive(Debug)]
struct Entry {
    origin: ObjectOrigin,
    has_no_namespace: bool,
}

#[derive(Debug)]
enum ObjectOrigin {
    /// The fields of an object in a dump are not traced, because users do not edit them there.
    Read {
        file: Arc<Path>,
        line: usize,
        is_dumped: bool,
    },
    Rendered(Box<RenderedOrigin>),
}

#[derive(Debug)]
struct RenderedOrigin {
    object: Value,
    file: Option<PathBuf>,
    unit: Arc<UnitFiles>,
}

#[derive(Debug, Default)]
struct UnitFiles {
    inputs: Vec<PathBuf>,
    /// The first has the highest precedence.
    values: Vec<PathBuf>,
    /// The inputs that differ from those of the base revision.
    edited: Vec<PathBuf>,
    declared_by: Option<ObjectRef>,
    declared_in: Option<PathBuf>,
}

impl Origins {
    pub(crate) fn new(files: &[FileName], objects: HashMap<ObjectKey, usize>, kept: &[ParsedObject]) -> Self {
        let paths: Vec<Arc<Path>> = files.iter().map(|file| Path::new(&file.name).into()).collect();
        let entry = |ParsedObject { object, place, .. }: &ParsedObject| Entry {
            origin: ObjectOrigin::Read {
                file: paths[place.file].clone(),
                line: place.item_line.unwrap_or(place.line),
                is_dumped: !object.uid().is_empty() || !object["metadata"]["creationTimestamp"].is_empty(),
            },
            has_no_namespace: object.namespace().is_empty(),
        };

        Self(vec![Arc::new(Index { objects, entries: kept.iter().map(entry).collect() })])
    }

    /// Returns the origins of the objects of one environment.
    pub fn of_units<'a>(root: &Path, units: impl IntoIterator<Item = &'a Unit>) -> Self {
        Self::of_change(root, units, &BTreeSet::new())
    }

    /// Like [`Origins::of_units`], for a change that has edited some files.
    pub fn of_change<'a>(
        root: &Path,
        units: impl IntoIterator<Item = &'a Unit>,
        edited: &BTreeSet<PathBuf>,
    ) -> Self {
        let mut index = Index::default();
        for unit in units {
            let files = UnitFiles {
                inputs: unit.inputs.iter().map(|path| root.join(path)).collect(),
                values: unit.values_files.iter().map(|path| root.join(path)).collect(),
                edited: unit.inputs.intersection(edited).map(|path| root.join(path)).collect(),
                declared_by: unit.declared_by.clone(),
                declared_in: unit.declared_in.as_ref().map(|path| root.join(path)),
            };
            index.add(root, unit.objects(), unit.namespace.as_deref(), files);
        }

        Self(vec![Arc::new(index)])
    }

    /// Returns the origins of the objects of a chart. Later values files take precedence, as on Helm's command line.
    pub fn of_rendered(
        root: &Path,
        objects: &[RenderedObject],
        values: impl IntoIterator<Item = PathBuf>,
    ) -> Self {
        let mut values: Vec<PathBuf> = values.into_iter().map(|path| root.join(path)).collect();
        values.reverse();

        let mut index = Index::default();
        index.add(root, objects, None, UnitFiles { values, ..UnitFiles::default() });
        Self(vec![Arc::new(index)])
    }

    /// Returns these origins, and those of `other` for the remaining objects.
    pub fn or(&self, other: &Self) -> Self {
        Self(self.0.iter().chain(&other.0).cloned().collect())
    }

    /// Sets the locations of the findings that have none, as far as their objects come from plain files.
    pub fn locate(&self, chapters: &mut [Chapter]) {
        let files = Files::default();
        let start = |object: &ObjectRef| match self.origin(object)? {
            ObjectOrigin::Read { file, line, .. } => location(file, *line),
            ObjectOrigin::Rendered(origin) => Sources::of_rendered(origin, &files).start(),
        };

        let findings = chapters.iter_mut().flat_map(Chapter::all_findings_mut);
        for finding in findings.filter(|finding| finding.location.is_none()) {
            finding.location = start(&finding.object).or_else(|| start(finding.owner.as_ref()?));
            if finding.field_location.is_none() {
                finding.field_location = self.field_of(finding, &files);
            }
        }
    }

    fn field_of(&self, finding: &Finding, files: &Files) -> Option<Location> {
        let named = finding.field.as_ref().and_then(|field| self.named_field(finding, field, files));

        // A field of another object is shown only if the finding's own object is not in these files.
        let of_evidence = |evidence: &Evidence| {
            let object = evidence.object.as_ref().unwrap_or(&finding.object);
            if *object == finding.object {
                self.field(object, finding.owner.as_ref(), &evidence.path, files)
            } else if finding.location.is_none() || finding.owner.as_ref() == Some(object) {
                self.field(object, None, &evidence.path, files)
            } else {
                None
            }
        };
        named.or_else(|| finding.evidence.iter().find_map(of_evidence))
    }

    fn named_field(&self, finding: &Finding, field: &FieldRef, files: &Files) -> Option<Location> {
        match field {
            FieldRef::Pointer(pointer) => self.field(&finding.object, finding.owner.as_ref(), pointer, files),
            FieldRef::Rejection(message) => {
                let sources = self.sources(&finding.object, files)?;
                sources.locate(&rejection::field(message, &sources.object)?)
            }
            FieldRef::HelmValue(pointer) => {
                // A finding about a whole release names none of its objects.
                let of_release = || Some(Sources::of_rendered(self.of_only_unit()?, files));
                let sources = self.sources(&finding.object, files).or_else(of_release)?;
                sources.values.by_path(Pointer::parse(pointer).ok()?.tokens())
            }
        }
    }

    /// Locates a field of an object. That of a pod which is not in the files is looked up in the template of its owner.
    fn field(
        &self,
        object: &ObjectRef,
        owner: Option<&ObjectRef>,
        pointer: &str,
        files: &Files,
    ) -> Option<Location> {
        if !pointer.starts_with('/') || pointer.starts_with("/status") {
            return None;
        }
        if let Some(sources) = self.sources(object, files) {
            return sources.locate(Pointer::parse(pointer).ok()?.tokens());
        }

        let sources = self.sources(owner.filter(|_| object.kind == "Pod")?, files)?;
        let in_template = format!("{}{pointer}", PodTemplate::of(&sources.object)?.pointer);
        sources.locate(Pointer::parse(&in_template).ok()?.tokens())
    }

    fn sources(&self, object: &ObjectRef, files: &Files) -> Option<Sources> {
        match self.origin(object)? {
            ObjectOrigin::Read { is_dumped: true, .. } => None,
            ObjectOrigin::Read { file, line, .. } => Sources::of_manifest(object, &files.get(file), *line),
            ObjectOrigin::Rendered(origin) => Some(Sources::of_rendered(origin, files)),
        }
    }

    fn origin(&self, object: &ObjectRef) -> Option<&ObjectOrigin> {
        self.0.iter().find_map(|index| index.find(object)).map(|entry| &entry.origin)
    }

    /// Returns any rendered object, if all are of one unit.
    fn of_only_unit(&self) -> Option<&RenderedOrigin> {
        let entries = self.0.iter().flat_map(|index| &index.entries);
        let mut rendered = entries.filter_map(|entry| match &entry.origin {
            ObjectOrigin::Rendered(origin) => Some(&**origin),
            ObjectOrigin::Read { .. } => None,
        });

        let first = rendered.next()?;
        rendered.all(|other| Arc::ptr_eq(&other.unit, &first.unit)).then_some(first)
    }
}

impl Index {
    fn add(&mut self, root: &Path, objects: &[RenderedObject], namespace: Option<&str>, files: UnitFiles) {
        let unit = Arc::new(files);

        for RenderedObject { object, file, .. } in objects {
            let namespace =
                Some(object.namespace()).filter(|own| !own.is_empty()).or(namespace).unwrap_or("");
            let group = schema::split_api_version(object.api_version()).0;
            let key = |namespace: &str| -> ObjectKey {
                (group.into(), object.kind().into(), namespace.into(), object.name().into())
            };

            // The kind may turn out to be cluster-scoped.
            self.objects.entry(key("")).or_insert(self.entries.len());
            self.objects.insert(key(namespace), self.entries.len());

            let file = file.as_ref().map(|file| root.join(file));
            let origin = Box::new(RenderedOrigin { object: object.clone(), file, unit: unit.clone() });
            self.entries.push(Entry {
                origin: ObjectOrigin::Rendered(origin),
                has_no_namespace: namespace.is_empty(),
            });
        }
    }

    fn find(&self, object: &ObjectRef) -> Option<&Entry> {
        let group = object.api_version.split_once('/').map_or("", |(group, _)| group);
        let in_group = |group: &str, namespace: &str| {
            let key =
                (group.into(), object.kind.as_str().into(), namespace.into(), object.name.as_str().into());
            self.objects.get(&key).map(|at| &self.entries[*at])
        };
        let find = |namespace: &str| {
            in_group(group, namespace)
                .or_else(|| in_group(view::group_of_today(group, &object.kind), namespace))
        };

        // A manifest without a namespace is indexed under `default`, or under none if its kind is unknown.
        let is_same = |entry: &&Entry| entry.has_no_namespace || object.namespace.is_empty();
        find(&object.namespace).or_else(|| ["default", ""].into_iter().filter_map(find).find(is_same))
    }
}

/// Returns the location to report, or `None` for a stream, a compressed file or an entry of an archive.
///
/// Code scanning needs paths from the root of the repository, without symbolic links.
pub fn location(path: &Path, line: usize) -> Option<Location> {
    if !is_plain_file(path) {
        return None;
    }

    let relative = || {
        let directory = std::env::current_dir().ok()?.canonicalize().ok()?;
        Some(path.canonicalize().ok()?.strip_prefix(directory).ok()?.to_str()?.to_owned())
    };
    let file = relative().unwrap_or_else(|| path.to_string_lossy().into_owned());
    Some(Location { file: file.replace(std::path::MAIN_SEPARATOR, "/"), line: line.max(1) })
}

fn is_plain_file(path: &Path) -> bool {
    path != Path::new(STREAM) && path.extension().is_none_or(|extension| extension != "gz") && path.is_file()
}
