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

#[track_caller]
fn check_manifest(text: &str, code: i32) -> String {
    let cli = crate::common::cli();
    cli.write(
        "app.yaml",
        format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: shop}}}}\n---\n{text}"),
    );
    cli.run(["check", "-f", "app.yaml"]).exits(code).to_owned()
}

#[test]
fn a_duplicate_key_is_reported_unless_it_overrides_a_merge() {
    let start = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, labels: &all {mode: one}}\ndata:\n";

    let text = check_manifest(&format!("{start}  mode: one\n  mode: two\n"), 0);
    assert!(text.contains("duplicate key \"mode\"") && text.contains("app.yaml:8"), "{text}");
    assert!(!check_manifest(&format!("{start}  <<: *all\n  mode: two\n"), 0).contains("MANIFEST_DUPLICATE"));
}

#[test]
fn the_metadata_of_a_custom_resource_is_validated_without_its_crd() {
    for (group, metadata, code) in [
        ("example.com", "name: Cart_Widget", 1),
        ("example.com", "name: cart, labels: {version: 2}", 1),
        ("example.com", "name: cart.v2, finalizers: [cleanup]", 0),
        ("user.openshift.io", "name: 'kube:admin'", 0),
    ] {
        let text = check_manifest(
            &format!("{{apiVersion: {group}/v1, kind: Widget, metadata: {{{metadata}}}}}"),
            code,
        );
        assert_eq!(text.contains("MANIFEST_INVALID"), code == 1, "{text}");
    }
}
