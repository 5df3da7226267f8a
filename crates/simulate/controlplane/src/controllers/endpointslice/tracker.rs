//! Tracks the controller's own writes, to detect a stale cache, and the last change times of Services and
//! pods (`k8s.io/endpointslice/util`).

use crate::hashed::Map;
use crate::machinery::ObjectKey;
use object::{ObjectExt, Time, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The generation of each slice that was written last; −1 for one that was deleted.
#[derive(Default)]
pub(super) struct SliceTracker(RefCell<BTreeMap<ObjectKey, BTreeMap<String, i64>>>);

const DELETED: i64 = -1;

fn service_of(slice: &Value) -> ObjectKey {
    ObjectKey::new(slice.namespace(), slice.label(super::SERVICE_LABEL).unwrap_or(""))
}

impl SliceTracker {
    pub(super) fn wrote(&self, service: &ObjectKey, slice: &Value) {
        self.0
            .borrow_mut()
            .entry(service.clone())
            .or_default()
            .insert(slice.uid().to_owned(), slice.generation());
    }

    pub(super) fn deleted(&self, service: &ObjectKey, slice: &Value) {
        self.0.borrow_mut().entry(service.clone()).or_default().insert(slice.uid().to_owned(), DELETED);
    }

    /// Returns whether the cache is behind this controller's writes.
    pub(super) fn is_stale(&self, service: &ObjectKey, slices: &[Value]) -> bool {
        let known = self.0.borrow();
        let Some(written) = known.get(service) else { return false };
        let shown = |uid: &str| slices.iter().find(|slice| slice.uid() == uid).map(ObjectExt::generation);
        written.iter().any(|(uid, generation)| match shown(uid) {
            Some(shown) => *generation == DELETED || *generation > shown,
            None => *generation != DELETED,
        })
    }

    /// Returns whether a slice that the cache now shows is not one of our own writes.
    pub(super) fn is_newer(&self, slice: &Value) -> bool {
        let known = self.0.borrow();
        let written = known.get(&service_of(slice)).and_then(|slices| slices.get(slice.uid()));
        written.is_none_or(|generation| slice.generation() > *generation)
    }

    /// Records that a slice is gone; returns whether that was expected.
    pub(super) fn forget(&self, slice: &Value) -> bool {
        let mut known = self.0.borrow_mut();
        let removed = known.get_mut(&service_of(slice)).and_then(|slices| slices.remove(slice.uid()));
        removed == Some(DELETED)
    }

    pub(super) fn forget_service(&self, service: &ObjectKey) {
        self.0.borrow_mut().remove(service);
    }
}

/// When each Service and its pods last changed, for measuring network programming latency.
#[derive(Default)]
pub(in crate::controllers) struct TriggerTimes(RefCell<Map<ObjectKey, ServiceTimes>>);

/// The creation time of a Service, and its pods ordered by name.
#[derive(Default)]
struct ServiceTimes {
    service: Option<Time>,
    pods: Vec<Value>,
}

impl TriggerTimes {
    /// Records the current state and returns the earliest change since the previous call, if any. `pods` are
    /// ordered by name.
    pub(in crate::controllers) fn note(
        &self,
        key: &ObjectKey,
        service: &Value,
        pods: &[Value],
    ) -> Option<Time> {
        let mut known = self.0.borrow_mut();
        let last = known.entry(key.clone()).or_default();
        let ready_since = |pod: &Value| pod.condition("Ready")["lastTransitionTime"].as_time();
        let mut earlier = last.pods.iter().peekable();
        let changed = pods.iter().filter_map(|pod| {
            while earlier.next_if(|before| !before.same(pod) && before.name() < pod.name()).is_some() {}
            match earlier.next_if(|before| before.same(pod) || before.name() == pod.name()) {
                Some(before) if before.same(pod) => None,
                before => ready_since(pod).filter(|time| Some(*time) > before.and_then(ready_since)),
            }
        });
        let created = service["metadata"]["creationTimestamp"].as_time();
        let earliest = changed.chain(created.filter(|time| Some(*time) > last.service)).min();
        *last = ServiceTimes { service: created, pods: pods.to_vec() };
        earliest
    }

    pub(in crate::controllers) fn forget(&self, key: &ObjectKey) {
        self.0.borrow_mut().swap_remove(key);
    }
}
