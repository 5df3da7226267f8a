//! kubernetes#121793: healthy nodes are marked NotReady, and what prevents it.

use rules::property::Outcome;
use scenario::{RecordOptions, library, run};

#[test]
#[ignore = "slow"]
fn healthy_nodes_are_spared_only_if_the_manager_reads_leases_from_the_api() {
    let file = library::scenario("k8s-121793").expect("the library has it");
    assert_eq!(file.matrix().len(), 4);
    for settings in file.matrix() {
        for seed in 0..testkit::sweep(1, 3) {
            let result = run(&file, settings, seed, &RecordOptions::default()).unwrap().result;
            assert!(result.findings.is_empty(), "{settings:?}, seed {seed}: {:?}", result.findings);
            let verdict = result.verdict("silent-nodes-have-old-leases").unwrap();
            let is_guarded = settings.gates["NodeControllerLeaseCircuitBreaker"];
            let outcome = if is_guarded { Outcome::Held } else { Outcome::Violated };
            assert_eq!(verdict.outcome, outcome, "{settings:?}, seed {seed}: {verdict:?}");
        }
    }
}
