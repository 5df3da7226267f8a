//! The store of an informer, and its indexes. An index is built when it is first read, so an informer pays only
//! for the indexes that its process uses.

use super::ObjectKey;
use crate::hashed::Map;
use indexmap::Equivalent;
use object::{ObjectExt, OrderBy, Text, Value};
use std::any::Any;
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

/// An index that a controller defines. It changes together with the store, before handlers are called.
pub(crate) trait StoreIndex: Any + Default {
    /// Records that an object was added (no `old`), changed or removed (no `new`).
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>);
}

/// What a built-in index groups objects by.
#[derive(Clone, Copy)]
pub(super) enum GroupBy {
    Namespace,
    /// The UID of the managing controller, as upstream's `byPodControllerIndex` has it; "" for none.
    Controller,
    /// `spec.nodeName`; "" for none.
    Node,
    /// One group, "", of the unscheduled pods with `status.nominatedNodeName`.
    Nominated,
}

impl GroupBy {
    const ALL: [Self; 4] = [Self::Namespace, Self::Controller, Self::Node, Self::Nominated];

    fn group_of(self, object: &Value) -> Option<&str> {
        match self {
            Self::Namespace => Some(object.namespace()),
            Self::Controller => {
                let mut owners = object["metadata"]["ownerReferences"].items().iter();
                Some(owners.find(|owner| owner["controller"].bool()).map_or("", |owner| owner["uid"].str()))
            }
            Self::Node => Some(object.node_name()),
            Self::Nominated => (object.node_name().is_empty()
                && !object["status"]["nominatedNodeName"].is_empty())
            .then_some(""),
        }
    }
}

type Objects = Map<ObjectKey, Value>;

/// For each group, the positions of its objects in the store, in the order of their keys.
#[derive(Default)]
struct Groups(Map<Text, Vec<u32>>);

impl Groups {
    fn build(by: GroupBy, objects: &Objects) -> Self {
        let mut groups = Self::default();
        for (at, object) in objects.values().enumerate() {
            if let Some(group) = by.group_of(object) {
                groups.members(group).push(at as u32);
            }
        }
        for members in groups.0.values_mut() {
            members.order_by_key(|at| key_at(objects, *at));
        }
        groups
    }

    fn members(&mut self, group: &str) -> &mut Vec<u32> {
        let at = self.0.get_index_of(group).unwrap_or_else(|| self.0.insert_full(group.into(), Vec::new()).0);
        &mut self.0[at]
    }

    /// Returns the members of a group, and the place among them that the object at a position has or would have.
    fn place(&mut self, group: &str, at: u32, objects: &Objects) -> (&mut Vec<u32>, usize) {
        let members = self.members(group);
        let key = key_at(objects, at);
        let place = members.partition_point(|other| key_at(objects, *other) < key);
        (members, place)
    }

    fn insert(&mut self, group: &str, at: u32, objects: &Objects) {
        let (members, place) = self.place(group, at, objects);
        members.insert(place, at);
    }

    fn remove(&mut self, group: &str, at: u32, objects: &Objects) {
        let (members, place) = self.place(group, at, objects);
        members.remove(place);
        if members.is_empty() {
            self.0.swap_remove(group);
        }
    }
}

fn key_at(objects: &Objects, at: u32) -> &ObjectKey {
    objects.get_index(at as usize).expect("an index has only positions of the store").0
}

/// A borrowed [`ObjectKey`], with the same hash.
#[derive(Hash)]
struct KeyRef<'a>(&'a str, &'a str);

impl Equivalent<ObjectKey> for KeyRef<'_> {
    fn equivalent(&self, key: &ObjectKey) -> bool {
        *key.name == *self.1 && *key.namespace == *self.0
    }
}

/// A [`StoreIndex`] of any type.
struct CustomIndex {
    index: Rc<dyn Any>,
    update: fn(&dyn Any, Option<&Value>, Option<&Value>),
}

/// The objects that an informer knows. Every list of them is ordered by namespace and name.
#[derive(Default)]
pub(super) struct Contents {
    objects: Objects,
    /// Indexed by [`GroupBy`].
    groups: [OnceCell<Groups>; GroupBy::ALL.len()],
    custom: RefCell<Vec<CustomIndex>>,
    pub(super) revision: Option<u64>,
    pub(super) changes: u64,
}

impl Contents {
    /// Stores an object, and returns the one that it replaces.
    pub(super) fn put(&mut self, object: &Value) -> Option<Value> {
        // Most changes are updates, which need no key of their own.
        let Some(at) = self.position(object) else { return self.insert(object).1 };
        self.changes += 1;
        let old = std::mem::replace(&mut self.objects[at], object.clone());
        self.update_indexes(at, Some(&old), Some(object));
        Some(old)
    }

    fn position(&self, object: &Value) -> Option<usize> {
        let metadata = &object["metadata"];
        self.objects.get_index_of(&KeyRef(metadata["namespace"].str(), metadata["name"].str()))
    }

    fn insert(&mut self, object: &Value) -> (usize, Option<Value>) {
        self.changes += 1;
        let (at, old) = self.objects.insert_full(ObjectKey::of(object), object.clone());
        self.update_indexes(at, old.as_ref(), Some(object));
        (at, old)
    }

    /// Removes the object with the same key, and returns it.
    pub(super) fn take(&mut self, object: &Value) -> Option<Value> {
        let at = self.position(object)?;
        self.changes += 1;
        let old = self.objects[at].clone();
        self.update_indexes(at, Some(&old), None);
        // The last object moves to the free position.
        let last = self.objects.len() - 1;
        for (by, groups) in GroupBy::ALL.into_iter().zip(&mut self.groups).filter(|_| at != last) {
            if let Some(groups) = groups.get_mut()
                && let Some(group) = by.group_of(&self.objects[last])
            {
                let (members, place) = groups.place(group, last as u32, &self.objects);
                members[place] = at as u32;
            }
        }
        self.objects.swap_remove_index(at);
        Some(old)
    }

