//! The operator under faults. `SEAWORTHY_SEED=1-1000` runs more seeds than a quick test does.

mod scenario;

use rust_operator::Naming;
use scenario::{a_bad_minute, setup};

#[test]
fn no_volume_is_copied_twice() {
    setup(3).run(|sim| a_bad_minute(sim, Naming::AfterBackup));
}

#[test]
#[ignore = "slow"]
fn the_fix_holds_for_many_seeds() {
    setup(testkit::sweep(10, 100)).run(|sim| a_bad_minute(sim, Naming::AfterBackup));
}

/// The bug, which `cargo test -p rust-operator generated -- --nocapture` shows.
#[test]
#[should_panic(expected = " has 2 Jobs: ")]
fn generated_names_let_a_volume_be_copied_twice() {
    setup(100).run(|sim| a_bad_minute(sim, Naming::Generated));
}
