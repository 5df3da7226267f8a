//! The documents from which one object was made, and the one that sets each field.

use super::RenderedOrigin;
use super::documents::{Document, File, Files, is_scalar, node_at, visit};
use super::templates::Template;
use super::values::Values;
use crate::repository::KUSTOMIZATIONS;
use object::{ObjectExt, OrderBy, Pointer, Value};
use report::{Location, ObjectRef};
use std::cmp::Reverse;
use std::path::{Path, PathBuf};

/// The merge keys of the lists in built-in kinds. A patch may move an item, which one of these still identifies.
const MERGE_KEYS: [&str; 5] = ["mountPath", "containerPort", "port", "topologyKey", "name"];

#[derive(Default)]
pub(super) struct Sources {
    /// The object as it was rendered.
    pub(super) object: Value,
    pub(super) manifest: Option<Document>,
    /// Whether another document could just as well be the manifest.
    pub(super) is_ambiguous: bool,
    /// Strategic merge patches and JSON patches that may apply to the object.
    pub(super) patches: Vec<Document>,
    /// Kustomization files, and the `spec` of a Flux Kustomization.
    kustomizations: Vec<Document>,
    template: Option<Template>,
    pub(super) values: Values,
    /// The Flux or Argo CD object that deploys the object.
    declaration: Option<Document>,
}

/// A node of a document that stands for a field of the object, or for its nearest ancestor there.
pub(super) struct Place {
    pub(super) document: Document,
    pub(super) path: Vec<String>,
    /// The number of steps from the node to the field.
    pub(super) missing: usize,
    /// Whether the node is the field, and has the value that was rendered.
    pub(super) has_value: bool,
}

impl Sources {
    /// Returns the source of an object that was read as it is.
    pub(super) fn of_manifest(object: &ObjectRef, file: &File, line: usize) -> Option<Self> {
        let namesakes = file
            .documents
            .iter()
            .filter(|it| it.value.kind() == object.kind && it.value.name() == object.name);
        let manifest = namesakes.min_by_key(|document| document.line(&[]).abs_diff(line))?;

        Some(Self { object: manifest.value.clone(), manifest: Some(manifest.clone()), ..Self::default() })
    }

    pub(super) fn of_rendered(origin: &RenderedOrigin, files: &Files) -> Self {
        let RenderedOrigin { object, file, unit } = origin;
        let mut sources = Self { object: object.clone(), ..Self::default() };

        if let (Some(declared_by), Some(path)) = (&unit.declared_by, &unit.declared_in) {
            sources.declaration =
                Self::of_manifest(declared_by, &files.get(path), 1).and_then(|found| found.manifest);
        }
        sources.values = Values::new(sources.declaration.as_ref(), &unit.values, files);
        sources.kustomizations.extend(sources.declaration.iter().filter_map(|it| it.part("/spec")));

        let file = file.as_ref().map(|path| files.get(path));
        sources.template = file.as_ref().and_then(|file| Template::of(file, object));
        if sources.template.is_some() {
            // If a change edits only the template, the fault is in how it uses a value.
            let is_edited = |path: &PathBuf| unit.edited.contains(path);
            if origin.file.iter().any(is_edited)
                && !unit.values.iter().chain(&unit.declared_in).any(is_edited)
            {
                sources.values = Values::default();
            }
            return sources;
        }

        // Without Kustomize, no other file can change a manifest.
        let is_kustomization = |path: &Path| KUSTOMIZATIONS.iter().any(|name| path.ends_with(name));
        let mut documents: Vec<Document> = Vec::new();
        if file.is_none() || unit.inputs.iter().any(|path| is_kustomization(path)) {
            for path in &unit.inputs {
                let list = if is_kustomization(path) { &mut sources.kustomizations } else { &mut documents };
                list.extend(files.get(path).documents.iter().cloned());
            }
        }

        sources.choose_manifest(file.as_ref().map_or(&documents, |file| &file.documents));
        documents.extend(sources.kustomizations.iter().flat_map(|outer| files.embedded_in(outer)));
        documents.retain(|document| sources.may_be_patch(document));
        sources.patches = documents;
        sources
    }

