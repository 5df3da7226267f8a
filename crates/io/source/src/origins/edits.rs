//! Turns changes to objects into a diff of their source files, which are never written.

use super::documents::{Document, File, Files, is_scalar, node_at, visit};
use super::sources::Sources;
use super::{Origins, location, yaml_edit};
use object::{ObjectExt, Pointer, Value};
use report::ObjectRef;
use similar::TextDiff;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};
use std::rc::Rc;

/// The lines of context to try, until none of them has a secret. `git apply` needs at least one.
const CONTEXT_LINES: [usize; 3] = [3, 2, 1];

/// Edits in memory. A change is made completely, or not at all if its place is uncertain or its diff would show a secret.
#[derive(Clone)]
pub struct SourceEdits<'a> {
    origins: &'a Origins,
    files: Files,
    edited: EditedFiles,
    excluded: BTreeSet<PathBuf>,
}

type EditedFiles = BTreeMap<Rc<Path>, EditedFile>;

#[derive(Clone)]
struct EditedFile {
    /// The path from the working directory.
    name: String,
    /// The text after the previous diff.
    before: String,
    text: String,
    /// The original number of each document in `text`, or `None` for a new one.
    numbers: Vec<Option<usize>>,
    hidden_lines: BTreeSet<String>,
}

impl<'a> SourceEdits<'a> {
    pub fn new(origins: &'a Origins) -> Self {
        Self { origins, files: Files::default(), edited: EditedFiles::new(), excluded: BTreeSet::new() }
    }

    /// Refuses the changes that would edit one of some files.
    #[must_use]
    pub fn excluding(self, excluded: BTreeSet<PathBuf>) -> Self {
        Self { excluded, ..self }
    }

    /// Applies the `add` and `remove` operations of a JSON patch to the documents that set their fields.
    pub fn patch(&mut self, object: &ObjectRef, operations: &[Value]) -> Option<()> {
        let sources = self.sources(object)?;

        // The patch was made for the stored object, whose lists may have items that the source lacks.
        let differs = |test: &Value| {
            sources
                .object
                .pointer(test["path"].str())
                .is_some_and(|own| !own.is_empty() && *own != test["value"])
        };
        if operations.iter().any(|operation| operation["op"] == "test" && differs(operation)) {
            return None;
        }

        // The operations on one document are applied together, so that a field that replaces another takes its line.
        let mut by_document: Vec<(Document, Vec<Value>)> = Vec::new();
        for operation in operations.iter().filter(|operation| operation["op"] != "test") {
            let (document, pointer) = target(&sources, operation)?;
            let operation = operation.clone().with(&["path"], pointer);
            match by_document
                .iter_mut()
                .find(|(it, _)| it.path == document.path && it.number == document.number)
            {
                Some((_, known)) => known.push(operation),
                None => by_document.push((document, vec![operation])),
            }
        }

        let mut changed = EditedFiles::new();
        for (document, operations) in by_document {
            let mut file = changed.remove(&document.path).or_else(|| self.open(&document))?;
            let number = file.number_of(&document)?;

            // Several objects may come from one document, and need different changes.
            let present = yaml_edit::values(&file.text)?.swap_remove(number);
            if present.pointer(&document.root) != Some(&document.value) {
                return None;
            }

            file.text =
                yaml_edit::replace(&file.text, number, &patch::json(&present, &operations.into()).ok()?)?;
            changed.insert(document.path, file);
        }
        self.keep(changed)
    }

    /// Adds an object to the file of a workload.
    pub fn create(&mut self, object: &Value, workload: &ObjectRef) -> Option<()> {
        let sources = self.sources(workload).filter(keeps_identity)?;
        let manifest =
            sources.manifest.filter(|it| it.path.extension().is_none_or(|extension| extension != "json"))?;

        // Whatever sets the namespace of the workload also sets that of the new object.
        let mut object = object.clone();
        object.set_or_omit(&["metadata", "namespace"], manifest.value.namespace());

        let mut file = self.open(&manifest)?;
        let number = file.number_of(&manifest)?;
        if !yaml_edit::values(&file.text)?.contains(&object) {
            file.text = yaml_edit::insert(&file.text, number, &object)?;
            file.numbers.insert(number, None);
        }
        self.keep(EditedFiles::from([(manifest.path, file)]))
    }

    pub fn delete(&mut self, object: &ObjectRef) -> Option<()> {
        // Kustomize fails on a patch whose object is gone.
        let sources = self.sources(object).filter(|sources| sources.patches.is_empty())?;
        let manifest = sources.manifest.filter(|manifest| manifest.root.is_empty())?;

        let mut file = self.open(&manifest)?;
        let number = file.number_of(&manifest)?;
        file.text = yaml_edit::remove(&file.text, number)?;
        file.numbers.remove(number);
        self.keep(EditedFiles::from([(manifest.path, file)]))
    }

    /// Returns the unified diff of the changes since the previous call.
    pub fn take_diff(&mut self) -> String {
        let mut diff = String::new();
        for file in self.edited.values_mut() {
            diff.extend(file.diff());
            file.before = file.text.clone();
        }
        diff
    }

