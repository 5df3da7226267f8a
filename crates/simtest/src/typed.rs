//! Typed access to the cluster's objects.

use kube::Resource;
use object::{GroupResource, ObjectExt, Time, Value};
use serde::de::DeserializeOwned;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt;

/// All objects of the cluster at one instant.
///
/// It shows the content of etcd, regardless of what an operator has observed.
pub struct View {
    objects: view::View,
    /// The resources that were read. A rule is evaluated again when one of them changes.
    read: RefCell<BTreeSet<GroupResource>>,
    has_read_all: Cell<bool>,
}

impl fmt::Debug for View {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "View({}, {} resources)", self.objects.now(), self.objects.resources().count())
    }
}

impl View {
    pub(crate) fn new(objects: view::View) -> Self {
        Self { objects, read: RefCell::default(), has_read_all: Cell::new(false) }
    }

    /// Returns the resources that were read, or `None` for all of them.
    pub(crate) fn read(self) -> Option<BTreeSet<GroupResource>> {
        (!self.has_read_all.get()).then(|| self.read.into_inner())
    }

    /// Returns the objects of a kind in all namespaces, in the API server's list order.
    ///
    /// # Panics
    /// If an object does not fit the type.
    pub fn list<K>(&self) -> Vec<K>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned,
    {
        self.objects.list(&self.resource::<K>()).map(typed).collect()
    }

    /// Returns one object. `namespace` is empty for a cluster-scoped object.
    ///
    /// # Panics
    /// If the object does not fit the type.
    pub fn get<K>(&self, namespace: &str, name: &str) -> Option<K>
    where
        K: Resource<DynamicType = ()> + DeserializeOwned,
    {
        self.objects.get(&self.resource::<K>(), namespace, name).map(typed)
    }

    /// Returns the wall-clock time.
    pub fn now(&self) -> Time {
        self.has_read_all.set(true);
        self.objects.now()
    }

    /// Returns all objects untyped, for kinds that have no Rust type.
    pub fn objects(&self) -> &view::View {
        self.has_read_all.set(true);
        &self.objects
    }

    fn resource<K: Resource<DynamicType = ()>>(&self) -> GroupResource {
        let resource = GroupResource::new(&K::group(&()), &K::plural(&()));
        self.read.borrow_mut().insert(resource.clone());
        resource
    }
}

fn typed<K: DeserializeOwned>(object: &Value) -> K {
    // Go through JSON text, as kube does. The operator's types are large, and are already compiled for that
    // deserializer.
    let text = object::json::to_string(object);
    let fitted = serde_json::from_str(&text);
    fitted.unwrap_or_else(|error| {
        panic!("cannot deserialize {} {}: {error}", object.kind(), object.full_name())
    })
}
