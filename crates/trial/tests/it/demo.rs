//! Tests that the checks find every injected fault and nothing else, and that each finding is caused by its
//! fault.

use object::{ObjectExt, Value, value};
use report::{Chapter, Draft, Outcome, Report, Source, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use trial::{Defect, DemoCluster, reproduce_stalled_watch, run_demo, validate_demo};
use view::View;

fn run(seed: u64, without: &[&str]) -> (DemoCluster, Chapter) {
    let without = without.iter().map(|name| (*name).to_owned()).collect();
    let demo = run_demo(seed, &without).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    let chapter = validate_demo(&demo);
    (demo, chapter)
}

/// Returns the findings by identity.
fn findings(chapter: &Chapter) -> BTreeMap<String, String> {
    let all = chapter.all_findings().into_iter();
    all.map(|finding| (finding.identity.clone(), format!("{} {}", finding.code, finding.subject))).collect()
}

/// Asserts that exactly the expected findings were reported, and that every check ran.
#[track_caller]
fn check(seed: u64, chapter: &Chapter) {
    let unexpected: Vec<String> = chapter
        .all_findings()
        .iter()
        .filter(|f| f.counts())
        .map(|f| format!("{} {}", f.code, f.title))
        .collect();
    assert!(unexpected.is_empty(), "seed {seed}: {unexpected:?}");
    assert!(chapter.errors.is_empty(), "seed {seed}: {:?}", chapter.errors);
    assert_eq!(chapter.outcome, Outcome::Pass, "seed {seed}");
}

/// Asserts that leaving out a fault removes exactly its findings from a seed's chapter.
fn check_without(seed: u64, chapter: &Chapter, defect: &Defect) {
    let (_, without) = run(seed, &[defect.name]);
    check(seed, &without);

    let mut before = findings(chapter);
    let after = findings(&without);
    let is_of_fault =
        |text: &str| defect.expected.iter().any(|expected| text.starts_with(expected.code.as_str()));
    let missing: Vec<String> =
        before.iter().filter(|(id, _)| !after.contains_key(*id)).map(|(_, t)| t.clone()).collect();
    assert_eq!(missing.len(), defect.expected.len(), "seed {seed}, without {}: {missing:?}", defect.name);
    assert!(
        missing.iter().all(|text| is_of_fault(text)),
        "seed {seed}, without {}: {missing:?}",
        defect.name
    );

    before.retain(|id, _| after.contains_key(id));
    assert_eq!(before, after, "seed {seed}, without {}", defect.name);
}

/// The number of different faults.
const FAULTS: usize = 16;

#[test]
#[ignore = "slow"]
fn leaving_out_one_fault_removes_exactly_its_findings() {
    let mut left_out = BTreeSet::new();

    for seed in 1..=50 {
        let (whole, chapter) = run(seed, &[]);
        check(seed, &chapter);

        for defect in whole.defects.iter().filter(|defect| left_out.insert(defect.name)) {
            check_without(seed, &chapter, defect);
        }
        if left_out.len() == FAULTS && seed >= testkit::sweep(3, 50) {
            break;
        }
    }
    assert_eq!(left_out.len(), FAULTS, "every fault was left out once: {left_out:?}");
}

/// Returns the whole report for a seed.
fn report(seed: u64) -> Report {
    let (demo, chapter) = run(seed, &[]);
    let mut draft = Draft::new("trial", Source::new("simulation", "shakedown"));
    draft.strict = true;
    draft.chapters.push(chapter);
    draft.chapters.push(reproduce_stalled_watch(&scenario::simulation::import(&demo.view), seed, &|_| None));
    draft.conclude()
}

#[test]
#[ignore = "slow"]
fn the_same_seed_gives_the_same_report_and_another_seed_another() {
    let written = |seed| report::write::json(&report(seed)).expect("a report");
    assert_eq!(written(3), written(3));
    assert_ne!(written(3), written(4));
}

#[test]
#[ignore = "slow"]
fn both_chapters_are_proven_and_the_failure_grows_with_the_gate_off_only() {
    for seed in 1..=testkit::sweep(2, 5) {
        let report = report(seed);
        assert_eq!(report.verdict.result, Verdict::Proven, "seed {seed}: {:?}", report.verdict.reasons);
        let withstand = &report.chapters[1];
        let value = |at: usize| withstand.figures[at].value;
        // Half of the desired pods exist. The other half is created at once, and again every 5 of the 12
        // minutes.
        let wanted = value(1);
        assert_eq!(value(0), wanted / 2.0 + 3.0 * (wanted / 2.0), "seed {seed}");
        let expected: Vec<&str> = withstand.findings.iter().map(|finding| finding.code.as_str()).collect();
        assert_eq!(expected, ["REPLICASET_RUNAWAY"], "seed {seed}");
        assert_eq!(withstand.charts[0].series.len(), 2);
    }
}

#[test]
#[ignore = "slow"]
fn missed_problems_and_false_positives_fail_the_trial() {
    let (mut demo, _) = run(1, &["memory-leak"]);
    let (whole, _) = run(1, &[]);
    // The plan expects a leak that was not injected.
    demo.defects = whole.defects.clone();
    let chapter = validate_demo(&demo);
    let codes: Vec<&str> = chapter.findings.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!((codes, chapter.outcome), (vec!["PLANTED_DEFECT_MISSED"], Outcome::Fail));

    // The plan declares the leaking workload to be healthy.
    let mut demo = whole;
    let leak = demo.defects.remove(0);
    assert_eq!(leak.name, "memory-leak");
    demo.lookalikes[0].object.name = leak.expected[0].name.clone();
    let chapter = validate_demo(&demo);
    let codes: Vec<&str> = chapter.findings.iter().map(|finding| finding.code.as_str()).collect();
    assert_eq!((codes, chapter.outcome), (vec!["LOOKALIKE_FLAGGED"], Outcome::Fail));
}

#[test]
fn a_fault_that_the_seed_does_not_have_cannot_be_left_out() {
    let error = run_demo(1, &BTreeSet::from(["earthquake".to_owned()])).err().expect("there is none");
    assert!(
        error.to_string().starts_with("the demo cluster has no injected fault named \"earthquake\"; with random seed 1, the faults are memory-leak"),
        "{error}"
    );
}

/// Rehearses the next version on the demo cluster, and returns the upgrade chapter.
fn rehearsed(demo: &DemoCluster, rollback: Outcome) -> Chapter {
    let copy = &scenario::simulation::import(&demo.view);
    let upgrade = trial::UpgradeTest {
        view: &demo.view,
        copy,
        seeds: &(1..2),
        context: None,
        managers: &|_| None,
        progress: &|_| {},
    };
    let mut chapters =
        trial::expect_demo_upgrade(demo, upgrade.next_version(&rules::Parameters::default(), false).0);
    let titles: Vec<&str> = chapters.iter().map(|chapter| chapter.title.as_str()).collect();
    assert_eq!(titles, ["Upgrade to 1.37", "Rollback to 1.36"]);
    assert_eq!(chapters[1].outcome, rollback, "{:?}", chapters[1]);
    chapters.swap_remove(0)
}

#[test]
#[ignore = "slow"]
fn an_upgrade_finds_what_follows_from_the_faults_and_nothing_else() {
    for seed in 1..=testkit::sweep(2, 3) {
        let chapter = rehearsed(&run_demo(seed, &BTreeSet::new()).unwrap(), Outcome::Pass);
        assert_eq!(chapter.outcome, Outcome::Pass, "seed {seed}: {chapter:?}");
        assert!(!chapter.findings.is_empty(), "seed {seed}: the leaking cart has one pod, which moves");
    }
}

#[test]
#[ignore = "slow"]
fn a_blocking_pdb_that_was_not_injected_counts() {
    let mut unhealthy = run_demo(2, &BTreeSet::new()).unwrap();
    let view = &unhealthy.view;
    let is_healthy = |of: &&Value| {
        of["spec"]["replicas"].int() > 1 && of["status"]["readyReplicas"] == of["spec"]["replicas"]
    };
    let deployment = view.list("deployments.apps").find(is_healthy).expect("a shop has one").clone();
    let budget = value!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"namespace": deployment.namespace(), "name": "all", "uid": "all"},
        "spec": {"selector": deployment["spec"]["selector"].clone(), "maxUnavailable": 0},
    });
    let objects = view.snapshot().iter().map(|(_, object)| object.clone()).chain([budget]);
    unhealthy.view = View::from_objects(objects, view.now()).with_kubernetes_version("v1.36.3");
    let chapter = rehearsed(&unhealthy, Outcome::Skip);
    let counted: Vec<&str> = chapter
        .all_findings()
        .into_iter()
        .filter(|finding| finding.counts())
        .map(|finding| finding.code.as_str())
        .collect();
    assert_eq!(counted, ["UPGRADE_DRAIN_BLOCKED"], "{:?}", chapter.findings);
}
