//! The attachable volumes that a node uses, and their part of its status (`pkg/kubelet/volumemanager`).
//!
//! A volume is in use from when a pod needs it until it is unmounted. The kubelet waits for an attachment
//! only after reporting the volume in use, so that it is not detached in the meantime.

use super::Kubelet;
use crate::idle::NodeIdleState;
use crate::kinds::{ATTACHMENTS, CLAIMS, CSIDRIVERS, NODES, VOLUMES};
use crate::machinery::ApiError;
use crate::scheduler::claim_names;
use crate::volumes::{attachment_name, needs_attach, unique_name};
use object::{ObjectExt, Text, Value};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use store::Snapshot;

pub(super) struct Volumes {
    /// Woken when the volumes change, so that the node status is updated.
    idle: Rc<NodeIdleState>,
    has_fast_paths: bool,
    /// The UIDs of the pods that use each volume.
    users: RefCell<BTreeMap<Text, BTreeSet<Text>>>,
    /// The volumes in use as last reported.
    reported: RefCell<BTreeSet<Text>>,
    /// Whether the pods that were there at the start are known.
    is_listed: Cell<bool>,
    /// How many of them have volumes that are not known yet.
    unknown: Cell<usize>,
}

impl Volumes {
    pub(super) fn new(idle: &Rc<NodeIdleState>, has_fast_paths: bool) -> Self {
        Self {
            idle: idle.clone(),
            has_fast_paths,
            users: RefCell::default(),
            reported: RefCell::default(),
            is_listed: Cell::new(false),
            unknown: Cell::new(0),
        }
    }

    pub(super) fn take(&self, volume: &Text, pod_uid: &str) {
        self.users.borrow_mut().entry(volume.clone()).or_default().insert(pod_uid.into());
        self.idle.wake();
    }

    pub(super) fn release(&self, pod_uid: &str) {
        if self.has_fast_paths && !self.are_used_by(pod_uid) {
            return;
        }
        self.users.borrow_mut().retain(|_, pods| {
            pods.remove(pod_uid);
            !pods.is_empty()
        });
        self.idle.wake();
    }

    pub(super) fn are_used_by(&self, pod_uid: &str) -> bool {
        self.users.borrow().values().any(|pods| pods.contains(pod_uid))
    }

    // ----- node status -----

    pub(super) fn listed(&self) {
        self.is_listed.set(true);
        self.idle.wake();
    }

    pub(super) fn one_more_unknown(&self) {
        self.unknown.set(self.unknown.get() + 1);
    }

    pub(super) fn one_less_unknown(&self) {
        self.unknown.set(self.unknown.get() - 1);
        self.idle.wake();
    }

    /// Returns the volumes in use; `None` until the volumes of every pod are known
    /// (`ReconcilerStatesHasBeenSynced`).
    pub(super) fn in_use(&self) -> Option<BTreeSet<Text>> {
        let is_known = self.is_listed.get() && self.unknown.get() == 0;
        is_known.then(|| self.users.borrow().keys().cloned().collect())
    }

    pub(super) fn were_reported(&self, volumes: BTreeSet<Text>) {
        *self.reported.borrow_mut() = volumes;
    }

    fn is_reported(&self, volume: &Text) -> bool {
        self.reported.borrow().contains(volume)
    }
}

impl Kubelet {
    /// Returns the volumes of a pod's PVCs; `None` while one of them is not bound or cannot be read.
    async fn volumes_of(&self, pod: &Value) -> Option<Vec<Value>> {
        let mut volumes = Vec::new();
        for name in claim_names(pod) {
            let claim = self.client.get(&CLAIMS, pod.namespace(), &name).await.ok()?;
            if claim.phase() != "Bound" {
                return None;
            }
            volumes.push(self.client.get(&VOLUMES, "", claim["spec"]["volumeName"].str()).await.ok()?);
        }
        Some(volumes)
    }

    /// Returns the name of a volume that must be attached, if it must be.
    async fn attachable_name(&self, volume: &Value) -> Result<Option<Text>, ApiError> {
        let Some(name) = unique_name(volume) else { return Ok(None) };
        let driver = match self.client.get(&CSIDRIVERS, "", volume["spec"]["csi"]["driver"].str()).await {
            Err(error) if error.is_not_found() => None,
            other => Some(other?),
        };
        Ok(Some(name).filter(|_| needs_attach(driver.as_ref())))
    }

    /// Marks the volumes of a pod as used, and returns whether all of them can be mounted.
    pub(super) async fn prepare_volumes(&self, pod: &Value) -> bool {
        let Some(volumes) = self.volumes_of(pod).await else { return false };
        let mut are_ready = true;
        for volume in volumes {
            match self.attachable_name(&volume).await {
                Ok(None) => {}
                Ok(Some(name)) => {
                    self.volumes.take(&name, pod.uid());
                    are_ready = are_ready && self.is_attached(&volume, &name).await;
                }
                Err(_) => are_ready = false,
            }
        }
        are_ready
    }

    /// Marks the volumes of an adopted pod as in use; false if they cannot be read.
    pub(super) async fn take_over_volumes(&self, pod: &Value) -> bool {
        let Some(volumes) = self.volumes_of(pod).await else { return false };
        for volume in volumes {
            match self.attachable_name(&volume).await {
                Ok(Some(name)) => self.volumes.take(&name, pod.uid()),
                Ok(None) => {}
                Err(_) => return false,
            }
        }
        true
    }

    /// Does what [`Self::take_over_volumes`] does, with the stored objects in place of requests.
    pub(super) fn take_over_stored_volumes(&self, pod: &Value, state: &Snapshot) -> bool {
        let volume = |name: &String| {
            let claim = state.get("persistentvolumeclaims", pod.namespace(), name)?;
            state
                .get("persistentvolumes", "", claim["spec"]["volumeName"].str())
                .filter(|_| claim.phase() == "Bound")
        };
        let Some(volumes) = claim_names(pod).iter().map(volume).collect::<Option<Vec<_>>>() else {
            return false;
        };
        for volume in volumes {
            let driver = state.get("csidrivers.storage.k8s.io", "", volume["spec"]["csi"]["driver"].str());
            if let Some(name) = unique_name(volume).filter(|_| needs_attach(driver)) {
                self.volumes.take(&name, pod.uid());
            }
        }
        true
    }

    /// Returns whether the node's status and the attachment both say that a volume is attached here
    /// (`GenerateVerifyControllerAttachedVolumeFunc`, `csiAttacher.WaitForAttach`).
    async fn is_attached(&self, volume: &Value, name: &Text) -> bool {
        if !self.volumes.is_reported(name) {
            return false;
        }
        let node = &self.config.name;
        let Ok(live) = self.client.get(&NODES, "", node).await else { return false };
        if !live["status"]["volumesAttached"].items().iter().any(|attached| attached["name"] == **name) {
            return false;
        }
        let source = &volume["spec"]["csi"];
        let attachment = attachment_name(source["driver"].str(), source["volumeHandle"].str(), node);
        let found = self.client.get(&ATTACHMENTS, "", &attachment).await;
        found.is_ok_and(|found| !found.is_deleting() && found["status"]["attached"].bool())
    }
}
