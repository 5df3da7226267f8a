//! Tracks what the final objects cannot show: which configuration each pod started with, and which fields were
//! updated after the last change of a spec.

use object::{ObjectExt, OrderBy, Text, Value};
use std::collections::BTreeMap;
use store::{Event, EventKind, Snapshot};
use view::PodSpec;

/// The kind, namespace and name of a ConfigMap or Secret.
type Source = (&'static str, Text, Text);

#[derive(Clone, Debug, Default)]
pub(super) struct Updates {
    /// The current data of each ConfigMap and Secret.
    data: BTreeMap<Source, [Value; 2]>,
    /// The data that each pod started with, by UID.
    started_with: BTreeMap<Text, Vec<(Source, [Value; 2])>>,
    /// The objects that were written after the last change of a spec, as they were before it, by UID. An object that
    /// was created afterwards is null.
    before: BTreeMap<Text, Value>,
}

impl Updates {
    pub(super) fn begin(state: &Snapshot) -> Self {
        let mut updates = Self::default();
        state.iter().for_each(|(_, object)| updates.note_data(object));
        updates
    }

    fn note_data(&mut self, object: &Value) {
        if let Some(kind) = ["ConfigMap", "Secret"].into_iter().find(|kind| *kind == object.kind()) {
            let data = [object["data"].clone(), object["binaryData"].clone()];
            self.data.insert((kind, object.namespace().into(), object.name().into()), data);
        }
    }

    pub(super) fn observe(&mut self, Event { kind, object, previous, .. }: &Event) {
        if *kind == EventKind::Deleted {
            self.started_with.remove(object.uid());
            self.before.remove(object.uid());
            return;
        }
        let previous = previous.clone().filter(|_| *kind == EventKind::Updated).unwrap_or(Value::Null);
        self.note_data(object);
        if object.kind() == "Pod" && previous["status"]["startTime"].is_null() {
            let known =
                sources(object).into_iter().filter_map(|it| Some((it.clone(), self.data.get(&it)?.clone())));
            self.started_with.insert(object.uid().into(), known.collect());
        }
        // Users change the objects that have no owner.
        if !previous.is_null()
            && object.generation() > previous.generation()
            && object.owners().next().is_none()
        {
            self.before.clear();
        }
        self.before.entry(object.uid().into()).or_insert(previous);
    }

    /// Returns the kind and name of a ConfigMap or Secret whose data differs from what a pod started with.
    pub(super) fn outdated(&self, pod: &Value) -> Option<(&'static str, Text)> {
        let mut started_with = self.started_with.get(pod.uid())?.iter();
        let ((kind, _, name), _) = started_with.find(|(source, data)| self.data.get(source) != Some(data))?;
        Some((kind, name.clone()))
    }

    /// Returns an object as it was before the last change of a spec; null if it did not exist.
    pub(super) fn before<'a>(&'a self, object: &'a Value) -> &'a Value {
        self.before.get(object.uid()).unwrap_or(object)
    }
}

/// Returns the ConfigMaps and Secrets that a pod mounts or reads variables from, including optional ones.
fn sources(pod: &Value) -> Vec<Source> {
    let mut references: Vec<_> = PodSpec::of_pod(pod).configuration().collect();
    references.order_by_key(|reference| reference.place);

    references
        .iter()
        .map(|reference| (reference.kind.name(), pod.namespace().into(), reference.name.into()))
        .collect()
}
