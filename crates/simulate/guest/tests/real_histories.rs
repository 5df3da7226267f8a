//! Runs the real controllers in the simulation and compares them with 35 scenarios recorded from the same
//! code on Kubernetes 1.36.3. `cargo xtask guests` builds that version and runs this test.
//!
//! `SEAWORTHY_HISTORIES=name,name` runs only some scenarios and shows every difference.

use conformance::compare::{self, MergedRuns};
use conformance::{play, recordings};
use controlplane::{Component, Programs};
use guest::Library;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const RELEASE: &str = "1.36.3";

/// The scenarios that do not match yet; `docs/DIVERGENCE.md` explains each.
const KNOWN_MISMATCHES: &[&str] = &[];

#[test]
fn real_controllers_end_in_the_simulation_where_they_ended_on_a_real_cluster() {
    let home = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".cache")));
    let mut library = Library::open(&home.expect("a home").join("seaworthy/guests"));
    let manager = Component::ControllerManager.name();
    let program =
        library.program(guest::Container::named(manager), &format!("kubernetes@{RELEASE}"), Path::new(""));
    let mut programs = Programs::default();
    programs.set(manager, Some(Arc::new(program.unwrap_or_else(|error| panic!("{error}")))));
    let wanted = std::env::var("SEAWORTHY_HISTORIES").ok();
    let mut failing = Vec::new();
    for (name, real) in recordings::recordings("histories") {
        if wanted.as_ref().is_some_and(|list| !list.split(',').any(|one| one == name)) {
            continue;
        }
        let runs: Vec<_> = (1..4).map(|seed| play::run(&real["scenario"], seed, &programs)).collect();
        let outcome = compare::compare(&name, &real, &MergedRuns::of(runs));
        println!("{}", outcome.line());
        if wanted.is_some() {
            println!("{}", outcome.details());
        }
        if !outcome.matches() {
            failing.push(name);
        }
    }
    if wanted.is_none() {
        assert_eq!(failing, KNOWN_MISMATCHES, "the scenarios that do not hold changed");
    }
}
