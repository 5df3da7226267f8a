//! Which nodes the lifecycle controller looks at, with fast paths.
//!
//! A healthy node whose Lease is renewed implicitly stays healthy until its Node changes or the renewals end, so it
//! only counts for the size of its zone.

use crate::idle::IdleTracker;
use object::Text;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

#[derive(Default)]
pub(super) struct Roster {
    /// The nodes to look at in every period.
    watched: BTreeSet<Text>,
    /// The other nodes, with their zones.
    resting: BTreeMap<Text, Rc<str>>,
    resting_by_zone: BTreeMap<Rc<str>, usize>,
    /// [`IdleTracker::interruptions`] when the resting nodes were last checked.
    interruptions: u64,
}

impl Roster {
    pub(super) fn watch(&mut self, node: &str) {
        if let Some(zone) = self.resting.remove(node) {
            self.resting_by_zone.entry(zone).and_modify(|nodes| *nodes -= 1);
        }
        self.watched.insert(node.into());
    }

    pub(super) fn rest(&mut self, node: &str, zone: &Rc<str>) {
        if let Some(node) = self.watched.take(node) {
            self.resting.insert(node, zone.clone());
            *self.resting_by_zone.entry(zone.clone()).or_default() += 1;
        }
    }

    /// Forgets a node that was deleted.
    pub(super) fn forget(&mut self, node: &str) {
        self.watched.remove(node);
    }

    /// Returns the nodes to look at, including those whose implicit renewals have ended.
    pub(super) fn due(&mut self, idle: &IdleTracker) -> Vec<Text> {
        if std::mem::replace(&mut self.interruptions, idle.interruptions()) != idle.interruptions() {
            let woken: Vec<Text> =
                self.resting.keys().filter(|node| !idle.is_renewing(node)).cloned().collect();
            for node in woken {
                self.watch(&node);
            }
        }
        self.watched.iter().cloned().collect()
    }

    /// Returns the number of resting nodes in each zone that has any.
    pub(super) fn resting(&self) -> impl Iterator<Item = (&str, usize)> {
        self.resting_by_zone.iter().filter(|(_, nodes)| **nodes > 0).map(|(zone, nodes)| (&**zone, *nodes))
    }
}
