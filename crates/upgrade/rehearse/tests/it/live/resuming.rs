//! Tests rollbacks and resumed runs.

use super::{FORWARD, PLAN, SHOP_SERVICE, codes, run_in_turn, upgrade_after};
use rehearse::{Direction, Plan, UpgradeResult};

#[test]
#[ignore = "slow"]
fn a_rollback_goes_on_after_a_finding_and_stops_where_it_can_be_resumed() {
    let upgraded = "[{patch: {kind: Node, name: n1, subresource: status, merge: {status: {nodeInfo: {kubeletVersion: v1.36.3}}}}}]";
    let plan = PLAN.replace(
        "{upgrade: nodes, to: 1.36, nodes: [n2, n3], run: replace}",
        "{upgrade: controllers, to: 1.36, run: restart}",
    );
    let plan = Plan::parse("plan.yaml", &plan).expect("a plan");
    let (back, commands, _) = upgrade_after(upgraded, Direction::Back { from: 3 }, &plan, false, ("", ""));
    assert_eq!((back.stopped, codes(&back.chapter)), (None, vec!["UPGRADE_RESTARTS_PODS"]));
    assert!(commands.contains(&"replace apiServers  1.35".to_owned()), "{commands:?}");
    let (back, _, _) = upgrade_after(upgraded, Direction::Back { from: 3 }, &plan, false, ("apiServers", ""));
    assert_eq!(back.stopped, Some(1), "the step has its number in the plan");
}

#[test]
#[ignore = "slow"]
fn a_rollback_reports_objects_that_are_no_longer_served_but_not_those_that_were_deleted() {
    let roll_back = |command: &str| {
        let head = PLAN.split("steps:").next().expect("a head");
        let plan = format!("{head}steps: [{{upgrade: apiServers, to: 1.36, run: {command}}}]\ntests: []");
        let plan = Plan::parse("plan.yaml", &plan).expect("a plan");
        let create = "[{create: {apiVersion: v1, kind: ConfigMap, metadata: {name: new}}}]";
        upgrade_after(create, Direction::Back { from: 1 }, &plan, false, ("", "")).0
    };
    let back = roll_back("remove-api");
    assert_eq!((back.stopped, codes(&back.chapter)), (None, vec!["UPGRADE_NO_WAY_BACK"]));
    assert!(back.chapter.findings[0].affected.iter().any(|object| object.name == "new"));
    assert_eq!(codes(&roll_back("remove-objects").chapter), Vec::<&str>::new());
}

/// Runs a plan whose first step takes the shop down, and then a second run. `back` is what undoes that step.
fn after_damage(second: Direction, finds_state: bool, back: &str) -> UpgradeResult {
    let plan = format!(
        "apiVersion: seaworthy.dev/v1alpha1
kind: UpgradePlan
from: 1.35
soak: 30s
steps:
- {{upgrade: addOns, to: 1.35, steps: [{{scale: {{kind: Deployment, name: shop, replicas: 0}}}}], back: [{back}]}}
- {{upgrade: addOns, to: 1.35, steps: [{{sleep: 1s}}], back: [{{sleep: 1s}}]}}
tests:
- name: the shop is ready
  steps: [{{waitFor: {{kind: Deployment, name: shop, field: status.readyReplicas, equals: 2, timeout: 10s}}}}]
"
    );
    let plan = Plan::parse("plan.yaml", &plan).expect("a plan");

    let (mut results, ..) =
        run_in_turn(SHOP_SERVICE, &[(FORWARD, true), (second, finds_state)], &plan, false, ("", ""));

    assert_eq!(results[0].stopped, Some(1), "{:?}", results[0].chapter);
    results.remove(1)
}

#[test]
#[ignore = "slow"]
fn a_resumed_run_or_a_rollback_fails_while_the_damage_of_the_first_run_remains() {
    for direction in [FORWARD, Direction::Forward { from: 2 }, Direction::Back { from: 2 }] {
        let chapter = after_damage(direction, true, "{sleep: 1s}").chapter;

        let found = codes(&chapter);
        assert_eq!(chapter.outcome, report::Outcome::Fail, "{direction:?}");
        assert!(
            found.contains(&"UPGRADE_SERVICE_SILENT") && found.contains(&"UPGRADE_TEST_FAILED"),
            "{found:?}"
        );
    }
}

#[test]
#[ignore = "slow"]
fn a_rollback_that_repairs_the_damage_in_its_last_step_passes() {
    let repair = "{scale: {kind: Deployment, name: shop, replicas: 2}}";
    for finds_state in [true, false] {
        let back = after_damage(Direction::Back { from: 2 }, finds_state, repair);

        assert_eq!((back.chapter.outcome, codes(&back.chapter)), (report::Outcome::Pass, vec![]));
        assert_eq!(back.lacks_baseline, !finds_state);
    }
}

#[test]
fn without_the_saved_state_a_resumed_run_cannot_pass_over_damage() {
    for from in [1, 2] {
        let UpgradeResult { chapter, lacks_baseline, .. } =
            after_damage(Direction::Forward { from }, false, "{sleep: 1s}");

        assert!(lacks_baseline);
        assert_eq!(chapter.outcome, report::Outcome::Error);
        assert!(chapter.errors[0].contains("test \"the shop is ready\""), "{:?}", chapter.errors);
    }
}
