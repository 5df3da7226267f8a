//! Tells the failures that a change caused from those that the cluster has anyway.

use super::{affected_objects, findings};
use report::{Finding, ObjectRef, Outcome};
use rules::Parameters;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use view::View;

/// What the built-in checks find in a cluster without the change. It is part of the saved state of a live upgrade.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct KnownFailures {
    /// The identities of findings of any severity.
    identities: BTreeSet<String>,
    /// The objects that failures name.
    failing: BTreeSet<ObjectRef>,
}

impl KnownFailures {
    /// Adds a state without the change.
    pub fn add(&mut self, unchanged: &View, parameters: &Parameters) {
        for finding in findings(unchanged, parameters) {
            if finding.outcome == Outcome::Fail {
                self.failing.extend(affected_objects(unchanged, &finding));
            }
            self.identities.insert(finding.identity);
        }
    }

    /// Returns the failures of a changed cluster that are not known.
    pub fn new_in(&self, changed: &View, parameters: &Parameters) -> Vec<Finding> {
        self.remove_from(failures(changed, parameters), changed)
    }

    fn remove_from(&self, mut found: Vec<Finding>, changed: &View) -> Vec<Finding> {
        found.retain(|finding| {
            !self.identities.contains(&finding.identity)
                && affected_objects(changed, finding).is_disjoint(&self.failing)
        });
        found
    }
}

fn failures(view: &View, parameters: &Parameters) -> Vec<Finding> {
    let mut found = findings(view, parameters);
    found.retain(|finding| finding.outcome == Outcome::Fail);
    found
}

/// Returns the failures that a change caused: those about objects that fail in none of the `unchanged` views.
pub fn new_failures(unchanged: &[&View], changed: &View, parameters: &Parameters) -> Vec<Finding> {
    let found = failures(changed, parameters);
    if found.is_empty() {
        return found;
    }

    let mut known = KnownFailures::default();
    for view in unchanged {
        known.add(view, parameters);
    }
    known.remove_from(found, changed)
}
