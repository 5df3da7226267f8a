//! Compares the shortcut with the full simulation on clusters that have little room.

use crate::losses::{HOST, deployment, node, preferring, start};
use crate::sampling::budget;
use object::{ObjectExt, Value, value};
use rehearse::{Bystanders, Plan};
use report::{Chapter, Outcome};
use scenario::InitialState;
use std::collections::BTreeSet;
use view::placement::Resources;

/// Starts 21 nodes with 20 pods of one CPU each, beside some other objects.
fn cluster(processors: u64, others: Vec<Value>) -> InitialState {
    let mut objects: Vec<Value> = (10..31).map(|at| node(&format!("a{at}"), processors)).collect();
    objects.extend(others);

    let mut objects: Vec<Value> = start(objects, Vec::new()).objects().cloned().collect();
    objects.extend((0..60).map(|at| deployment(&format!("app-{at}"), 7, Value::map())));
    start(objects, Vec::new())
}

fn large(name: &str, replicas: i64, processors: &str, spec: Value) -> Value {
    let mut large = deployment(name, replicas, spec);
    let containers = large.slot(&["spec", "template", "spec", "containers"]);
    containers.items_mut().unwrap()[0].set(&["resources", "requests", "cpu"], processors);
    large
}

/// Returns the failures and the findings of losses, once for each affected object.
fn findings(chapters: &[Chapter]) -> BTreeSet<String> {
    let mut found = BTreeSet::new();

    for finding in chapters.iter().flat_map(Chapter::all_findings) {
        if finding.code.starts_with("LOSS_") {
            found.extend(finding.affected.iter().map(|object| format!("{} {object}", finding.code)));
        } else if finding.outcome == Outcome::Fail {
            found.insert(format!("{} {}", finding.code, finding.owner.as_ref().unwrap_or(&finding.object)));
        }
    }
    found
}

/// Asserts that both rehearsals have the same failures and whether the first used a sample. Returns the failures.
#[track_caller]
fn check_upgrade(state: &InitialState, is_sampled: bool) -> BTreeSet<String> {
    let view = &state.view();
    let [by_default, in_full] = [false, true].map(|simulates_every_pod| {
        let plan = Plan { simulates_every_pod, ..Plan::new(view, Some("1.36"), "1.37").unwrap() };
        rehearse::rehearse(view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters
    });

    let remarks = by_default[0].claims.as_ref().unwrap().remarks.join("; ");
    assert_eq!(remarks.contains("with a sample of"), is_sampled, "{:#?}", by_default[0].prose);
    assert_eq!(findings(&by_default), findings(&in_full));
    findings(&by_default)
}

#[track_caller]
fn check_losses(state: &InitialState) -> BTreeSet<String> {
    let parameters = rules::Parameters::default();
    let [by_default, in_full] = [false, true].map(|simulates_every_pod| {
        let chapter =
            trial::test_resilience(&state.view(), state, &parameters, 1, &|_| None, simulates_every_pod);
        assert_eq!(chapter.errors, Vec::<String>::new());
        findings(&[chapter])
    });

    assert_eq!(by_default, in_full);
    by_default
}

#[test]
#[ignore = "slow"]
fn pods_that_wait_for_the_drained_nodes_are_left_out() {
    assert_eq!(check_upgrade(&cluster(22, Vec::new()), true), BTreeSet::new());
}

#[test]
#[ignore = "slow"]
fn a_small_pod_that_preempts_puts_the_others_back_only_if_a_victim_is_pinned() {
    let critical = deployment("dns", 2, value!({"priorityClassName": "system-cluster-critical"}));
    let pinned = deployment("pinned", 1, value!({"nodeSelector": {HOST: "a20"}}));

    assert_eq!(check_upgrade(&cluster(22, vec![critical.clone()]), true), BTreeSet::new());
    check_upgrade(&cluster(22, vec![critical, pinned]), false);
}

#[test]
#[ignore = "slow"]
fn pods_that_need_different_resources_share_their_nodes() {
    let mut cache = large("cache", 147, "10m", Value::map());
    let containers = cache.slot(&["spec", "template", "spec", "containers"]);
    containers.items_mut().unwrap()[0].set(&["resources", "requests", "memory"], "512Mi");

    assert_eq!(check_upgrade(&cluster(30, vec![cache]), true), BTreeSet::new());
}

#[test]
#[ignore = "slow"]
fn a_pod_that_fits_only_the_largest_node_does_not_put_the_others_back() {
    let others = vec![node("a31", 200), large("large", 1, "120", Value::map())];
    assert_eq!(check_upgrade(&cluster(26, others), true), BTreeSet::new());
}

#[test]
#[ignore = "slow"]
fn a_large_a_pinned_and_a_pending_pod_do_not_put_the_others_back() {
    let others = vec![
        large("large", 1, "16", preferring(HOST, "a15")),
        large("pending", 1, "500", Value::map()),
        deployment("pinned", 1, value!({"nodeSelector": {HOST: "a20"}})),
    ];
    assert_eq!(check_upgrade(&cluster(26, others), true), BTreeSet::new());
}

#[test]
#[ignore = "slow"]
fn every_pod_is_simulated_if_room_decides_whether_a_drain_finishes() {
    // The second pod keeps the node cordoned until the first has found another one.
    let together = preferring(HOST, "a15").with(
        &["topologySpreadConstraints"],
        value!([{"maxSkew": 1, "topologyKey": "none", "whenUnsatisfiable": "ScheduleAnyway"}]),
    );
    let others = vec![large("pair", 2, "12", together), budget("pair", "pair", 1)];

    check_upgrade(&cluster(26, others.clone()), false);
    assert_eq!(check_upgrade(&cluster(64, others), true), BTreeSet::new());
}

#[test]
#[ignore = "slow"]
fn a_lost_pod_does_not_get_the_room_of_omitted_pods() {
    let lasting = "LOSS_NOT_SURVIVED Deployment shop/large";
    let others = vec![large("large", 1, "16", Value::map())];

    assert!(check_losses(&cluster(26, others.clone())).contains(lasting));
    assert!(!check_losses(&cluster(64, others)).contains(lasting));
}

#[test]
#[ignore = "slow"]
fn a_lost_pod_can_preempt_a_bystander() {
    let class = value!({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 100});
    let others = vec![class, large("large", 1, "16", value!({"priorityClassName": "high"}))];

    assert!(!check_losses(&cluster(26, others)).contains("LOSS_NOT_SURVIVED Deployment shop/large"));
}

#[test]
#[ignore = "slow"]
fn the_room_of_bystanders_stays_taken_during_a_simulation() {
    let state = cluster(24, Vec::new());
    let whole = state.view();
    let smaller = Bystanders::of(&state, &whole, &rules::Parameters::default()).leave_out(&state, |_| false);
    let end =
        scenario::simulation::run_idle(&smaller, std::time::Duration::from_secs(600), 1).unwrap().view();

    assert_eq!(end.count("pods"), 0);
    for node in end.list("nodes") {
        let free = 24 - whole.pods_on_node(node.name()).count() as i64;
        assert_eq!(Resources::of(&node["status"]["allocatable"]).get("cpu"), 1_000 * free);
    }
}
