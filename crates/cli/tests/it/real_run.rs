//! `simulate --control-plane real`, as far as it needs no Kubernetes binaries.

use crate::common::cli;
use crate::real_control_plane::write_script;
use testkit::RunOutput;

/// Runs a scenario that passes in simulation, with more fields and more arguments.
fn simulate(fields: &str, arguments: &str) -> RunOutput {
    let cli = cli();
    let head =
        "apiVersion: seaworthy.dev/v1alpha1\nkind: Scenario\nmetadata: {name: idle}\nkubernetesVersion: 1.34";
    cli.write(
        "idle.yaml",
        format!("{head}\nproperties: [{{rule: quiescent}}]\ndeadlines: {{liveness: 2m}}\n{fields}"),
    );
    cli.write("build/kube-apiserver", "");

    cli.run(format!("simulate idle.yaml --seeds 1 --control-plane real {arguments}").split(' '))
}

#[test]
fn a_pass_in_simulation_is_no_pass_if_the_real_run_is_not_possible() {
    let clock = "topology: {nodes: 1}\nfaults: [{name: late, at: 5s, jumpClock: {process: kube-controller-manager-0, by: 1s}}]";

    let output = simulate(clock, "--binaries none");
    let last_line = output.exits(3).lines().last();
    assert_eq!(
        last_line,
        Some(
            "Not possible on real binaries: fault late (jumpClock) would have to change this machine's clock"
        )
    );

    let report = simulate(clock, "--binaries none --format markdown");
    assert!(report.exits(3).contains("would have to change"), "{}", report.transcript());
}

#[test]
fn a_load_beyond_the_limits_is_not_sent() {
    let load = "topology: {costs: {objects: {pods: {background: 30000, size: 1Ki}}}}";

    let output = simulate(load, "--binaries none");
    assert!(
        output.exits(3).contains("30000 background objects, but the limit is 20000"),
        "{}",
        output.transcript()
    );
}

#[test]
fn wrong_binaries_are_reported_before_the_simulation() {
    for (arguments, message) in [
        (
            "--binaries none",
            "lacks kube-apiserver or kube-controller-manager or kube-scheduler of Kubernetes 1.34",
        ),
        ("--binaries build", "check that the file is executable"),
        ("--binaries none --binary operator=idle.yaml", "the scenario has no process \"operator\""),
        ("--binaries none --binary kube-scheduler=missing", "missing is not a file"),
        ("--binaries none --binary kube-scheduler", "expected NAME=PATH"),
    ] {
        let output = simulate("", arguments);
        assert!(output.exits(2).is_empty() && output.stderr.contains(message), "{}", output.transcript());
    }
}

#[test]
fn a_gate_that_only_the_api_server_knows_is_not_dropped() {
    let cli = cli();
    let gate = "StaleControllerConsistencyReplicaSet";
    for (program, version, help) in [
        ("kube-apiserver", "1.36.3", format!("kube:{gate}=true|false")),
        ("kube-controller-manager", "1.34.3", String::new()),
        ("kube-scheduler", "1.36.3", String::new()),
        ("etcd", "3.6.6", String::new()),
    ] {
        let script =
            format!("case $1 in --version) echo Kubernetes v{version};; --help) echo '{help}';; esac");
        write_script(&cli, &format!("build/{program}"), &script);
    }

    let command =
        format!("simulate k8s-129795 --seeds 1 --gate {gate}=true --control-plane real --binaries build");
    let output = cli.run(command.split(' '));
    let reason = "kube-controller-manager v1.34.3 does not have the feature gate";
    assert!(output.exits(3).contains(reason), "{}", output.transcript());
}
