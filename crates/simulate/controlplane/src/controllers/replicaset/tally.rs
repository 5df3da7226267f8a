//! Running counts of each owner's pods, so that a sync need not read the pods that did not change.

use super::status::PodCounts;
use crate::hashed::Map;
use crate::indexes::{controller, text};
use crate::machinery::{StoreIndex, is_pod_active, is_pod_terminating};
use object::{ObjectExt, Selector, Text, Time, Value};
use std::time::Duration;

/// For how many distinct sets of labels an owner's pods are counted. Binding labels a pod with its zone.
const LABEL_SETS_MAX: usize = 16;

/// The pods of one controller.
#[derive(Default)]
struct Tally {
    by_labels: Vec<Alike>,
    /// The number of pods beyond [`LABEL_SETS_MAX`]. No set is added while there are any, so a pod leaves the count it entered.
    others: isize,
    /// No pod became ready after this time.
    ready_by: Time,
    /// Whether some pod was ready since an unknown time.
    lacks_time: bool,
}

/// The pods of a controller that have the same labels.
#[derive(Default)]
struct Alike {
    labels: Value,
    pods: isize,
    active: isize,
    ready: isize,
    terminating: isize,
}

impl Tally {
    fn add(&mut self, pod: &Value, times: isize) {
        let at = self
            .by_labels
            .iter()
            .position(|alike| alike.labels == *pod.labels())
            .unwrap_or(self.by_labels.len());
        if at == self.by_labels.len() {
            if self.others > 0 || at == LABEL_SETS_MAX {
                self.others += times;
                return;
            }
            self.by_labels.push(Alike { labels: pod.labels().clone(), ..Alike::default() });
        }
        let alike = &mut self.by_labels[at];
        let is_active = is_pod_active(pod);
        alike.pods += times;
        alike.active += times * isize::from(is_active);
        alike.terminating += times * isize::from(!is_active && is_pod_terminating(pod));
        let ready = pod.condition("Ready");
        if is_active && ready["status"] == "True" {
            alike.ready += times;
            match (times > 0).then(|| ready["lastTransitionTime"].as_time()) {
                Some(Some(since)) => self.ready_by = self.ready_by.max(since),
                Some(None) => self.lacks_time = true,
                None => {}
            }
        }
        if alike.pods == 0 {
            self.by_labels.swap_remove(at);
        }
    }
}

/// Tallies by the UID of the controller.
#[derive(Default)]
pub(super) struct Tallies(Map<Text, Tally>);

impl Tallies {
    fn add(&mut self, pod: &Value, times: isize) {
        let owner = &controller(pod)["uid"];
        let at = self.0.get_index_of(owner.str());
        let at = at.unwrap_or_else(|| self.0.insert_full(text(owner), Tally::default()).0);
        let tally = &mut self.0[at];
        tally.add(pod, times);
        if tally.by_labels.is_empty() && tally.others == 0 {
            self.0.swap_remove_index(at);
        }
    }

    /// Returns the counts of a ReplicaSet's pods; `None` if they depend on the labels or the age of single pods.
    pub(super) fn counts(&self, rs: &Value, selector: &Selector, now: Time) -> Option<PodCounts> {
        let mut counts = PodCounts::default();
        let Some(tally) = self.0.get(rs.uid()) else { return Some(counts) };
        for alike in &tally.by_labels {
            if !selector.matches(&alike.labels) {
                return None;
            }
            let active = alike.active.unsigned_abs();
            counts.active += active;
            counts.fully_labelled += if PodCounts::is_fully_labelled(rs, &alike.labels) { active } else { 0 };
            counts.ready += alike.ready.unsigned_abs();
            counts.terminating += alike.terminating.unsigned_abs();
        }
        let wait = Duration::from_secs(rs["spec"]["minReadySeconds"].int().max(0).unsigned_abs());
        let are_available =
            counts.ready == 0 || wait.is_zero() || !tally.lacks_time && tally.ready_by + wait <= now;
        (tally.others == 0 && are_available).then_some(PodCounts { available: counts.ready, ..counts })
    }
}

impl StoreIndex for Tallies {
    fn update(&mut self, old: Option<&Value>, new: Option<&Value>) {
        let is_untouched = |(old, new): (&Value, &Value)| {
            let is_same = |field: &&str| old["metadata"][*field].same(&new["metadata"][*field]);
            old["status"].same(&new["status"])
                && ["labels", "ownerReferences", "deletionTimestamp"].iter().all(is_same)
        };
        if old.zip(new).is_some_and(is_untouched) {
            return;
        }
        for (pod, times) in [(old, -1), (new, 1)] {
            if let Some(pod) = pod {
                self.add(pod, times);
            }
        }
    }
}
