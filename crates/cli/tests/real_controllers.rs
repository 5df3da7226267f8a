//! Runs the bundled scenarios with the real Kubernetes controllers, and compares them with the simulated
//! ones. `cargo xtask guests` builds the controllers and runs these tests.

#[path = "it/figures.rs"]
mod figures;

use figures::figure;
use std::time::Duration;
use testkit::Cli;

const MANAGER: &str = "controller-manager=guest:kubernetes@1.36.3";

/// Returns the binary with access to the user's cache of built controllers.
fn with_programs() -> Cli {
    let cache = std::env::var("XDG_CACHE_HOME");
    let cache = cache.unwrap_or_else(|_| format!("{}/.cache", std::env::var("HOME").expect("a home")));
    let binary = std::env::var("SEAWORTHY_TEST_RELEASE_BINARY");

    Cli::new(binary.as_deref().unwrap_or(testkit::binary("seaworthy")))
        .with_env("XDG_CACHE_HOME", &cache)
        .with_timeout(Duration::from_secs(1800))
}

#[test]
fn the_real_replicaset_controller_creates_extra_pods_unless_its_gate_is_on() {
    for (gate, code, peak) in [("false", 1, 300.0), ("true", 0, 100.0)] {
        let gate = format!("StaleControllerConsistencyReplicaSet={gate}");
        let ask = ["simulate", "k8s-129795", "--component", MANAGER, "--seeds", "20", "--format", "json"];
        let once = || with_programs().run(ask.into_iter().chain(["--gate", &gate])).exits(code).to_owned();
        let text = once();
        assert_eq!(once(), text, "a fresh process gives the same, byte for byte");
        let result: serde_json::Value = serde_json::from_str(&text).expect("JSON");
        let runs = result["runs"].as_array().expect("runs");
        assert_eq!(runs.len(), 20);
        for run in runs {
            assert_eq!((figure(run, "peakPods"), figure(run, "podsAtEnd")), (peak, 100.0));
        }
    }
}

#[test]
fn load_alone_makes_the_real_controllers_create_pods_twice_unless_their_gates_are_on() {
    for name in ["overload-replicaset", "overload-daemonset"] {
        for (fix, code, violated) in [(None, 1, 20), (Some("--fixed"), 0, 0)] {
            let ran = with_programs().run(["simulate", name, "--component", MANAGER].into_iter().chain(fix));
            assert!(
                ran.exits(code).contains(&format!("20 runs, {violated} with a violation")),
                "{}",
                ran.stdout
            );
        }
    }
}

#[test]
fn after_a_restore_the_real_endpointslice_controller_stalls_with_some_seeds() {
    let stalls = |options: &[&str]| {
        let ask = ["simulate", "etcd-restored-endpoints", "--seeds", "12"];
        let ran = with_programs().run(ask.iter().chain(options).copied());
        (0..=12).find(|count| ran.exits(1).contains(&format!("12 runs, {count} with a violation")))
    };
    assert_eq!(stalls(&[]), Some(12));

    // Simulated time follows a guest's instructions, so the exact count depends on how the guest was built.
    let real = stalls(&["--component", MANAGER]);
    assert!(matches!(real, Some(1..12)), "{real:?}");
}

/// Simulated time follows a guest's instructions, so the hashes hold only for Go 1.26.8 and the present `guests/go`.
/// Before you update a hash, check that the old one still replays with a guest that the previous release built.
#[test]
fn the_bugs_found_in_kubernetes_replay_with_their_keys() {
    let found = testkit::in_crate("../../scenarios/search/found");
    let bugs: Vec<_> = std::fs::read_dir(found).expect("a directory").flatten().collect();
    assert!(!bugs.is_empty());

    for bug in bugs {
        let ran = with_programs().run(["replay", &bug.path().to_string_lossy()]);
        assert!(ran.exits(1).contains("matches the key"), "{}", ran.transcript());
    }
}

/// Scenarios in which the results legitimately differ.
const DIFFER: &[&str] = &[
    // Which writes an etcd restore loses depends on the other writers, and real controllers write a little
    // more.
    "k8s-107457",
    // The writes after the restore depend on which cache relists first. See also slice-reuse-version.
    "etcd-restored-endpoints",
];

#[test]
fn simulated_and_real_controllers_agree_in_every_scenario() {
    let mut differ = Vec::new();
    // Corpus scenarios are specific to one release or to one injected bug. Under overload, the final objects
    // depend on which requests were rejected.
    let is_general = |name: &&str| {
        scenario::library::scenario(name)
            .is_some_and(|it| !it.file().contains("corpus/") && !it.file().contains("overload/"))
    };
    for name in scenario::library::names().filter(is_general) {
        let ran = with_programs().run(["simulate", name, "--twin", "--component", MANAGER, "--seeds", "3"]);
        println!("{}", ran.stdout);
        if ran.code != Some(0) {
            differ.push(name);
        }
    }
    assert_eq!(differ, DIFFER);
}

#[test]
fn releases_can_be_mixed() {
    let older = "controller-manager-0=guest:kubernetes@1.35.4";
    let newer = "controller-manager-1=guest:kubernetes@1.36.3";
    let ask = ["simulate", "k8s-125761", "--component", older, "--component", newer, "--seeds", "5"];
    with_programs().run(ask).exits(0);
}

#[test]
fn the_whole_corpus_passes_only_with_its_fixes() {
    with_programs().run(["corpus", "--seeds", "2"]).exits(0);
}
