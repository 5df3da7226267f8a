//! The names that this process has read. Reports show them anyway, so a value that equals one reveals nothing.

use crate::random;
use std::collections::BTreeSet;
use std::sync::{PoisonError, RwLock};

/// A set of texts that holds only their hashes, because a large cluster has a million.
pub(crate) struct Fingerprints(RwLock<BTreeSet<u64>>);

impl Fingerprints {
    pub(crate) const fn new() -> Self {
        Self(RwLock::new(BTreeSet::new()))
    }

    /// Returns whether the text is new.
    pub(crate) fn insert(&self, text: &str) -> bool {
        let hash = object::fnv::digest(text.as_bytes());
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(hash)
    }

    pub(crate) fn contains(&self, text: &str) -> bool {
        let hash = object::fnv::digest(text.as_bytes());
        self.0.read().unwrap_or_else(PoisonError::into_inner).contains(&hash)
    }
}

static NAMES: Fingerprints = Fingerprints::new();

/// Keeps a name readable, however random it looks. That includes names that are derived from it, like those of a Job's pods.
pub fn add_name(name: &str) {
    if NAMES.insert(name) {
        for part in random::identifiers(name) {
            NAMES.insert(part);
        }
    }
}

pub(crate) fn is_name(text: &str) -> bool {
    NAMES.contains(text)
}
