//! Builds a view from parsed documents: validates objects, resolves duplicates, and determines which
//! resources are complete.

mod batch;
mod coverage;
mod discovery;
mod export_time;
mod kindless;
pub(crate) mod kinds;
mod manifests;
mod notes;
mod quoted;
mod removed_versions;
pub(crate) mod units;

pub(crate) use batch::{Batch, Document, File, FileName, ParsedObject, SyntaxError};
pub(crate) use export_time::ExportPeriod;
pub(crate) use kindless::{is_for_kustomize, is_foreign};
pub(crate) use manifests::is_stored;
pub(crate) use notes::Note;

use crate::helm::keep_manifests;
use crate::parallel::map_chunks;
use crate::redact::{Reduce, redact_except};
use crate::{
    LoadProblem, Loaded, NowFrom, Objects, Options, Origin, Origins, PlacedObject, Record, SourceError,
};
use batch::Location;
use coverage::{Coverage, InputCoverage};
use kinds::Kinds;
use object::{GroupVersion, ObjectExt, OrderBy, Text, Value};
use report::plural;
use std::collections::HashMap;
use view::{Problem, Unread, View, mend_times, newest_time};

/// The reason why a resource without objects counts as unread.
const ABSENT: &str = "the input has none, but the cluster may have some";
/// The reason why a resource with some objects counts as unread.
const SOME: &str = "the input has some, but the cluster may have more";

/// The note for input that is treated as a full cluster dump.
const FULL_DUMP_NOTE: &str =
    "input treated as a full cluster dump; missing kinds count as empty (except Secrets and Events)";

/// How many objects a note names; the rest are counted.
const NAMED_MAX: usize = 5;
/// How many errors are shown per file; the rest are counted.
const PROBLEMS_PER_FILE_MAX: usize = 100;

/// The group, kind, namespace and name of an object.
pub(crate) type ObjectKey = (Text, Text, Text, Text);

/// Builds a view from the contents of files.
pub(crate) fn gather(mut batch: Batch, origin: Origin, options: &Options<'_>) -> Result<Loaded, SourceError> {
    let mut notes = batch.take_notes();
    let record = batch.take_record();
    batch.drop_placeholders();
    let Batch { files, mut objects, lists, mut problems, broken, export_periods, logs, caveats, .. } = batch;

    let manifests = manifests::among(&objects, &files, options.namespace);
    notes.extend(count_note(
        &name_excerpts(&mut objects),
        "metadata.name is missing, so the report uses these names:",
    ));
    if options.releases {
        for given in &mut objects {
            keep_manifests(&mut given.object);
        }
    }

    let collector = Collector::of(
        objects,
        &files,
        Normalization { is_raw: false, secrets: options.secrets, reduce: options.reduce_secrets },
        &mut problems,
    );
    notes.extend(collector.notes());
    let Collector { kinds, mut kept, places, mut converted, .. } = collector;
    let origins = Origins::new(&files, places, &kept);
    notes.extend(count_note(&quoted::restore(&mut kept), "removed the quotes around numbers or booleans in"));

    let given = InputCoverage::of(&kept, &lists, &kinds, &files);
    let mut list_notes = notes::Notes::default();
    for file in &given.nameless {
        list_notes.add(&files[*file].name, Note::EmptyListOfUnknownKind);
    }
    notes.extend(list_notes.sentences());

    let missing = record.as_ref().map_or(0, |record| record.missing_objects(kept.len()));
    if missing > 0 {
        notes.push(format!("the archive lacks {} that it had when it was taken", plural(missing, "object")));
    }

    // Determine the time before filtering: the last event of a quiet namespace may be old.
    let (now, latest, now_from) = match (options.at, record.as_ref().and_then(Record::taken)) {
        (Some(at), _) => (at, at, NowFrom::Caller),
        (None, Some(taken)) => (taken, taken, NowFrom::Copy),
        (None, None) => export_time::estimate(&mut kept, &export_periods),
    };
    if let Some(namespace) = options.namespace {
        restrict(&mut kept, namespace, &origin)?;
        converted.retain(|(_, object)| ["", namespace].contains(&object.namespace()));
    }

    let (places, values): (Vec<Location>, Vec<Value>) =
        kept.into_iter().map(|given| (given.place, given.object)).unzip();
    let objects = values.len();
    let mut view = View::from_objects_with(values, now, kinds.plurals.clone())
        .up_to(latest)
        .with_converted_manifests(converted);
    if let Some(namespace) = options.namespace {
        view = view.with_namespace(namespace);
    }
    problems.extend(view.problems().iter().map(|problem| refused(problem, &places, &files)));

    for lost in &broken {
        if let Some(resource) = kinds.resource_named(&lost.api_version, &lost.kind) {
            view = view.with_unread(Unread::new(&resource, None, &lost.reason));
        }
    }

    if let Some(record) = &record {
        view = with_record(view, record, options);
    } else {
        if given.is_cluster {
            notes.push(FULL_DUMP_NOTE.to_owned());
        }
        view = with_not_given(view, &given);
    }

    if let Some(logs) = logs.map(|logs| logs.of_pods(&view)) {
        view = view.with_logs(logs.into());
    }

    let problems = sorted(problems);
    Ok(Loaded {
        view,
        origin,
        origins,
        now_from,
        objects,
        manifests,
        caveats,
        problems,
        notes,
        is_assumed_complete: missing > 0 || record.is_none() && given.is_cluster,
        assumed_empty: kinds::built_in()
            .filter(|it| record.is_none() && given.is_assumed_empty(it))
            .collect(),
        record,
        traffic: None,
        rereader: None,
        is_namespaced_user: false,
    })
}

