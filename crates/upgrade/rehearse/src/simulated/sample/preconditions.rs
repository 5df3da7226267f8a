//! What makes a plan treat a Deployment in its own way, so that no other can stand for it.

use super::room::hard_constraints;
use crate::simulated::runner::machine_labels;
use crate::{Plan, PlanStep, SmokeTest, TestKind, platform, smoke_tests};
use object::{ObjectExt, Value};
use rules::{NodePlatforms, NodeUpgrade};
use std::collections::BTreeSet;
use view::View;

/// The node labels that differ on the machines that replace the nodes.
#[derive(Default)]
pub(super) struct ChangingLabels<'a> {
    lost: BTreeSet<&'a str>,
    /// Those that name the machine.
    renamed: BTreeSet<&'a str>,
}

impl<'a> ChangingLabels<'a> {
    pub(super) fn of(input: &'a View, platforms: &NodePlatforms<'_>) -> Self {
        let mut labels = Self::default();

        for node in input.list("nodes") {
            let Some(pool) = platforms.of(node.name()).filter(|pool| pool.gets_new_disks()) else { continue };

            labels.lost.extend(platform::lost_labels(input, node.name()));
            if pool.upgrade() == NodeUpgrade::Replaced {
                labels.renamed.extend(machine_labels(node));
            }
        }
        labels
    }

    /// Returns whether they decide which nodes a pod may use.
    pub(super) fn constrain(&self, pod: &Value) -> bool {
        let spec = &pod["spec"];
        let required = &spec["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"];
        let expressions =
            required["nodeSelectorTerms"].items().iter().flat_map(|term| term["matchExpressions"].items());

        let selected = spec["nodeSelector"].entries().map(|(key, _)| key.as_str());
        let mut keys = selected.chain(expressions.map(|expression| expression["key"].str()));

        keys.any(|key| self.lost.contains(key) || self.renamed.contains(key))
            || hard_constraints(spec).any(|term| self.lost.contains(term["topologyKey"].str()))
    }
}

/// Returns whether the user has written tests, steps or faults, which can be about any object.
pub(super) fn has_own_content(plan: &Plan, input: &View) -> bool {
    let generated = smoke_tests::tests(input);
    let is_harmless =
        |test: &SmokeTest| !matches!(test.kind, TestKind::Steps(_)) || test.is_among(&generated);

    // The generated steps only change the images of add-ons, which always stay in the copy.
    let changes_only_add_ons = |step: &PlanStep| {
        let mut actions = step.steps.items().iter().chain(step.back.items());
        step.faults.is_empty() && actions.all(|action| action["apply"].namespace() == "kube-system")
    };

    !plan.tests.iter().all(is_harmless) || !plan.steps.iter().all(changes_only_add_ons)
}
