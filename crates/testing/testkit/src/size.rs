//! The size of tests that repeat one assertion over many seeds, inputs or simulated hours.

/// Returns `small` in the full suite and in CI, and `full` in `cargo xtask sweeps`.
pub fn sweep<T>(small: T, full: T) -> T {
    if std::env::var_os("SEAWORTHY_TEST_FULL_SWEEPS").is_some() { full } else { small }
}
