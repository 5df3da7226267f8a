//! Runs the real controllers in the simulation and compares them with the scenarios recorded from the same
//! code on Kubernetes 1.36.3. `cargo xtask guests` builds that version and runs this test.
//!
//! `SEAWORTHY_HISTORIES=name,name` runs only some scenarios.

use conformance::play::{self, Mode};
use conformance::recordings;
use controlplane::{Component, Programs};
use guest::Library;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const RELEASE: &str = "1.36.3";

#[test]
fn real_controllers_match_the_recordings() {
    let home = std::env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(PathBuf::from(std::env::var_os("HOME")?).join(".cache")));
    let mut library = Library::open(&home.expect("a home").join("seaworthy/guests"));

    let manager = Component::ControllerManager.name();
    let program =
        library.program(guest::Container::named(manager), &format!("kubernetes@{RELEASE}"), Path::new(""));
    let mut programs = Programs::default();
    programs.set(manager, Some(Arc::new(program.unwrap_or_else(|error| panic!("{error}")))));

    let recordings = recordings::recordings(recordings::ORIGINAL);
    play::assert_conforms(&recordings, &Mode::RealControllers(programs), &[1, 2, 3]);
}
