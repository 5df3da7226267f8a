//! Tests of the `xtask` binary. They also make `cargo test` build that binary, which `.ci/run` then uses.

use std::path::Path;
use std::process::{Command, Output};

fn xtask(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_xtask")).args(arguments).output().expect("xtask starts")
}

#[test]
fn the_system_packages_are_printed_on_one_line_for_apt_get() {
    let output = xtask(&["test", "--packages"]);
    let stdout = String::from_utf8_lossy(&output.stdout);

    assert!(output.status.success(), "{output:?}");
    assert_eq!(stdout.lines().count(), 1, "{stdout}");
    assert!(stdout.split_whitespace().any(|package| package == "openssh-server"), "{stdout}");
}

#[test]
fn conflicting_selections_are_rejected_before_anything_runs() {
    let output = xtask(&["test", "--quick", "--rest"]);

    assert!(!output.status.success());
    assert!(output.stdout.is_empty(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("take no other argument"), "{output:?}");
}

#[test]
#[ignore = "needs git"]
fn tidy_fails_in_a_directory_that_another_repository_ignores() {
    let outer = Path::new(env!("CARGO_TARGET_TMPDIR")).join("ignoring-repository");
    let sources = outer.join("download");
    std::fs::create_dir_all(sources.join("xtask")).expect("a directory");
    std::fs::write(sources.join("Cargo.toml"), "[workspace]\n").expect("written");
    std::fs::write(outer.join(".gitignore"), "/download\n").expect("written");
    assert!(
        Command::new("git").args(["init", "--quiet"]).arg(&outer).status().expect("git starts").success()
    );

    let mut tidy = Command::new(env!("CARGO_BIN_EXE_xtask"));
    let output =
        tidy.arg("tidy").env("CARGO_MANIFEST_DIR", sources.join("xtask")).output().expect("xtask starts");

    assert!(!output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("git does not list the files"), "{output:?}");
}
