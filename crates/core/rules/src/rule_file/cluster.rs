//! The queries of a rule on a view. Each query records whether its result may be incomplete.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use cel::EvalError;
use object::{GroupResource, Map, ObjectExt, OwnerReference, Selector, Value};
use store::IndexBy;
use view::{LookupField, Unread, View};

use super::KindName;

use crate::indexes::{ViewIndexes, involved_object};

/// The kinds through which `owners()` and `owned()` follow owner references.
pub(super) const WORKLOADS: [&str; 6] =
    ["CronJob", "DaemonSet", "Deployment", "Job", "ReplicaSet", "StatefulSet"];
pub(super) const EVENT: &str = "Event";
/// The longest chain of owners: a custom resource, a Deployment, a ReplicaSet and a pod. It also ends cycles.
const CHAIN_MAX: usize = 3;
static BY_OWNER: IndexBy = IndexBy::Owner;

/// Why the objects of a resource are not all known.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gap<'a> {
    /// A list request failed.
    Failed(&'a Unread),
    /// Only one namespace was read.
    OtherNamespaces(GroupResource),
    /// The input files may omit objects.
    NotGiven(GroupResource),
}

impl<'a> Gap<'a> {
    /// Returns the gaps of a resource in the namespaces that `is_relevant` selects. If discovery failed for
    /// its API group, that is a gap too.
    pub(super) fn all_of(
        view: &'a View,
        resource: &GroupResource,
        is_relevant: impl Fn(&Unread) -> bool,
    ) -> impl Iterator<Item = Self> {
        let unread = view.unread_of(resource.into()).filter(move |unread| is_relevant(unread));
        unread.map(|unread| {
            if unread.is_not_given { Self::NotGiven(unread.resource.clone()) } else { Self::Failed(unread) }
        })
    }
}

/// The settings of each installed add-on as one text, by the name of its row in the upgrade data.
pub(crate) type AddOnSettings = BTreeMap<String, String>;

/// A kind that a rule reads.
struct Related<'a> {
    name: KindName,
    resource: GroupResource,
    /// The same resource, if the view has objects of it.
    in_view: Option<&'a GroupResource>,
    is_cluster_scoped: bool,
}

/// A view, with the kinds that one rule reads.
pub(super) struct Cluster<'a, 'i> {
    pub(super) view: &'a View,
    indexes: &'i ViewIndexes<'a>,
    related: BTreeMap<&'a str, Related<'a>>,
    /// Only the rules about an add-on's version change have them.
    add_ons: Option<&'i AddOnSettings>,
    /// The gaps of the queries since the last [`Cluster::take_gaps`].
    gaps: RefCell<BTreeSet<Gap<'a>>>,
    /// The number of objects that queries have examined since the last [`Cluster::take_cost`].
    cost: Cell<u64>,
}

impl<'a, 'i> Cluster<'a, 'i> {
    pub(super) fn new(
        view: &'a View,
        indexes: &'i ViewIndexes<'a>,
        kinds: &'a BTreeMap<String, KindName>,
        add_ons: Option<&'i AddOnSettings>,
    ) -> Self {
        let resolve = |(written, name): (&'a String, &'a KindName)| {
            let name = name.resolve(view);
            let resource = name.resource_in(view);
            let is_cluster_scoped =
                view.list(&resource).next().is_some_and(|first| first.namespace().is_empty());
            let in_view = view.resources().find(|known| **known == resource);
            (written.as_str(), Related { name, resource, in_view, is_cluster_scoped })
        };
        Self {
            view,
            indexes,
            related: kinds.iter().map(resolve).collect(),
            add_ons,
            gaps: RefCell::default(),
            cost: Cell::new(0),
        }
    }

