//! The files in `examples/fleet`, against a simulated cluster. `cluster_workflows::fleet` runs the Job on a real one.

use crate::common::cli;
use crate::external::action::action;
use crate::support::{json, up};
use object::{ObjectExt, Value};
use std::os::unix::fs::PermissionsExt;
use testkit::in_workspace;

fn example(name: &str) -> Vec<Value> {
    let text =
        std::fs::read_to_string(in_workspace(&format!("examples/fleet/{name}"))).expect("a committed file");
    text.split("\n---\n").map(|document| object::yaml::parse(document).expect("YAML")).collect()
}

#[test]
#[ignore = "slow"]
fn the_log_of_the_job_is_collected_and_merged() {
    let server = cli();
    let _cluster = up(&server, &["--after", "10m", "--kubernetes-version", "1.36"]);

    let objects = example("job.yaml");
    let of_kind =
        |kind: &str| objects.iter().find(|object| object.kind() == kind).expect("the example has it");
    let container = &of_kind("Job")["spec"]["template"]["spec"]["containers"].items()[0];
    assert_eq!(container["image"].str(), concat!("seaworthy:", env!("CARGO_PKG_VERSION")));

    let shell = action("", "").with_env("KUBECONFIG", "ship.yaml");
    shell.write("ship.yaml", server.read("ship.yaml"));
    shell.write("config/seaworthy.yaml", of_kind("ConfigMap")["data"]["seaworthy.yaml"].str());
    shell.write("eu.log", shell.run(["-c", container["command"].items()[2].str()]).exits(0));

    let kubectl = shell.write("bin/kubectl", "#!/bin/sh\n[ \"$5\" = wait ] || cat \"$2.log\"\n");
    std::fs::set_permissions(kubectl, PermissionsExt::from_mode(0o755)).unwrap();
    let script = in_workspace("examples/fleet/collect.sh").display().to_string();
    let collect = |contexts: &str| shell.run(["-c", &format!("PATH=$PWD/bin:$PATH '{script}' {contexts}")]);

    assert!(collect("eu").exits(0).ends_with("1 cluster: 1 Go\n"));
    assert!(collect("eu us").exits(3).ends_with("2 clusters: 1 without a result (us), 1 Go\n"));
}

#[test]
#[ignore = "slow"]
fn the_matrix_passes_only_with_the_report_of_every_cluster() {
    let server = cli();
    let _cluster = up(&server, &["--after", "10m", "--kubernetes-version", "1.36"]);

    let workflow = example("matrix.yml").remove(0);
    let script = in_workspace(".github/action/run.sh");
    let step = |job: &str, clusters: &str| {
        let inputs = &workflow["jobs"][job]["steps"].items()[1]["with"];
        let args = inputs["args"].str().replace("${{ join(fromJSON(vars.CLUSTERS), ',') }}", clusters);
        let directory = inputs["report-directory"].str().replace("${{ matrix.cluster }}", clusters);
        action(&args, "").with_env("INPUT_REPORT_DIRECTORY", &directory)
    };

    let trial = step("trial", "eu").with_env("INPUT_KUBECONFIG", &server.read("ship.yaml"));
    trial.run([&script]).exits(0);

    for (clusters, exit_code, decision) in [("eu", 0, "go"), ("eu,us", 3, "unknown")] {
        let merge = step("merge", clusters);
        merge.write("reports/eu/report.json", trial.read("reports/eu/report.json"));

        merge.run([&script]).exits(exit_code);
        assert_eq!(json(&merge.read("fleet/report.json"))["decision"], decision);
        assert!(merge.read("summary.md").contains("\n| eu | v1.36"));
    }
}
