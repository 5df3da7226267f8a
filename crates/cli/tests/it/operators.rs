//! `seaworthy guest new`: generating a scenario from the manifests of an operator.

use crate::common::cli;
use object::{value, yaml};

/// The manifests of a typical kubebuilder operator.
const CONFIG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/go-operator/config");

#[test]
fn a_scenario_comes_of_manifests_and_wants_its_program() {
    let cli = cli();
    let written = cli.run(["guest", "new", CONFIG, "--program", "databases.wasm"]);
    assert!(written.exits(0).contains("Wrote scenario.yaml"));
    let text = cli.read("scenario.yaml");
    for part in [
        "program: guest:databases.wasm",
        "- --leader-elect",
        "config/crd/bases",
        "replicas: 2",
        "account: databases-system/databases",
        "service: databases-system/webhooks",
        "kind: Database",
    ] {
        assert!(text.contains(part), "{part} is missing:\n{text}");
    }
    // The scenario is valid; only its program has not been built.
    let said = cli.run(["simulate", "scenario.yaml", "--seeds", "1"]);
    said.exits(2);
    assert!(
        said.transcript().contains("databases-0: file databases.wasm not found"),
        "{}",
        said.transcript()
    );
    // Existing files are not overwritten.
    let again = cli.run(["guest", "new", CONFIG]);
    again.exits(2);
    assert!(again.transcript().contains("scenario.yaml already exists"));
}

#[test]
fn what_is_no_operator_is_refused() {
    let cli = cli();
    cli.write("map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
    let said = cli.run(["guest", "new", "map.yaml"]);
    said.exits(2);
    assert!(said.transcript().contains("map.yaml contains no Deployment with an image"));
}

const MANAGER: &str = include_str!("../fixtures/operator-manager.yaml");
const DEFINITION: &str =
    include_str!("../../../../examples/go-operator/config/crd/bases/data.example_databases.yaml");

#[test]
fn a_program_gets_what_its_deployment_gives_it() {
    let cli = cli().with_input(format!("{MANAGER}{DEFINITION}"));
    assert!(cli.run(["guest", "new", "-"]).exits(0).contains("no value for environment variable KEY"));
    let scenario = yaml::parse(&cli.read("scenario.yaml")).unwrap();
    let expected = value!({
        "program": "guest:operator.wasm", "args": ["run", "--greeting=good $${morning}"],
        "env": {"POD": "$(HOSTNAME)", "THE_LEVEL": "3", "WATCH_NAMESPACE": "system"},
        "files": {"/etc/level": "3"}, "folders": ["/scratch"],
    });
    assert_eq!(scenario["topology"]["components"]["operator"], expected);
    assert_eq!(scenario["steps"][0]["create"][0]["metadata"]["namespace"], "system");
}

#[test]
fn of_several_deployments_one_has_to_be_named() {
    let cli = cli();
    cli.write("config/a.yaml", format!("{MANAGER}{DEFINITION}"));
    cli.write("config/b.yaml", MANAGER.replace("controller-manager", "other"));
    assert!(
        cli.run(["guest", "new"])
            .transcript()
            .contains("config contains several Deployments: controller-manager, other")
    );
    cli.run(["guest", "new", "--deployment", "other"]).exits(0);
    assert!(cli.read("scenario.yaml").contains("\n    other:\n"));
}

#[test]
fn a_run_that_takes_too_long_is_a_finding_and_the_last_one() {
    let cli = cli();
    let ran = cli.run(["simulate", "rolling-update", "--seeds", "50", "--jobs", "1", "--time-limit", "1ms"]);
    let said = ran.exits(1);
    assert!(said.contains("\n1 run, ") && said.contains("exceeded the time limit of 0.001s"), "{said}");
    let key = said
        .lines()
        .find_map(|line| line.trim().strip_prefix("seaworthy replay "))
        .unwrap()
        .trim_matches('\'');
    assert!(cli.run(["replay", key, "--time-limit", "1ms"]).exits(1).contains("exceeded the time limit"));
}
