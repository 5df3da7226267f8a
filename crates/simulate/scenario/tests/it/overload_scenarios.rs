//! The built-in scenarios in which load alone causes the failure.

use rules::property::Outcome;
use scenario::{Key, RecordOptions, RunResult, library};

/// Checks that a scenario violates `property` for the named cause, and passes with its fix and at low load.
#[track_caller]
fn check(name: &str, property: &str, (client, feedback): (&str, &str), low_load: &str) {
    let file = library::scenario(name).unwrap();
    let run = |settings: &scenario::Settings| -> RunResult {
        let result = scenario::run(&file, settings, 1, &RecordOptions::default()).unwrap().result;
        assert!(result.findings.is_empty(), "{:?}", result.findings);
        result
    };
    let mut broken = run(&scenario::Settings::default());
    assert_eq!(broken.verdict(property).unwrap().outcome, Outcome::Violated, "{:?}", broken.figures);

    if !matches!(feedback, "requests" | "writes") {
        broken.name_feedback_loops(&file).unwrap();
    }
    let loops = broken.load.unwrap().loops;
    assert!(loops.iter().any(|it| it.client == client && it.feedback == feedback), "{loops:?}");
    for settings in [library::fix(&file), Key::parse(&format!("{name}@1+set.{low_load}")).unwrap().settings] {
        let result = run(&settings);
        assert!(!result.is_violated(), "{}: {:?}", result.key, result.figures);
    }
}

#[test]
#[ignore = "slow"]
fn pod_updates_make_a_replicaset_create_its_pods_twice() {
    check("overload-replicaset", "replicaset-pods-bounded", ("operator", "writes"), "updates=2");
}

#[test]
#[ignore = "slow"]
fn pod_updates_make_a_daemonset_run_two_pods_on_a_node() {
    check("overload-daemonset", "one-daemon-pod-per-node", ("operator", "writes"), "updates=2");
}

#[test]
#[ignore = "slow"]
fn lists_that_fall_back_to_etcd_exhaust_the_memory() {
    check("overload-etcd-fallback", "no-oom-kill", ("agents", "fallbacks"), "pods=1000");
}

#[test]
#[ignore = "slow"]
fn an_agent_on_every_node_takes_down_only_a_large_cluster() {
    check("overload-node-agent", "no-oom-kill", ("telemetry", "requests"), "nodes=50");
}

#[test]
#[ignore = "slow"]
fn relists_kill_a_restarted_api_server() {
    check("overload-relist-storm", "no-oom-kill", ("informers", "relists"), "informers=5");
}

#[test]
#[ignore = "slow"]
fn starved_heartbeats_cause_evictions() {
    check("overload-heartbeats", "no-eviction", ("operator", "requests"), "updates=5");
}

#[test]
#[ignore = "slow"]
fn the_start_and_heartbeats_of_many_kubelets_cause_no_overload() {
    let body = "topology: {nodes: 1000, controllers: [], schedulers: 0, costs: {cores: 1, apiserver: {}}}
deadlines: {runLength: 40s}
figures: [{name: wait, load: wait}]";
    let result = super::run(body, 1).result;
    assert!(result.figure("wait").unwrap() < 0.5, "{:?}", result.figures);
    assert_eq!(result.load.unwrap().loops, []);
}
