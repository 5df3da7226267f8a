//! `simulate --control-plane real` with the Kubernetes binaries of conda-forge.

use crate::common::cli;
use crate::external::real_control_plane::installed;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use testkit::with_tools;

const FAULTS: &str = include_str!("../fixtures/real-run/faults.yaml");
const ETCD_FAULTS: &str = include_str!("../fixtures/real-run/etcd-faults.yaml");
const NEVER_SCHEDULED: &str = include_str!("../fixtures/real-run/never-scheduled.yaml");

/// Returns whether any process has its working directory below a directory.
fn has_processes(directory: &Path) -> bool {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let mut directories = processes.filter_map(|process| std::fs::read_link(process.path().join("cwd")).ok());
    directories.any(|working| working.starts_with(directory))
}

/// Runs a scenario that fails, checks that it leaves logs and no process, and returns `realControlPlane`.
fn simulate(scenario: &str, binaries: &Path) -> Value {
    let cli = cli().with_timeout(Duration::from_secs(900));
    let temporary = cli.directory();
    let cli = cli.with_env("TMPDIR", temporary.to_str().unwrap());
    cli.write("scenario.yaml", scenario);

    let command = "simulate scenario.yaml --seeds 1 --format json --control-plane real --binaries";
    let output = cli.run(command.split(' ').chain(binaries.to_str()));
    let result: Value = serde_json::from_str(output.exits(1)).unwrap();
    let real = &result["realControlPlane"];
    assert!(output.stderr.contains("on Kubernetes v1.34.3 takes about"), "{}", output.stderr);
    assert!(!has_processes(&temporary));

    // The output has a placeholder for the test's directory.
    let logs = Path::new(real["logs"].as_str().unwrap()).file_name().unwrap();
    let log = temporary.join(logs).join("run/1.kube-apiserver-0.log");
    assert!(std::fs::read_to_string(log).unwrap().contains("Serving securely"));
    real.clone()
}

/// Checks a scenario whose second property holds, and whose figures each show an effect of 3 or more.
fn assert_confirmed_with_all_faults(real: &Value) {
    assert_eq!(real["result"], "confirmed", "{real:#}");
    assert_eq!(real["control"]["result"], "passesWithoutFaults", "{real:#}");
    assert_eq!(real["run"]["verdicts"][1]["outcome"], "held", "{real:#}");

    for fault in real["run"]["faults"].as_array().unwrap() {
        assert!(fault["fired"].as_u64() > Some(0), "{fault}");
    }
    for figure in real["run"]["figures"].as_array().unwrap() {
        assert!(figure["value"].as_f64() >= Some(3.0), "{figure}");
    }
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn each_fault_acts_on_the_real_controller_manager_and_the_failure_is_confirmed() {
    with_tools(|| {
        assert_confirmed_with_all_faults(&simulate(FAULTS, &installed("1.34.3")?));
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn each_fault_at_etcd_acts_on_the_real_api_server_and_a_stalled_cache_is_confirmed() {
    with_tools(|| {
        assert_confirmed_with_all_faults(&simulate(ETCD_FAULTS, &installed("1.34.3")?));
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn a_failure_that_a_missing_controller_causes_is_not_confirmed() {
    with_tools(|| {
        let real = simulate(NEVER_SCHEDULED, &installed("1.34.3")?);

        assert_eq!(real["result"], "notConfirmed", "{real:#}");
        assert_eq!(real["control"]["result"], "alsoFailsWithoutFaults", "{real:#}");
        assert!(real["reason"].as_str().unwrap().contains("topology.controllers"), "{real:#}");
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn a_scenario_cannot_pass_without_an_object_that_the_api_server_does_not_serve() {
    with_tools(|| {
        let binaries = installed("1.34.3")?;
        let cli = cli().with_timeout(Duration::from_secs(900));
        let temporary = cli.directory();
        let cli = cli.with_env("TMPDIR", temporary.to_str().unwrap());

        let command = "simulate k8s-57167 --fixed --seeds 1 --format json --control-plane real --binaries";
        let output = cli.run(command.split(' ').chain(binaries.to_str()));
        let result: Value = serde_json::from_str(output.exits(3)).unwrap();
        let real = &result["realControlPlane"];

        assert_eq!(real["result"], "notPossible", "{real:#}");
        assert!(
            real["reason"].as_str().unwrap().contains("does not serve MutatingAdmissionPolicy"),
            "{real:#}"
        );
        Ok(())
    });
}
