//! Run keys of the whole corpus. A key covers the scenario's text and the trace, so it changes with any behaviour.

use scenario::{Key, RecordOptions, RunError, Settings, library};

/// Scenarios with real controllers need Go to run, so only the digest of their text is pinned here.
#[test]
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
