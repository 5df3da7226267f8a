//! The objects that a change has created, changed or deleted, and the fields in which they differ.

use super::apply::Comparison;
use super::effects::{Effect, effect_of};
use super::helm;
use super::plan::Plan;
use super::previous::LAST_APPLIED;
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeSet;

/// The labels and annotations in which tools record what they have applied.
const BOOKKEEPING: [&str; 11] = [
    LAST_APPLIED,
    helm::MANAGED_BY,
    helm::RELEASE_NAME,
    helm::RELEASE_NAMESPACE,
    "app.kubernetes.io/version",
    "chart",
    "deployment.kubernetes.io/revision",
    "deprecated.daemonset.template.generation",
    "helm.sh/chart",
    "kubectl.kubernetes.io/restartedAt",
    "kubernetes.io/change-cause",
];

/// One object before and after the change.
pub(super) struct Edit<'a> {
    pub(super) name: ObjectRef,
    /// Null if the object is created.
    pub(super) old: &'a Value,
    /// Null if the object is deleted.
    pub(super) new: &'a Value,
    pub(super) is_hook: bool,
}

impl<'a> Edit<'a> {
    /// Returns the edits that were sent to the API server.
    pub(super) fn all(plan: &'a Plan<'_>, comparison: &'a Comparison) -> Vec<Self> {
        let mut edits = Vec::new();

        for item in plan.first.iter().chain(&plan.objects) {
            if effect_of(item, comparison) != Effect::Unchanged {
                let old = item.find(&comparison.before).unwrap_or(&Value::Null);
                let new = item.find(&comparison.after).unwrap_or(&item.object);
                edits.push(Self { name: item.name(), old, new, is_hook: false });
            }
        }
        for item in &plan.hooks {
            edits.push(Self { name: item.name(), old: &Value::Null, new: &item.object, is_hook: true });
        }
        for item in plan.pruned() {
            let old = item.find(&comparison.before).unwrap_or(&item.object);
            edits.push(Self { name: item.name(), old, new: &Value::Null, is_hook: false });
        }

        edits.retain(|edit| comparison.reached.contains(&edit.name));
        edits
    }

    /// Returns the object, in its last revision.
    pub(super) fn object(&self) -> &'a Value {
        if self.new.is_null() { self.old } else { self.new }
    }

    pub(super) fn is_update(&self) -> bool {
        !self.old.is_null() && !self.new.is_null()
    }

    /// Returns whether more than its metadata may differ. The values of Secrets are never compared.
    pub(super) fn changes_content(&self) -> bool {
        self.object().kind() == "Secret"
            || !changed_fields(self.old, self.new, &["metadata", "status"]).is_empty()
    }
}

/// Returns the keys of two maps whose values differ, apart from the `ignored` ones.
pub(super) fn changed_fields<'a>(old: &'a Value, new: &'a Value, ignored: &[&str]) -> BTreeSet<&'a str> {
    let keys = old.entries().chain(new.entries()).map(|(key, _)| key.as_str());
    keys.filter(|key| old[*key] != new[*key] && !ignored.contains(key)).collect()
}

/// Returns which of `labels` and `annotations` differ between two objects or templates in a way that other software may act on.
pub(super) fn changed_metadata(old: &Value, new: &Value) -> BTreeSet<&'static str> {
    let differs =
        |map: &&str| !changed_fields(&old["metadata"][*map], &new["metadata"][*map], &BOOKKEEPING).is_empty();
    ["annotations", "labels"].into_iter().filter(differs).collect()
}