    /// Replaces all objects, and passes each new one to `stored` with its previous state. Returns the objects that are
    /// gone.
    pub(super) fn replace(
        &mut self,
        objects: Vec<Value>,
        mut stored: impl FnMut(Option<Value>, Value),
    ) -> Vec<Value> {
        // Building an index is faster than updating it for each object.
        self.groups = Default::default();
        let mut is_gone = vec![true; self.objects.len()];
        self.objects.reserve(objects.len().saturating_sub(self.objects.len()));
        for object in objects {
            let (at, old) = self.insert(&object);
            if let Some(is_gone) = is_gone.get_mut(at) {
                *is_gone = false;
            }
            stored(old, object);
        }
        let gone = self.objects.values().zip(is_gone).filter(|(_, is_gone)| *is_gone);
        let mut gone: Vec<Value> = gone.map(|(object, _)| object.clone()).collect();
        gone.order_by_key(ObjectKey::of);
        gone.iter().filter_map(|object| self.take(object)).collect()
    }

    fn update_indexes(&mut self, at: usize, old: Option<&Value>, new: Option<&Value>) {
        for (by, groups) in GroupBy::ALL.into_iter().zip(&mut self.groups) {
            let Some(groups) = groups.get_mut() else { continue };
            let before = old.and_then(|old| by.group_of(old));
            let after = new.and_then(|new| by.group_of(new));
            if before != after {
                before.inspect(|group| groups.remove(group, at as u32, &self.objects));
                after.inspect(|group| groups.insert(group, at as u32, &self.objects));
            }
        }
        for custom in self.custom.get_mut() {
            (custom.update)(&*custom.index, old, new);
        }
    }

    pub(super) fn get(&self, namespace: &str, name: &str) -> Option<&Value> {
        self.objects.get(&KeyRef(namespace, name))
    }

    pub(super) fn len(&self) -> usize {
        self.objects.len()
    }

    fn groups(&self, by: GroupBy) -> &Map<Text, Vec<u32>> {
        &self.groups[by as usize].get_or_init(|| Groups::build(by, &self.objects)).0
    }

    fn members(&self, by: GroupBy, group: &str) -> &[u32] {
        self.groups(by).get(group).map_or(&[], Vec::as_slice)
    }

    fn values<'a>(&'a self, members: &'a [u32]) -> impl Iterator<Item = &'a Value> {
        members.iter().map(|at| &self.objects[*at as usize])
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Value> {
        let mut namespaces: Vec<_> = self.groups(GroupBy::Namespace).iter().collect();
        namespaces.order_by_key(|(namespace, _)| *namespace);
        namespaces.into_iter().flat_map(|(_, members)| self.values(members))
    }

    pub(super) fn group<'a>(&'a self, by: GroupBy, group: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
        self.values(self.members(by, group))
    }

    pub(super) fn index<I: StoreIndex>(&self) -> Rc<RefCell<I>> {
        let custom = self
            .custom
            .borrow()
            .iter()
            .find(|custom| custom.index.is::<RefCell<I>>())
            .map(|custom| custom.index.clone());
        custom.and_then(|index| index.downcast().ok()).unwrap_or_else(|| {
            let mut index = I::default();
            self.all().for_each(|object| index.update(None, Some(object)));
            let index = Rc::new(RefCell::new(index));
            self.custom.borrow_mut().push(CustomIndex {
                index: index.clone(),
                update: |index, old, new| {
                    let index: &RefCell<I> = index.downcast_ref().expect("it is stored with its index");
                    index.borrow_mut().update(old, new);
                },
            });
            index
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;
    use std::collections::BTreeMap;

    #[test]
    fn indexes_agree_with_a_scan_after_every_change() {
        let sim = sim::Sim::new(sim::Config::default());
        let pick = |names: &[&'static str]| names[sim.choose("test", "", names.len() as u64) as usize];
        let pod = || {
            value!({
                "metadata": {
                    "namespace": pick(&["a", "a-b", "b"]), "name": pick(&["p", "q", "r", "s"]),
                    "ownerReferences": [{"uid": pick(&["u", "v"]), "controller": pick(&["yes", "no"]) == "yes"}],
                },
                "spec": {"nodeName": pick(&["", "n", "m"])},
                "status": {"nominatedNodeName": pick(&["", "n"])},
            })
        };
        let mut contents = Contents::default();
        let mut expected = BTreeMap::new();
        for step in 1..500 {
            let object = pod();
            if step % 100 == 0 {
                let listed = vec![object, pod(), pod()];
                let mut gone = std::mem::replace(
                    &mut expected,
                    listed.iter().map(|o| (ObjectKey::of(o), o.clone())).collect(),
                );
                gone.retain(|key, _| !expected.contains_key(key));
                assert_eq!(contents.replace(listed, |_, _| ()), gone.into_values().collect::<Vec<_>>());
            } else if step % 3 == 0 {
                assert_eq!(contents.take(&object), expected.remove(&ObjectKey::of(&object)));
            } else {
                assert_eq!(contents.put(&object), expected.insert(ObjectKey::of(&object), object));
            }
            assert!(contents.all().eq(expected.values()));
            for by in GroupBy::ALL {
                for group in ["", "a", "u", "n"] {
                    let scanned = expected.values().filter(|object| by.group_of(object) == Some(group));
                    assert!(contents.group(by, group).eq(scanned), "step {step}, group {group:?}");
                }
            }
        }
    }
}
