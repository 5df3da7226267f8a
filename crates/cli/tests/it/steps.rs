//! `seaworthy steps` against a simulated cluster.

use crate::common::cli;
use crate::support::up;

const HEAD: &str = "apiVersion: seaworthy.dev/v1alpha1\nkind: Steps\nsteps:\n";

#[test]
fn a_file_of_objects_may_be_the_list_that_kubectl_writes() {
    let cli = cli();
    let items = "[{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}, {apiVersion: v1, kind: Secret, metadata: {name: b}}]";
    cli.write("list.yaml", format!("{{apiVersion: v1, kind: List, items: {items}}}"));
    cli.write("steps.yaml", HEAD.to_owned() + "- create: {file: list.yaml}\n");
    let roles = cli.run(["steps", "steps.yaml", "--rbac"]);
    assert!(["- configmaps\n", "- secrets\n"].iter().all(|resource| roles.exits(0).contains(resource)));
}

#[test]
#[ignore = "slow"]
fn the_first_failed_step_stops_the_run_and_rbac_lists_the_permissions() {
    let cluster = cli();
    let running = up(&cluster, &[]);
    let steps = "- {name: makes it, create: {apiVersion: v1, kind: ConfigMap, metadata: {name: berth}, data: {ship: none}}}
- {name: changes it, patch: {kind: ConfigMap, name: berth, merge: {data: {ship: Ada}}}}
- {name: sees it, waitFor: {kind: ConfigMap, name: berth, field: data.ship, equals: Ada}}
- {name: nobody else does, waitFor: {kind: ConfigMap, name: berth, field: data.ship, equals: Eve, timeout: 1s}}
- {name: takes it away, delete: {kind: ConfigMap, name: berth}}
";
    cluster.write("steps.yaml", HEAD.to_owned() + steps);
    let ran = cluster.run(["steps", "steps.yaml", "--kubeconfig", "ship.yaml"]);
    assert_eq!(ran.code, Some(1), "{}", ran.transcript());
    for expected in
        ["PASS  sees it", "FAIL  nobody else does", "an earlier step failed", "Step 4 of 5 failed\n"]
    {
        assert!(ran.stdout.contains(expected), "{expected}\n{}", ran.stdout);
    }
    let roles = cluster.run(["steps", "steps.yaml", "--rbac"]).stdout;
    assert!(
        roles.contains("kind: Role\n") && roles.contains("- berth\n") && !roles.contains("list"),
        "{roles}"
    );
    running.terminate().exits(0);
}
