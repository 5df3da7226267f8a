//! A Go program plays the application in a pod, in `examples/pod-program`.

use crate::external::go_operators::{cli_with_go, lint_go, run};
use std::path::Path;
use testkit::{Cli, CratePath};

static ROOT: CratePath = CratePath::new("../..");
const COMPONENT: &str = "    store: {program: \"guest:store.wasm\", pods: {container: store}}\n";

#[test]
#[ignore = "needs Go"]
fn a_program_plays_the_pods_of_a_database() {
    let Some(cli) = cli_with_go() else { return };
    let example = Path::new(ROOT.as_str()).join("examples/pod-program");
    for name in ["go.mod", "scenario.yaml", "operator/main.go", "operator/client.go", "store/main.go"] {
        cli.write(name, std::fs::read(example.join(name)).unwrap());
    }
    lint_go(&cli.directory());
    run(&cli, "guest build ./operator", 0);
    run(&cli, "guest build ./store", 0);

    a_connection_without_a_program_is_named_and_gets_a_skeleton(&cli);
    a_crash_during_a_failover_is_found_and_the_fixed_operator_passes(&cli);
    a_program_answers_commands_and_its_files_last_as_long_as_its_volume(&cli);
}

fn a_connection_without_a_program_is_named_and_gets_a_skeleton(cli: &Cli) {
    cli.write("alone.yaml", cli.read("scenario.yaml").replace(COMPONENT, ""));
    let output = run(cli, "explore alone.yaml --runs 1 -o alone", 2);
    assert!(output.contains("connects to port 7000 of container store in Pod default/orders-"), "{output}");
    assert!(output.contains("`seaworthy guest new --skeleton store:7000`"), "{output}");

    run(cli, "guest new --skeleton store:7000", 0);
    assert!(cli.read("store-pod/main.go").contains(r#"net.Listen("tcp", ":7000")"#));
    lint_go(&cli.directory().join("store-pod"));

    run(cli, "guest new --skeleton store:7000", 2);
    run(cli, "guest new --skeleton ../store:7000", 2);
}

fn a_crash_during_a_failover_is_found_and_the_fixed_operator_passes(cli: &Cli) {
    // Without scaling and other faults, the search is shorter.
    cli.write("three.yaml", cli.read("scenario.yaml").replace("minimum: 3", "minimum: 3, maximum: 3"));
    let output = run(cli, "explore three.yaml --faults crash --runs 48 --stop-at-violation -o results", 1);
    let directory = output.split("seaworthy replay ").nth(1).and_then(|rest| rest.split(' ').next()).unwrap();

    let summary = cli.read(&format!("{directory}/bug.md"));
    assert!(summary.contains("kubectl delete pod orders-") && summary.contains("all-ready"), "{summary}");
    assert!(!summary.contains("EndpointSlice"), "{summary}");
    assert!(run(cli, &format!("replay {directory}"), 1).contains("matches the key"));

    let scenario = cli.read(&format!("{directory}/scenario.yaml"));
    cli.write(&format!("{directory}/fixed.yaml"), scenario.replace("operator.wasm", "operator.wasm --fixed"));
    run(cli, &format!("simulate {directory}/fixed.yaml --seeds 1..2"), 0);
}

fn a_program_answers_commands_and_its_files_last_as_long_as_its_volume(cli: &Cli) {
    cli.write("client/main.go", include_str!("../fixtures/store-client.go"));
    run(cli, "guest build ./client", 0);

    // The client asks the first pod for its role at 40, 70, 100 and 130 seconds.
    let steps = "
- {at: 45s, delete: {kind: Store, apiVersion: example.com/v1, name: orders}}
- {at: 55s, create: {apiVersion: example.com/v1, kind: Store, metadata: {name: orders}, spec: {replicas: 3}}}
- {at: 75s, delete: {kind: Store, apiVersion: example.com/v1, name: orders}}
- {at: 80s, deleteAll: {kind: PersistentVolumeClaim, selector: app=store}}
- {at: 85s, create: {apiVersion: example.com/v1, kind: Store, metadata: {name: orders}, spec: {replicas: 3}}}
faults:
- {name: cut, at: 125s, for: 10s, partition: {from: client, to: store/default/orders-0}}
deadlines: {liveness: 30s}
";
    let scenario = cli.read("scenario.yaml");
    let scenario = scenario[..scenario.find("\ndeadlines:").unwrap()].trim_end().to_owned() + steps;
    cli.write(
        "client.yaml",
        scenario.replace(COMPONENT, &format!("{COMPONENT}    client: guest:client.wasm\n"))
            + "properties: [{rule: no-orphans}]\n",
    );

    let log = run(cli, "replay store@1 --file client.yaml --trace --kind guest-log --process client", 0);
    for line in [
        "1: exec: primary 1 -; tcp: primary 1 -",
        "2: exec: primary 2 -; tcp: primary 2 -",
        "3: exec: primary 1 -",
        "i/o timeout",
    ] {
        assert!(log.contains(line), "{line}: {log}");
    }
    assert!(log.contains("was the same in two runs"), "{log}");
}
