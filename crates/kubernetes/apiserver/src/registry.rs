//! Selects the strategy of a built-in resource.

use crate::custom::CrdStrategy;
use crate::kinds::{Strategy, built_in_strategy};
use schema::Resource;

/// Returns the strategy of a built-in resource, including CustomResourceDefinitions.
pub(crate) fn strategy(resource: &Resource) -> &'static dyn Strategy {
    match (&*resource.group, &*resource.plural) {
        ("apiextensions.k8s.io", "customresourcedefinitions") => &CrdStrategy,
        _ => built_in_strategy(resource),
    }
}
