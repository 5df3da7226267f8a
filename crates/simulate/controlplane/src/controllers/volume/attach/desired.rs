//! The desired state of attachments: the volumes that scheduled pods use
//! (`pkg/controller/volume/attachdetach/cache/desired_state_of_world.go`).

use object::{ObjectExt, Text, Value};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
struct DesiredVolume {
    spec: Value,
    /// The pods that use the volume on this node, by UID.
    pods: BTreeMap<Text, Value>,
    is_multi_attach_reported: bool,
}

/// A volume that should be attached to a node.
#[derive(Clone, Debug)]
pub(super) struct VolumeToAttach {
    pub(super) volume: Text,
    pub(super) spec: Value,
    pub(super) node: Text,
    /// Whether the Multi-Attach error has been reported.
    pub(super) is_multi_attach_reported: bool,
}

/// One pod's use of one volume.
#[derive(Clone, Debug)]
pub(super) struct VolumeUse {
    pub(super) pod: Value,
    pub(super) volume: Text,
    pub(super) node: Text,
}

#[derive(Default)]
pub(super) struct DesiredState {
    /// The managed nodes, with the desired volumes of each.
    nodes: BTreeMap<Text, BTreeMap<Text, DesiredVolume>>,
    /// The volumes and nodes that were added or removed since [`Self::take_changed`].
    changed: BTreeSet<(Text, Text)>,
}

impl DesiredState {
    pub(super) fn add_node(&mut self, node: &Text) {
        self.nodes.entry(node.clone()).or_default();
    }

    /// Removes a node, unless it still has desired volumes.
    pub(super) fn remove_node(&mut self, node: &Text) {
        if self.nodes.get(node).is_some_and(BTreeMap::is_empty) {
            self.nodes.remove(node);
        }
    }

    pub(super) fn has_node(&self, node: &str) -> bool {
        self.nodes.contains_key(node)
    }

    pub(super) fn add(&mut self, pod: &Value, volume: &Text, spec: &Value, node: &Text) {
        let Some(volumes) = self.nodes.get_mut(node) else { return };
        let fresh = || {
            self.changed.insert((volume.clone(), node.clone()));
            DesiredVolume { spec: spec.clone(), ..DesiredVolume::default() }
        };
        let wanted = volumes.entry(volume.clone()).or_insert_with(fresh);
        wanted.pods.entry(pod.uid().into()).or_insert_with(|| pod.clone());
    }

    pub(super) fn remove(&mut self, pod_uid: &str, volume: &Text, node: &Text) {
        let Some(volumes) = self.nodes.get_mut(node) else { return };
        if let Some(wanted) = volumes.get_mut(volume) {
            wanted.pods.remove(pod_uid);
            if wanted.pods.is_empty() {
                volumes.remove(volume);
                self.changed.insert((volume.clone(), node.clone()));
            }
        }
    }

    pub(super) fn wants(&self, volume: &Text, node: &Text) -> bool {
        self.nodes.get(node).is_some_and(|volumes| volumes.contains_key(volume))
    }

    /// Returns a volume on a node, if it is desired there.
    pub(super) fn get(&self, volume: &Text, node: &Text) -> Option<VolumeToAttach> {
        let wanted = self.nodes.get(node)?.get(volume)?;
        Some(VolumeToAttach {
            volume: volume.clone(),
            spec: wanted.spec.clone(),
            node: node.clone(),
            is_multi_attach_reported: wanted.is_multi_attach_reported,
        })
    }

    pub(super) fn take_changed(&mut self) -> BTreeSet<(Text, Text)> {
        std::mem::take(&mut self.changed)
    }

    /// Returns every pod's use of every volume.
    pub(super) fn uses(&self) -> Vec<VolumeUse> {
        let mut uses = Vec::new();
        for (node, volumes) in &self.nodes {
            for (volume, wanted) in volumes {
                let node = node.clone();
                let volume = volume.clone();
                uses.extend(wanted.pods.values().map(|pod| VolumeUse {
                    pod: pod.clone(),
                    volume: volume.clone(),
                    node: node.clone(),
                }));
            }
        }
        uses
    }

    /// Records that the Multi-Attach error has been reported.
    pub(super) fn mark_multi_attach_reported(&mut self, volume: &Text, node: &Text) {
        let wanted = self.nodes.get_mut(node).and_then(|volumes| volumes.get_mut(volume));
        if let Some(wanted) = wanted {
            wanted.is_multi_attach_reported = true;
        }
    }
}
