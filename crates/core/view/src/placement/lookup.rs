//! Where the filters find the objects other than pods and nodes.

use crate::View;
use object::{ObjectExt, Value};
use std::sync::LazyLock;
use store::IndexBy;

pub(super) const CLASSES: &str = "storageclasses.storage.k8s.io";
const ATTACHMENTS: &str = "volumeattachments.storage.k8s.io";

static BY_NODE: LazyLock<IndexBy> = LazyLock::new(|| IndexBy::field(&["spec", "nodeName"]));

/// The PVCs, PVs and StorageClasses as the informers of a running scheduler have them.
pub trait StorageCache {
    fn claim(&self, namespace: &str, name: &str) -> Option<Value>;
    fn volume(&self, name: &str) -> Option<Value>;
    fn class(&self, name: &str) -> Option<Value>;
    /// Returns the PVs with this [`available_class`], ordered by name.
    fn available_volumes(&self, class: &str) -> Vec<Value>;
}

/// The objects that the filters may need for a pod.
#[derive(Clone, Copy)]
pub struct ObjectLookup<'a> {
    listers: Option<&'a dyn StorageCache>,
    /// Everything without an informer: Namespaces, CSINodes, CSIDrivers, CSIStorageCapacities and VolumeAttachments. More
    /// informers would change the trace of every run.
    pub(super) view: &'a View,
    pub(super) is_for_new_pod: bool,
}

impl<'a> ObjectLookup<'a> {
    /// Looks up objects for a pod that exists. `listers` take precedence over the view.
    pub fn new(view: &'a View, listers: Option<&'a dyn StorageCache>) -> Self {
        Self { listers, view, is_for_new_pod: false }
    }

    /// Looks up objects for a pod that is yet to be created, and so gets new PVCs for its generic ephemeral volumes.
    pub fn for_new_pod(view: &'a View) -> Self {
        Self { listers: None, view, is_for_new_pod: true }
    }

    pub fn claim(self, namespace: &str, name: &str) -> Option<Value> {
        match self.listers {
            Some(listers) => listers.claim(namespace, name),
            None => self.view.get("persistentvolumeclaims", namespace, name).cloned(),
        }
    }

    pub(super) fn volume(self, name: &str) -> Option<Value> {
        match self.listers {
            Some(listers) => listers.volume(name),
            None => self.view.get("persistentvolumes", "", name).cloned(),
        }
    }

    pub fn class(self, name: &str) -> Option<Value> {
        match self.listers {
            Some(listers) => listers.class(name),
            None => self.view.get(CLASSES, "", name).cloned(),
        }
    }

    /// Returns the PVs of a StorageClass that can be bound, ordered by name.
    pub(super) fn available_volumes(self, class: &str) -> Vec<Value> {
        let is_available = |volume: &&Value| available_class(volume) == Some(class);
        match self.listers {
            Some(listers) => listers.available_volumes(class),
            None => self.view.list("persistentvolumes").filter(is_available).cloned().collect(),
        }
    }

    pub(super) fn driver(self, name: &str) -> Option<&'a Value> {
        self.view.get("csidrivers.storage.k8s.io", "", name)
    }

    /// Returns the CSINode of a node. Nodes that the simulation adds have none.
    pub(super) fn csi_node(self, name: &str) -> Option<&'a Value> {
        self.view.get("csinodes.storage.k8s.io", "", name)
    }

    /// Returns the VolumeAttachments of a node.
    pub(super) fn attachments(self, node: &'a str) -> impl Iterator<Item = &'a Value> {
        self.view.record_list(ATTACHMENTS.into(), None);
        self.view.snapshot.find(ATTACHMENTS, &BY_NODE, node, None)
    }

    /// Returns the CSIStorageCapacities of a StorageClass, or `None` if the scheduler ignores the capacity of its driver.
    pub fn capacities(self, class: &Value) -> Option<Vec<&'a Value>> {
        self.driver(class["provisioner"].str()).filter(|driver| driver["spec"]["storageCapacity"].bool())?;

        let all = self.view.list("csistoragecapacities.storage.k8s.io");
        Some(all.filter(|capacity| capacity["storageClassName"] == class.name()).collect())
    }
}

/// Returns the StorageClass of a PV that can be bound.
pub fn available_class(volume: &Value) -> Option<&str> {
    let is_available = !volume.is_deleting() && matches!(volume.phase(), "" | "Available");
    is_available.then(|| volume["spec"]["storageClassName"].str())
}
