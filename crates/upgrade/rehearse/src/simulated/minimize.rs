//! Which objects a component does not bear: the run in which it ended is made again with fewer of them, until none can go.

use crate::findings::{exit_reason, failures};
use crate::simulated::runner::{ClusterCopy, Runner};
use object::{ObjectExt, value};
use report::ObjectRef;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long is waited for the component to end again.
const LENGTH: Duration = Duration::from_secs(60);
/// So many objects are looked for; where more are needed together, these are some of them.
const CULPRITS_MAX: usize = 4;
/// Kinds without which there is no cluster.
const ALWAYS: [&str; 2] = ["Namespace", "Node"];

impl Runner<'_> {
    /// Gives the objects that a component needs to end by itself as it did; none if it does not do so soon.
    pub(crate) fn culprits(&self, copy: &ClusterCopy, failure: &scenario::Finding) -> Vec<ObjectRef> {
        let why = exit_reason(&failure.message);
        let objects = copy.state.objects().iter().filter(|object| !ALWAYS.contains(&object.kind()));
        let objects: Vec<ObjectRef> = objects.map(ObjectRef::of).collect();
        let fails = |needed: &[ObjectRef], others: &[ObjectRef]| {
            let kept: BTreeSet<&ObjectRef> = needed.iter().chain(others).collect();
            let state =
                copy.state.only(|of| ALWAYS.contains(&of.kind()) || kept.contains(&ObjectRef::of(of)));
            let run = self.run(&ClusterCopy { state, ..*copy }, &value!([]), &value!([]), LENGTH);
            run.is_ok_and(|run| failures(&run).any(|other| exit_reason(&other.message) == why))
        };
        let mut needed = Vec::new();
        // It fails with the first `enough` objects, and not with fewer: the last of them is needed.
        let mut enough = objects.len();
        while needed.len() < CULPRITS_MAX && !fails(&needed, &[]) {
            if !fails(&needed, &objects[..enough]) {
                break;
            }
            let mut too_few = 0;
            while enough - too_few > 1 {
                let half = too_few.midpoint(enough);
                if fails(&needed, &objects[..half]) { enough = half } else { too_few = half }
            }
            enough -= 1;
            needed.push(objects[enough].clone());
        }
        needed
    }
}
