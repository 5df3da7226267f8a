//! `seaworthy.yaml`, waivers in annotations, and the findings of users' rules in `check`.

use crate::common::cli;
use crate::support::json;
use testkit::{Cli, RunOutput};

const RULES: &str = "\
apiVersion: seaworthy.dev/v1alpha1
kind: RuleSet
rules:
- code: NO_OWNER
  kinds: ConfigMap
  require: object.label('owner') != ''
  message: '{{ object.kind }} has no owner'
  why: alerts have no recipient
  remedy: add the label owner
  layer: dependencies
";

const WAIVER: &str =
    "waivers: [{code: NO_OWNER, object: '* shop/*', reason: moving, owner: me, until: 2999-01-01}]";

/// Writes a ConfigMap without an owner in each of two namespaces. The annotations are those of `shop` and its ConfigMap.
fn write_objects(cli: &Cli, of_namespace: &str, of_object: &str) {
    cli.write(
        "objects.yaml",
        format!(
            "{{apiVersion: v1, kind: Namespace, metadata: {{name: shop, annotations: {{{of_namespace}}}}}}}\n---\n\
             {{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, namespace: shop, annotations: {{{of_object}}}}}}}\n---\n\
             {{apiVersion: v1, kind: ConfigMap, metadata: {{name: b, namespace: lab}}}}\n"
        ),
    );
}

fn project() -> Cli {
    let cli = cli();
    cli.write("policies/owner.yaml", RULES);
    write_objects(&cli, "", "");
    cli
}

fn check(cli: &Cli, more: &[&str]) -> RunOutput {
    cli.run([&["check", "-f", "objects.yaml", "--at", "2026-01-31T09:30:00Z"], more].concat())
}

/// Returns the namespace, outcome and standing of each finding.
fn findings(cli: &Cli, more: &[&str]) -> Vec<String> {
    let run = check(cli, &[more, &["-o", "json"]].concat());
    let report = json(&run.stdout);
    let checks = report["chapters"][0]["checks"].as_array().unwrap_or_else(|| panic!("{}", run.transcript()));
    let findings = checks.iter().flat_map(|check| check["findings"].as_array().expect("findings"));
    let text = |value: &serde_json::Value| value.as_str().expect("a string").to_owned();
    let mut found: Vec<String> = findings
        .map(|it| [&it["object"]["namespace"], &it["outcome"], &it["standing"]].map(text).join(" "))
        .collect();
    found.sort();
    found
}

#[test]
#[ignore = "slow"]
fn the_file_in_the_working_directory_applies_and_flags_override_it() {
    let cli = project();
    assert!(findings(&cli, &[]).is_empty());
    cli.write(
        "seaworthy.yaml",
        format!("rules: [policies]\nseverities: {{NO_OWNER: warn}}\nexcludeNamespaces: [lab]\n{WAIVER}"),
    );
    assert_eq!(findings(&cli, &[]), ["shop warn waived"]);
    assert!(check(&cli, &[]).exits(0).contains("settings were read from seaworthy.yaml"));
    assert_eq!(
        findings(&cli, &["--severity", "NO_OWNER=fail", "--exclude-namespace", "shop"]),
        ["lab fail counted"]
    );
    assert_eq!(findings(&cli, &["-n", "lab"]), ["lab warn counted"]);
    assert!(findings(&cli, &["--no-config-file"]).is_empty());
    // The configuration and the rules are not manifests.
    cli.run(["check", "-f", "."]).exits(0);

    cli.write(
        "ci/settings.yaml",
        "apiVersion: seaworthy.dev/v1alpha1\nkind: Config\nrules: [../policies/owner.yaml]",
    );
    assert_eq!(
        findings(&cli, &["--config-file", "ci/settings.yaml"]),
        ["lab fail counted", "shop fail counted"]
    );
}

#[test]
#[ignore = "slow"]
fn a_parameter_of_the_file_applies_unless_a_flag_sets_it() {
    let cli = cli();
    cli.write(
        "objects.yaml",
        "{apiVersion: example.com/v1, kind: Bucket, metadata: {name: a, namespace: shop}, \
         status: {conditions: [{type: Ready, status: 'False', lastTransitionTime: '2026-01-31T09:00:00Z'}]}}",
    );
    cli.write("seaworthy.yaml", "parameters: {operator-health.grace: 1h, pod-health.restarts-fail: 9}");
    check(&cli, &[]).exits(0);
    check(&cli, &["--param", "operator-health.grace=5m"]).exits(1);
}

