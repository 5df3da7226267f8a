//! Fast paths hide no bug of the corpus.

use rules::property::Outcome;
use scenario::{RecordOptions, ScenarioFile, Settings, library};

fn violated_properties(file: &ScenarioFile, seed: u64) -> Vec<String> {
    let run = scenario::run(file, &Settings::default(), seed, &RecordOptions::default()).unwrap();

    let violated = run.result.verdicts.iter().filter(|verdict| verdict.outcome == Outcome::Violated);
    violated.map(|verdict| verdict.property.clone()).collect()
}

#[test]
#[ignore = "slow: runs each corpus scenario"]
fn corpus_bugs_violate_the_same_properties_with_fast_paths() {
    let mut compared = 0;
    for name in library::corpus() {
        let exact = library::scenario(name).unwrap();
        let contents = exact.flatten(&Settings::default()).unwrap();
        // Real controllers need Go.
        if contents.to_string().contains("guest:") {
            continue;
        }

        let fast = exact.with_contents(contents.with(&["topology", "fastPaths"], true));
        assert!(fast.resolve(&Settings::default()).unwrap().topology.fast_paths, "{name}");

        for seed in 1..=testkit::sweep(1, 2) {
            let expected = violated_properties(&exact, seed);
            assert!(!expected.is_empty(), "{name}, seed {seed}");
            assert_eq!(violated_properties(&fast, seed), expected, "{name}, seed {seed}");
        }
        compared += 1;
    }

    assert!(compared >= 39, "only {compared} scenarios were compared");
}
