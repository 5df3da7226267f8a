//! Running counts of each owner's pods, so that a sync need not read the pods that did not change.

use super::status::{PodCounts, is_terminating};
use crate::hashed::Map;
use crate::indexes::{controller, text};
use crate::machinery::{StoreIndex, is_pod_active, is_pod_ready, pod_ready_since};
use object::{ObjectExt, Selector, Text, Time, Value};
use std::time::Duration;

/// The pods of one controller.
#[derive(Default)]
struct Tally {
    /// The labels of the first pod.
    labels: Value,
    pods: isize,
    differently_labelled: isize,
    active: isize,
    ready: isize,
    terminating: isize,
    /// No pod became ready after this time.
    ready_by: Time,
    /// Whether some pod was ready since an unknown time.
    lacks_time: bool,
}

/// Tallies by the UID of the controller.
#[derive(Default)]
pub(super) struct Tallies(Map<Text, Tally>);

impl Tallies {
    fn add(&mut self, pod: &Value, times: isize) {
        let owner = &controller(pod)["uid"];
        let at = self.0.get_index_of(owner.str()).unwrap_or_else(|| {
            self.0.insert_full(text(owner), Tally { labels: pod.labels().clone(), ..Tally::default() }).0
        });
        let (tally, is_active) = (&mut self.0[at], is_pod_active(pod));
        tally.pods += times;
        tally.differently_labelled += times * isize::from(tally.labels != *pod.labels());
        tally.active += times * isize::from(is_active);
        if is_active && is_pod_ready(pod) {
            tally.ready += times;
            match (times > 0).then(|| pod_ready_since(pod)) {
                Some(Some(since)) => tally.ready_by = tally.ready_by.max(since),
                Some(None) => tally.lacks_time = true,
                None => {}
            }
        }
        tally.terminating += times * isize::from(!is_active && is_terminating(pod));
        if tally.pods == 0 {
            self.0.swap_remove_index(at);
        }
    }

    /// Returns the counts of a ReplicaSet's pods; `None` if they depend on the labels or the age of single pods.
    pub(super) fn counts(&self, rs: &Value, selector: &Selector, now: Time) -> Option<PodCounts> {
        let Some(tally) = self.0.get(rs.uid()) else { return Some(PodCounts::default()) };
        let wait = Duration::from_secs(rs["spec"]["minReadySeconds"].int().max(0).unsigned_abs());
        let is_uniform = tally.differently_labelled == 0
            && selector.matches(&tally.labels)
            && (tally.ready == 0 || wait.is_zero() || !tally.lacks_time && tally.ready_by + wait <= now);
        let (active, ready) = (tally.active.unsigned_abs(), tally.ready.unsigned_abs());
        is_uniform.then(|| PodCounts {
            active,
            fully_labelled: if PodCounts::is_fully_labelled(rs, &tally.labels) { active } else { 0 },
            ready,
            available: ready,
            terminating: tally.terminating.unsigned_abs(),
        })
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
