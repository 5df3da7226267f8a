//! The raw result of parsing files: objects with their locations, Lists, and syntax errors.

use super::discovery::is_discovery;
use super::notes::{Note, Notes};
use super::{ExportPeriod, is_stored, kindless, named};
use crate::error::skipped_note;
use crate::files::DumpLogs;
use crate::{Caveats, Duplicate, DuplicateKind, LoadProblem, Record};
use object::{ObjectExt, Value};
use report::ObjectRef;
use view::inherit_kind;

/// The nesting limit for Lists.
const LIST_DEPTH_MAX: usize = 8;

/// The contents of all files.
#[derive(Debug, Default)]
pub(crate) struct Batch {
    pub files: Vec<FileName>,
    pub objects: Vec<ParsedObject>,
    /// The complete Lists. An empty one proves that there are no objects of its kind.
    pub lists: Vec<CompleteList>,
    pub problems: Vec<LoadProblem>,
    /// The kinds of unreadable documents, where they are known.
    pub broken: Vec<UnreadableKind>,
    /// Files that were skipped because of their names.
    pub skipped: usize,
    pub notes: Notes,
    /// How many documents were recognised as something other than Kubernetes objects.
    pub foreign_documents: usize,
    /// When the tools that exported the files ran, if they recorded it.
    pub export_periods: Vec<ExportPeriod>,
    /// The metadata of cluster copies, each with the name of its archive.
    pub records: Vec<(String, Record)>,
    /// The logs of containers, if they were requested.
    pub logs: Option<DumpLogs>,
    pub caveats: Caveats,
}

#[derive(Clone, Debug)]
pub(crate) struct FileName {
    /// The display name.
    pub name: String,
    /// The last part of its path without the extension, which may be a resource's name.
    pub stem: String,
    /// Whether it is in a directory or an archive.
    pub is_discovered: bool,
}

/// An object and its location.
#[derive(Clone, Debug)]
pub(crate) struct ParsedObject {
    pub object: Value,
    pub place: Location,
}

/// A location in the input.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Location {
    /// The index of the file.
    pub file: usize,
    /// The document, from 1. It is 0 for a rendered object, which has no line either.
    pub document: usize,
    /// The line on which the document begins, from 1.
    pub line: usize,
    /// The item of the List, from 1.
    pub item: Option<usize>,
    /// The line on which the item begins, if known.
    pub item_line: Option<usize>,
}

/// A List that was read completely.
#[derive(Clone, Debug)]
pub(crate) struct CompleteList {
    pub file: usize,
    /// The document within the file, from 1.
    pub document: usize,
    pub api_version: String,
    /// `List`, or a typed kind such as `PodList`.
    pub kind: String,
    pub is_empty: bool,
}

/// A kind of which some objects could not be read.
#[derive(Clone, Debug)]
pub(crate) struct UnreadableKind {
    pub api_version: String,
    pub kind: String,
    pub reason: String,
}

/// A syntax error and its position.
#[derive(Clone, Debug)]
pub(crate) struct SyntaxError {
    /// From 1.
    pub line: usize,
    /// From 1; 0 where unknown.
    pub column: usize,
    pub message: String,
}

/// One document, whose items may have been taken out already.
#[derive(Debug)]
pub(crate) struct Document {
    pub head: Value,
    pub items: Option<Vec<Value>>,
    pub line: usize,
    /// The line on which each item begins. Empty if unknown.
    pub item_lines: Vec<usize>,
}

impl Document {
    pub(crate) fn whole(value: Value, line: usize) -> Self {
        Self { head: value, items: None, line, item_lines: Vec::new() }
    }
}

impl Batch {
    /// Starts a file. `is_discovered` is true in a directory or archive, where a file may contain other things
    /// than objects.
    pub(crate) fn file(&mut self, name: &str, stem: &str, is_discovered: bool) -> File<'_> {
        let number = self.files.len();
        self.files.push(FileName { name: name.to_owned(), stem: stem.to_owned(), is_discovered });
        let before = self.mark();
        File { batch: self, number, documents: 0, is_discovered, before }
    }

    /// Returns the current size of the batch.
    pub(crate) fn mark(&self) -> BatchSize {
        let objects = self.objects.len();
        let problems = self.problems.len();
        BatchSize { objects, others: self.lists.len() + self.foreign_documents, problems }
    }

    /// Takes the metadata of the cluster copy, if all files come from one copy.
    pub(crate) fn take_record(&mut self) -> Option<Record> {
        let (archive, record) = self.records.pop()?;
        let is_alone =
            self.records.is_empty() && self.files.iter().all(|file| file.name.starts_with(&archive));
        is_alone.then_some(record)
    }

    /// Drops the objects that a copy holds only for Velero.
    pub(crate) fn drop_placeholders(&mut self) {
        self.objects.retain(|given| given.object.annotation(crate::PLACEHOLDER_ANNOTATION).is_none());
    }

    /// Returns how many files were read.
    pub(crate) fn files(&self) -> usize {
        self.files.len()
    }

    /// Returns whether the input had neither objects nor problems.
    pub(crate) fn holds_nothing(&self) -> bool {
        self.objects.is_empty() && self.lists.is_empty() && self.problems.is_empty()
    }

    /// Takes the notes about whole files.
    pub(super) fn take_notes(&mut self) -> Vec<String> {
        let mut notes = std::mem::take(&mut self.notes).sentences();
        notes.extend((self.skipped > 0).then(|| skipped_note(self.skipped)));
        notes
    }
}

