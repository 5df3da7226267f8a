//! Run keys of the whole corpus. A key covers the scenario's text and the trace, so it changes with any behaviour.

use scenario::{Key, RecordOptions, RunError, Settings, library};

/// Scenarios with real controllers need Go to run, so only the digest of their text is pinned here.
#[test]
#[ignore = "slow"]
fn every_corpus_scenario_keeps_its_run_key() {
    let mut keys = String::new();
    for name in library::corpus() {
        let file = library::scenario(name).unwrap();
        for settings in [Settings::default(), library::fix(&file)] {
            let needs_go = file.flatten(&settings).unwrap().to_string().contains("guest:");
            let run = || {
                Ok::<_, RunError>(scenario::run(&file, &settings, 1, &RecordOptions::default())?.result.key)
            };
            let key = if needs_go { Key::new(&file, 1, &settings) } else { run().unwrap() };
            keys += &format!("{key}\n");
        }
    }
    testkit::expect_file(env!("CARGO_MANIFEST_DIR"), "tests/fixtures/corpus-keys.txt", &keys);
}

/// `trial` judges images by pod statuses. A scenario file must not, because users have saved keys like this one.
#[test]
fn a_scenario_with_stand_ins_keeps_its_released_run_key() {
    let text = include_str!("../fixtures/stand-ins.yaml");
    let file = scenario::ScenarioFile::parse("stand-ins.yaml", text, &scenario::no_files).unwrap();

    let run = scenario::run(&file, &Settings::default(), 1, &RecordOptions::default()).unwrap();
    assert_eq!(run.result.key.to_string(), "stand-ins~a971222f@1:331354216d787965");
}
