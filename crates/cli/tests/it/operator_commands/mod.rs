//! `explore --operator COMMAND --test COMMAND`, with an operator of a few lines of shell that has a planted bug.

mod cluster;

use crate::support::{FakeCluster, kubeconfig};
use std::path::Path;
use std::time::Duration;
use testkit::{Cli, RunOutput};

const OPERATOR: &str = "sh operator.sh";
const TEST: &str = "sh test.sh";
const CARELESS_TEST: &str = r#"sh api.sh POST configmaps '{"metadata": {"name": "shop"}}'; sleep 2"#;
const BUG: &str = "out/1-configmap-settings-is-missing";

/// Runs a test in a directory that has the operator.
#[track_caller]
fn with_operator(test: impl FnOnce(Cli)) {
    if testkit::find_tool("curl").is_none() {
        return testkit::skip("needs curl");
    }

    let cli = Cli::new(testkit::binary("seaworthy"))
        .with_env("PATH", &std::env::var("PATH").unwrap())
        .with_timeout(Duration::from_secs(300));
    for entry in std::fs::read_dir(testkit::in_crate("tests/fixtures/shell-operator")).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), cli.directory().join(entry.file_name())).unwrap();
    }
    test(cli);
}

fn arguments<'a>(operator: &'a str, test: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    [&["explore", "--operator", operator, "--test", test, "--settle", "2s", "-o", "out"], more].concat()
}

#[track_caller]
fn check(output: &RunOutput, code: i32, fragments: &[&str]) {
    output.exits(code);

    let text = output.transcript().split_whitespace().collect::<Vec<_>>().join(" ");
    for fragment in fragments {
        assert!(text.contains(fragment), "{fragment:?} is missing in:\n{}", output.transcript());
    }
}

