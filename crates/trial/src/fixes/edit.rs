//! Edits to objects, and the patch that combines all edits to one object.

use object::{GroupVersionResource, ObjectExt, Value, value};
use report::ObjectRef;
use std::collections::BTreeMap;
use view::View;

/// One step of an edit. Paths are JSON pointers.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Operation {
    /// Makes the patch fail unless this field still has its present value. Every path through a list needs one.
    Guard(String),
    Set(String, Value),
    Remove(String),
    /// Adds an item to a list, which may be absent.
    Append(String, Value),
    Create,
    Delete,
}

/// One change to one object.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Edit {
    /// The object as it is, or as it is created.
    pub(super) object: Value,
    /// What changes, as a lowercase imperative.
    pub(super) title: String,
    pub(super) operations: Vec<Operation>,
    /// How the edit changes the intent of the object's author, if it does.
    pub(super) decision: Option<String>,
    /// The workloads and Services whose behavior changes.
    pub(super) affects: Vec<ObjectRef>,
    /// Whether those get no traffic without the edit.
    pub(super) restores_traffic: bool,
}

impl Edit {
    pub(super) fn new(object: &Value, title: impl Into<String>, operations: Vec<Operation>) -> Self {
        Self {
            object: object.clone(),
            title: title.into(),
            operations,
            decision: None,
            affects: Vec::new(),
            restores_traffic: false,
        }
    }

    pub(super) fn needing_decision(self, reason: impl Into<String>) -> Self {
        Self { decision: Some(reason.into()), ..self }
    }

    pub(super) fn affecting(self, affects: Vec<ObjectRef>) -> Self {
        Self { affects, ..self }
    }

    pub(super) fn target(&self) -> ObjectRef {
        ObjectRef::of(&self.object)
    }

    /// Returns the object whose owner decides about the edit. A new PDB belongs with its workload.
    pub(super) fn owned(&self) -> ObjectRef {
        let workload = self.affects.first().filter(|_| self.operations == [Operation::Create]);
        workload.cloned().unwrap_or_else(|| self.target())
    }

    /// Returns the object that is edited, and those that are affected.
    pub(super) fn objects(&self) -> impl Iterator<Item = ObjectRef> {
        self.affects.iter().cloned().chain([self.target()])
    }

    /// Returns whether a value that the edit would write to a file is a known secret, or looks like one.
    pub(super) fn reveals_secret(&self) -> bool {
        fn has_secret(value: &Value) -> bool {
            value.as_str().is_some_and(|text| redact::free_text(text) != text)
                || value.items().iter().any(has_secret)
                || value.entries().any(|(_, field)| has_secret(field))
        }

        self.operations.iter().any(|operation| match operation {
            Operation::Guard(path) => self.object.pointer(path).is_some_and(has_secret),
            Operation::Set(_, value) | Operation::Append(_, value) => has_secret(value),
            Operation::Create => has_secret(&self.object),
            Operation::Remove(_) | Operation::Delete => false,
        })
    }
}

/// What is sent to the API server.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Body {
    /// The operations of a JSON patch (RFC 6902), and the object that results.
    Json {
        operations: Vec<Value>,
        patched: Value,
    },
    Create,
    Delete,
}

/// All edits to one object.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Patch {
    pub(super) object: Value,
    pub(super) resource: GroupVersionResource,
    pub(super) edits: Vec<Edit>,
    pub(super) body: Body,
}

impl Patch {
    /// Groups edits by their object, in the order in which to apply them. `input` has the objects as the user gave them.
    pub(super) fn all_of<'a>(edits: impl Iterator<Item = &'a Edit>, input: &View) -> Vec<Self> {
        let mut by_object: BTreeMap<(u8, ObjectRef), Vec<Edit>> = BTreeMap::new();
        for edit in edits {
            // A webhook may reject the pods that a patch of a workload creates.
            let rank = u8::from(!edit.object.kind().ends_with("WebhookConfiguration"));
            let known = by_object.entry((rank, edit.target())).or_default();
            if !known.iter().any(|other| other.operations == edit.operations) {
                known.push(edit.clone());
            }
        }

        by_object.into_values().map(|edits| Self::of(edits, input)).collect()
    }

    fn of(mut edits: Vec<Edit>, input: &View) -> Self {
        let object = edits[0].object.clone();
        let resource = resource_of(input, &ObjectRef::of(&object));

        if let Some(deletion) = edits.iter().find(|edit| edit.operations == [Operation::Delete]).cloned() {
            edits = vec![deletion];
        }

        let body = match edits[0].operations[..] {
            [Operation::Create] => Body::Create,
            [Operation::Delete] => Body::Delete,
            _ => json_patch(&object, &edits, find(input, &ObjectRef::of(&object))),
        };
        Self { object, resource, edits, body }
    }

    pub(super) fn target(&self) -> ObjectRef {
        ObjectRef::of(&self.object)
    }
}

fn resource_of(view: &View, object: &ObjectRef) -> GroupVersionResource {
    let (group, version) = schema::split_api_version(&object.api_version);
    view.resource_of(group, &object.kind).with_version(version)
}

/// Returns the object that a reference names.
pub(super) fn find<'a>(view: &'a View, object: &ObjectRef) -> Option<&'a Value> {
    view.get(&resource_of(view, object).group_resource(), &object.namespace, &object.name)
}

/// Writes edits as a JSON patch. A field is set with `add`, because a manifest may lack what the API server defaults.
fn json_patch(object: &Value, edits: &[Edit], given: Option<&Value>) -> Body {
    let mut operations: Vec<Value> = Vec::new();
    let mut patched = object.clone();

    for operation in edits.iter().flat_map(|edit| &edit.operations) {
        let present = |path: &str| patched.pointer(path).cloned().unwrap_or_default();
        let test = |path: &str| value!({"op": "test", "path": path, "value": present(path)});
        let add = |path: &str, value: Value| value!({"op": "add", "path": path, "value": value});

        let steps = match operation {
            Operation::Guard(path) if operations.contains(&test(path)) => Vec::new(),
            Operation::Guard(path) => vec![test(path)],
            Operation::Set(path, value) => vec![add(path, value.clone())],
            Operation::Remove(path) => vec![value!({"op": "remove", "path": path})],
            Operation::Append(path, item) if !present(path).is_null() => {
                vec![add(&format!("{path}/-"), item.clone())]
            }
            Operation::Append(path, item) if given.is_some_and(|given| declares_empty_list(given, path)) => {
                vec![add(path, value!([item]))]
            }
            // The test keeps the patch from replacing a list that was added since.
            Operation::Append(path, item) => vec![test(path), add(path, value!([item]))],
            Operation::Create | Operation::Delete => Vec::new(),
        };

        // If the steps do not apply, the simulated API server rejects the patch with the reason.
        patched = patch::json(&patched, &steps.clone().into()).unwrap_or(patched);
        operations.extend(steps);
    }

    Body::Json { operations, patched }
}

/// Returns whether an object's manifest has `[]` at a path. The API server drops that, so no test holds for both forms.
fn declares_empty_list(given: &Value, path: &str) -> bool {
    let applied = given.annotation("kubectl.kubernetes.io/last-applied-configuration");
    let applied = applied.and_then(|text| object::json::parse(text.as_bytes()).ok());

    applied.iter().chain([given]).any(|manifest| manifest.pointer(path) == Some(&Value::list()))
}