/// Applies the record of a copy, which says which namespaces and resources the copy lacks.
fn with_record(mut view: View, record: &Record, options: &Options<'_>) -> View {
    if let Some(namespace) = record.namespace.as_deref().filter(|_| options.namespace.is_none()) {
        view = view.with_namespace(namespace);
    }
    view = record.unread().fold(view, View::with_unread);
    if let Some(requested) = &record.requested_deprecated_apis {
        view = view.with_requested_deprecated_apis(Ok(requested.clone()));
    }
    if !record.kubernetes_version.is_empty() {
        view = view.with_kubernetes_version(&record.kubernetes_version);
    }
    view
}

/// Marks the built-in resources that the input does not cover completely as not given.
fn with_not_given(mut view: View, given: &InputCoverage) -> View {
    for resource in kinds::built_in() {
        if let (Ok(()), Coverage::Namespaces(namespaces)) =
            (view.listed(&resource), given.coverage(&resource))
        {
            let reason = if given.met.contains(&resource) { SOME } else { ABSENT };
            view = view.with_unread(Unread::not_given(&resource, reason, namespaces));
        }
    }
    view
}

/// Returns the objects as they were written, with Secret values, for loading into a cluster.
pub(crate) fn objects(mut batch: Batch) -> Objects {
    let mut notes = batch.take_notes();
    let record = batch.take_record();
    batch.drop_placeholders();
    let Batch { files, objects, mut problems, caveats, .. } = batch;
    let collector = Collector::of(
        objects,
        &files,
        Normalization { is_raw: true, secrets: true, reduce: None },
        &mut problems,
    );
    notes.extend(collector.notes());
    let newest = newest_time(collector.kept.iter().map(|given| &given.object));
    let origins = Origins::new(&files, collector.places, &collector.kept);
    let placed = |given: ParsedObject| PlacedObject { place: given.place.text(&files), object: given.object };
    let objects = collector.kept.into_iter().map(placed).collect();
    Objects { objects, origins, newest, problems: sorted(problems), notes, record, caveats }
}

fn sorted(mut problems: Vec<LoadProblem>) -> Vec<LoadProblem> {
    problems.order_by(|a, b| (&a.file, a.document, a.item).cmp(&(&b.file, b.document, b.item)));
    let folded = merge_identical(problems);
    let of_file = |problems: &[LoadProblem]| {
        let more = problems.get(PROBLEMS_PER_FILE_MAX).map(|next| LoadProblem {
            file: next.file.clone(),
            message: format!("{} not shown", plural(problems.len() - PROBLEMS_PER_FILE_MAX, "more error")),
            ..LoadProblem::default()
        });
        problems.iter().take(PROBLEMS_PER_FILE_MAX).cloned().chain(more).collect::<Vec<_>>()
    };
    folded.chunk_by(|one, next| one.file == next.file).flat_map(of_file).collect()
}

