//! `simulate --control-plane real` with the Kubernetes binaries of conda-forge.

use crate::common::cli;
use crate::external::real_control_plane::installed;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use testkit::with_tools;

const FAULTS: &str = include_str!("../fixtures/real-run/faults.yaml");

/// Returns whether any process has its working directory below a directory.
fn has_processes(directory: &Path) -> bool {
    let processes = std::fs::read_dir("/proc").unwrap().flatten();
    let mut directories = processes.filter_map(|process| std::fs::read_link(process.path().join("cwd")).ok());
    directories.any(|working| working.starts_with(directory))
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn each_fault_acts_on_the_real_controller_manager_and_the_failure_is_confirmed() {
    with_tools(|| {
        let binaries = installed("1.34.3")?;
        let cli = cli().with_timeout(Duration::from_secs(900));
        let temporary = cli.directory();
        let cli = cli.with_env("TMPDIR", temporary.to_str().unwrap());
        cli.write("faults.yaml", FAULTS);

        let command = "simulate faults.yaml --seeds 1 --format json --control-plane real --binaries";
        let output = cli.run(command.split(' ').chain(binaries.to_str()));
        let result: Value = serde_json::from_str(output.exits(1)).unwrap();
        let real = &result["realControlPlane"];
        assert_eq!(real["result"], "confirmed", "{real:#}");
        assert!(output.stderr.contains("on Kubernetes v1.34.3 takes about"), "{}", output.stderr);

        // The simulated kubelet ran the pods that the real scheduler bound.
        assert_eq!(real["run"]["verdicts"][1]["outcome"], "held", "{real:#}");
        for fault in real["run"]["faults"].as_array().unwrap() {
            assert!(fault["fired"].as_u64() > Some(0), "{fault}");
        }
        for figure in real["run"]["figures"].as_array().unwrap() {
            assert!(figure["value"].as_f64() >= Some(3.0), "{figure}");
        }

        assert!(!has_processes(&temporary));
        Ok(())
    });
}
