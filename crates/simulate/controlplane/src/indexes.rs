//! Queries of an informer's store that cost what their result costs. Each index is built on first use.

use crate::hashed::Map;
use crate::machinery::{Lister, ObjectKey, StoreIndex, selector_of};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use object::{ObjectExt, OrderBy, Selector, Text, Value};
use std::collections::BTreeMap;
use std::marker::PhantomData;
use view::by_labels::{ByLabels, BySelector, LabelSet};
pub(crate) use view::hashed::text;

/// Objects by their labels, and then by name.
#[derive(Default)]
struct Labelled(ByLabels<BTreeMap<Text, Value>>);

impl StoreIndex for Labelled {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        if let Some(old) = old.filter(|old| new.is_none_or(|new| new.labels() != old.labels())) {
            self.0.change(&LabelSet::of(old), |group| {
                group.remove(old.name());
                !group.is_empty()
            });
        }
        if let Some(new) = new {
            self.0.change(&LabelSet::of(new), |group| {
                group.insert(text(&new["metadata"]["name"]), new.clone());
                true
            });
        }
    }
}

impl Labelled {
    fn select(&self, namespace: &str, selector: &Selector) -> Vec<&Value> {
        let mut groups = Vec::new();
        self.0.each(Some(namespace), selector, |_, group| groups.push(group));
        if let [group] = groups[..] {
            return group.values().collect();
        }
        let mut found: Vec<_> = groups.into_iter().flatten().collect();
        found.order_by_key(|(name, _)| *name);
        found.into_iter().map(|(_, object)| object).collect()
    }
}

/// The objects without a controller.
#[derive(Default)]
pub(crate) struct Orphans(Labelled);

impl StoreIndex for Orphans {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        let is_orphan = |object: &&Value| controller_uid(object).is_empty();
        self.0.update(old.filter(is_orphan), new.filter(is_orphan));
    }
}

/// Services, PDBs or workloads by their selectors.
#[derive(Default)]
struct Selectors(BySelector<ObjectKey>);

/// Returns the selector of an object that selects anything. Only for a PDB does an empty one select everything.
fn selector_in_use(object: &Value) -> Option<Selector> {
    let selector = match object.kind() {
        "Service" => Selector::from_map(&object["spec"]["selector"]),
        _ => selector_of(object).ok()?,
    };
    let is_unset = selector.is_everything() && object.kind() != "PodDisruptionBudget";
    (!is_unset && !selector.is_nothing()).then_some(selector)
}

impl StoreIndex for Selectors {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        if old.zip(new).is_some_and(|(old, new)| old["spec"]["selector"] == new["spec"]["selector"]) {
            return;
        }
        if let Some((old, selector)) = old.zip(old.and_then(selector_in_use)) {
            self.0.remove(old.namespace(), &selector, &ObjectKey::of(old));
        }
        if let Some((new, selector)) = new.zip(new.and_then(selector_in_use)) {
            self.0.insert(new.namespace(), &selector, &ObjectKey::of(new));
        }
    }
}

/// A way to divide objects into groups, for [`Lister::grouped`].
pub(crate) trait Grouping: 'static {
    /// Returns the group of an object, if it is in one.
    fn group_of(object: &Value) -> Option<impl AsRef<str>>;
}

/// The objects of a group at one moment. Cloning is free, and [`changes`] compares two moments.
pub(crate) type Group = OrdMap<ObjectKey, Value>;

struct Groups<G>(Map<Text, Group>, PhantomData<G>);

impl<G> Default for Groups<G> {
    fn default() -> Self {
        Self(Map::default(), PhantomData)
    }
}

impl<G: Grouping> StoreIndex for Groups<G> {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        let from = old.and_then(G::group_of);
        let to = new.and_then(G::group_of);
        let from = from.as_ref().map(AsRef::as_ref);
        let to = to.as_ref().map(AsRef::as_ref);
        if let Some((old, name)) = old.zip(from).filter(|_| from != to)
            && let Some(group) = self.0.get_mut(name)
        {
            group.remove(&ObjectKey::of(old));
            if group.is_empty() {
                self.0.swap_remove(name);
            }
        }
        if let Some((new, name)) = new.zip(to) {
            let at = self.0.get_index_of(name);
            let at = at.unwrap_or_else(|| self.0.insert_full(name.into(), Group::new()).0);
            self.0[at].insert(ObjectKey::of(new), new.clone());
        }
    }
}

/// Returns the old and the new state of each object that differs between two moments of a group. It skips what they share.
pub(crate) fn changes<'a>(
    before: &'a Group,
    after: &'a Group,
) -> impl Iterator<Item = (Option<&'a Value>, Option<&'a Value>)> {
    before.diff(after).map(|change| match change {
        DiffItem::Add(_, new) => (None, Some(new)),
        DiffItem::Update { old: (_, old), new: (_, new) } => (Some(old), Some(new)),
        DiffItem::Remove(_, old) => (Some(old), None),
    })
}

/// Returns the reference to an object's controller, or null.
pub(crate) fn controller(object: &Value) -> &Value {
    let owners = &object["metadata"]["ownerReferences"];
    &owners[owners.items().iter().position(|owner| owner["controller"].bool()).unwrap_or(usize::MAX)]
}

/// Returns the UID of an object's controller, or an empty string.
pub(crate) fn controller_uid(object: &Value) -> &str {
    controller(object)["uid"].str()
}

impl Lister {
    /// Returns the objects of a namespace whose labels match, ordered by name.
    pub(crate) fn matching(&self, namespace: &str, selector: &Selector) -> Vec<Value> {
        self.read_matching(namespace, selector, |objects| objects.iter().copied().cloned().collect())
    }

    /// Like [`Self::matching`], but lends the objects, which saves touching each of them.
    pub(crate) fn read_matching<T>(
        &self,
        namespace: &str,
        selector: &Selector,
        read: impl FnOnce(&[&Value]) -> T,
    ) -> T {
        read(&self.index::<Labelled>().borrow().select(namespace, selector))
    }

    /// Returns the matching objects of a namespace that have no controller, ordered by name.
    pub(crate) fn orphans(&self, namespace: &str, selector: &Selector) -> Vec<Value> {
        self.index::<Orphans>().borrow().0.select(namespace, selector).into_iter().cloned().collect()
    }

    /// Returns the objects that an owner controls, and then the orphans that it may adopt.
    pub(crate) fn claimable(&self, owner: &Value, selector: &Selector) -> Vec<Value> {
        let mut found = self.controlled_by(owner.uid());
        found.extend(self.orphans(owner.namespace(), selector));
        found
    }

    /// Returns the Services, PDBs or workloads whose selectors match an object, ordered by name.
    pub(crate) fn keys_selecting(&self, object: &Value) -> Vec<ObjectKey> {
        if self.is_empty() {
            return Vec::new();
        }
        let index = self.index::<Selectors>();
        let mut keys: Vec<ObjectKey> =
            index.borrow().0.matching(object.namespace(), object.labels()).cloned().collect();
        keys.sort_unstable();
        keys
    }

    /// Returns the objects of one group.
    pub(crate) fn grouped<G: Grouping>(&self, name: &str) -> Group {
        self.index::<Groups<G>>().borrow().0.get(name).cloned().unwrap_or_default()
    }
}