/// Adds the documents of one file to a batch.
pub(crate) struct File<'a> {
    batch: &'a mut Batch,
    number: usize,
    documents: usize,
    is_discovered: bool,
    before: BatchSize,
}

/// The size of a batch at some point.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct BatchSize {
    objects: usize,
    others: usize,
    problems: usize,
}

impl File<'_> {
    /// Returns whether nothing in the file so far claims to be an object.
    pub(crate) fn holds_no_object(&self) -> bool {
        let objects = &self.batch.objects[self.before.objects..];
        objects.iter().all(|given| kindless::is_foreign(&given.object))
            && self.batch.mark().others == self.before.others
    }

    /// Returns whether the file has had no document so far.
    pub(crate) fn is_empty(&self) -> bool {
        self.documents == 0
    }

    /// Replaces everything recorded for the file by one message that says what it is.
    pub(crate) fn mark_foreign(self, message: String) {
        let file = self.batch.files[self.number].name.clone();
        self.batch.objects.truncate(self.before.objects);
        self.batch.problems.truncate(self.before.problems);
        self.batch.problems.push(LoadProblem { file, message, ..LoadProblem::default() });
    }

    /// Drops the objects and Lists that were read from it so far.
    pub(crate) fn drop_objects(&mut self) {
        self.batch.objects.truncate(self.before.objects);
        self.batch.lists.retain(|list| list.file != self.number);
    }

    /// Adds an informational note about the file.
    pub(crate) fn note(&mut self, note: Note) {
        self.batch.notes.add(&self.batch.files[self.number].name, note);
    }

    /// Records a document that is not a Kubernetes object.
    fn skip(&mut self, note: Note) {
        self.batch.foreign_documents += 1;
        self.note(note);
    }

    pub(crate) fn add(&mut self, document: Document) {
        self.documents += 1;
        let place = self.place(document.line);
        self.open(document.head, document.items, &document.item_lines, place, LIST_DEPTH_MAX);
    }

    /// Records a duplicate key in the document that was added last, if the key is in a manifest.
    pub(crate) fn add_duplicate_key(&mut self, key: String, line: usize) {
        let of_file = self.batch.objects[self.before.objects..].iter().rev();
        let mut of_document = of_file.take_while(|given| given.place.document == self.documents);
        let around = of_document.find(|given| given.place.item_line.is_none_or(|start| start <= line));
        let Some(given) = around.filter(|given| !is_stored(&given.object) && !given.object.name().is_empty())
        else {
            return;
        };

        self.batch.caveats.duplicates.push(Duplicate {
            object: ObjectRef::of(&given.object),
            kind: DuplicateKind::Key(key),
            file: self.batch.files[self.number].name.clone(),
            line: Some(line),
        });
    }

    /// Adds the part of a document before a syntax error. A truncated List does not count as complete.
    pub(crate) fn add_broken(&mut self, mut document: Document, fault: SyntaxError) {
        let items = document.items.unwrap_or_default();
        if document.head.kind().is_empty() {
            // `kind` may come after the items; the file name may reveal it too.
            document.head =
                super::kinds::list_named(&self.batch.files[self.number].stem).unwrap_or(document.head);
        }
        let mut kinds = vec![kind_of(&document.head)];
        for item in &items {
            kinds.extend(Some(kind_of(item)).filter(|kind| !kinds.contains(kind)));
        }
        let mut place = Location { document: self.documents + 1, ..self.place(document.line) };
        let saved = items.len();
        let message = match saved {
            0 => fault.message,
            1 => format!("{}; the item before it was read", fault.message),
            _ => format!("{}; the {saved} items before it were read", fault.message),
        };
        self.broken(SyntaxError { message, ..fault }, &kinds);
        for (at, mut item) in items.into_iter().enumerate() {
            inherit_kind(&mut item, &document.head);
            place.item = Some(at + 1);
            self.open(item, None, &[], place, LIST_DEPTH_MAX - 1);
        }
    }

    /// Records an unreadable document, with its pairs of `apiVersion` and `kind` where they are known.
    pub(crate) fn broken(&mut self, fault: SyntaxError, kinds: &[(String, String)]) {
        self.documents += 1;
        let problem = LoadProblem {
            file: self.batch.files[self.number].name.clone(),
            document: Some(self.documents),
            item: None,
            line: Some(fault.line),
            column: Some(fault.column).filter(|column| *column > 0),
            message: fault.message,
        };
        for (api_version, kind) in kinds.iter().filter(|(_, kind)| !kind.is_empty() && kind != "List") {
            let reason = format!("some objects could not be parsed: {problem}");
            let api_version = api_version.clone();
            let kind = kind.strip_suffix("List").unwrap_or(kind).to_owned();
            self.batch.broken.push(UnreadableKind { api_version, kind, reason });
        }
        self.batch.problems.push(problem);
    }

    fn place(&self, line: usize) -> Location {
        Location { file: self.number, document: self.documents, line, item: None, item_line: None }
    }

    /// Flattens Lists and arrays, and adds the objects.
    fn open(
        &mut self,
        mut head: Value,
        items: Option<Vec<Value>>,
        lines: &[usize],
        place: Location,
        depth: usize,
    ) {
        if is_discovery(&head) {
            return self.skip(Note::Discovery);
        }
        if kindless::is_list(&head, items.as_deref()) {
            head.set(&["kind"], "List");
        }

        let is_list = head.kind().ends_with("List") && (items.is_some() || holds_list(&head));
        let is_array = head.as_list().is_some() || head.is_null();
        if !is_list && !is_array || depth == 0 {
            if let Some(items) = items {
                // It is not a List after all.
                let list: Value = items.into_iter().collect();
                head.set(&["items"], list);
            }
            self.add_object(head, place);
            return;
        }

        let items = items.unwrap_or_else(|| {
            let list = if is_list { &head["items"] } else { &head };
            list.items().to_vec()
        });
        let is_empty = items.is_empty();

        // For tools that write arrays, the path identifies the resource. They write `[]` or `null` if it has
        // no objects.
        let of_layout = || kindless::of_layout(&self.batch.files[self.number].name);
        let listed = if is_list {
            Some(kind_of(&head))
        } else {
            of_layout().map(|resource| (resource.api_version(), format!("{}List", resource.kind)))
        };
        if let Some((api_version, kind)) = listed {
            let file = self.number;
            let document = place.document;
            self.batch.lists.push(CompleteList { file, document, api_version, kind, is_empty });
        }

        for (at, mut item) in items.into_iter().enumerate() {
            if is_list {
                inherit_kind(&mut item, &head);
            }
            // The items of a nested List keep the item number of the outer one.
            let item_line = place.item_line.or(lines.get(at).copied());
            let item_place = Location { item: place.item.or(Some(at + 1)), item_line, ..place };
            self.open(item, None, &[], item_place, depth - 1);
        }
    }

    fn add_object(&mut self, mut object: Value, place: Location) {
        let file = &self.batch.files[self.number].name;
        if let Some(resource) = kindless::refused(file) {
            let reason =
                format!("the tool that wrote {file} could not list them: {}", collection_errors(&object));
            let api_version = resource.api_version();
            let kind = resource.kind.to_string();
            self.batch.broken.push(UnreadableKind { api_version, kind, reason });
            return;
        }
        if kindless::complete(&mut object, file) {
            self.note(Note::InferredKind { object: named(&object) });
        }
        if self.is_discovered && kindless::is_foreign(&object) {
            return self.skip(Note::NoObjects);
        }
        if self.is_discovered && object.kind().is_empty() && object.api_version().is_empty() {
            return self.note(Note::MissingKind { object: object.full_name() });
        }

        let installs_objects = matches!(object.kind(), "Kustomization" | "HelmRelease")
            && object.api_version().contains(".toolkit.fluxcd.io/");
        if installs_objects && !is_stored(&object) {
            self.note(Note::UnrenderedFlux);
        }

        let is_application =
            object.kind().starts_with("Application") && object.api_version().starts_with("argoproj.io/");
        if is_application && !is_stored(&object) && object["status"].is_null() {
            self.note(Note::UnfollowedApplication);
        }
        self.batch.objects.push(ParsedObject { object, place });
    }
}

