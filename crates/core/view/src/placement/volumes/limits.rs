//! How many volumes each CSI driver can attach to a node (`nodevolumelimits`).

use super::{claim_names, in_tree};
use crate::placement::lookup::ObjectLookup;
use crate::placement::node::NodeInfo;
use crate::placement::profile::{Behavior, Profile};
use crate::placement::rejection::Rejection;
use crate::volumes::class_of;
use object::{ObjectExt, Value};
use schema::KubernetesVersion;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

/// The IDs of volumes, by driver.
type Volumes = BTreeMap<String, BTreeSet<String>>;

pub(in crate::placement) struct VolumeLimits<'a> {
    lookup: ObjectLookup<'a>,
    profile: &'a Profile,
    wanted: Volumes,
    /// The drivers among them that keep pods from nodes on which they are not installed (KEP-5030).
    pub(in crate::placement) required_drivers: Vec<String>,
    /// Whether a node was rejected only for volumes that no pod there uses any more.
    pub(in crate::placement) awaits_detach: Cell<bool>,
}

/// Returns whether a volume of a pod may count against a limit. Inline CSI volumes never do.
pub(in crate::placement) fn may_be_attached(volume: &Value) -> bool {
    volume.entries().any(|(source, _)| {
        matches!(source.as_str(), "persistentVolumeClaim" | "ephemeral")
            || in_tree::PLUGINS.iter().any(|plugin| plugin.source == source.as_str())
    })
}

impl<'a> VolumeLimits<'a> {
    pub(super) fn new(pod: &Value, claims: &[Value], lookup: ObjectLookup<'a>, profile: &'a Profile) -> Self {
        let mut wanted = Volumes::new();
        add_volumes(&mut wanted, pod, claims, lookup);

        let is_required = |name: &&String| {
            profile.version >= KubernetesVersion::V1_37
                && lookup.driver(name).is_some_and(|it| it["spec"]["preventPodSchedulingIfMissing"].bool())
        };
        let required_drivers = wanted.keys().filter(is_required).cloned().collect();
        Self { lookup, profile, wanted, required_drivers, awaits_detach: Cell::new(false) }
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        if self.wanted.is_empty() {
            return Ok(());
        }

        let csi_node = self.lookup.csi_node(node.name());
        let drivers = csi_node.map_or(&[][..], |csi_node| csi_node["spec"]["drivers"].items());
        let is_missing = |name: &String| !drivers.iter().any(|driver| driver["name"] == name.as_str());
        if let Some(at) = self.required_drivers.iter().position(is_missing)
            && self.profile.has(Behavior::NodeVolumeLimits)
        {
            return Err(Rejection::Driver(at));
        }

        for driver in drivers {
            let Some(limit) = driver["allocatable"]["count"].as_i64() else { continue };
            let Some(is_temporary) = self.excess(node, driver["name"].str(), limit as usize) else {
                continue;
            };
            if self.profile.has(Behavior::NodeVolumeLimits) {
                self.awaits_detach.set(self.awaits_detach.get() || is_temporary);
                return Err(Rejection::VolumeCount);
            }
        }
        Ok(())
    }

    /// Returns `None` if the pod's volumes of a driver fit on a node, or else whether they will after pending detaches.
    fn excess(&self, node: &NodeInfo, driver: &str, limit: usize) -> Option<bool> {
        let wanted = self.wanted.get(driver)?;

        // They count since kubernetes#127757.
        let counts_attachments = self.profile.version >= KubernetesVersion::V1_32;
        let attachments = || {
            let all = self.lookup.attachments(node.name());
            all.filter(|attachment| counts_attachments && attachment["spec"]["attacher"] == driver)
        };

        // Most nodes are so far from the limit that it does not matter which volumes are the same.
        if wanted.len() + node.volumes + attachments().count() <= limit {
            return None;
        }

        let used = self.volumes_on(node).remove(driver).unwrap_or_default();
        let new = wanted.difference(&used).count();
        let detaching = attachments().filter(|attachment| {
            let volume = self.lookup.volume(attachment["spec"]["source"]["persistentVolumeName"].str());
            volume.is_some_and(|volume| {
                volume["spec"]["csi"]["volumeHandle"].as_str().is_some_and(|id| !used.contains(id))
            })
        });

        let lasting = used.len() + new;
        (new > 0 && lasting + detaching.count() > limit).then_some(lasting <= limit)
    }

    fn volumes_on(&self, node: &NodeInfo) -> Volumes {
        let mut volumes = Volumes::new();
        for pod in node.pods.iter().filter(|info| info.volumes > 0).map(|info| info.pod()) {
            let names = claim_names(&pod);
            let claims: Vec<Value> =
                names.iter().filter_map(|name| self.lookup.claim(pod.namespace(), name)).collect();
            add_volumes(&mut volumes, &pod, &claims, self.lookup);
        }
        volumes
    }
}

/// Adds the inline disks of a pod and the volumes of its PVCs.
fn add_volumes(volumes: &mut Volumes, pod: &Value, claims: &[Value], lookup: ObjectLookup<'_>) {
    let inline = pod["spec"]["volumes"].items().iter().filter_map(in_tree::disk);
    let inline = inline.map(|(driver, id)| (driver.to_owned(), id.to_owned()));

    for (driver, id) in inline.chain(claims.iter().filter_map(|claim| volume_of(claim, lookup))) {
        volumes.entry(driver).or_default().insert(id);
    }
}

/// Returns the driver and the ID of a PVC's volume. A PVC without a PV counts as a new volume of its StorageClass.
fn volume_of(claim: &Value, lookup: ObjectLookup<'_>) -> Option<(String, String)> {
    let Some(volume) = lookup.volume(claim["spec"]["volumeName"].str()) else {
        let class = lookup.class(class_of(claim))?;
        let provisioner = class["provisioner"].str();
        let plugin = in_tree::PLUGINS.iter().find(|plugin| plugin.name == provisioner);
        let driver = plugin.map_or(provisioner, |plugin| plugin.driver);
        return Some((driver.to_owned(), format!("unbound {}", claim.full_name())));
    };

    let csi = &volume["spec"]["csi"];
    let (driver, id) = match csi["driver"].as_str() {
        Some(driver) => (driver, csi["volumeHandle"].str()),
        None => in_tree::disk(&volume["spec"])?,
    };
    Some((driver.to_owned(), id.to_owned()))
}