/// How objects are normalized.
#[derive(Clone, Copy)]
struct Normalization {
    /// Whether they are left as written, for loading into a cluster.
    is_raw: bool,
    /// Whether Secrets keep their values.
    secrets: bool,
    reduce: Option<Reduce>,
}

#[derive(Default)]
struct Collector<'a> {
    files: &'a [FileName],
    /// Whether objects are left as written, for loading into a cluster.
    is_raw: bool,
    kinds: Kinds,
    /// Caches the group of each pair of apiVersion and kind that is still served.
    groups: HashMap<(Text, Text), Text>,
    kept: Vec<ParsedObject>,
    /// The index in `kept` of each object.
    places: HashMap<ObjectKey, usize>,
    duplicates: Vec<String>,
    older: Vec<String>,
    defaulted: Vec<String>,
    not_for_clusters: Vec<String>,
    renewed: Vec<String>,
    /// The manifests that are renewed or have no name, each with its original API version.
    converted: Vec<(Text, Value)>,
    unnamed: Vec<String>,
    conflicts: Vec<LoadProblem>,
}

impl<'a> Collector<'a> {
    fn of(
        mut objects: Vec<ParsedObject>,
        files: &'a [FileName],
        Normalization { is_raw, secrets, reduce }: Normalization,
        problems: &mut Vec<LoadProblem>,
    ) -> Self {
        map_chunks(&mut objects, |part| ::redact::learn_all(part.iter().map(|given| &given.object)));
        crate::redact::keep_names_visible(objects.iter().map(|given| &given.object));
        if !is_raw {
            map_chunks(&mut objects, |part| {
                for given in part.iter_mut().filter(|_| !secrets) {
                    redact_except(&mut given.object, reduce);
                }
                mend_times(part.iter_mut().map(|given| &mut given.object));
            });
        }
        let kinds = Kinds::of(objects.iter().map(|given| &given.object));
        let mut collector = Self { files, is_raw, kinds, ..Self::default() };
        for given in objects {
            if let Err(problem) = collector.add(given) {
                problems.push(problem);
            }
        }
        problems.append(&mut collector.conflicts);
        collector
    }

    /// Returns notes about objects that were adjusted without losing anything.
    fn notes(&self) -> Vec<String> {
        let notes = [
            count_note(&self.duplicates, "ignored identical duplicates of"),
            count_note(&self.older, "used the newest of several revisions of"),
            count_note(&self.defaulted, "assumed namespace \"default\" for"),
            count_note(&self.renewed, "converted from a removed API version:"),
            count_note(&self.unnamed, "only manifest validation applies to objects with generateName:"),
            count_note(&self.not_for_clusters, "skipped kustomize configuration in"),
        ];
        notes.into_iter().flatten().collect()
    }

