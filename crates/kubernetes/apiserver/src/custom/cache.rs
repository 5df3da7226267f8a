//! A cache of compiled CRD versions.

use super::CustomResource;
use object::{GroupResource, ObjectExt, Text, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// The number of entries at which the cache is cleared. No real cluster reaches it.
const KNOWN_MAX: usize = 10_000;

/// Caches compiled schemas and rules per CRD version.
///
/// Entries cannot go stale, because each lookup passes the current CRD and is compared with it.
#[derive(Clone, Default)]
pub(crate) struct CustomResourceCache(Rc<RefCell<BTreeMap<(Text, Text), Entry>>>);

type Entry = (Value, Option<Arc<CustomResource>>);

impl std::fmt::Debug for CustomResourceCache {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} versions", self.0.borrow().len())
    }
}

impl CustomResourceCache {
    pub fn get(
        &self,
        definition: &Value,
        version: &str,
        make: impl FnOnce() -> Option<CustomResource>,
    ) -> Option<Arc<CustomResource>> {
        let key = (definition.name().into(), version.into());
        if let Some((of, made)) = self.0.borrow().get(&key)
            && (of.same(definition) || of == definition)
        {
            return made.clone();
        }
        let made = make().map(Arc::new);
        let mut known = self.0.borrow_mut();
        if known.len() >= KNOWN_MAX {
            known.clear();
        }
        known.insert(key, (definition.clone(), made.clone()));
        made
    }
}

/// Returns the `customresourcedefinitions` resource.
pub(crate) fn definitions() -> GroupResource {
    GroupResource::new("apiextensions.k8s.io", "customresourcedefinitions")
}
