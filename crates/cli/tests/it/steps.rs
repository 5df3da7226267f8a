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

#[test]
#[ignore = "needs mount namespaces"]
fn a_step_is_not_verified_if_its_seaworthy_command_is_not() {
    if !crate::workflow::can_run_steps() {
        return;
    }

    let cluster = cli().with_env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    let _running = up(&cluster, &[]);

    for (script, result, gaps) in [("test 1 = 1", "proven", 0), ("test 1 = 2 | cat", "nothing_wrong", 1)] {
        let workflow = format!(
            "{{apiVersion: testworkflows.testkube.io/v1, kind: TestWorkflow, metadata: {{name: it}}, \
             spec: {{steps: [{{shell: {script}}}]}}}}"
        );
        cluster.write("workflow.yaml", workflow);
        cluster.write(
            "steps.yaml",
            format!("{HEAD}- run: $SEAWORTHY workflow run workflow.yaml\n- run: echo\n"),
        );

        let ran = cluster.run(["steps", "steps.yaml", "--kubeconfig=ship.yaml", "--format=json"]);
        let report = object::json::parse(ran.exits(0).as_bytes()).unwrap();

        assert_eq!(report["verdict"]["result"].str(), result, "{}", ran.stdout);
        assert_eq!(report["coverage"]["gaps"].items().len(), gaps, "{}", ran.stdout);
    }
}

#[test]
#[ignore = "slow"]
fn an_enclosing_workflow_step_gets_the_findings_of_a_seaworthy_command() {
    let cluster = cli().with_env("SEAWORTHY_STEP_OUTPUTS", "outputs");
    let _running = up(&cluster, &[]);
    let outputs = cluster.directory().join("outputs");
    std::fs::create_dir(&outputs).unwrap();

    cluster.write("inner.yaml", format!("{HEAD}- run: exit 1\n"));
    cluster.write("outer.yaml", format!("{HEAD}- run: $SEAWORTHY steps inner.yaml --kubeconfig=ship.yaml\n"));
    cluster.run(["steps", "outer.yaml", "--kubeconfig=ship.yaml"]).exits(1);

    let mut files = Vec::new();
    for entry in std::fs::read_dir(outputs).unwrap() {
        let report = object::json::parse(&std::fs::read(entry.unwrap().path()).unwrap()).unwrap();
        files.push(report["chapters"][0]["findings"][0]["object"]["name"].str().to_owned());
    }
    files.sort();
    assert_eq!(files, ["inner.yaml", "outer.yaml"]);
}
