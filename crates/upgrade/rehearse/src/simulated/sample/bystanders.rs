//! The Deployments that a simulation of lost nodes, or of one other workload, can do without.
//!
//! Their pods do not move in such a simulation, so a reservation of their room leaves the other pods the same nodes to choose from.

use super::deployments::{self, Deployment};
use super::replacement::Replacements;
use super::room::{hard_constraints, reservation};
use super::{Sample, class};
use object::{ObjectExt, Value};
use report::ObjectRef;
use scenario::InitialState;
use std::collections::{BTreeMap, BTreeSet};
use view::View;
use view::placement::{Resources, accepts};

/// The unconstrained Deployments of a large copy that no rule of the user reads.
#[derive(Default)]
pub struct Bystanders<'a>(BTreeMap<ObjectRef, Bystander<'a>>);

struct Bystander<'a> {
    deployment: Deployment<'a>,
    objects: Vec<&'a Value>,
}

impl<'a> Bystanders<'a> {
    /// `whole` is the view of `copy`.
    pub fn of(copy: &InitialState, whole: &'a View, parameters: &rules::Parameters) -> Self {
        if !Sample::suits(whole) {
            return Self::default();
        }

        let mut bystanders = BTreeMap::new();
        for deployment in deployments::unconstrained(copy, whole) {
            let objects = deployment.objects(whole);
            if !objects.iter().any(|object| parameters.rules_could_read(whole, object)) {
                bystanders.insert(ObjectRef::of(deployment.object), Bystander { deployment, objects });
            }
        }
        Self(bystanders)
    }

    pub fn contains(&self, workload: &ObjectRef) -> bool {
        self.0.contains_key(workload)
    }

    /// Returns a class for each bystander whose new pods are admitted and can start. The controllers treat those of a class alike.
    pub fn classes(&self, copy: &InitialState, whole: &View) -> BTreeMap<&ObjectRef, String> {
        let mut classes = BTreeMap::new();
        if self.0.is_empty() {
            return classes;
        }

        let replacements = Replacements::of(copy, &[copy.version()]);
        for (name, Bystander { deployment, .. }) in &self.0 {
            if replacements.admitted(whole, deployment).is_some() {
                classes.insert(name, class::of(deployment));
            }
        }
        classes
    }

    /// Returns the copy with only those bystanders that are involved. The room of the others stays taken.
    pub fn leave_out(&self, copy: &InitialState, is_involved: impl Fn(&ObjectRef) -> bool) -> InitialState {
        let objects = self.objects(is_involved);
        reservation::reserve(deployments::without(copy, objects.iter().copied()), objects.iter().copied())
    }

    /// Returns the copy in which one workload gets up to `new_pods` more pods, without the nodes that it does not need for them.
    pub fn for_scaling(&self, copy: &InitialState, scaled: &ObjectRef, new_pods: usize) -> InitialState {
        let pod = self.0.get(scaled).map(|bystander| bystander.deployment.pods[0]);
        let Some(pod) = pod.filter(|pod| hard_constraints(&pod["spec"]).next().is_none()) else {
            return self.leave_out(copy, |name| name == scaled);
        };

        let objects = self.objects(|name| name == scaled);
        let smaller = deployments::without(copy, objects.iter().copied());

        let with_room = copy.stored().list("nodes", None).filter(|node| has_room(copy, node, pod));
        let mut needed: BTreeSet<&str> = with_room.take(new_pods).map(ObjectExt::name).collect();

        // One Ready pod of each DaemonSet stays, because it may serve a webhook.
        let mut daemon_sets = BTreeSet::new();
        for pod in smaller.stored().list("pods", None) {
            let daemon_set = pod.controller_of().filter(|owner| owner.kind == "DaemonSet");
            if daemon_set.is_none_or(|owner| pod.is_ready() && daemon_sets.insert(owner.uid)) {
                needed.insert(pod.node_name());
            }
        }

        let fewer_nodes = smaller.only(|object| node_of(object).is_none_or(|node| needed.contains(node)));
        reservation::reserve(
            fewer_nodes,
            objects.into_iter().filter(|object| needed.contains(object.node_name())),
        )
    }

    fn objects(&self, is_involved: impl Fn(&ObjectRef) -> bool) -> Vec<&'a Value> {
        let others = self.0.iter().filter(|(name, _)| !is_involved(name));
        others.flat_map(|(_, bystander)| &bystander.objects).copied().collect()
    }
}

fn has_room(copy: &InitialState, node: &Value, pod: &Value) -> bool {
    if !node.is_ready() || !accepts(node, pod) {
        return false;
    }

    let mut free = Resources::of(&node["status"]["allocatable"]);
    for other in copy.stored().on_node(node.name()).filter(|other| !other.is_finished()) {
        free.subtract(&reservation::occupied(other));
    }
    reservation::occupied(pod).0.iter().all(|(name, amount)| *amount <= free.get(name.as_str()).max(0))
}

/// Returns the node without which an object has no purpose.
fn node_of(object: &Value) -> Option<&str> {
    match object.kind() {
        "Node" | "CSINode" => Some(object.name()),
        "Lease" if object.namespace() == "kube-node-lease" => Some(object.name()),
        "Pod" => Some(object.node_name()),
        _ => None,
    }
}
