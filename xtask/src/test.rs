//! `cargo xtask test`: the full suite, which is the lints, `cargo test`, and the tests that `cargo test` ignores.

mod nextest;
pub(crate) mod packages;
mod summary;
mod tools;

pub(crate) use nextest::Nextest;
pub(crate) use summary::Summary;
pub(crate) use tools::{cache_directory, install_servers};

use crate::steps::{self, Steps, cargo};
use crate::{Failure, guests, tidy, tier};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

const USAGE: &str = "\
usage: cargo xtask test [--quick | --lints | --rest | --packages | NEXTEST ARGUMENTS]

Runs the lints, `cargo test`, and what it leaves out: doc tests, slow tests and those with real servers.

  --quick            only format, tidy, clippy and `cargo test`
  --lints            only format, tidy, licenses and clippy
  --rest             everything except --lints and `cargo test`, for a script that has already run them
  --packages         print the Debian packages that the tests need, and exit
  NEXTEST ARGUMENTS  only the tests that they select, ignored or not; for example a part of a name";

/// The part of the suite that the arguments select.
#[derive(PartialEq, Clone, Copy)]
enum Selection<'a> {
    All,
    Quick,
    Lints,
    Rest,
    Nextest(&'a [&'a str]),
}

/// Runs the checks and the tests. The last line of the output has the counts.
pub(crate) fn run(arguments: &[String]) -> Result<(), Failure> {
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let is_own_option = |argument: &&str| ["--quick", "--lints", "--rest", "--packages"].contains(argument);
    let selection = match arguments[..] {
        ["--help" | "-h"] => {
            println!("{USAGE}");
            return Ok(());
        }
        ["--packages"] => {
            let names: Vec<&str> = tools::SERVERS.iter().map(|(_, name)| *name).collect();
            println!("{}", names.join(" "));
            return Ok(());
        }
        [] => Selection::All,
        ["--quick"] => Selection::Quick,
        ["--lints"] => Selection::Lints,
        ["--rest"] => Selection::Rest,
        _ if arguments.iter().any(is_own_option) => {
            return Err(Failure::new(
                "--quick, --lints, --rest and --packages take no other argument",
                USAGE,
            ));
        }
        _ => Selection::Nextest(&arguments),
    };

    let mut steps = Steps::default();
    let mut summary = Summary::default();
    let outcome = run_steps(&mut steps, &mut summary, selection);

    steps.print_times();
    print!("{summary}");
    if outcome.is_ok() && selection != Selection::Lints {
        println!("\n{}", summary.counts());
    }
    outcome.map_err(|failure| failure.with_last_line(summary.counts()))
}

fn run_steps(steps: &mut Steps, summary: &mut Summary, selection: Selection<'_>) -> Result<(), Failure> {
    // Questions come first, so that the rest runs unattended.
    if !matches!(selection, Selection::Quick | Selection::Lints) {
        steps.step("system packages", tools::install_servers)?;
    }
    if let Selection::Nextest(arguments) = selection {
        steps.step("selected tests", || Nextest::find_or_install()?.run("default", arguments, summary))?;
        return tier::check_some_passed(summary);
    }
    steps.step("toolchain", tools::install_components)?;

    if selection != Selection::Rest {
        // The quickest comes first.
        steps.step("format", || steps::run(&mut cargo(&["fmt", "--all", "--check"]), "cargo fmt --all"))?;
        steps.step("tidy", || tidy::run(&[]))?;
        if selection != Selection::Quick {
            steps.step("licenses, bans and sources", deny)?;
        }
        steps.step("lints", lints)?;

        if selection == Selection::Lints {
            return Ok(());
        }
        steps.step("cargo test", || cargo_test(&[], summary))?;
    }
    if selection == Selection::Quick {
        summary.count_ignored_as_skipped();
        return Ok(());
    }

    steps.step("build without the guest feature", without_guest)?;
    steps.step("documentation", documentation)?;
    // Every library sets `doctest = false`, because rustdoc takes seconds for each. `--doc` overrides that.
    steps.step("examples in doc comments", || cargo_test(&["--doc"], summary))?;
    steps.step("slow tests and real servers", || Nextest::find_or_install()?.run_ignored(summary))?;
    steps.step("determinism in release builds", determinism_in_release)
}

fn lints() -> Result<(), Failure> {
    let mut command = cargo(&["clippy", "--workspace", "--all-targets", "--locked"]);
    command.args(["--features", guests::FEATURES, "--", "-D", "warnings"]);
    steps::run(&mut command, "`cargo clippy --fix --workspace --all-targets` fixes the simple lints")
}

/// Checks `deny.toml`, except for advisories, which need a database from the internet.
fn deny() -> Result<(), Failure> {
    let mut command = steps::in_workspace(tools::DENY.find_or_install()?);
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

/// Runs `cargo test`, and counts its tests.
fn cargo_test(arguments: &[&str], summary: &mut Summary) -> Result<(), Failure> {
    let failure = |error| Failure::new(format!("cannot run `cargo test`: {error}"), "");
    let mut command = cargo(&["test", "--locked", "--no-fail-fast"]);
    let mut child = command.args(arguments).stdout(Stdio::piped()).spawn().map_err(failure)?;

    let stdout = child.stdout.take().expect("standard output is piped");
    for line in BufReader::new(stdout).split(b'\n') {
        let line = line.map_err(failure)?;
        let line = String::from_utf8_lossy(&line);
        println!("{line}");
        summary.add_libtest_line(&line);
    }

    if !child.wait().map_err(failure)?.success() {
        let shown = [&["cargo", "test"], arguments].concat().join(" ");
        return Err(Failure::new(format!("`{shown}` failed"), format!("`{shown} NAME` runs one test")));
    }
    Ok(())
}

/// Runs the determinism tests of `sim` again with optimizations, which must not change a run. They are not counted twice.
fn determinism_in_release() -> Result<(), Failure> {
    let mut command = cargo(&["test", "--release", "--locked", "--package", "seaworthy-sim", "--test", "*"]);
    let output =
        steps::output(command.args(["determinism::", "--", "--include-ignored"]).stderr(Stdio::inherit()))?;
    let stdout = String::from_utf8_lossy(&output.stdout);
    print!("{stdout}");

    if !output.status.success() || !stdout.contains(" ... ok") {
        return Err(Failure::new("the determinism tests failed, or none ran", "see docs/DETERMINISM.md"));
    }
    Ok(())
}
