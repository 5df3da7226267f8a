//! Volumes that pods cannot share: ReadWriteOncePod PVCs, and inline disks on one node (`volumerestrictions`).

use crate::placement::cache::SchedulerCache;
use crate::placement::node::NodeInfo;
use crate::placement::profile::{Behavior, Profile};
use crate::placement::rejection::Rejection;
use object::{ObjectExt, Value};
use std::cell::Cell;

/// The sources of inline disks, with the fields that identify a disk.
const DISKS: [(&str, &[&str]); 4] = [
    ("awsElasticBlockStore", &["volumeID"]),
    ("gcePersistentDisk", &["pdName"]),
    ("iscsi", &["iqn"]),
    ("rbd", &["pool", "image"]),
];

pub(in crate::placement) struct Restrictions<'a> {
    /// The pod's volumes that are inline disks.
    disks: Vec<&'a Value>,
    /// The pod's ReadWriteOncePod PVCs.
    exclusive: Vec<Value>,
    /// How often other pods use them.
    uses: Cell<i64>,
}

impl<'a> Restrictions<'a> {
    pub(super) fn new(pod: &'a Value, claims: &[Value], cache: &SchedulerCache) -> Self {
        let is_disk = |volume: &&Value| DISKS.iter().any(|(source, _)| !volume[*source].is_null());
        let disks = pod["spec"]["volumes"].items().iter().filter(is_disk).collect();

        let is_exclusive = |claim: &&Value| {
            claim["spec"]["accessModes"].items().iter().any(|mode| *mode == "ReadWriteOncePod")
        };
        let exclusive: Vec<Value> = claims.iter().filter(is_exclusive).cloned().collect();
        let uses = exclusive.iter().map(|claim| cache.uses_of_claim(claim) as i64).sum();
        Self { disks, exclusive, uses: Cell::new(uses) }
    }

    /// Changes the count as if `other` were added to a node, or removed if `times` is negative.
    pub(in crate::placement) fn suppose(&self, other: &Value, times: i64) {
        for claim in self.exclusive.iter().filter(|claim| claim.namespace() == other.namespace()) {
            let volumes = other["spec"]["volumes"].items().iter();
            let uses = volumes.filter(|volume| volume["persistentVolumeClaim"]["claimName"] == claim.name());
            self.uses.set(self.uses.get() + times * uses.count() as i64);
        }
    }

    pub(super) fn check(&self, node: &NodeInfo, profile: &Profile) -> Result<(), Rejection> {
        let is_taken = |disk: &&Value| {
            node.pods
                .iter()
                .any(|other| other.pod()["spec"]["volumes"].items().iter().any(|used| conflict(disk, used)))
        };
        if self.disks.iter().any(is_taken) && profile.has(Behavior::VolumeRestrictions) {
            return Err(Rejection::DiskInUse);
        }
        if self.uses.get() > 0 && profile.has(Behavior::VolumeRestrictions) {
            return Err(Rejection::ClaimInUse);
        }
        Ok(())
    }
}

/// Returns whether two volumes are the same disk, and one node cannot mount it twice.
fn conflict(one: &Value, other: &Value) -> bool {
    DISKS.iter().any(|&(source, ids)| {
        let one = &one[source];
        let other = &other[source];
        let is_same_cluster = source != "rbd"
            || one["monitors"].items().iter().any(|it| other["monitors"].items().contains(it));
        let is_same = !one.is_null() && !other.is_null() && ids.iter().all(|id| one[*id] == other[*id]);

        // An EBS volume cannot even be shared for reading.
        let may_share =
            one["readOnly"].bool() && other["readOnly"].bool() && source != "awsElasticBlockStore";
        is_same && is_same_cluster && !may_share
    })
}
