//! Run keys of the whole corpus. A key covers the scenario's text and the trace, so it changes with any behaviour.

use scenario::{Key, RecordOptions, RunError, Settings, library};

/// Scenarios with real controllers need Go to run, so only the digest of their text is pinned here.
#[test]
#[ignore = "slow"]
fn every_corpus_scenario_keeps_its_run_key() {
    let mut keys = String::new();
    for name in library::corpus() {
        let file = library::scenario(name).unwrap();
        let fix = (!library::is_open(name)).then(|| library::fix(&file));
        for settings in std::iter::once(Settings::default()).chain(fix) {
            let needs_go = file.flatten(&settings).unwrap().to_string().contains("guest:");
            let run = || {
                Ok::<_, RunError>(scenario::run(&file, &settings, 1, &RecordOptions::default())?.result.key)
            };
            let key = if needs_go { Key::new(&file, 1, &settings) } else { run().unwrap() };
            keys += &format!("{key}\n");
        }
    }
    testkit::expect_file("tests/fixtures/corpus-keys.txt", &keys);
}

/// `trial` judges images by pod statuses. A scenario file must not, because users have saved keys like this one.
#[test]
fn a_scenario_with_stand_ins_keeps_its_released_run_key() {
    let text = include_str!("../fixtures/stand-ins.yaml");
    let file = scenario::ScenarioFile::parse("stand-ins.yaml", text, &scenario::no_files).unwrap();

    let run = scenario::run(&file, &Settings::default(), 1, &RecordOptions::default()).unwrap();
    assert_eq!(run.result.key.to_string(), "stand-ins~a971222f@1:331354216d787965");
}

#[test]
fn a_run_that_needs_a_correction_names_its_edition_and_its_released_key_still_replays() {
    let text = include_str!("../fixtures/pod-level-requests.yaml");
    let file = scenario::ScenarioFile::parse("pod-level-requests.yaml", text, &scenario::no_files).unwrap();
    let replay = |key: &str| {
        let run = scenario::replay(&file, &Key::parse(key).unwrap(), sim::TraceLevel::Off).unwrap();
        let is_bound = run.state.list("pods", None).all(|pod| !pod["spec"]["nodeName"].is_null());
        (run.result.key.to_string(), is_bound)
    };

    let released = "pod-level-requests~f7241b88@1:b165b7567803c058";
    assert_eq!(replay(released), (released.to_owned(), true));

    let (new, is_bound) = replay("pod-level-requests@1");
    assert!(new.contains("@1+edition=2:") && !is_bound, "{new}");
    assert_eq!(replay(&new), (new, false));
}
