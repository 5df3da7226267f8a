//! Incremental counts of pods by controller.

use crate::property::pods::{is_live, is_ready};
use crate::property::rule::{AffectedSubjects, Change};
use crate::property::subject::Subject;
use object::{Text, Value};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) live: i64,
    /// The live pods that are Ready.
    pub(crate) ready: i64,
}

/// The number of live pods of each controller, by its uid.
#[derive(Debug, Default)]
pub(crate) struct PodCounts {
    count_deleting: bool,
    owners: BTreeMap<Text, Count>,
}

impl PodCounts {
    pub(crate) fn new(count_deleting: bool) -> Self {
        Self { count_deleting, owners: BTreeMap::new() }
    }

    pub(crate) fn forget(&mut self) {
        self.owners.clear();
    }

    pub(crate) fn of(&self, uid: &str) -> Count {
        self.owners.get(uid).copied().unwrap_or_default()
    }

    /// Records a pod change, and marks the controllers whose count changed.
    pub(crate) fn observe(&mut self, change: &Change<'_>, touched: &mut AffectedSubjects) {
        let before = change.previous.and_then(|pod| self.contribution(pod));
        let after = change.present().and_then(|pod| self.contribution(pod));
        if before == after {
            return;
        }
        for (contribution, sign) in [(before, -1), (after, 1)] {
            let Some((owner, ready)) = contribution else { continue };
            let count = self.owners.entry(owner.uid.clone()).or_default();
            count.live += sign;
            count.ready += if ready { sign } else { 0 };
            if *count == Count::default() {
                self.owners.remove(&owner.uid);
            }
            touched.add(owner);
        }
    }

    /// Returns the controller of a live pod, and whether the pod is Ready.
    fn contribution(&self, pod: &Value) -> Option<(Subject, bool)> {
        if !is_live(pod, self.count_deleting) {
            return None;
        }
        Subject::controller_of(pod).map(|owner| (owner, is_ready(pod)))
    }
}