    pub(super) fn take_gaps(&self) -> BTreeSet<Gap<'a>> {
        self.gaps.take()
    }

    pub(super) fn take_cost(&self) -> u64 {
        self.cost.take()
    }

    /// Returns the settings of an add-on, which are empty if it is not installed.
    pub(super) fn add_on_settings(&self, name: &str) -> Result<String, EvalError> {
        let all = self
            .add_ons
            .ok_or_else(|| EvalError::new("addOnSettings() works only in a row of `addOnChanges`"))?;

        Ok(all.get(name).cloned().unwrap_or_default())
    }

    fn related(&self, kind: &str) -> &Related<'a> {
        self.related.get(kind).expect("the compiler records every kind that an expression reads")
    }

    /// Records the gaps of a kind in a namespace, or in all namespaces if `namespace` is empty.
    fn require_complete(&self, kind: &Related<'a>, namespace: &str) {
        let readable = match namespace {
            "" => self.view.readable(&kind.resource),
            _ => self.view.readable_in(&kind.resource, namespace),
        };
        let Err(unread) = readable else { return };

        let mut gaps = self.gaps.borrow_mut();
        if unread.cause == view::UnreadCause::OtherNamespace {
            gaps.insert(Gap::OtherNamespaces(kind.resource.clone()));
        } else {
            let is_relevant = |unread: &Unread| namespace.is_empty() || unread.concerns(namespace);
            gaps.extend(Gap::all_of(self.view, &kind.resource, is_relevant));
        }
    }

    /// Lists the objects of a kind in a namespace, or in all namespaces if `namespace` is empty.
    pub(super) fn list(&self, kind: &str, namespace: &str, selector: &Selector) -> Vec<&'a Value> {
        let kind = self.related(kind);
        let namespace = if kind.is_cluster_scoped { "" } else { namespace };
        self.require_complete(kind, namespace);
        let is_indexed = selector.requirements().iter().any(|of| selector.exact(of.key()).is_some());
        if is_indexed && kind.name.matches("", "Pod") && !namespace.is_empty() {
            let pods = self.indexes.pods(namespace, selector);
            self.cost.update(|cost| cost + pods.len() as u64);
            return pods;
        }
        let objects =
            self.view.snapshot().list(&kind.resource, Some(namespace).filter(|only| !only.is_empty()));
        let objects = objects.inspect(|_| self.cost.update(|cost| cost + 1));
        objects.filter(|object| selector.matches(object.labels())).collect()
    }

    /// Like [`Cluster::list`], but leaves out objects whose field cannot match the strings.
    pub(super) fn candidates(
        &self,
        kind: &str,
        namespace: &str,
        field: &LookupField,
        strings: &[&str],
    ) -> Vec<&'a Value> {
        let kind = self.related(kind);
        let namespace = if kind.is_cluster_scoped { "" } else { namespace };
        self.require_complete(kind, namespace);

        let namespace = Some(namespace).filter(|only| !only.is_empty());
        let objects = self.view.candidates(&kind.resource, namespace, field, strings);
        self.cost.update(|cost| cost + objects.len() as u64);
        objects
    }

    pub(super) fn get(&self, kind: &str, namespace: &str, name: &str) -> Option<&'a Value> {
        let kind = self.related(kind);
        let namespace = if kind.is_cluster_scoped { "" } else { namespace };
        if let view::Lookup::Found(object) = self.indexes.look_up(&kind.resource, namespace, name) {
            return Some(object);
        }

        if !name.is_empty() {
            self.require_complete(kind, namespace);
        }
        None
    }

    pub(super) fn events(&self, object: &Value) -> Vec<&'a Value> {
        self.require_complete(self.related(EVENT), object.namespace());
        let named = self.indexes.events_naming(object);
        self.cost.update(|cost| cost + named.len() as u64);
        let is_about = |event: &&Value| is_same_uid(involved_object(event)["uid"].str(), object.uid());
        named.iter().copied().filter(is_about).collect()
    }

    /// Returns the owners of an object that have this kind, also through workloads.
    pub(super) fn owners(&self, object: &Value, kind: &str) -> Vec<&'a Value> {
        let mut found = Vec::new();
        self.add_owners(object, kind, CHAIN_MAX, &mut found);
        found
    }

    fn add_owners(&self, object: &Value, wanted: &str, depth: usize, found: &mut Vec<&'a Value>) {
        for reference in object.owners().filter(|_| depth > 0) {
            self.cost.update(|cost| cost + 1);
            let group = schema::split_api_version(reference.api_version).0;
            let is_referenced = |kind: &&str| self.related(kind).name.matches(group, reference.kind);
            let Some(kind) = [wanted].into_iter().chain(WORKLOADS).find(is_referenced) else { continue };
            match self.get(kind, object.namespace(), reference.name) {
                Some(owner) if !is_same_uid(owner.uid(), reference.uid) => {}
                Some(owner) if kind == wanted => found.push(owner),
                Some(owner) => self.add_owners(owner, wanted, depth - 1, found),
                None => {}
            }
        }
    }

    /// Returns the objects of this kind that an object owns, also through workloads.
    pub(super) fn owned(&self, owner: &'a Map, kind: &str) -> Vec<&'a Value> {
        let uid = owner.get("metadata").map_or("", |metadata| metadata["uid"].str());
        let owner = &Value::Map(owner.clone());
        let mut found = self.children(owner, uid, kind);
        let wanted = &self.related(kind).name;
        let between: &[&str] = match (owner.api_version().contains('.'), owner.kind(), wanted.kind.as_str()) {
            _ if !wanted.is_built_in() => &[],
            (false, "Deployment", "Pod") => &["ReplicaSet"],
            (false, "CronJob", "Pod") => &["Job"],
            (true, _, "Pod") => &WORKLOADS,
            (true, _, "ReplicaSet") => &["Deployment"],
            (true, _, "Job") => &["CronJob"],
            _ => &[],
        };
        // The children are built-in workloads, so the recursion ends.
        let children = between.iter().flat_map(|workload| self.children(owner, uid, workload));
        found.extend(children.filter_map(Value::as_map).flat_map(|child| self.owned(child, kind)));
        found
    }

    fn children(&self, owner: &Value, uid: &'a str, kind: &str) -> Vec<&'a Value> {
        if uid.is_empty() {
            // Objects in files may have no uid.
            let names = |reference: OwnerReference<'_>| {
                reference.kind == owner.kind() && reference.name == owner.name()
            };
            let mut objects = self.list(kind, owner.namespace(), &Selector::everything());
            objects.retain(|object| object.owners().any(names));
            return objects;
        }
        let kind = self.related(kind);
        self.require_complete(kind, owner.namespace());
        let Some(resource) = kind.in_view else { return Vec::new() };
        let children: Vec<&Value> = self.view.snapshot().find(resource, &BY_OWNER, uid, None).collect();
        self.cost.update(|cost| cost + 1 + children.len() as u64);
        children
    }
}

/// Objects in files may have no uid.
fn is_same_uid(one: &str, other: &str) -> bool {
    one == other || one.is_empty() || other.is_empty()
}