    /// Chooses the document that is most like the object, whose name may have gained a prefix or a suffix.
    fn choose_manifest(&mut self, documents: &[Document]) {
        let object = &self.object;
        let mut ranked = Vec::new();

        for document in documents.iter().filter(|it| it.value.kind() == object.kind()) {
            let name = document.value.name();
            let is_named = name == object.name();

            // A generated ConfigMap may contain the name of another one, but not its keys.
            let has_keys =
                document.value["data"].entries().all(|(key, _)| object["data"].get(key.as_str()).is_some());
            if is_named || has_keys && is_part_of_name(name, object.name()) {
                let is_in_namespace =
                    !object.namespace().is_empty() && document.value.namespace() == object.namespace();
                ranked.push((
                    (is_named, shared_scalars(object, &document.value), is_in_namespace, name.len()),
                    document,
                ));
            }
        }
        ranked.order_by_key(|(rank, _)| Reverse(*rank));

        self.is_ambiguous = matches!(ranked[..], [(first, _), (second, _), ..] if first == second);
        self.manifest = ranked.first().map(|(_, document)| (*document).clone());
    }

    fn may_be_patch(&self, document: &Document) -> bool {
        let patch = &document.value;
        if patch.as_list().is_some() {
            return true;
        }

        let manifest = self.manifest.as_ref();
        let targets = [&self.object, manifest.map_or(&self.object, |it| &it.value)];
        let is_manifest = |it: &Document| {
            it.path == document.path && it.number == document.number && it.root == document.root
        };

        // The name in an inline patch is ignored if the patch has a target.
        patch.kind() == self.object.kind()
            && (document.number.is_none() || targets.iter().any(|target| target.name() == patch.name()))
            && targets.iter().any(|target| ["", target.namespace()].contains(&patch.namespace()))
            && !manifest.is_some_and(is_manifest)
    }

    /// Returns where the object starts, or else what produces it.
    pub(super) fn start(&self) -> Option<Location> {
        if let Some(template) = &self.template {
            return template.start();
        }

        let generators = self.entries(match self.object.kind() {
            "ConfigMap" => &["/configMapGenerator"],
            "Secret" => &["/secretGenerator"],
            _ => &[],
        });
        let generators =
            generators.iter().filter(|it| is_part_of_name(it.value["name"].str(), self.object.name()));
        let generator = generators.max_by_key(|it| it.value["name"].str().len());

        let producer =
            generator.or(self.declaration.as_ref()).or(self.values.first()).or(self.kustomizations.first());
        self.manifest.as_ref().or(producer)?.location(&[])
    }

    /// Returns the line that sets a field. For a field that is not written anywhere, it is that of the nearest ancestor.
    pub(super) fn locate(&self, field: &[String]) -> Option<Location> {
        if let Some(template) = &self.template {
            return template.locate(field, &self.object, &self.values);
        }

        let places = self.places(field);
        match places.first() {
            Some(place) if place.missing == 0 || place.path.len() > 1 => place.document.location(&place.path),
            _ if self.manifest.is_some() => None,
            _ => self.values.by_content(field, node_at(&self.object, field)?),
        }
    }

    /// Returns the nodes that may set a field, the most likely first.
    pub(super) fn places(&self, field: &[String]) -> Vec<Place> {
        let mut places: Vec<Place> =
            self.manifest.iter().map(|manifest| follow(&self.object, manifest, field)).collect();

        for patch in &self.patches {
            if patch.value.as_list().is_none() {
                places.push(follow(&self.object, patch, field));
            }
            places.extend(patch.items("").iter().filter_map(|operation| self.in_operation(operation, field)));
        }
        places.extend(self.in_transformers(field));

        places.order_by_key(|place| (!place.has_value, place.missing));
        places
    }

