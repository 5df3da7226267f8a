//! Scenarios whose own expectations describe them completely.

use scenario::{RecordOptions, Settings, library, run};

/// Runs a scenario with each combination in its matrix, and fails on any unexpected result.
fn check(name: &str) {
    let file = library::scenario(name).expect("the library has it");
    let settings = if file.matrix().is_empty() { vec![Settings::default()] } else { file.matrix().to_vec() };
    for settings in &settings {
        for seed in 0..testkit::sweep(1, 3) {
            let result = run(&file, settings, seed, &RecordOptions::default()).unwrap().result;
            assert!(result.findings.is_empty(), "{settings:?}, seed {seed}: {:?}", result.findings);
            assert!(!result.is_violated(), "{settings:?}, seed {seed}: {:?}", result.verdicts);
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_stale_controller_that_backs_off_leaves_its_user_waiting() {
    check("kep-5647-backoff");
}

#[test]
#[ignore = "slow"]
fn a_clock_jump_and_a_leader_change_create_no_duplicate_pods() {
    check("k8s-125761");
}

#[test]
#[ignore = "slow"]
fn a_rolling_update_completes_and_writes_stop() {
    check("rolling-update");
}
