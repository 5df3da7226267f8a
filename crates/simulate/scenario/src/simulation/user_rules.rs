//! Finds the violations of the user's rules that a change of a cluster causes.

use report::{Finding, ObjectRef};
use rules::{Parameters, USER_RULES};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

/// Compares states of a changed cluster with the same cluster without the change.
pub struct RuleComparison<'a> {
    parameters: &'a Parameters,
    /// The violations without the change, and those that were already returned.
    known: BTreeSet<(String, ObjectRef)>,
    /// The first evaluation error of each code.
    errors: BTreeMap<String, String>,
}

impl<'a> RuleComparison<'a> {
    /// Evaluates the rules on the states without the change. The iterator is not used if there are no rules.
    pub fn new(parameters: &'a Parameters, unchanged: impl IntoIterator<Item = View>) -> Self {
        let mut comparison = Self::with_known(parameters, BTreeSet::new());
        if !parameters.rules().is_empty() {
            unchanged.into_iter().for_each(|view| comparison.ignore(&view));
        }
        comparison
    }

    /// Continues a comparison from the result of [`Self::into_known`].
    pub fn with_known(parameters: &'a Parameters, known: BTreeSet<(String, ObjectRef)>) -> Self {
        Self { parameters, known, errors: BTreeMap::new() }
    }

    /// Returns the code and the object of each violation that is not new.
    pub fn into_known(self) -> BTreeSet<(String, ObjectRef)> {
        self.known
    }

    /// Adds a state without the change.
    pub fn ignore(&mut self, unchanged: &View) {
        let found = self.evaluate(unchanged, "in the unchanged cluster");
        self.known.extend(found.iter().map(|finding| key(unchanged, finding)));
    }

    /// Returns the violations, of any severity, that neither the unchanged states nor earlier calls had.
    ///
    /// `when` completes their titles, as in `after the loss of node a`. `change` is a stable name that sets their identities
    /// apart from violations in the real cluster. `changed` is not called if there are no rules.
    pub fn caused(&mut self, changed: impl FnOnce() -> View, change: &str, when: &str) -> Vec<Finding> {
        if self.parameters.rules().is_empty() {
            return Vec::new();
        }
        let view = changed();
        let found = self.evaluate(&view, when);
        let new = found.into_iter().filter_map(|mut finding| {
            let key = key(&view, &finding);
            let object = key.1.clone();
            finding.title = format!("{when}: {}", finding.title);
            self.known.insert(key).then(|| finding.about([&*object.to_string(), change]).owned_by(object))
        });
        new.collect()
    }

    /// Returns an error for each rule that could not be evaluated since the last call.
    pub fn take_errors(&mut self) -> Vec<String> {
        std::mem::take(&mut self.errors).into_values().collect()
    }

    fn evaluate(&mut self, view: &View, when: &str) -> Vec<Finding> {
        let mut findings = Vec::new();
        for result in rules::run_all(view, None, self.parameters, &[USER_RULES]) {
            if let Some(error) = result.errors.first() {
                self.errors.entry(result.name).or_insert_with(|| format!("{when}: {error}"));
            }
            findings.extend(result.findings);
        }
        findings
    }
}

/// Identifies a violation across runs. A pod is replaced with its workload, because the names of pods differ between runs.
fn key(view: &View, finding: &Finding) -> (String, ObjectRef) {
    (finding.code.clone(), super::lasting(view, &finding.object))
}
