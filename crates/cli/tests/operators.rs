//! `seaworthy guest new`: from an operator's manifests to a scenario that can be read.

#[expect(dead_code, reason = "other tests of the binary use the rest")]
mod common;

use common::cli;

/// The manifests of an operator as people have them.
const CONFIG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/go-operator/config");

#[test]
fn a_scenario_comes_of_manifests_and_wants_its_program() {
    let cli = cli();
    let written = cli.run(["guest", "new", CONFIG, "--program", "databases.wasm"]);
    assert!(written.exits(0).contains("scenario.yaml is written"));
    let text = cli.read("scenario.yaml");
    for part in [
        "program: guest:databases.wasm --leader-elect",
        "replicas: 2",
        "account: databases-system/databases",
        "service: databases-system/webhooks",
        "kind: Database",
    ] {
        assert!(text.contains(part), "{part} is missing:\n{text}");
    }
    // It is read whole, up to the program that nobody has built.
    let said = cli.run(["simulate", "scenario.yaml", "--seeds", "1"]);
    said.exits(2);
    assert!(
        said.transcript().contains("databases-0: there is no file databases.wasm"),
        "{}",
        said.transcript()
    );
    // Nothing that is there is written over.
    let again = cli.run(["guest", "new", CONFIG]);
    again.exits(2);
    assert!(again.transcript().contains("scenario.yaml is there already"));
}

#[test]
fn what_is_no_operator_is_refused() {
    let cli = cli();
    cli.write("map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
    let said = cli.run(["guest", "new", "map.yaml"]);
    said.exits(2);
    assert!(said.transcript().contains("map.yaml holds no Deployment with an image"));
}
