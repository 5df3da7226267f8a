//! `seaworthy check` on manifests and on dumps that cover only a part of a cluster.

use std::fmt::Write;
use testkit::{Cli, CratePath};

static INPUTS: CratePath = CratePath::new("tests/fixtures/inputs");

/// Checks some inputs together, and returns the findings and the verdict.
fn check(names: &str) -> String {
    let paths: Vec<String> = names.split(',').map(|name| format!("{INPUTS}/{name}")).collect();
    let cli = Cli::new(testkit::binary("seaworthy"));
    let ran = cli.run(["check", "-f", &paths.join(","), "--at", "2026-06-10T12:00:00Z", "--format", "json"]);
    assert!(!ran.stdout.contains("hunter2"), "{}", ran.stdout);
    let report = object::json::parse(ran.stdout.as_bytes()).unwrap();
    let mut text = format!("== {names}\n");
    let checks = report["chapters"].items().iter().flat_map(|chapter| chapter["checks"].items());
    for finding in checks.flat_map(|check| check["findings"].items()) {
        let [outcome, code, title] = ["outcome", "code", "title"].map(|field| finding[field].str());
        writeln!(text, "{outcome} {code} {}: {title}", finding["object"]["name"].str()).unwrap();
    }
    let verdict = &report["verdict"];
    writeln!(text, "exit {}: {}", verdict["exit_code"], verdict["words"].str()).unwrap();
    verdict["reasons"].items().iter().for_each(|reason| writeln!(text, "  {}", reason.str()).unwrap());
    text
}

#[test]
#[ignore = "slow"]
fn manifests_and_partial_dumps_get_the_expected_verdicts() {
    let inputs = [
        "manifest-invalid.yaml",
        "manifests-valid.yaml",
        "manifests-valid.yaml,manifests-rejected.yaml",
        "bundle-lacks-a-namespace",
        "file-per-object-route-dead",
        "pods-given-said-not-given.yaml",
    ];
    testkit::expect_file("tests/fixtures/inputs/expected.txt", &inputs.map(check).concat());
}
