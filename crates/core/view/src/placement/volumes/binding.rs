//! Which nodes can reach a pod's PVs, or can get a PV for each PVC that waits for a node (`volumebinding`).

use super::in_tree;
use crate::placement::lookup::ObjectLookup;
use crate::placement::node::NodeInfo;
use crate::placement::profile::{Behavior, Profile};
use crate::placement::rejection::{BindFailure, Rejection};
use crate::placement::{matches_selector, matches_term};
use crate::volumes::{SELECTED_NODE, capacity_of, is_bound_to, mode_of, request_of};
use object::{ObjectExt, OrderBy, Quantity, Selector, Value};

/// The provisioner of a StorageClass whose PVs are created manually.
const NO_PROVISIONER: &str = "kubernetes.io/no-provisioner";

/// What to write before the pod can be bound.
#[derive(Clone, Debug)]
pub enum VolumeBinding {
    /// This PVC is to be provisioned for the node.
    Provision(Value),
    /// This PVC is to be bound to this volume.
    Claim(Value, Value),
}

/// The PV of a bound PVC.
pub struct BoundVolume {
    pub claim_name: String,
    pub volume: Value,
    /// Its form after CSI migration.
    migrated: Option<Value>,
}

/// A PVC that waits for a node.
struct OpenClaim {
    claim: Value,
    class: Value,
    /// The PVs that satisfy it, wherever they are.
    volumes: Vec<Value>,
    /// The nodes on which its driver has enough space; `None` if the scheduler does not check that.
    spacious: Option<Vec<Selector>>,
}

pub(super) struct Binder<'a> {
    lookup: ObjectLookup<'a>,
    profile: &'a Profile,
    bound: Vec<BoundVolume>,
    open: Vec<OpenClaim>,
    /// The indexes of `open` in the order in which they get a PV: those with a selected node, then the smallest.
    order: Vec<usize>,
}

impl<'a> Binder<'a> {
    pub(super) fn new(lookup: ObjectLookup<'a>, profile: &'a Profile) -> Self {
        Self { lookup, profile, bound: Vec::new(), open: Vec::new(), order: Vec::new() }
    }

    pub(super) fn add_bound(&mut self, claim_name: String, volume: Value) {
        let migrated = in_tree::with_csi_topology(&volume);
        self.bound.push(BoundVolume { claim_name, volume, migrated });
    }

    pub(super) fn add_open(&mut self, claim: Value, class: Value) {
        let mut volumes = self.lookup.available_volumes(class.name());
        volumes.retain(|volume| self.satisfies(volume, &claim));

        // A PV that is reserved for the PVC is the only choice.
        let reserved = volumes.iter().find(|volume| is_bound_to(volume, &claim)).cloned();
        if let Some(reserved) = reserved
            && volumes.len() > 1
            && self.profile.has(Behavior::VolumeBinding)
        {
            volumes = vec![reserved];
        }

        let spacious = self.lookup.capacities(&class).map(|capacities| {
            capacities.into_iter().filter_map(|capacity| nodes_with_space(capacity, &claim)).collect()
        });
        self.order.push(self.open.len());
        self.open.push(OpenClaim { claim, class, volumes, spacious });

        let open = &self.open;
        self.order.order_by_key(|at| {
            let claim = &open[*at].claim;
            (claim.annotation(SELECTED_NODE).is_none(), request_of(claim).value())
        });
    }

    /// Returns whether an available PV of its class satisfies a PVC (`FindMatchingVolume`).
    fn satisfies(&self, volume: &Value, claim: &Value) -> bool {
        if capacity_of(volume).value() < request_of(claim).value() {
            return false;
        }

        let wanted = &claim["spec"];
        let holder = &volume["spec"]["claimRef"];
        let modes = volume["spec"]["accessModes"].items();
        let has_modes = wanted["accessModes"].items().iter().all(|mode| modes.contains(mode));
        let names_claim = holder["name"] == claim.name() && holder["namespace"] == claim.namespace();
        let former = has_modes && (holder.is_null() || names_claim);

        let is_selected = wanted["selector"].is_null()
            || Selector::from_label_selector(&wanted["selector"]).is_ok_and(|it| it.matches(volume.labels()));
        let right = mode_of(volume) == mode_of(claim)
            && volume["spec"]["volumeAttributesClassName"].str() == wanted["volumeAttributesClassName"].str()
            && (is_bound_to(volume, claim) || (holder.is_null() && has_modes && is_selected));
        self.profile.correct(Behavior::VolumeBinding, former, right)
    }

    /// Returns the first bound PV that a node cannot reach.
    pub(super) fn out_of_reach(&self, node: &NodeInfo) -> Option<&BoundVolume> {
        self.bound.iter().find(|BoundVolume { volume, migrated, .. }| {
            let is_migrated = |_: &&Value| in_tree::is_migrated_on(volume, self.lookup.csi_node(node.name()));
            let reaches = self.reaches(volume, node);
            !migrated.as_ref().filter(is_migrated).map_or(reaches, |migrated| {
                self.profile.correct(Behavior::VolumeBinding, reaches, self.reaches(migrated, node))
            })
        })
    }

