//! With every seed, the control plane converges after any combination of faults that loses no data.

use scenario::{FindingKind, RecordOptions, Settings, library, run};
use std::collections::BTreeSet;

#[test]
#[ignore = "slow"]
fn the_cluster_converges_after_a_storm_of_faults() {
    let file = library::scenario("control-plane-storm").expect("the library has it");
    let mut kinds = BTreeSet::new();
    for seed in 0..12 {
        let result = run(&file, &Settings::default(), seed, &RecordOptions::default()).unwrap().result;
        assert!(!result.is_violated(), "seed {seed}: {:?}", result.verdicts);
        let bad: Vec<_> =
            result.findings.iter().filter(|finding| finding.kind != FindingKind::NeverFired).collect();
        assert!(bad.is_empty(), "seed {seed}: {bad:?}");
        kinds.extend(result.faults.iter().filter(|fault| fault.fired > 0).map(|fault| fault.kind));
    }
    let wanted = ["closeWatch", "lagCache", "loseLeadership", "slowEtcd", "stallEtcd"];
    assert_eq!(kinds, BTreeSet::from(wanted), "each kind mattered in some run");
}
