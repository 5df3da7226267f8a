//! Compares what the checks find in a sample before and after an event.

use super::Sample;
use report::{Finding, ObjectRef, Outcome};
use rules::Parameters;
use scenario::simulation::{affected_objects, findings};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use view::View;

impl Sample<'_> {
    /// Like [`scenario::simulation::new_failures`], where an object that already fails gets no new failure.
    ///
    /// In a sample, an Ingress or a caller may fail only because a Service is left out, which must not hide anything.
    pub(in crate::simulated) fn new_failures(
        &self,
        unchanged: &[&View],
        changed: &View,
        parameters: &Parameters,
    ) -> Vec<Finding> {
        let mut found = findings(changed, parameters);
        found.retain(|finding| finding.outcome == Outcome::Fail);

        let mut known: Vec<(&View, Finding)> = Vec::new();
        for view in unchanged {
            if found.is_empty() {
                return found;
            }
            known.extend(findings(view, parameters).into_iter().map(|finding| (*view, finding)));

            let identities: BTreeSet<&str> = known.iter().map(|(_, finding)| &*finding.identity).collect();
            found.retain(|finding| !identities.contains(&*finding.identity));
        }

        let named: BTreeSet<ObjectRef> = found.iter().flat_map(|it| affected_objects(changed, it)).collect();
        let of_omission = LazyCell::new(|| {
            let identities = |view: &View| -> BTreeSet<String> {
                findings(view, parameters).into_iter().map(|finding| finding.identity).collect()
            };
            &identities(&self.state.view()) - &identities(self.whole)
        });

        let mut failing = BTreeSet::new();
        for (view, finding) in known.iter().filter(|(_, finding)| finding.outcome == Outcome::Fail) {
            let objects = affected_objects(view, finding);
            if !objects.is_disjoint(&named) && !of_omission.contains(&finding.identity) {
                failing.extend(objects);
            }
        }

        found.retain(|finding| affected_objects(changed, finding).is_disjoint(&failing));
        found
    }
}