fn all_text(path: &Path) -> String {
    match path.read_dir() {
        Ok(entries) => entries.map(|entry| all_text(&entry.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path).unwrap(),
    }
}

#[test]
#[ignore = "needs curl"]
fn a_bug_is_repeated_saved_without_secrets_and_replayed() {
    with_operator(|cli| {
        let cli = cli.with_env("API_TOKEN", "pear-Tree-0815");
        let setup = ["--setup", "DB_PASSWORD=lime-Tree-1234 true", "--stop-at-violation"];
        let found = cli.run(arguments(OPERATOR, TEST, &setup));
        check(&found, 1, &["ConfigMap settings is missing", "3 of 3 runs", "Without the fault: passed"]);

        for (file, text) in [
            ("bug.md", "3 of 3"),
            ("diff.txt", "settings"),
            ("requests.txt", "FAULT"),
            ("operator.log", "reconciled"),
        ] {
            assert!(cli.read(&format!("{BUG}/{file}")).contains(text), "{file}");
        }
        assert!(!(all_text(&cli.directory().join("out")) + &found.transcript()).contains("-Tree-"));

        check(&cli.run(["replay", BUG]), 2, &["pass it again with --setup"]);
        let replay = ["replay", BUG, "--setup", "true"];
        check(&cli.run(replay), 1, &["operator: sh operator.sh", "The run failed again"]);
        assert!(cli.read(&format!("{BUG}/bug.md")).contains("--mask ConfigMap"));
        check(&cli.run(replay.iter().chain(&["--mask", "ConfigMap"])), 0, &["not verified: ConfigMap"]);

        cli.write("fixed", "");
        check(&cli.run(replay), 0, &["The run passed with the fault"]);
        check(
            &cli.run(replay.iter().chain(&["--test", CARELESS_TEST])),
            3,
            &["also passes without the operator"],
        );

        let failing = "sh test.sh; echo >>runs; [ $(wc -l <runs) -le 2 ]";
        check(&cli.run(replay.iter().chain(&["--test", failing])), 1, &["The run failed differently"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn a_correct_operator_passes_and_never_reaches_the_current_context() {
    with_operator(|cli| {
        let current = FakeCluster::start();
        let path = cli.write("../home/.kube/config", kubeconfig(&current.url()));
        let cli = cli.with_env("KUBECONFIG", path.to_str().unwrap());
        cli.write("fixed", "");

        let output =
            cli.run(arguments("KUBECONFIG=$HOME/.kube/config sh operator.sh", TEST, &["--runs", "3"]));
        check(&output, 0, &["No bug found in 3 runs", "Secret default/key", "did not pass, as expected"]);
        assert!(current.requests().is_empty());
    });
}

#[test]
#[ignore = "needs curl"]
fn a_search_resumes_and_starts_over_when_its_bug_is_gone() {
    with_operator(|cli| {
        // Like Chainsaw, this test leaves nothing to compare at its end.
        let test = "sh test.sh && for it in configmaps/shop configmaps/settings secrets/key; do sh api.sh DELETE $it || true; done";
        let command = arguments(OPERATOR, test, &["--runs", "1"]);
        cli.run(&command).exits(1);
        assert!(cli.read(&format!("{BUG}/bug.md")).contains("before the test's first deletion"));

        check(&cli.run(&command), 1, &["Known bug 1", "Fault 2 of 2"]);
        check(&cli.run(arguments(OPERATOR, TEST, &[])), 2, &["a search with other commands"]);

        cli.write("fixed", "");
        check(&cli.run(&command), 0, &["Starting over", "Fault 1 of 1"]);
        assert!(!cli.directory().join(BUG).exists());
        check(&cli.run(&command), 0, &["1 run from an earlier command"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn a_baseline_that_proves_nothing_is_no_pass() {
    with_operator(|cli| {
        let failing = cli.run(arguments(OPERATOR, "echo no shop; exit 7", &[]));
        check(&failing, 3, &["the test failed with exit code 7", "test: no shop"]);
        assert_eq!(cli.read("out/last-run/test.log"), "no shop\n");

        check(&cli.run(arguments(OPERATOR, "true", &[])), 3, &["the test sent no request through the proxy"]);
        check(&cli.run(arguments("exit 5", TEST, &[])), 3, &["the operator exited"]);
        check(
            &cli.run(arguments("sleep 600", TEST, &["--test-timeout", "1s"])),
            3,
            &["--operator sent no request"],
        );
        check(&cli.run(arguments(OPERATOR, TEST, &["--setup", "false"])), 3, &["--setup failed"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn a_test_that_does_not_need_the_operator_is_no_pass() {
    with_operator(|cli| {
        cli.write("fixed", "");
        let output = cli.run(arguments(OPERATOR, CARELESS_TEST, &["--runs", "1"]));
        check(&output, 3, &["must wait for the operator's result"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn a_test_that_also_fails_without_the_fault_shows_no_bug() {
    with_operator(|cli| {
        cli.write("fixed", "");
        let test = "sh test.sh; echo >>runs; [ $(wc -l <runs) -le 2 ]";
        check(&cli.run(arguments(OPERATOR, test, &["--runs", "1"])), 3, &["flaky"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn an_interrupted_search_reports_its_unconfirmed_failure() {
    with_operator(|cli| {
        let test = "echo >>runs; [ $(wc -l <runs) -le 3 ] || sleep 600; sh test.sh";
        let mut search = cli.spawn(arguments(OPERATOR, test, &[]));
        search.wait_for_stderr("failed: ConfigMap settings is missing");

        check(&search.terminate(), 3, &["settings is missing when", "before it could confirm"]);
    });
}

#[test]
#[ignore = "needs curl"]
fn failures_with_different_symptoms_are_no_bug_and_can_be_masked() {
    with_operator(|cli| {
        cli.write("fixed", "");
        // After the baseline, each run changes another object.
        let test = r#"sh test.sh; echo >>runs
            case $(($(wc -l <runs))) in 3) it=configmaps/shop ;; 4) it=configmaps/settings ;; 5) it=secrets/key ;; *) exit 0 ;; esac
            sh api.sh PATCH $it '{"data": {"mode": "slow"}}'"#;
        check(
            &cli.run(arguments(OPERATOR, test, &["--runs", "1"])),
            3,
            &["only in 1 of 3 runs", "The search is inconclusive: 1 failure"],
        );

        cli.write("runs", "");
        std::fs::remove_dir_all(cli.directory().join("out")).unwrap();
        check(
            &cli.run(arguments(OPERATOR, test, &["--runs", "1", "--mask", "ConfigMap:data.mode"])),
            0,
            &["No bug found"],
        );
    });
}

#[test]
#[ignore = "needs curl"]
fn a_misspelled_mask_causes_a_warning_and_hides_nothing() {
    with_operator(|cli| {
        let output =
            cli.run(arguments(OPERATOR, TEST, &["--runs", "1", "--mask", "Configmap", "--mask", "Secret"]));
        check(&output, 1, &["--mask Configmap matches no object"]);
        assert!(!output.transcript().contains("--mask Secret matches"));
    });
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs curl"]
fn no_process_survives_sigterm_or_sigkill() {
    for is_killed in [false, true] {
        with_operator(|cli| {
            let test = "echo $$ >test; (setsid sh -c 'echo $$ >daemon; exec sleep 600' &); sleep 600";
            let command = arguments("echo $$ >operator; sh operator.sh", test, &[]);
            let mut search = cli.spawn(&command);
            let processes = ["operator", "test", "daemon"].map(|name| search.wait_for_file(name));
            check(&cli.run(&command), 2, &["another search is running"]);

            if is_killed {
                drop(search);
            } else {
                check(&search.terminate(), 3, &["interrupted"]);
            }
            for process in processes {
                // A zombie has no command line.
                let path = format!("/proc/{}/cmdline", process.trim());
                testkit::poll(|| std::fs::read_to_string(&path).unwrap_or_default(), String::is_empty);
            }
        });
    }
}

#[test]
fn options_that_do_not_apply_are_rejected() {
    let cli = Cli::new(testkit::binary("seaworthy"));

    for (options, message) in [
        (&["--current-cluster"][..], "--current-cluster cannot be used"),
        (&["--kubeconfig", "config"], "--kubeconfig needs --context"),
        (&["--context", ""], "the current context is never used"),
        (&["--mask", "spec.taints"], "expected a kind"),
        (&["--jobs", "2"], "--jobs cannot be used"),
        (&["k8s-10147"], "TARGET cannot be used"),
        (&["--faults", "reorder"], "--faults reorder cannot be used"),
    ] {
        check(&cli.run(arguments(OPERATOR, TEST, options)), 2, &[message]);
    }
    check(&cli.run(["explore", "--operator", OPERATOR]), 2, &["both --operator and --test"]);
    check(&cli.run(["replay", "k8s-10147@1", "--context", "prod"]), 2, &["--context needs the directory"]);
    assert!(!cli.directory().join("out").exists());
}