    fn add(&mut self, mut given: ParsedObject) -> Result<(), LoadProblem> {
        let object = &mut given.object;
        if kindless::is_for_kustomize(object) {
            self.not_for_clusters.push(self.files[given.place.file].name.clone());
            return Ok(());
        }

        let invalid = |error: ObjectError| given.place.problem(self.files, error.to_string());
        let text = |value: &Value| value.as_text().cloned().unwrap_or_default();
        let kind = (text(&object["apiVersion"]), text(&object["kind"]));
        let mut removed_version = None;
        if !self.is_raw && manifests::is_old_without_name(object) {
            let unnamed = object.clone().with(&["metadata", "name"], "unnamed");
            self.converted.push((kind.0, unnamed));
            return Ok(());
        }

        let group = match self.groups.get(&kind) {
            Some(group) => group.clone(),
            None => {
                // A new object with a removed API version must be rejected, as a cluster would reject it.
                let may_be_old = !self.is_raw || !object.uid().is_empty();
                let is_renewed = may_be_old && removed_versions::renew(object);
                let group = group_of(object).map_err(invalid)?;
                if is_renewed {
                    self.renewed.push(named(object));
                    removed_version = Some(kind.0).filter(|_| !is_stored(object));
                } else if may_be_old {
                    self.groups.insert(kind, group.clone());
                }
                group
            }
        };

        if manifests::is_unnamed(object) && (self.is_raw || !is_stored(object)) {
            // The API server will generate its name. A view cannot hold an object without one.
            if self.is_raw {
                self.kept.push(given);
            } else {
                let prefix = object["metadata"]["generateName"].str();
                self.unnamed.push(format!("{} {prefix}", object.kind()));
                let version = removed_version.unwrap_or_else(|| text(&object["apiVersion"]));
                self.converted.push((version, object.clone().with(&["metadata", "name"], prefix)));
            }
            return Ok(());
        }

        check_name(object).map_err(invalid)?;
        let mut namespace = object["metadata"]["namespace"].as_text().cloned().unwrap_or_default();
        if namespace.is_empty() && self.kinds.is_namespaced(&group, object.kind()) {
            namespace = "default".into();
            if !self.is_raw {
                object.set(&["metadata", "namespace"], "default");
                self.defaulted.push(named(object));
            }
        }

        self.converted.extend(removed_version.map(|version| (version, object.clone())));
        let key = (group, text(&object["kind"]), namespace, text(&object["metadata"]["name"]));
        match self.places.get(&key) {
            None => {
                self.places.insert(key, self.kept.len());
                self.kept.push(given);
            }
            Some(at) => self.resolve_duplicate(*at, given),
        }
        Ok(())
    }

    /// Chooses between two objects with the same identity.
    fn resolve_duplicate(&mut self, at: usize, given: ParsedObject) {
        let kept = &mut self.kept[at];
        let name = named(&kept.object);
        if kept.object == given.object {
            self.duplicates.push(name);
        } else if kept.object.revision() != given.object.revision()
            || is_same_state(&kept.object, &given.object)
        {
            self.older.push(name);
            if given.object.revision() > kept.object.revision() {
                *kept = given;
            }
        } else {
            let first = kept.place.text(self.files);
            let message =
                format!("duplicate {name} differs from the one in {first}; only the first is checked");
            self.conflicts.push(given.place.problem(self.files, message));
        }
    }
}

/// Returns whether both are the same revision of one object, possibly written by different tools or in
/// different API versions.
fn is_same_state(one: &Value, other: &Value) -> bool {
    !one.uid().is_empty()
        && one.uid() == other.uid()
        && one.revision() > 0
        && one.revision() == other.revision()
}

