//! Volume binding: which nodes can reach a pod's volumes, and what must be bound before it starts
//! (`volumebinding`).

use super::filter::Rejection;
use super::node::NodeInfo;
use crate::indexes::Grouping;
use crate::machinery::Lister;
use object::{ObjectExt, Quantity, Value};
use view::placement::matches_selector;

/// The annotation with which the scheduler tells a provisioner the selected node.
pub(super) const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The provisioner of a StorageClass whose PVs are created manually.
const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";

/// The PVCs of one pod as the scheduler's caches show them.
#[derive(Default)]
pub(super) struct VolumeView {
    /// A problem that makes the pod unschedulable on every node.
    problem: Option<String>,
    /// Volumes of bound PVCs.
    bound: Vec<Value>,
    /// PVCs that wait for a node, each with its matching PVs.
    open: Vec<(Value, Vec<Value>, bool)>,
}

/// What to write before the pod can be bound.
#[derive(Clone, Debug)]
pub(super) enum VolumeBinding {
    /// This PVC is to be provisioned for the node.
    Provision(Value),
    /// This PVC is to be bound to this volume.
    Claim(Value, Value),
}

/// Returns the names of the PVCs that a pod's volumes use.
pub fn claim_names(pod: &Value) -> Vec<String> {
    let volumes = pod["spec"]["volumes"].items().iter();
    volumes
        .filter_map(|volume| {
            let claim = volume["persistentVolumeClaim"]["claimName"].as_str().map(str::to_owned);
            let ephemeral = || {
                (!volume["ephemeral"].is_null()).then(|| format!("{}-{}", pod.name(), volume["name"].str()))
            };
            claim.or_else(ephemeral)
        })
        .collect()
}

impl VolumeView {
    pub(super) fn new(pod: &Value, claims: &Lister, volumes: &Lister, classes: &Lister) -> Self {
        let mut view = Self::default();
        for name in claim_names(pod) {
            let Some(claim) = claims.get(pod.namespace(), &name) else {
                view.problem = Some(format!("persistentvolumeclaim {name:?} not found"));
                return view;
            };
            if claim.is_deleting() {
                view.problem = Some(format!("persistentvolumeclaim {name:?} is being deleted"));
                return view;
            }
            let volume = claim["spec"]["volumeName"].str();
            if !volume.is_empty() {
                // A volume that is not in the cache yet is found the next time.
                match volumes.get("", volume) {
                    Some(volume) => view.bound.push(volume),
                    None => {
                        view.problem = Some("pod has unbound immediate PersistentVolumeClaims".to_owned());
                    }
                }
                continue;
            }
            let class = classes.get("", claim["spec"]["storageClassName"].str());
            let waits = class.as_ref().is_some_and(|c| c["volumeBindingMode"] == "WaitForFirstConsumer");
            if !waits {
                view.problem = Some("pod has unbound immediate PersistentVolumeClaims".to_owned());
                return view;
            }
            let available = volumes.grouped::<AvailableByClass>(claim["spec"]["storageClassName"].str());
            let fits = available.values().filter(|volume| satisfies(volume, &claim)).cloned().collect();
            let can_provision = class.is_some_and(|c| c["provisioner"] != NO_PROVISIONER);
            view.open.push((claim, fits, can_provision));
        }
        view
    }

    /// Returns the problem that makes the pod unschedulable on every node, if any.
    pub(super) fn problem(&self) -> Option<&str> {
        self.problem.as_deref()
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        if !self.bound.iter().all(|volume| reaches(volume, node)) {
            return Err(Rejection::ForGood("node(s) didn't match PersistentVolume's node affinity"));
        }
        let has_place = |(_, fits, can_provision): &(Value, Vec<Value>, bool)| {
            *can_provision || fits.iter().any(|volume| reaches(volume, node))
        };
        if !self.open.iter().all(has_place) {
            return Err(Rejection::ForGood("node(s) didn't find available persistent volumes to bind"));
        }
        Ok(())
    }

    /// Returns what must be written for the pod to start on a node.
    pub(super) fn bindings(&self, node: &NodeInfo) -> Vec<VolumeBinding> {
        let choose = |(claim, fits, _): &(Value, Vec<Value>, bool)| {
            let volume =
                fits.iter().filter(|volume| reaches(volume, node)).min_by_key(|volume| capacity(volume));
            match volume {
                Some(volume) => VolumeBinding::Claim(claim.clone(), volume.clone()),
                None => VolumeBinding::Provision(claim.clone()),
            }
        };
        self.open.iter().map(choose).collect()
    }
}

fn capacity(volume: &Value) -> i64 {
    Quantity::of(&volume["spec"]["capacity"]["storage"]).unwrap_or_default().value()
}

/// The volumes that can be bound, by StorageClass.
struct AvailableByClass;

impl Grouping for AvailableByClass {
    fn group_of(volume: &Value) -> Option<impl AsRef<str>> {
        let is_available = !volume.is_deleting() && matches!(volume.phase(), "" | "Available");
        is_available.then(|| volume["spec"]["storageClassName"].str())
    }
}

/// Returns whether an available volume of its class satisfies a PVC.
fn satisfies(volume: &Value, claim: &Value) -> bool {
    let requested =
        Quantity::of(&claim["spec"]["resources"]["requests"]["storage"]).unwrap_or_default().value();
    let modes = volume["spec"]["accessModes"].items();
    let holder = &volume["spec"]["claimRef"];
    let is_free =
        holder.is_null() || (holder["name"] == claim.name() && holder["namespace"] == claim.namespace());
    is_free
        && capacity(volume) >= requested
        && claim["spec"]["accessModes"].items().iter().all(|mode| modes.contains(mode))
}

fn reaches(volume: &Value, node: &NodeInfo) -> bool {
    let required = volume.at(&["spec", "nodeAffinity", "required"]);
    required.is_null() || matches_selector(required, &node.node)
}