#[test]
fn a_mistake_in_the_file_has_a_position_and_another_file_of_that_name_is_ignored() {
    let cli = project();
    for (text, expected) in [
        ("rule: [policies]", "seaworthy.yaml:1:1: unknown field \"rule\"; did you mean \"rules\"?"),
        ("rules: policies", "seaworthy.yaml:1:8: rules must be a list"),
        ("severities:\n  POD_CRASHLOOP: warn", "seaworthy.yaml:2:3: unknown finding code"),
        ("parameters:\n  pod-health.restarts-fail: many", "seaworthy.yaml:2:3: parameter"),
        (WAIVER, "seaworthy.yaml:1:18: unknown finding code \"NO_OWNER\""),
    ] {
        cli.write("seaworthy.yaml", text);
        let run = check(&cli, &[]);
        run.exits(2);
        assert!(run.stderr.contains(expected), "{}", run.transcript());
    }
    cli.write("seaworthy.yaml", "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: seaworthy}");
    assert!(check(&cli, &[]).exits(0).contains("seaworthy.yaml was ignored"));
}

#[test]
fn an_annotation_waives_named_codes_only_with_a_reason() {
    let cli = project();
    let rules = ["--rules", "policies"];
    let waived = ["lab fail counted", "shop fail waived"];
    let counted = ["lab fail counted", "shop fail counted"];
    for (of_namespace, of_object, expected) in [
        ("seaworthy.dev/waive: NO_OWNER=a test", "", waived),
        ("", "seaworthy.dev/waive: \"OTHER=x\\nCLAIM_UNUSED,NO_OWNER=a test\"", waived),
        ("", "seaworthy.dev/waive: OTHER=not NO_OWNER", counted),
        ("", "seaworthy.dev/waive: NO_OWNER", counted),
    ] {
        write_objects(&cli, of_namespace, of_object);
        assert_eq!(findings(&cli, &rules), expected, "{of_namespace}{of_object}");
    }
    assert!(check(&cli, &rules).exits(1).contains("has no reason"));
    write_objects(&cli, "seaworthy.dev/waive: NO_OWNER=a test", "");
    cli.write("seaworthy.yaml", "annotationWaivers: false");
    assert_eq!(findings(&cli, &rules), counted);
}

#[test]
#[ignore = "slow"]
fn findings_of_a_users_rule_are_like_any_other() {
    let cli = project();
    cli.write("seaworthy.yaml", "rules: [policies]");
    for format in ["text", "compact", "json", "yaml", "sarif", "junit", "markdown", "html", "prometheus"] {
        assert!(check(&cli, &["-o", format]).exits(1).contains("NO_OWNER"), "{format}");
    }
    for (flags, count) in [
        (["--only", "NO_OWNER"], 2),
        (["--only", "user-rules"], 2),
        (["--only", "pod-health"], 0),
        (["--layer", "dependencies"], 2),
        (["--layer", "storage"], 0),
    ] {
        assert_eq!(findings(&cli, &flags).len(), count, "{flags:?}");
    }
    check(&cli, &["--waive", "NO_OWNER=later"]).exits(0);
    assert!(cli.run(["explain", "NO_OWNER"]).exits(0).contains("Defined in: policies/owner.yaml:4"));
    assert!(cli.run(["check", "--list"]).exits(0).contains("NO_OWNER (dependencies, policies/owner.yaml:4)"));
    let role = cli.run(["check", "--rbac", "--only", "user-rules"]);
    assert!(role.exits(0).contains("configmaps") && !role.stdout.contains("secrets"));

    check(&cli, &["--save-baseline", "known.json"]).exits(1);
    check(&cli, &["--baseline", "known.json"]).exits(0);
    cli.write("objects.yaml", cli.read("objects.yaml").replace("name: b,", "name: b, labels: {owner: me},"));
    assert!(check(&cli, &["--baseline", "known.json"]).exits(0).contains("gone"));
}
