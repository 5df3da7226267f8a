//! Tracks the controller's own writes, to detect a stale cache (`k8s.io/endpointslice/util`).

use crate::machinery::ObjectKey;
use object::{ObjectExt, Value};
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
