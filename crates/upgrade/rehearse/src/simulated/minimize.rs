//! Finds the objects that crash a component, by repeating the run with fewer and fewer objects.

use crate::findings::{exit_reason, failures};
use crate::simulated::runner::{ClusterCopy, Runner};
use object::{ObjectExt, value};
use report::ObjectRef;
use std::collections::BTreeSet;
use std::time::Duration;

/// How long each run waits for the crash.
const LENGTH: Duration = Duration::from_secs(60);
/// The search stops at this many objects, even if the crash needs more.
const CULPRITS_MAX: usize = 4;
/// The kinds that every run keeps.
const ALWAYS: [&str; 2] = ["Namespace", "Node"];

impl Runner<'_> {
    /// Returns the objects that are needed to reproduce a crash. Empty if it does not recur within
    /// [`LENGTH`].
    pub(crate) fn culprits(&self, copy: &ClusterCopy, failure: &scenario::Finding) -> Vec<ObjectRef> {
        let reason = exit_reason(failure);
        let objects = copy.state.objects().filter(|object| !ALWAYS.contains(&object.kind()));
        let objects: Vec<ObjectRef> = objects.map(ObjectRef::of).collect();
        let fails = |needed: &[ObjectRef], others: &[ObjectRef]| {
            let kept: BTreeSet<&ObjectRef> = needed.iter().chain(others).collect();
            let state =
                copy.state.only(|of| ALWAYS.contains(&of.kind()) || kept.contains(&ObjectRef::of(of)));
            let run = self.start(&ClusterCopy { state, ..*copy }).run(&value!([]), &value!([]), LENGTH);
            run.is_ok_and(|run| failures(&run).any(|other| exit_reason(other) == reason))
        };
        let mut needed = Vec::new();
        // If it crashes with the first `enough` objects and not with fewer, the last of them is needed.
        let mut enough = objects.len();
        while needed.len() < CULPRITS_MAX && !fails(&needed, &[]) {
            if !fails(&needed, &objects[..enough]) {
                break;
            }
            let mut too_few = 0;
            while enough - too_few > 1 {
                let middle = too_few.midpoint(enough);
                if fails(&needed, &objects[..middle]) { enough = middle } else { too_few = middle }
            }
            enough -= 1;
            needed.push(objects[enough].clone());
        }
        needed
    }
}