/// Why a document is not a valid Kubernetes object.
#[derive(Debug, thiserror::Error)]
enum ObjectError {
    #[error("expected a Kubernetes object, but found a plain value such as a string or a number")]
    NotAMap,
    #[error("not a Kubernetes object: {field} is missing")]
    MissingField { field: &'static str },
    #[error("{field} must be a non-empty string, found {value}")]
    InvalidField { field: &'static str, value: Value },
    #[error(transparent)]
    InvalidApiVersion(#[from] object::GroupVersionError),
    #[error("invalid kind {kind:?}; expected a name such as Pod")]
    InvalidKind { kind: String },
    #[error("invalid kind {kind:?}; did you mean {expected:?}?")]
    MisspeltKind { kind: String, expected: String },
    #[error("this {kind} needs metadata.name; Seaworthy cannot identify an object by metadata.generateName")]
    OnlyGenerateName { kind: String },
    #[error("this {kind} has no metadata.name")]
    MissingName { kind: String },
    #[error("metadata.name of this {kind} must be a non-empty string, found {name}")]
    InvalidName { kind: String, name: Value },
}

/// Validates `apiVersion` and `kind`, and returns the API group.
fn group_of(object: &Value) -> Result<Text, ObjectError> {
    if object.as_map().is_none() {
        return Err(ObjectError::NotAMap);
    }
    for field in ["apiVersion", "kind"] {
        match object[field].as_str() {
            Some("") | None if object[field].is_null() => {
                return Err(ObjectError::MissingField { field });
            }
            Some("") | None => return Err(ObjectError::InvalidField { field, value: object[field].clone() }),
            _ => {}
        }
    }
    let group = GroupVersion::parse(object.api_version())?.group;
    kindless::check_spelling(&group, object.kind())?;
    Ok(group)
}

/// Gives a name to each custom resource that has a status but no name, as an excerpt in a ticket does. Its status can
/// still be checked. Returns the named objects.
fn name_excerpts(objects: &mut [ParsedObject]) -> Vec<String> {
    let mut names = Vec::new();
    for ParsedObject { object, .. } in objects {
        let is_nameless = ["name", "generateName"].iter().all(|field| object["metadata"][*field].is_null());
        let is_custom =
            || group_of(object).is_ok_and(|group| kinds::built_in().all(|resource| resource.group != group));
        if is_nameless && !object["status"].is_empty() && is_custom() {
            object.set(&["metadata", "name"], format!("unnamed-{}", names.len() + 1));
            names.push(named(object));
        }
    }
    names
}

fn check_name(object: &Value) -> Result<(), ObjectError> {
    let name = &object["metadata"]["name"];
    if name.as_str().is_some_and(|name| !name.is_empty()) {
        return Ok(());
    }
    let kind = object.kind().to_owned();
    Err(if !object["metadata"]["generateName"].is_null() {
        ObjectError::OnlyGenerateName { kind }
    } else if name.is_null() {
        ObjectError::MissingName { kind }
    } else {
        ObjectError::InvalidName { kind, name: name.clone() }
    })
}

fn named(object: &Value) -> String {
    format!("{} {}", object.kind(), object.full_name())
}

/// Drops the objects of other namespaces.
fn restrict(kept: &mut Vec<ParsedObject>, namespace: &str, origin: &Origin) -> Result<(), SourceError> {
    let is_match = |object: &Value| {
        object.kind() == "Namespace" && object.api_version() == "v1" && object.name() == namespace
    };
    if !kept.iter().any(|given| given.object.namespace() == namespace || is_match(&given.object)) {
        let place = match origin {
            Origin::Manifests { path, .. } => path.clone(),
            Origin::Cluster { context, .. } => format!("context {context}"),
        };
        return Err(SourceError::NoSuchNamespace { namespace: namespace.to_owned(), place });
    }
    kept.retain(|ParsedObject { object, .. }| {
        let is_other_namespace =
            object.kind() == "Namespace" && object.api_version() == "v1" && object.name() != namespace;
        !is_other_namespace && (object.namespace().is_empty() || object.namespace() == namespace)
    });
    Ok(())
}

/// Converts a problem that the view reports.
fn refused(problem: &Problem, places: &[Location], files: &[FileName]) -> LoadProblem {
    match problem {
        Problem::NotAnObject { position, reason } => places[*position].problem(files, reason.to_string()),
        other => LoadProblem { message: other.to_string(), ..LoadProblem::default() },
    }
}

/// Merges identical problems of many items of one List.
fn merge_identical(problems: Vec<LoadProblem>) -> Vec<LoadProblem> {
    let mut folded: Vec<(LoadProblem, usize)> = Vec::new();
    for problem in problems {
        match folded.last_mut() {
            Some((first, more))
                if problem.item.is_some()
                    && (&first.file, first.document, &first.message)
                        == (&problem.file, problem.document, &problem.message) =>
            {
                *more += 1;
            }
            _ => folded.push((problem, 0)),
        }
    }
    let counted = folded.into_iter().map(|(mut problem, more)| {
        match more {
            0 => {}
            1 => problem.message.push_str(" (1 more item has the same error)"),
            _ => problem.message.push_str(&format!(" ({more} more items have the same error)")),
        }
        problem
    });
    counted.collect()
}

fn count_note(names: &[String], what: &str) -> Option<String> {
    listed(names).map(|names| format!("{what} {names}"))
}

/// Lists the first names and counts the rest. Returns `None` if there are none.
fn listed(names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| report::abbreviate(names, NAMED_MAX))
}