    fn sources(&self, object: &ObjectRef) -> Option<Sources> {
        self.origins.sources(object, &self.files).filter(|sources| !sources.is_ambiguous)
    }

    fn open(&self, document: &Document) -> Option<EditedFile> {
        if self.excluded.contains(&*document.path) {
            return None;
        }
        self.edited.get(&document.path).cloned().or_else(|| EditedFile::of(&self.files.get(&document.path)))
    }

    fn keep(&mut self, changed: EditedFiles) -> Option<()> {
        let can_be_shown = changed.values().all(|file| file.diff().is_some());
        can_be_shown.then(|| self.edited.extend(changed))
    }
}

/// Returns the document and the pointer at which an operation on an object has the same effect.
fn target(sources: &Sources, operation: &Value) -> Option<(Document, String)> {
    // A new map or list may repeat labels that only one overlay adds, and would then be wrong in a base.
    if !is_scalar(&operation["value"]) && !keeps_identity(sources) {
        return None;
    }

    let path = operation["path"].str();
    let (path, append) = path.strip_suffix("/-").map_or((path, ""), |list| (list, "/-"));
    let pointer = Pointer::parse(path).ok()?;
    let field = pointer.tokens();

    let mut places = sources.places(field).into_iter();
    let mut place = places.next()?;
    if node_at(&sources.object, field).is_none() {
        // A new field belongs in a document that has its parent.
        place.path.push(field.last().filter(|_| place.missing == 1)?.clone());
    } else {
        // Removing a field from a patch would uncover that of the base.
        let is_removal = operation["op"] == "remove";
        let has_rival = places.any(|other| other.has_value || is_removal && other.missing == 0);
        if !place.has_value || has_rival || is_removal && place.path.is_empty() {
            return None;
        }
    }

    let pointer = place.document.pointer(&place.path) + append;
    Some((place.document, pointer))
}

/// Returns whether an object has the name and the selector of its manifest.
fn keeps_identity(sources: &Sources) -> bool {
    let Some(Document { value, .. }) = &sources.manifest else { return false };
    value.name() == sources.object.name() && value["spec"]["selector"] == sources.object["spec"]["selector"]
}

impl EditedFile {
    /// Returns `None` for a file to which no diff could be applied.
    fn of(file: &File) -> Option<Self> {
        let name = location(&file.path, 1)?.file;
        let is_inside = Path::new(&name).components().all(|part| matches!(part, Component::Normal(_)));
        let is_utf8 = std::fs::read(&file.path).is_ok_and(|bytes| bytes == file.text.as_bytes());
        // SOPS authenticates the fields that it does not encrypt too.
        let is_encrypted = file.documents.iter().any(|document| document.value.get("sops").is_some());
        if !is_inside || !is_utf8 || is_encrypted || name.contains(char::is_control) {
            return None;
        }

        let numbers = (0..yaml_edit::values(&file.text)?.len()).map(Some).collect();
        Some(Self {
            name,
            before: file.text.clone(),
            text: file.text.clone(),
            numbers,
            hidden_lines: hidden_lines(file),
        })
    }

    fn number_of(&self, document: &Document) -> Option<usize> {
        let original = document.number?;
        self.numbers.iter().position(|number| *number == Some(original))
    }

    /// Returns `None` if the diff would show what may be a secret.
    fn diff(&self) -> Option<String> {
        let lines = TextDiff::from_lines(&self.before, &self.text);
        let is_harmless = |line: &str| {
            let content = line.get(1..).unwrap_or_default();
            !self.hidden_lines.contains(content) && redact::free_text(content) == content
        };

        let mut diffs =
            CONTEXT_LINES.into_iter().map(|radius| lines.unified_diff().context_radius(radius).to_string());
        let hunks = diffs.find(|hunks| hunks.lines().all(is_harmless))?;

        // A tab marks the end of a name that has spaces.
        let name = if self.name.contains(' ') { format!("{}\t", self.name) } else { self.name.clone() };
        Some(if hunks.is_empty() { hunks } else { format!("--- a/{name}\n+++ b/{name}\n{hunks}") })
    }
}

/// Returns the lines with values that a report would mask. A value may continue up to the next node.
fn hidden_lines(file: &File) -> BTreeSet<String> {
    let mut nodes: BTreeMap<usize, bool> = BTreeMap::new();
    for document in &file.documents {
        let shown = redact::field(&document.value, &[], &document.value);
        visit(&document.value, &mut |path, node| {
            // An inline patch is one string, in which the fields of a Secret are not masked.
            let is_embedded = node.str().contains('\n') && path.iter().any(|key| key.starts_with("patch"));
            let may_be_secret = is_embedded || path[0] == "secretGenerator";
            let is_hidden = is_scalar(node) && (may_be_secret || node_at(&shown, path) != Some(node));
            *nodes.entry(document.line(path)).or_default() |= is_hidden;
        });
    }

    let mut hidden = BTreeSet::new();
    let mut is_hidden = false;
    for (at, line) in file.text.lines().enumerate() {
        is_hidden = nodes.get(&(at + 1)).copied().unwrap_or(is_hidden && line != "---");
        if is_hidden && !line.trim().is_empty() {
            hidden.insert(line.to_owned());
        }
    }
    hidden
}
