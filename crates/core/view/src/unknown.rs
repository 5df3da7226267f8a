//! What a view does not know, and the record of the queries whose answers depended on it.

use crate::unread::{Unread, UnreadCause};
use crate::view::View;
use object::{GroupResource, ObjectExt, Text, Value};
use schema::{KubernetesVersion, Schema};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use store::ResourceName;

/// The result of looking up one object.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Lookup<'a> {
    Found(&'a Value),
    /// The object does not exist.
    Absent,
    /// The object may exist, but it was not read.
    Unknown,
}

/// Objects that a query needed, and that were not read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unknown {
    /// The name `*` stands for all resources.
    pub resource: GroupResource,
    /// `None` if it is not about one namespace.
    pub namespace: Option<Text>,
    pub cause: UnreadCause,
    pub reason: Text,
    /// See [`Unread::is_not_given`].
    pub is_not_given: bool,
}

impl From<&Unread> for Unknown {
    fn from(unread: &Unread) -> Self {
        Self {
            resource: unread.resource.clone(),
            namespace: unread.namespace.clone(),
            cause: unread.cause,
            reason: unread.reason.clone(),
            is_not_given: unread.is_not_given,
        }
    }
}

/// The record that a view shares with its clones.
#[derive(Debug, Default)]
pub(crate) struct Accesses {
    unknown: BTreeSet<Unknown>,
    /// Whether a query went through all resources.
    has_scanned: bool,
}

impl View {
    /// Returns the same view with a new, empty record of the accesses to unknown objects.
    #[must_use]
    pub fn recording(&self) -> Self {
        let mut view = self.clone();
        view.accesses = Some(Arc::new(Mutex::default()));
        view
    }

    /// Returns what the queries of a [recording](Self::recording) view have missed, and empties the record.
    pub fn take_unknown(&self) -> BTreeSet<Unknown> {
        let Some(mut accesses) = self.accesses() else { return BTreeSet::new() };
        let Accesses { mut unknown, has_scanned } = std::mem::take(&mut *accesses);

        // A scan is about the resources that were requested. A subresource, such as `nodes/proxy`, has no objects.
        for unread in self.unread().iter().filter(|_| has_scanned) {
            if unread.cause != UnreadCause::NotRequested && !unread.resource.resource.contains('/') {
                unknown.insert(unread.into());
            }
        }
        unknown
    }

    /// Adds to the record, for a result that was computed earlier or on another view.
    pub fn record_unknown(&self, unknown: &BTreeSet<Unknown>) {
        if let Some(mut accesses) = self.accesses() {
            accesses.unknown.extend(unknown.iter().cloned());
        }
    }

    /// Records that a result depends on every object of the cluster, also in the namespaces that were not selected.
    pub fn record_whole_cluster(&self) {
        self.record_scan();
        if let Some(others) = self.other_namespaces() {
            self.record(|| others.into());
        }
    }

    pub(crate) fn record_scan(&self) {
        if let Some(mut accesses) = self.accesses() {
            accesses.has_scanned = true;
        }
    }

    /// Records a list of one namespace, or of all selected ones.
    pub(crate) fn record_list(&self, resource: ResourceName<'_>, namespace: Option<&str>) {
        if self.accesses.is_some() {
            _ = match namespace.filter(|namespace| !namespace.is_empty()) {
                Some(namespace) => self.readable_in(resource, namespace),
                None => self.listed(resource),
            };
        }
    }

