//! A connection on which a controller waits in vain stops a search, but does not fail `seaworthy simulate`.

use crate::external::go_operators::{cli_with_go, run};

const SCENARIO: &str = r#"
apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: waiting}
topology:
  nodes: 1
  components:
    operator: {program: "guest:program.wasm", args: [MODE]}
    db: {program: "guest:program.wasm serve", pods: {container: db}}
objects:
- {apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 80}]}}
steps:
- at: 5s
  create: {apiVersion: v1, kind: Pod, metadata: {name: db, labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
deadlines: {faultsStop: 1m, liveness: 1m, runLength: 2m}
properties:
- {rule: controller-healthy}
"#;

const ACCEPTED: &str = r#"acceptedProblems: ["unanswered port 80"]"#;

#[test]
#[ignore = "needs Go"]
fn an_unanswered_connection_stops_a_search_and_an_idle_one_does_not() {
    let Some(cli) = cli_with_go() else { return };
    cli.write("go.mod", "module waiting\ngo 1.24\n");
    cli.write("main.go", include_str!("../fixtures/waiting-client.go"));
    run(&cli, "guest build -o program.wasm", 0);

    for mode in ["connect", "greeting", "reused", "half-closed", "retries", "gives-up", "long-poll"] {
        cli.write("scenario.yaml", SCENARIO.replace("MODE", mode));
        run(&cli, "simulate scenario.yaml --seeds 1", 0);

        let output = run(&cli, &format!("explore scenario.yaml --runs 1 -o {mode}"), 2);
        assert!(output.contains(ACCEPTED), "{mode}: {output}");
    }

    // The search adds its own `controller-healthy` for a fault in a pod, beside that of the scenario.
    for (mode, reason) in [
        ("complete", "the controller wrote no object"),
        ("stalls", "the operator may still wait"),
        ("stalls-and-closes", "the operator may still wait"),
    ] {
        cli.write("scenario.yaml", SCENARIO.replace("MODE", mode));
        let output = run(&cli, &format!("explore scenario.yaml --runs 1 -o {mode}"), 3);
        assert!(output.contains(reason), "{mode}: {output}");
    }

    let strict = SCENARIO.replace("healthy}", "healthy, parameters: {problems: ['unanswered *']}}");
    for (mode, line, code) in [
        ("idle", "", 0),
        ("one-way", "", 0),
        ("recovers", "", 0),
        ("long-poll", ACCEPTED, 0),
        ("long-poll", "", 1),
    ] {
        cli.write("strict.yaml", strict.replace("MODE", mode) + line);
        run(&cli, "simulate strict.yaml --seeds 1", code);
    }
}