    pub(super) fn check(&self, node: &NodeInfo) -> Result<(), Rejection> {
        let reaches_bound = self.out_of_reach(node).is_none();

        match self.choose_volumes(node) {
            Ok(_) if reaches_bound => Ok(()),
            Err(failure) if reaches_bound => Err(Rejection::Binding(failure)),
            Err(failure) if self.profile.has(Behavior::VolumeBinding) => {
                Err(Rejection::VolumeAffinity(Some(failure)))
            }
            _ => Err(Rejection::VolumeAffinity(None)),
        }
    }

    pub(super) fn bindings(&self, node: &NodeInfo) -> Vec<VolumeBinding> {
        let chosen = self.choose_volumes(node).expect("the node is feasible");
        let binding = |(open, volume): (&OpenClaim, Option<&Value>)| match volume {
            Some(volume) => VolumeBinding::Claim(open.claim.clone(), volume.clone()),
            None => VolumeBinding::Provision(open.claim.clone()),
        };
        self.open.iter().zip(chosen).map(binding).collect()
    }

    /// Returns the PV for each open PVC on a node, or `None` for one that is provisioned there.
    fn choose_volumes(&self, node: &NodeInfo) -> Result<Vec<Option<&Value>>, BindFailure> {
        let mut chosen: Vec<Option<&Value>> = vec![None; self.open.len()];
        for &at in &self.order {
            let open = &self.open[at];
            let selected = open.claim.annotation(SELECTED_NODE);
            if selected.is_some_and(|name| name != node.name()) && self.profile.has(Behavior::VolumeBinding) {
                return Err(BindFailure::NoVolume);
            }

            // A PVC with a selected node is already being provisioned.
            let is_free = |volume: &&Value| {
                selected.is_none() && !chosen.iter().flatten().any(|taken| taken.same(volume))
            };
            let reachable = open.volumes.iter().filter(|volume| self.reaches(volume, node));
            let former = reachable.clone().min_by_key(|volume| capacity_of(volume).value());
            let right = reachable.filter(is_free).min_by_key(|volume| capacity_of(volume).value());

            chosen[at] = self.profile.correct(Behavior::VolumeBinding, former, right);
            if chosen[at].is_none() {
                self.check_provisioning(open, node)?;
            }
        }
        Ok(chosen)
    }

    fn check_provisioning(&self, open: &OpenClaim, node: &NodeInfo) -> Result<(), BindFailure> {
        if open.class["provisioner"] == NO_PROVISIONER {
            return Err(BindFailure::NoVolume);
        }
        if !is_in_allowed_topology(&open.class, &node.node) && self.profile.has(Behavior::VolumeBinding) {
            return Err(BindFailure::NoVolume);
        }

        let has_space =
            |spacious: &Vec<Selector>| spacious.iter().any(|nodes| nodes.matches(node.node.labels()));
        if !open.spacious.as_ref().is_none_or(has_space) && self.profile.has(Behavior::VolumeBinding) {
            return Err(BindFailure::NoSpace);
        }
        Ok(())
    }

    fn reaches(&self, volume: &Value, node: &NodeInfo) -> bool {
        let required = volume.at(&["spec", "nodeAffinity", "required"]);
        if required.is_null() || matches_selector(required, &node.node) {
            return true;
        }

        // Upstream compares only the node's labels, so it ignores `matchFields` (`CheckNodeAffinity`).
        let matches_labels = |term: &Value| {
            let labels_only = term.clone().with(&["matchFields"], Value::list());
            term["matchExpressions"].is_empty() || matches_term(&labels_only, &node.node)
        };
        let terms = required["nodeSelectorTerms"].items().iter();
        terms.filter(|term| !term["matchFields"].is_empty()).any(matches_labels)
            && self.profile.has(Behavior::VolumeBinding)
    }
}

/// Returns the nodes of a CSIStorageCapacity, if it is large enough for a PVC.
fn nodes_with_space(capacity: &Value, claim: &Value) -> Option<Selector> {
    let limit =
        [&capacity["maximumVolumeSize"], &capacity["capacity"]].into_iter().find(|it| !it.is_null())?;
    let is_enough = Quantity::of(limit).ok()?.value() >= request_of(claim).value();
    let nodes = &capacity["nodeTopology"];
    Selector::from_label_selector(nodes).ok().filter(|_| is_enough && !nodes.is_null())
}

fn is_in_allowed_topology(class: &Value, node: &Value) -> bool {
    let holds = |rule: &Value| {
        let found = node.label(rule["key"].str());
        found.is_some_and(|found| rule["values"].items().iter().any(|value| *value == found))
    };
    let matches = |term: &Value| {
        let rules = term["matchLabelExpressions"].items();
        !rules.is_empty() && rules.iter().all(holds)
    };

    let terms = class["allowedTopologies"].items();
    terms.is_empty() || terms.iter().any(matches)
}
