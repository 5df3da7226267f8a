//! Tests of the `xtask` binary.

use std::process::{Command, Output};

fn xtask(arguments: &[&str]) -> Output {
    Command::new(testkit::binary("xtask")).args(arguments).output().expect("xtask starts")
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
    let outer = testkit::build_scratch().join("ignoring-repository");
    let sources = outer.join("download");
    std::fs::create_dir_all(sources.join("xtask")).expect("a directory");
    std::fs::write(sources.join("Cargo.toml"), "[workspace]\n").expect("written");
    std::fs::write(outer.join(".gitignore"), "/download\n").expect("written");
    assert!(
        Command::new("git").args(["init", "--quiet"]).arg(&outer).status().expect("git starts").success()
    );

    let mut tidy = Command::new(testkit::binary("xtask"));
    let output =
        tidy.arg("tidy").env("CARGO_MANIFEST_DIR", sources.join("xtask")).output().expect("xtask starts");

    assert!(!output.status.success(), "{output:?}");
    assert!(String::from_utf8_lossy(&output.stderr).contains("git does not list the files"), "{output:?}");
}

#[test]
#[ignore = "needs git"]
fn ci_rewrites_only_the_files_that_differ_in_another_clone() {
    let directory = testkit::TestDir::new();
    let shell = |script: &str| {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", script])
            .current_dir(directory.path())
            .env("SYNC", testkit::in_workspace(".ci/sync"));

        let output = shell.output().expect("sh starts");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };

    shell(
        r#"git init -q first; cd first; for name in same edited deleted damaged; do echo old >$name; done
        git add .; git -c user.name=a -c user.email=a@example.com -c commit.gpgsign=false commit -qm a; cd ..
        bash "$SYNC" first copy; touch -t 200101010000 copy/*; touch -t 200201010000 built
        echo by a test | tee copy/damaged copy/left
        git clone -q first second; echo new | tee second/edited second/added; rm second/deleted
        bash "$SYNC" second copy; diff -r -x .git second copy"#,
    );

    assert_eq!(shell("cd copy; find * -newer ../built"), "added\ndamaged\nedited\n");

    let rewritten_after = |change: &str| {
        shell(&format!(
            r#"find copy/* -type f -exec touch -t 200101010000 {{}} +; (cd second; {change})
            bash "$SYNC" second copy; cd copy; find * -type f -newer ../built | LC_ALL=C sort"#
        ))
    };
    assert_eq!(rewritten_after("touch module.rs"), "module.rs\n");
    assert_eq!(rewritten_after("mkdir module; touch module/mod.rs"), "module.rs\nmodule/mod.rs\n");
    assert!(rewritten_after("touch clippy.toml").contains("same\n"));
    assert!(rewritten_after("ln -s same link").contains("same\n"));
}

#[test]
fn only_the_test_binaries_of_the_dev_profile_lose_their_optimization() {
    let is_unoptimized = |arguments: &str| {
        let mut wrapper = Command::new(testkit::in_workspace(".cargo/rustc.sh"));
        let output = wrapper.arg("echo").args(arguments.split(' ')).output().expect("the script starts");

        let passed = String::from_utf8_lossy(&output.stdout).into_owned();
        assert!(passed.starts_with(arguments), "{output:?}");
        passed.contains("opt-level=0")
    };

    assert!(is_unoptimized("-C opt-level=1 -C overflow-checks=on --test"));
    assert!(!is_unoptimized("-C opt-level=1 -C overflow-checks=on --crate-type lib"));
    assert!(!is_unoptimized("-C opt-level=3 --test"));
}
