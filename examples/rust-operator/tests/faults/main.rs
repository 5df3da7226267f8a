//! The operator under faults. `SEAWORTHY_SEED=1-1000` runs more seeds than a quick test does.

mod scenario;

use rust_operator::Naming;
use scenario::{a_bad_minute, setup};

#[test]
#[ignore = "slow"]
fn no_volume_is_copied_twice() {
    setup(100).run(|sim| a_bad_minute(sim, Naming::AfterBackup));
}

/// The bug, which `cargo test -p rust-operator generated -- --nocapture` shows.
#[test]
#[ignore = "slow"]
#[should_panic(expected = " has 2 Jobs: ")]
fn generated_names_let_a_volume_be_copied_twice() {
    setup(100).run(|sim| a_bad_minute(sim, Naming::Generated));
}
