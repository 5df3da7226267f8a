//! Selects the strategy of a built-in resource.

use crate::custom::Definition;
use crate::kinds::{Strategy, built_in_strategy};
use object::GroupResource;

/// Returns the strategy of a built-in resource, including CustomResourceDefinitions.
pub(crate) fn strategy(resource: &GroupResource) -> &'static dyn Strategy {
    match (&*resource.group, &*resource.resource) {
        ("apiextensions.k8s.io", "customresourcedefinitions") => &Definition,
        _ => built_in_strategy(resource),
    }
}
