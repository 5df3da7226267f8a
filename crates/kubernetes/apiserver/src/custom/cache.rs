//! Which custom resources are served, by the definitions that are stored.

use super::CustomResource;
use object::{GroupResource, ObjectExt, Text, Value};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

/// How many versions of resources are remembered before all are forgotten: enough for any cluster.
const KNOWN_MAX: usize = 10_000;

/// What was read of definitions, so that their schemas and rules are compiled once.
///
/// It holds nothing that the definitions do not say: whoever asks brings the definition along.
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

/// Gives the resource of definitions.
pub(crate) fn definitions() -> GroupResource {
    GroupResource::new("apiextensions.k8s.io", "customresourcedefinitions")
}
