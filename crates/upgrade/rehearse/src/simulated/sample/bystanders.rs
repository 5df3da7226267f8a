//! The Deployments that a simulation of lost nodes, or of one other workload, can do without.

use super::room::Room;
use super::waves::Waves;
use super::{Sample, class, deployments};
use object::Value;
use report::ObjectRef;
use scenario::InitialState;
use std::collections::BTreeMap;

/// The unconstrained Deployments of a large copy.
#[derive(Default)]
pub struct Bystanders(BTreeMap<ObjectRef, Bystander>);

struct Bystander {
    class: usize,
    objects: Vec<Value>,
}

impl Bystanders {
    pub fn of(copy: &InitialState) -> Self {
        let whole = &copy.view();
        if !Sample::suits(whole) {
            return Self::default();
        }

        let room = Room::of(copy, whole, &Waves::of_single_nodes(whole));
        let mut classes = BTreeMap::new();
        let mut bystanders = BTreeMap::new();

        for deployment in deployments::unconstrained(copy, whole, &room) {
            let next = classes.len();
            let class = *classes.entry(class::of(whole, &deployment)).or_insert(next);
            let objects = deployment.objects(whole).into_iter().cloned().collect();
            bystanders.insert(ObjectRef::of(deployment.object), Bystander { class, objects });
        }
        Self(bystanders)
    }

    /// Returns a number that a bystander shares with those whose objects differ from its own only in names and numbers.
    pub fn class_of(&self, workload: &ObjectRef) -> Option<usize> {
        self.0.get(workload).map(|bystander| bystander.class)
    }

    /// Returns the copy with only those bystanders that are involved.
    pub fn leave_out(&self, copy: &InitialState, is_involved: impl Fn(&ObjectRef) -> bool) -> InitialState {
        let others = self.0.iter().filter(|(deployment, _)| !is_involved(deployment));
        deployments::without(copy, others.flat_map(|(_, bystander)| &bystander.objects))
    }
}
