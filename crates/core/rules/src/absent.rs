//! The objects that checks have looked up and not found.

use object::GroupResource;
use std::collections::{BTreeMap, BTreeSet};

/// An object that was not in the complete list of its resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AbsentObject {
    pub resource: GroupResource,
    /// Empty for a cluster-scoped resource.
    pub namespace: String,
    pub name: String,
}

/// The absent objects by the name of a check's result.
pub type AbsentByCheck = BTreeMap<String, BTreeSet<AbsentObject>>;
