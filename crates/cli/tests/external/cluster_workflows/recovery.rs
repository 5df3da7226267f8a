//! Workflows that outlive the API server, and a server that is killed during a workflow.

use super::{VERSION, start_cluster};
use crate::common::workflow::cli;
use crate::external::real_cluster::{RealCluster, succeed};
use std::process::Command;
use std::time::Duration;
use testkit::{Cli, Unavailable, poll, with_tools};

fn start() -> Result<(RealCluster, Cli), Unavailable> {
    let cluster = start_cluster()?;

    let cli = cli().with_timeout(Duration::from_secs(600)).with_env("SEAWORTHY_RUNNER", "cluster");
    let cli = cli.with_env("KUBECONFIG", &cluster.user_kubeconfig());
    cluster.apply(cli.run(["workflow", "run", "any.yaml", "--rbac"]).exits(0));
    cluster.kubectl("create rolebinding alice --role seaworthy-workflow --user alice");
    Ok((cluster, cli))
}

fn write_workflow(cli: &Cli, name: &str, steps: &str) {
    let head =
        format!("apiVersion: testworkflows.testkube.io/v1\nkind: TestWorkflow\nmetadata: {{name: {name}}}");
    cli.write(&format!("{name}.yaml"), format!("{head}\nspec:\n  steps: {steps}\n"));
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn a_killed_server_never_runs_a_step_twice_at_once() {
    with_tools(|| {
        let (cluster, cli) = start()?;
        write_workflow(&cli, "load", "[{name: load, shell: 'sleep 41; echo done'}]");
        let task = "{name: load, run: [workflow, run, load.yaml], schedule: '@every 1h'}";
        cli.write(
            "tasks.yaml",
            format!("{{apiVersion: seaworthy.dev/v1alpha1, kind: Tasks, tasks: [{task}]}}"),
        );

        let serve = || cli.spawn(["serve", "tasks.yaml", "--listen=127.0.0.1:0", "--state=state"]);
        let steps = || {
            let processes = succeed(&mut cluster.on_node("node1", &["ps", "-eo", "args="]));
            processes.lines().filter(|line| line.trim() == "sleep 41").count()
        };

        let server = serve();
        poll(steps, |count| *count == 1);
        // As when the server's container is killed, the run dies too.
        drop(server);
        succeed(Command::new("kill").args(["-KILL", &cli.read("state/runs/1/pid")]));

        let _server = serve();
        let report = poll(
            || {
                assert!(steps() <= 1, "the step runs twice");
                cli.read("state/runs/1/report.json")
            },
            |report| report.contains("\"verdict\""),
        );
        assert!(report.contains("load passed"), "{report}");
        poll(|| cluster.kubectl("get jobs,pods -o name"), String::is_empty);
        Ok(())
    });
}

#[test]
#[ignore = "needs a real cluster: cargo xtask workflows"]
fn a_step_outlasts_an_outage_of_the_api_server_within_its_timeout() {
    with_tools(|| {
        let (cluster, cli) = start()?;
        let steps = "[{name: a, timeout: TIMEOUT, shell: 'echo begun; sleep 20; echo ended'}, {name: b, timeout: 30s, shell: 'true'}]";
        write_workflow(&cli, "patient", &steps.replace("TIMEOUT", "8m"));
        write_workflow(&cli, "hasty", &steps.replace("TIMEOUT", "30s"));

        let mut patient = cli.spawn(["workflow", "run", "patient.yaml"]);
        let mut hasty = cli.spawn(["workflow", "run", "hasty.yaml"]);
        patient.wait_for_stderr("  begun");
        hasty.wait_for_stderr("  begun");

        // The outage lasts longer than the three minutes for which pods of version 0.1.0 waited.
        succeed(&mut cluster.on_node("control", &["pkill", "-KILL", "kube-apiserver"]));
        std::thread::sleep(Duration::from_secs(200));
        hasty.wait_for_stdout("the API server was unavailable");

        cluster.up(VERSION, "");
        patient.wait_for_stderr("  ended");
        patient.wait_for_stdout("patient passed");
        poll(|| cluster.kubectl("get jobs -o name"), String::is_empty);
        Ok(())
    });
}
