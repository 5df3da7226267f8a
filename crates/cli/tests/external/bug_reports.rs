//! `seaworthy explore` names, groups and ranks the bugs of an operator.

use crate::external::go_operators::cli_with_go;
use testkit::Cli;

const SCENARIO: &str = r#"
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: shop}
topology: {nodes: 1, components: {operator: "guest:operator.wasm"}}
objects:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: config}, data: {size: s}}
- {apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: web, envFrom: [{configMapRef: {name: config}}]}]}
steps:
- {at: 15s, create: {apiVersion: v1, kind: ConfigMap, metadata: {name: shop, finalizers: [shop.example/tidy]}, data: {size: s}}}
- {at: 20s, patch: {kind: ConfigMap, name: shop, merge: {data: {size: m}}}}
- {at: 40s, patch: {kind: ConfigMap, name: shop, merge: {data: {size: l}}}}
- {at: 60s, delete: {kind: ConfigMap, name: shop}}
- {sleep: 20s}
- create: {apiVersion: v1, kind: ConfigMap, metadata: {name: shop}}
deadlines: {faultsStop: 90s, liveness: 30s}
"#;

/// Searches with only the given fault, and returns the `bug.md` of the result.
#[track_caller]
fn check(cli: &Cli, name: &str, fault: &str) -> String {
    cli.write("scenario.yaml", format!("{SCENARIO}faults: [{fault}]"));
    let ran = cli.run(["explore", "scenario.yaml", "--runs", "1", "--jobs", "1", "-o", name]);
    let bug =
        ran.exits(1).lines().find_map(|line| line.split_once("seaworthy replay ")).expect(&ran.stdout).1;
    cli.read(&format!("{bug}/bug.md"))
}

#[test]
#[ignore = "needs Go"]
fn bugs_are_named_grouped_and_ranked() {
    let Some(cli) = cli_with_go() else { return };
    cli.write("go.mod", "module careless\ngo 1.24\n");
    cli.write("main.go", include_str!("../fixtures/careless-operator.go"));
    cli.run(["guest", "build", "-o", "operator.wasm"]).exits(0);
    each_bug_has_its_own_title_and_lists_the_writes_to_its_object(&cli);
    each_cause_is_reported_once_and_harmless_differences_last(&cli);
}

fn each_bug_has_its_own_title_and_lists_the_writes_to_its_object(cli: &Cli) {
    let lost =
        |at| format!("{{at: {at}, for: 2s, loseResponse: {{client: operator, resource: configmaps}}}}");
    let refused =
        "{at: 40s, for: 2s, refuse: {client: operator, resource: deployments.apps, code: 500}}".to_owned();

    for (name, fault, expected) in [
        (
            "back",
            lost("60s"),
            [
                "ConfigMap comes back",
                "(critical)",
                "user deletes ConfigMap shop",
                "operator creates ConfigMap shop",
            ],
        ),
        (
            "loss",
            refused,
            [
                "PersistentVolumeClaim missing",
                "(critical; extra write: deletes PersistentVolumeClaim",
                "operator deletes PersistentVolumeClaim data",
                "HTTP 500",
            ],
        ),
        (
            "stale",
            lost("40s"),
            [
                "Pod is not restarted",
                "(wrong state)",
                "operator updates ConfigMap config",
                "NEVER HAPPENS: operator updates Deployment web",
            ],
        ),
        (
            "once",
            lost("20s"),
            ["ReplicaSet missing", "(probably harmless", "one restart instead of two", "Verdict: bug found"],
        ),
    ] {
        let story = check(cli, name, &fault);
        assert!(expected.iter().all(|words| story.contains(words)), "{expected:?}:\n{story}");
    }
}

fn each_cause_is_reported_once_and_harmless_differences_last(cli: &Cli) {
    cli.write("scenario.yaml", SCENARIO);
    let ran = cli
        .run("explore scenario.yaml --runs 32 --faults crash,loseResponse -o out --format json".split(' '));
    let report: serde_json::Value = serde_json::from_str(ran.exits(1)).unwrap();
    let findings = report["chapters"][0]["checks"][0]["findings"].as_array().unwrap();
    let titles: Vec<&str> = findings.iter().map(|it| it["title"].as_str().unwrap()).collect();
    assert!(
        titles[0].contains("ConfigMap comes back") && titles[1].contains("Pod is not restarted"),
        "{titles:#?}"
    );
    assert!(titles.len() > 2 && titles[2..].iter().all(|it| it.contains("probably harmless")), "{titles:#?}");
}
