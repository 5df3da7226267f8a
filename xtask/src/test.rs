//! `cargo xtask test [--quick] [NEXTEST ARGUMENTS]`: everything that CI runs.

mod nextest;
mod summary;
mod tools;

pub(crate) use nextest::Nextest;
pub(crate) use summary::Summary;
pub(crate) use tools::cache_directory;

use crate::steps::{self, Steps, cargo};
use crate::{Failure, guests, tidy};
use std::process::Stdio;

/// The nextest filterset of the tests that need external servers or tools.
const EXTERNAL: &str = "binary_id(seaworthy::external) | (package(seaworthy-guest) & kind(test))";

/// Runs the checks and the tests. The last line of the output has the counts.
///
/// `--quick` runs only the format check, tidy, clippy and the tests that need no external server or tool. Other arguments
/// go to `cargo nextest run`.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let (quick, arguments): (Vec<&str>, Vec<&str>) =
        arguments.iter().map(String::as_str).partition(|argument| *argument == "--quick");
    let mut steps = Steps::default();
    let mut summary = Summary::default();
    let outcome = run_steps(&mut steps, &mut summary, !quick.is_empty(), &arguments);
    steps.print_times();
    print!("{summary}");
    if outcome.is_ok() {
        println!("\n{}", summary.counts());
    }
    outcome.map_err(|failure| failure.with_last_line(summary.counts()))
}

fn run_steps(
    steps: &mut Steps,
    summary: &mut Summary,
    quick: bool,
    arguments: &[&str],
) -> Result<(), Failure> {
    let nextest = steps.step("tools", || {
        tools::install_components()?;
        if !quick {
            tools::install_servers();
        }
        Nextest::find_or_install()
    })?;
    steps.step("format", || steps::run(&mut cargo(&["fmt", "--all", "--check"]), "cargo fmt --all"))?;
    steps.step("tidy", || tidy::run(&[]))?;
    steps.step("lints", lints)?;
    if quick {
        return steps.step("tests", || tests(&nextest, quick, arguments, summary));
    }
    steps.step("licences, bans and sources", deny)?;
    steps.step("build without the guest feature", without_guest)?;
    steps.step("documentation", documentation)?;
    steps.step("tests", || tests(&nextest, quick, arguments, summary))?;
    steps.step("doctests", || doctests(summary))?;
    steps.step("determinism in release builds", determinism_in_release)
}

fn lints() -> Result<(), Failure> {
    let mut command = cargo(&["clippy", "--workspace", "--all-targets", "--locked"]);
    command.args(["--features", guests::FEATURES, "--", "-D", "warnings"]);
    steps::run(&mut command, "`cargo clippy --fix --workspace --all-targets` fixes the simple lints")
}

/// Checks `deny.toml`, except for advisories, which need a database from the internet.
fn deny() -> Result<(), Failure> {
    let mut command = steps::in_workspace(tools::cargo_plugin("cargo-deny")?);
    command.args(["--locked", "--log-level", "error", "check", "licenses", "bans", "sources"]);
    steps::run(&mut command, "remove the dependency, or review it and change deny.toml")
}

/// Checks the binary without its `guest` feature.
///
/// Selecting the same packages and targets as [`lints`] keeps the features of all dependencies the same, so only the
/// binary's own package is checked again.
fn without_guest() -> Result<(), Failure> {
    let mut command = cargo(&["clippy", "--workspace", "--all-targets", "--locked", "--no-default-features"]);
    command.args(["--features", "seaworthy-guest/real-controllers", "--", "-D", "warnings"]);
    steps::run(&mut command, "put code that needs the guest crate behind `#[cfg(feature = \"guest\")]`")
}

/// Builds the documentation to find broken links.
fn documentation() -> Result<(), Failure> {
    let mut command = cargo(&["doc", "--workspace", "--no-deps", "--locked"]);
    steps::run(command.env("RUSTDOCFLAGS", "-D warnings"), "fix the links listed above")
}

fn tests(nextest: &Nextest, quick: bool, arguments: &[&str], summary: &mut Summary) -> Result<(), Failure> {
    let filter = format!("not ({EXTERNAL})");
    let selection: &[&str] = if quick { &["-E", &filter] } else { &[] };
    let outcome = nextest.run("default", &[selection, arguments].concat(), summary);
    if summary.is_empty() {
        return outcome;
    }
    for test in nextest.list(&["--run-ignored", "only"])? {
        summary.add_skipped(test, "marked #[ignore]");
    }
    if quick {
        for test in nextest.list(&["-E", EXTERNAL])? {
            summary.add_skipped(test, "needs external servers or tools, and --quick was given");
        }
    }
    outcome
}

/// Runs the examples in the documentation, which nextest does not support.
fn doctests(summary: &mut Summary) -> Result<(), Failure> {
    let mut command = cargo(&["test", "--doc", "--workspace", "--locked", "--no-fail-fast"]);
    let output = steps::output(command.stderr(Stdio::inherit()))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    summary.add_doctests(&stdout);
    if !output.status.success() {
        print!("{stdout}");
        return Err(Failure::new(
            "doctests failed",
            "`cargo test --doc -p PACKAGE` runs those of one package",
        ));
    }
    Ok(())
}

/// Runs the determinism tests of `sim` again with optimizations, which must not change a run. They are not counted twice.
fn determinism_in_release() -> Result<(), Failure> {
    let mut command = cargo(&["test", "--release", "--locked", "--package", "seaworthy-sim", "--test", "*"]);
    let output = steps::output(command.arg("determinism::").stderr(Stdio::inherit()))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    print!("{stdout}");
    if !output.status.success() || !stdout.contains(" ... ok") {
        return Err(Failure::new("the determinism tests failed, or none ran", "see docs/DETERMINISM.md"));
    }
    Ok(())
}
