//! The Deployments that a simulation of one lost node, or of one other workload, can do without.

use super::room::Room;
use super::waves::Waves;
use super::{Sample, deployments};
use object::Value;
use report::ObjectRef;
use scenario::InitialState;
use std::collections::BTreeMap;

/// The unconstrained Deployments of a large copy, each with its objects.
#[derive(Default)]
pub struct Bystanders(BTreeMap<ObjectRef, Vec<Value>>);

impl Bystanders {
    pub fn of(copy: &InitialState) -> Self {
        let whole = &copy.view();
        if !Sample::suits(whole) {
            return Self::default();
        }

        let room = Room::of(copy, whole, &Waves::of_single_nodes(whole));
        let found = deployments::unconstrained(whole, &room);
        let with_objects = found
            .iter()
            .map(|it| (ObjectRef::of(it.object), it.objects(whole).into_iter().cloned().collect()));
        Self(with_objects.collect())
    }

    pub fn contains(&self, workload: &ObjectRef) -> bool {
        self.0.contains_key(workload)
    }

    /// Returns the copy with only those bystanders that are involved.
    pub fn leave_out(&self, copy: &InitialState, is_involved: impl Fn(&ObjectRef) -> bool) -> InitialState {
        let others = self.0.iter().filter(|(deployment, _)| !is_involved(deployment));
        deployments::without(copy, others.flat_map(|(_, objects)| objects))
    }
}
