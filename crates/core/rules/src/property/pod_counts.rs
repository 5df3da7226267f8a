//! Incremental counts of pods by controller.

use crate::property::rule::{AffectedSubjects, Change};
use crate::property::subject::{Subject, controller_reference};
use crate::workload::is_live;
use object::{ObjectExt, Text, Value};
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
        for (contribution, sign) in [(before.zip(change.previous), -1), (after.zip(change.present()), 1)] {
            let Some(((_, ready), pod)) = contribution else { continue };
            let Some(owner) = Subject::controller_of(pod) else { continue };
            let count = self.owners.entry(owner.uid.clone()).or_default();
            count.live += sign;
            count.ready += if ready { sign } else { 0 };
            if *count == Count::default() {
                self.owners.remove(&owner.uid);
            }
            touched.add(owner);
        }
    }

    /// Returns the kind, name and UID of a live pod's controller, and whether the pod is Ready.
    fn contribution<'a>(&self, pod: &'a Value) -> Option<([&'a str; 3], bool)> {
        if !is_live(pod, self.count_deleting) {
            return None;
        }
        controller_reference(pod)
            .map(|owner| ([owner["kind"].str(), owner["name"].str(), owner["uid"].str()], pod.is_ready()))
    }
}