    /// Looks up an object whose existence matters. `namespace` is empty for a cluster-scoped one.
    pub fn look_up<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &str,
        name: &str,
    ) -> Lookup<'_> {
        let resource = resource.into();

        match self.snapshot.get(resource, namespace, name) {
            Some(object) => Lookup::Found(object),
            None if self.would_have(resource, namespace, name).is_ok() => Lookup::Absent,
            None => Lookup::Unknown,
        }
    }

    /// Succeeds if the view would have this object, if it existed.
    pub fn would_have<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &str,
        name: &str,
    ) -> Result<(), &Unread> {
        let resource = resource.into();
        if !namespace.is_empty() {
            return self.readable_in(resource, namespace);
        }

        self.listed(resource)?;
        // A view of some namespaces has only their Namespace objects.
        if resource == "namespaces".into() { self.selected(resource, name) } else { Ok(()) }
    }

    /// Succeeds if a resource was read in the whole cluster, so that an unlisted object does not exist.
    pub fn readable<'a>(&self, resource: impl Into<ResourceName<'a>>) -> Result<(), &Unread> {
        let resource = resource.into();
        self.listed(resource)?;

        match self.other_namespaces() {
            Some(others) if self.is_selected_by_namespace(resource) => {
                self.record(|| Unknown { resource: resource.into(), ..others.into() });
                Err(others)
            }
            _ => Ok(()),
        }
    }

    /// Succeeds if a resource was read in this namespace.
    pub fn readable_in<'a>(
        &self,
        resource: impl Into<ResourceName<'a>>,
        namespace: &str,
    ) -> Result<(), &Unread> {
        let resource = resource.into();

        self.record_each(self.unread_of(resource).filter(|unread| unread.concerns(namespace)))?;
        self.selected(resource, namespace)
    }

    /// Succeeds if a resource was read in all namespaces that the user has selected.
    pub fn listed<'a>(&self, resource: impl Into<ResourceName<'a>>) -> Result<(), &Unread> {
        self.record_each(self.unread_of(resource.into()))
    }

    /// Returns the failed or omitted lists of a resource, or the failed discovery of its API group. This is no access.
    pub fn unread_of<'v, 'r>(
        &'v self,
        resource: ResourceName<'r>,
    ) -> impl Iterator<Item = &'v Unread> + use<'v, 'r> {
        self.unread().iter().filter(move |unread| {
            let name = ResourceName::from(&unread.resource);
            if name.resource != "*" {
                return name == resource;
            }

            let is_of_group = name.group == resource.group || name.group == "*" && !resource.group.is_empty();
            is_of_group && self.snapshot.count(resource) == 0
        })
    }

    /// Succeeds if the user has selected this namespace, or none.
    fn selected(&self, resource: ResourceName<'_>, namespace: &str) -> Result<(), &Unread> {
        match self.other_namespaces() {
            Some(others) if !namespace.is_empty() && others.concerns(namespace) => {
                self.record(|| Unknown { resource: resource.into(), ..others.into() });
                Err(others)
            }
            _ => Ok(()),
        }
    }

    /// Returns whether `--namespace` leaves out objects of a resource. It does unless the resource is known to be cluster-scoped.
    fn is_selected_by_namespace(&self, resource: ResourceName<'_>) -> bool {
        if let Some(first) = self.snapshot.list(resource, None).next() {
            return !first.namespace().is_empty() || resource == "namespaces".into();
        }

        let served = self.served_kinds().iter().find(|kind| ResourceName::from(&kind.resource) == resource);
        let built_in = Schema::for_version(KubernetesVersion::LATEST).find(&resource.to_string());
        served.and_then(|kind| kind.is_namespaced).or(built_in.map(|it| it.namespaced)).unwrap_or(true)
    }

    /// Records all of these, and fails with the first.
    fn record_each<'v>(&self, unread: impl Iterator<Item = &'v Unread>) -> Result<(), &'v Unread> {
        let mut result = Ok(());
        for unread in unread {
            self.record(|| unread.into());
            result = result.and(Err(unread));
        }
        result
    }

    fn record(&self, unknown: impl FnOnce() -> Unknown) {
        if let Some(mut accesses) = self.accesses() {
            accesses.unknown.insert(unknown());
        }
    }

    fn accesses(&self) -> Option<MutexGuard<'_, Accesses>> {
        Some(self.accesses.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
