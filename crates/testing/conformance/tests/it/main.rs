//! Compares the simulated controllers with scenarios recorded on Kubernetes 1.36.3, with and without fast paths.
//!
//! `SEAWORTHY_HISTORIES=name,name` runs only some scenarios.

mod comparison;
mod scheduling;

use conformance::exceptions;
use conformance::play::{Mode, assert_conforms};
use conformance::recordings::{LATER, ORIGINAL, recordings};
use object::Value;
use std::collections::BTreeSet;

const SEEDS: [u64; 5] = [1, 2, 3, 4, 5];

fn all_recordings() -> Vec<(String, Value)> {
    [ORIGINAL, LATER].into_iter().flat_map(recordings).collect()
}

fn read_page(path: &str) -> String {
    std::fs::read_to_string(format!("{}/../../../{path}", testkit::crate_directory())).unwrap()
}

#[test]
fn exact_runs_match_the_recordings() {
    assert_conforms(&all_recordings(), &Mode::Exact, &SEEDS[..1]);
}

#[test]
fn runs_with_fast_paths_match_the_recordings() {
    assert_conforms(&all_recordings(), &Mode::FastPaths, &SEEDS[..1]);
}

#[test]
#[ignore = "slow: plays every recording with four more seeds"]
fn exact_runs_match_the_recordings_with_other_seeds() {
    assert_conforms(&all_recordings(), &Mode::Exact, &SEEDS[1..testkit::sweep(2, SEEDS.len())]);
}

#[test]
#[ignore = "slow: plays every recording with four more seeds"]
fn runs_with_fast_paths_match_the_recordings_with_other_seeds() {
    assert_conforms(&all_recordings(), &Mode::FastPaths, &SEEDS[1..testkit::sweep(2, SEEDS.len())]);
}

/// An exception for a run that is never played could not become stale.
#[test]
fn every_exception_names_a_played_run_and_a_documented_cause() {
    let recordings = all_recordings();
    let page = read_page("docs/DIVERGENCE.md");

    for exception in exceptions::read() {
        assert!(recordings.iter().any(|(name, _)| *name == exception.recording), "{exception:?}");
        assert!(["exact", "fast", "real"].contains(&exception.mode.as_str()), "{exception:?}");
        assert!(!exception.seeds.is_empty() && !exception.paths.is_empty(), "{exception:?}");
        assert!(exception.seeds.iter().all(|seed| SEEDS.contains(seed)), "{exception:?}");

        assert!(!exception.reason.is_empty(), "{exception:?}");
        assert!(page.contains(&format!("\n| {} |", exception.divergence)), "{exception:?}");
    }
}

/// The tests above prove that the runs differ exactly where the exceptions say, so these determine the figures.
#[test]
fn the_readme_states_how_many_recordings_match() {
    let total = all_recordings().len();
    let exceptions = exceptions::read();
    let matching = |mode: Mode| {
        let in_mode = exceptions.iter().filter(|it| it.mode == mode.name());
        total - in_mode.map(|it| &it.recording).collect::<BTreeSet<_>>().len()
    };

    let readme = read_page("README.md").replace('\n', " ");
    for claim in [
        format!(" {total} recordings "),
        format!(" {} match in its exact mode", matching(Mode::Exact)),
        format!(" {} match, and most of the others", matching(Mode::FastPaths)),
    ] {
        assert!(readme.contains(&claim), "README.md must say {claim:?}");
    }
}
