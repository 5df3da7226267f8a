//! The four filters for a pod's volumes, and what must be bound before the pod starts.

mod binding;
mod in_tree;
mod limits;
mod restrictions;
mod zone;

use super::cache::SchedulerCache;
use super::lookup::{CLASSES, ObjectLookup};
use super::node::NodeInfo;
use super::profile::{Behavior, Profile};
use super::rejection::Rejection;
use crate::volumes::{BIND_COMPLETED, DEFAULT_CLASS, class_of, names_no_class};
use binding::Binder;
use limits::VolumeLimits;
use object::{ObjectExt, Value, value};
use restrictions::Restrictions;
use zone::Zones;

pub use binding::{BoundVolume, VolumeBinding};
pub(super) use limits::may_be_attached;

const UNBOUND: &str = "pod has unbound immediate PersistentVolumeClaims";

/// The volumes of one pod as the scheduler's caches show them.
pub struct VolumeView<'a> {
    pub(super) restrictions: Restrictions<'a>,
    pub(super) limits: VolumeLimits<'a>,
    binder: Binder<'a>,
    zones: Zones,
    profile: &'a Profile,
}

/// Returns the names of the PVCs that a pod's volumes use.
pub fn claim_names(pod: &Value) -> Vec<String> {
    pod["spec"]["volumes"].items().iter().filter_map(|volume| claim_name(pod, volume)).collect()
}

fn claim_name(pod: &Value, volume: &Value) -> Option<String> {
    let claim = volume["persistentVolumeClaim"]["claimName"].as_str().map(str::to_owned);
    claim.or_else(|| {
        (!volume["ephemeral"].is_null()).then(|| format!("{}-{}", pod.name(), volume["name"].str()))
    })
}

impl<'a> VolumeView<'a> {
    /// Looks up a pod's volumes, or returns the problem that makes it unschedulable on every node.
    pub fn new(pod: &'a Value, lookup: ObjectLookup<'a>, cache: &'a SchedulerCache) -> Result<Self, String> {
        let profile = &cache.profile;
        let mut binder = Binder::new(lookup, profile);
        let mut zones = Zones::default();
        let mut claims = Vec::new();
        let mut lacks_volume = false;

        for volume in pod["spec"]["volumes"].items() {
            let Some(name) = claim_name(pod, volume) else { continue };
            let is_ephemeral = !volume["ephemeral"].is_null();
            let is_imagined = is_ephemeral && lookup.is_for_new_pod;
            let claim = if is_imagined {
                claim_from_template(pod, &name, volume, lookup)
            } else {
                usable_claim(pod, &name, is_ephemeral, lookup, profile)?
            };
            claims.push(claim.clone());

            let volume_name = claim["spec"]["volumeName"].str();
            if volume_name.is_empty() {
                let stated = claim["spec"]["storageClassName"].str();
                let class = lookup.class(profile.correct(Behavior::VolumeBinding, stated, class_of(&claim)));
                match class.filter(|class| class["volumeBindingMode"] == "WaitForFirstConsumer") {
                    Some(class) => binder.add_open(claim, class),
                    None if is_imagined => {}
                    None => return Err(UNBOUND.to_owned()),
                }
                continue;
            }

            // A volume that is not in the cache yet is found the next time.
            let Some(bound) = lookup.volume(volume_name) else {
                lacks_volume = true;
                continue;
            };

            // A user has named the PV, and the PV controller has not agreed yet.
            let is_pending = claim.annotation(BIND_COMPLETED).is_none() && claim.phase() != "Bound";
            if is_pending && !is_imagined && profile.has(Behavior::VolumeBinding) {
                return Err(UNBOUND.to_owned());
            }

            if !is_ephemeral {
                zones.add(&bound);
            }
            binder.add_bound(name, bound);
        }

        if lacks_volume {
            return Err(UNBOUND.to_owned());
        }
        let restrictions = Restrictions::new(pod, &claims, cache);
        let limits = VolumeLimits::new(pod, &claims, lookup, profile);
        Ok(Self { restrictions, limits, binder, zones, profile })
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        self.restrictions.check(node, self.profile)?;
        self.limits.check(node)?;
        self.binder.check(node)?;
        self.zones.check(node, self.profile)
    }

    pub(super) fn out_of_reach(&self, node: &NodeInfo) -> Option<&BoundVolume> {
        self.binder.out_of_reach(node)
    }

    /// Returns whether a node was rejected only for volumes that no pod there uses any more.
    pub fn awaits_detach(&self) -> bool {
        self.limits.awaits_detach.get()
    }

    /// Returns what must be written for the pod to start on a feasible node.
    pub fn bindings(&self, node: &NodeInfo) -> Vec<VolumeBinding> {
        self.binder.bindings(node)
    }
}

/// Returns a PVC of a pod, or why the pod cannot use it (`podHasPVCs`).
fn usable_claim(
    pod: &Value,
    name: &str,
    is_ephemeral: bool,
    lookup: ObjectLookup<'_>,
    profile: &Profile,
) -> Result<Value, String> {
    let namespace = pod.namespace();
    let claim =
        lookup.claim(namespace, name).ok_or_else(|| format!("persistentvolumeclaim {name:?} not found"))?;

    if claim.phase() == "Lost" && profile.has(Behavior::VolumeBinding) {
        let volume = claim["spec"]["volumeName"].str();
        return Err(format!(
            "persistentvolumeclaim {name:?} bound to non-existent persistentvolume {volume:?}"
        ));
    }
    if claim.is_deleting() {
        return Err(format!("persistentvolumeclaim {name:?} is being deleted"));
    }

    let is_foreign = is_ephemeral && claim.controller_of().is_none_or(|owner| owner.uid != pod.uid());
    if is_foreign && profile.has(Behavior::VolumeBinding) {
        return Err(format!(
            "PVC {namespace}/{name} was not created for pod {} (pod is not owner)",
            pod.full_name()
        ));
    }
    Ok(claim)
}

/// Returns the PVC that a new pod would get for a generic ephemeral volume.
fn claim_from_template(pod: &Value, name: &str, volume: &Value, lookup: ObjectLookup<'_>) -> Value {
    let spec = &volume["ephemeral"]["volumeClaimTemplate"]["spec"];
    let claim = value!({"metadata": {"namespace": pod.namespace(), "name": name}, "spec": spec});

    let default = lookup.view.list(CLASSES).find(|class| class.annotation(DEFAULT_CLASS) == Some("true"));
    match default.filter(|_| names_no_class(&claim)) {
        Some(class) => claim.with(&["spec", "storageClassName"], class.name()),
        None => claim,
    }
}
