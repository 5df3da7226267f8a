//! kubernetes#120328: which pods can write to a force-detached volume, and what prevents the detach.

use rules::property::Outcome;
use scenario::{RecordOptions, library, run};

#[test]
#[ignore = "slow"]
fn volumes_have_one_writer_only_without_force_detach() {
    let file = library::scenario("k8s-120328").expect("the library has it");
    assert_eq!(file.matrix().len(), 2);
    for settings in file.matrix() {
        let is_forced = settings.parameters["forceDetach"] == "true";
        for seed in 0..testkit::sweep(1, 3) {
            let result = run(&file, settings, seed, &RecordOptions::default()).unwrap().result;
            assert!(result.findings.is_empty(), "{settings:?}: {:?}", result.findings);
            let forced = if is_forced { 1.0 } else { 0.0 };
            assert_eq!(result.figure("forcedDetaches"), Some(forced), "{settings:?}, seed {seed}");
            let verdict = result.verdict("one-node-per-volume").unwrap();
            let outcome = if is_forced { Outcome::Violated } else { Outcome::Held };
            assert_eq!(verdict.outcome, outcome, "{settings:?}, seed {seed}: {verdict:?}");
            if let Some(violation) = &verdict.violation {
                assert_eq!(violation.observed, "2 nodes may write to the volume");
                assert!(
                    (660..680).contains(&violation.at.as_secs()),
                    "six minutes after five: {violation:?}"
                );
            }
        }
    }
}
