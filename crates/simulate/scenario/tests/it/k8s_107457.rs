//! Etcd is restored: what goes wrong when revisions are used again (kubernetes#107457), and when they are not.

use rules::property::Outcome;
use scenario::{RecordOptions, library, run};

#[test]
#[ignore = "slow"]
fn only_a_restore_that_raises_the_revision_is_noticed() {
    let file = library::scenario("k8s-107457").expect("the library has it");
    assert_eq!(file.matrix().len(), 4);
    for settings in file.matrix() {
        for seed in 0..testkit::sweep(1, 3) {
            let result = run(&file, settings, seed, &RecordOptions::default()).unwrap().result;
            assert!(result.findings.is_empty(), "{settings:?}: {:?}", result.findings);
            let verdict = result.verdict("replicas-converge").unwrap();
            let is_noticed = settings.parameters["bump"] != "0";
            let outcome = if is_noticed { Outcome::Held } else { Outcome::Violated };
            assert_eq!(verdict.outcome, outcome, "{settings:?}, seed {seed}: {verdict:?}");
            // What the scenario says leaves room for real controllers, which write more; models lose exactly a hundred.
            let is_guarded = settings.gates["StaleControllerConsistencyReplicaSet"];
            let pods = result.figure("podsAtEnd");
            let skips = result.figure("staleSkips");
            match (is_noticed, is_guarded) {
                (true, _) => assert_eq!(pods, Some(300.0), "{settings:?}, seed {seed}"),
                (false, false) => assert_eq!(pods, Some(200.0), "{settings:?}, seed {seed}"),
                (false, true) => assert!(pods <= Some(200.0), "{settings:?}, seed {seed}: {pods:?}"),
            }
            assert_eq!(skips >= Some(1.0), is_guarded, "{settings:?}, seed {seed}: {skips:?}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn endpoints_stay_stale_until_their_controller_drops_its_cache() {
    let file = library::scenario("etcd-restored-endpoints").expect("the library has it");
    assert_eq!(file.matrix().len(), 2);
    for (settings, seed) in file.matrix().iter().flat_map(|settings| [(settings, 1), (settings, 2)]) {
        let result = run(&file, settings, seed, &RecordOptions::default()).unwrap().result;
        assert!(result.findings.is_empty(), "{settings:?}: {:?}", result.findings);
        let forgets = settings.parameters["restarted"] == "kube-controller-manager-0";
        let outcome = if forgets { Outcome::Held } else { Outcome::Violated };
        let verdict = result.verdict("the Service sends to its pods").unwrap();
        assert_eq!(verdict.outcome, outcome, "{settings:?}, seed {seed}: {verdict:?}");
    }
}
