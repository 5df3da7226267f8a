//! Finds the part of an operator's work that a search has not exercised.

use super::symptom::GENERATED;
use super::{Search, SearchState, coverage, prepare};
use object::{ObjectExt, Value};
use report::{Gap, GapKind};
use rules::property::Outcome;
use scenario::{Run, Scenario};
use schema::Schema;
use std::collections::BTreeSet;

const WRITE_VERBS: [&str; 5] = ["create", "update", "patch", "delete", "*"];
/// Kinds that every operator may write, whatever its work is.
const HOUSEKEEPING: [&str; 4] = ["Event", "Lease", "TokenReview", "SubjectAccessReview"];

/// Returns the kinds that the roles of a scenario's programs name with a verb that writes. A wildcard names none.
pub(super) fn writable_kinds(scenario: &Scenario) -> BTreeSet<String> {
    let accounts = scenario.topology.places.values().filter_map(|place| place.account.as_ref());
    let accounts: Vec<&str> = accounts.map(|(_, name)| name.as_str()).collect();
    let is_account = |it: &Value| it["kind"] == "ServiceAccount" && accounts.contains(&it["name"].str());

    let bindings = scenario.objects.iter().filter(|it| it["subjects"].items().iter().any(is_account));
    let roles = bindings.filter_map(|binding| {
        let role = &binding["roleRef"];
        scenario.objects.iter().find(|it| role["kind"] == it.kind() && role["name"] == it.name())
    });

    let has = |list: &Value, wanted: &str| list.items().iter().any(|it| *it == wanted);
    let rules = roles.flat_map(|role| role["rules"].items());
    let rules: Vec<&Value> =
        rules.filter(|rule| WRITE_VERBS.iter().any(|verb| has(&rule["verbs"], verb))).collect();

    let crds = scenario.objects.iter().filter(|it| it.kind() == "CustomResourceDefinition");
    let custom: Vec<_> = crds.flat_map(steps::crd_resources).collect();
    let resources = Schema::for_version(scenario.version).resources().iter().chain(&custom);

    resources
        .filter(|it| {
            rules.iter().any(|rule| has(&rule["apiGroups"], &it.group) && has(&rule["resources"], &it.plural))
        })
        .map(|it| it.kind.to_string())
        .filter(|kind| !HOUSEKEEPING.contains(&kind.as_str()))
        .collect()
}

/// Returns whether a property of the user's applied to an object in a run without faults.
pub(super) fn has_own_property(scenario: &Scenario, pilot: &Run) -> bool {
    let is_generated = |rule: &str| rule == rules::faultless::RULE || GENERATED.contains(&rule);
    let own = scenario.properties.iter().filter(|property| !is_generated(&property.rule));

    own.filter_map(|property| pilot.result.verdict(&property.name))
        .any(|verdict| verdict.outcome != Outcome::NeverReached)
}

impl Search {
    /// Returns what the scenario keeps the search from testing.
    pub(crate) fn gaps(&self, progress: &SearchState) -> Vec<Gap> {
        let mut gaps = Vec::new();

        let judges = self.written["properties"].items().iter().filter(|property| prepare::is_judge(property));
        let mut masks = judges.flat_map(|judge| judge["parameters"]["masks"].items());
        if masks.any(|mask| *mask == prepare::all_fields()) {
            gaps.push(Gap::new(
                GapKind::Excluded,
                "the fields of objects",
                "only which objects exist is compared",
            ));
        }

        let written: BTreeSet<&str> =
            progress.coverage.keys().map(|state| coverage::kind_of(state)).collect();
        let others = self.writable_kinds.difference(&self.sample_kinds).map(String::as_str);
        let unwritten: Vec<&str> = others.filter(|kind| !written.contains(kind)).collect();
        if !unwritten.is_empty() {
            gaps.push(Gap::new(
                GapKind::NotSimulated,
                format!("the operator's writes of {}", unwritten.join("/")),
                "its roles allow them, but no run had one; if it acts on existing objects, add them with --sample",
            ));
        }

        gaps
    }

    /// Returns whether an operator wrote only to the sample, and no property of the user's says that this is its work.
    pub(crate) fn changed_only_the_sample(&self, progress: &SearchState) -> bool {
        let is_sample = |state: &String| self.sample_kinds.contains(coverage::kind_of(state));
        // Without a custom resource, the sample consists of the very objects that the operator is meant to change.
        let defines_sample = |it: &Value| self.sample_kinds.contains(it["spec"]["names"]["kind"].str());

        self.written["objects"].items().iter().any(defines_sample)
            && !self.has_own_property
            && !progress.coverage.is_empty()
            && progress.coverage.keys().all(is_sample)
    }
}