    /// Finds a field in an operation of a JSON patch. Its target is not known, so the value must be the same.
    fn in_operation(&self, operation: &Document, field: &[String]) -> Option<Place> {
        let target = Pointer::parse_lenient(operation.value["path"].str())?;
        let (above, below) = field.split_at_checked(target.tokens().len())?;
        let leads_there =
            target.tokens().iter().zip(above).all(|(step, wanted)| step == wanted || step == "-");

        let place = follow(node_at(&self.object, above)?, &operation.part("/value")?, below);
        (leads_there && place.has_value && operation.value["op"] != "test").then_some(place)
    }

    /// Finds the entries of `replicas` and `images` in a kustomization that produce a field.
    fn in_transformers(&self, field: &[String]) -> Vec<Place> {
        let Some(value) = node_at(&self.object, field) else { return Vec::new() };
        let own_name = self.manifest.as_ref().map_or("", |manifest| manifest.value.name());

        let mut places = Vec::new();
        for document in self.entries(&["/replicas", "/images"]) {
            let entry = &document.value;
            let name = entry["name"].str();
            let image = format!("{}:{}", entry["newName"].as_str().unwrap_or(name), entry["newTag"].str());

            let key = match field.last().map(String::as_str) {
                Some("replicas")
                    if entry["count"] == *value && [own_name, self.object.name()].contains(&name) =>
                {
                    "count"
                }
                Some("image") if value.str() == image => "newTag",
                _ => continue,
            };
            places.push(Place { document, path: vec![key.to_owned()], missing: 0, has_value: true });
        }
        places
    }

    /// Returns the items of some lists in all kustomizations.
    fn entries(&self, lists: &[&str]) -> Vec<Document> {
        let mut entries = Vec::new();
        for kustomization in &self.kustomizations {
            entries.extend(lists.iter().flat_map(|list| kustomization.items(list)));
        }
        entries
    }
}

/// Follows the path of a field of a rendered value through a document, as far as the document has it.
fn follow(mut rendered: &Value, document: &Document, field: &[String]) -> Place {
    let mut written = &document.value;
    let mut path = Vec::new();

    for step in field {
        if let (Some(_), Ok(index)) = (written.as_list(), step.parse::<usize>()) {
            let Some(at) = position_of(rendered.items(), index, written.items()) else { break };
            path.push(at.to_string());
            (rendered, written) = (&rendered[index], &written[at]);
        } else {
            let Some(below) = written.get(step) else { break };
            path.push(step.clone());
            (rendered, written) = (&rendered[step.as_str()], below);
        }
    }

    let missing = field.len() - path.len();
    Place { document: document.clone(), path, missing, has_value: missing == 0 && rendered == written }
}

/// Returns where an item of a rendered list is in the list of a source.
fn position_of(rendered: &[Value], index: usize, written: &[Value]) -> Option<usize> {
    let item = rendered.get(index)?;
    let key = MERGE_KEYS.into_iter().find(|key| item.get(key).is_some());
    let is_same = |other: &Value| key.map_or(other == item, |key| other[key] == item[key]);

    if written.get(index).is_some_and(is_same) {
        return Some(index);
    }
    written.iter().position(is_same).or((rendered.len() == written.len()).then_some(index))
}

fn shared_scalars(object: &Value, written: &Value) -> usize {
    let mut count = 0;
    visit(written, &mut |path, node| {
        count += usize::from(is_scalar(node) && node_at(object, path) == Some(node))
    });
    count
}

/// Returns whether a name contains another one, apart from its `${variables}`.
fn is_part_of_name(written: &str, rendered: &str) -> bool {
    let mut literals =
        written.split("${").map(|part| part.split_once('}').map_or(part, |(_, literal)| literal));
    !written.is_empty() && literals.all(|literal| rendered.contains(literal))
}