/// Summarizes the error file of a support bundle, which repeats an error for every namespace.
fn collection_errors(errors: &Value) -> String {
    let Some((_, first)) = errors.entries().next() else { return errors.to_string() };

    match errors.entries().count() {
        1 => errors.to_string(),
        count if errors.entries().all(|(_, error)| error == first) => {
            format!("{first} in {count} namespaces")
        }
        count => format!("{first} and other errors in {count} namespaces"),
    }
}

/// Returns whether `items` is present, or is null, as Go writes an empty list.
fn holds_list(head: &Value) -> bool {
    let items = head.get("items");
    items.is_some_and(|items| items.as_list().is_some() || items.is_null())
        || items.is_none() && head.kind() == "List"
}

fn kind_of(value: &Value) -> (String, String) {
    (value.api_version().to_owned(), value.kind().to_owned())
}

impl Location {
    /// Returns a problem at this location.
    pub(crate) fn problem(&self, files: &[FileName], message: String) -> LoadProblem {
        LoadProblem {
            file: files[self.file].name.clone(),
            document: Some(self.document).filter(|document| *document > 0),
            item: self.item,
            line: Some(self.line).filter(|line| *line > 0),
            column: None,
            message,
        }
    }

    /// Formats the location.
    pub(crate) fn text(&self, files: &[FileName]) -> String {
        if self.document == 0 {
            return files[self.file].name.clone();
        }

        let item = self.item.map(|item| format!(", item {item}")).unwrap_or_default();
        format!("{}:{} (document {}{item})", files[self.file].name, self.line, self.document)
    }
}
