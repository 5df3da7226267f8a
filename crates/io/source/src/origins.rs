//! The file and line at which each object was read.

use crate::files::STREAM;
use crate::gather::{FileName, ObjectKey, ParsedObject};
use object::ObjectExt;
use report::{Chapter, Finding, ObjectRef};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::sync::Arc;

/// Where objects were read. It is empty for a live cluster.
#[derive(Clone, Debug, Default)]
pub struct Origins(Arc<Index>);

#[derive(Debug, Default)]
struct Index {
    files: Vec<String>,
    /// The position of each object in `places`.
    objects: HashMap<ObjectKey, usize>,
    places: Vec<ObjectOrigin>,
}

#[derive(Debug)]
struct ObjectOrigin {
    /// The index in `files`.
    file: usize,
    line: usize,
    has_no_namespace: bool,
}

impl Origins {
    pub(crate) fn new(files: &[FileName], objects: HashMap<ObjectKey, usize>, kept: &[ParsedObject]) -> Self {
        let place = |ParsedObject { object, place }: &ParsedObject| ObjectOrigin {
            file: place.file,
            line: place.item_line.unwrap_or(place.line),
            has_no_namespace: object.namespace().is_empty(),
        };
        Self(Arc::new(Index {
            files: files.iter().map(|file| file.name.clone()).collect(),
            objects,
            places: kept.iter().map(place).collect(),
        }))
    }

    /// Sets the location of each finding whose object, or else whose owner, was read from a plain file.
    pub fn locate(&self, chapters: &mut [Chapter]) {
        let mut paths: BTreeMap<usize, Option<String>> = BTreeMap::new();
        let mut location = |object: &ObjectRef| {
            let ObjectOrigin { file, line, .. } = *self.place(object)?;
            let file = paths.entry(file).or_insert_with(|| plain_file(&self.0.files[file])).clone()?;
            Some(report::Location { file, line })
        };
        let findings = chapters.iter_mut().flat_map(Chapter::all_findings_mut);
        for Finding { object, owner, location: found, .. } in findings.filter(|of| of.location.is_none()) {
            *found = location(object).or_else(|| location(owner.as_ref()?));
        }
    }

    fn place(&self, object: &ObjectRef) -> Option<&ObjectOrigin> {
        let group = object.api_version.split_once('/').map_or("", |(group, _)| group);
        let in_group = |group: &str, namespace: &str| {
            let key =
                (group.into(), object.kind.as_str().into(), namespace.into(), object.name.as_str().into());
            self.0.objects.get(&key).map(|at| &self.0.places[*at])
        };
        let find = |namespace: &str| {
            in_group(group, namespace)
                .or_else(|| in_group(view::group_of_today(group, &object.kind), namespace))
        };
        // A manifest without a namespace is indexed under `default`, or under none if its kind is unknown.
        let is_same = |place: &&ObjectOrigin| place.has_no_namespace || object.namespace.is_empty();
        find(&object.namespace).or_else(|| ["default", ""].into_iter().filter_map(find).find(is_same))
    }
}

/// Returns the path to report for an input, or `None` for a stream, a compressed file or an entry of an archive.
///
/// Code scanning needs paths from the root of the repository, without symbolic links.
fn plain_file(name: &str) -> Option<String> {
    let path = Path::new(name);
    if name == STREAM || path.extension().is_some_and(|extension| extension == "gz") || !path.is_file() {
        return None;
    }
    let relative = || {
        let directory = std::env::current_dir().ok()?.canonicalize().ok()?;
        Some(path.canonicalize().ok()?.strip_prefix(directory).ok()?.to_str()?.to_owned())
    };
    Some(relative().unwrap_or_else(|| name.to_owned()).replace(std::path::MAIN_SEPARATOR, "/"))
}
