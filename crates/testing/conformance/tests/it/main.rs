//! Compares the simulated controllers with 35 scenarios recorded on Kubernetes 1.36.3, each over five seeds.
//!
//! `SEAWORTHY_HISTORIES=name,name cargo test -p seaworthy-conformance -- --nocapture` runs only some
//! scenarios and shows every difference.

use conformance::compare::{self, Comparison, MergedRuns};
use conformance::play;
use conformance::recordings::recordings;
use controlplane::Programs;

/// The seeds over which each scenario is played.
const SEEDS: std::ops::Range<u64> = 1..6;

/// The scenarios that do not match yet; `docs/DIVERGENCE.md` explains each.
const KNOWN_MISMATCHES: &[&str] = &[];
const OWN_KNOWN_MISMATCHES: &[&str] = &[];

#[expect(clippy::print_stdout, reason = "the test shows its table of results")]
fn play_all(folder: &str) -> Vec<Comparison> {
    let wanted = std::env::var("SEAWORTHY_HISTORIES").ok();
    let is_wanted = |name: &str| wanted.as_ref().is_none_or(|list| list.split(',').any(|one| one == name));
    let mut outcomes = Vec::new();
    for (name, real) in recordings(folder) {
        if !is_wanted(&name) {
            continue;
        }
        let runs: Vec<_> =
            SEEDS.map(|seed| play::run(&real["scenario"], seed, &Programs::default())).collect();
        let outcome = compare::compare(&name, &real, &MergedRuns::of(runs));
        println!("{}", outcome.line());
        if wanted.is_some() {
            println!("{}", outcome.details());
        }
        outcomes.push(outcome);
    }
    outcomes
}

#[test]
fn the_models_end_where_the_real_controllers_end() {
    let outcomes = play_all("histories");
    let whole = outcomes.iter().filter(|outcome| outcome.matches()).count();
    println!("{whole} of {} scenarios whole", outcomes.len());
    if std::env::var_os("SEAWORTHY_HISTORIES").is_some() {
        return;
    }
    let failing: Vec<&str> = outcomes.iter().filter(|o| !o.matches()).map(|o| o.name.as_str()).collect();
    assert_eq!(failing, KNOWN_MISMATCHES, "the scenarios that do not hold changed");
}

#[test]
fn the_models_end_where_the_real_controllers_end_in_scenarios_recorded_after_they_were_written() {
    let outcomes = play_all("own-histories");
    let failing: Vec<&str> = outcomes.iter().filter(|o| !o.matches()).map(|o| o.name.as_str()).collect();
    assert_eq!(failing, OWN_KNOWN_MISMATCHES, "the scenarios that do not hold changed");
}
