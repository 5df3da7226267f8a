//! `seaworthy calibrate` with a real kube-apiserver and etcd. Its accuracy needs an idle machine, and is not tested.

use crate::common::cli;
use crate::external::real_control_plane::installed;
use crate::external::tools::{install_once, run_tool, system_program};
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::time::Duration;
use testkit::{Unavailable, with_tools};

/// The etcd of Debian and of conda-forge is too old to serve consistent lists from the watch cache.
fn recent_etcd() -> Result<PathBuf, Unavailable> {
    const MODULE: &str = "go.etcd.io/etcd/server/v3";
    system_program("go")?;
    let directory = install_once("etcd-3.6.6", |directory| {
        run_tool(directory, &["go", "mod", "init", "etcd"])?;
        run_tool(directory, &["go", "get", &format!("{MODULE}@v3.6.6")])?;
        run_tool(directory, &["env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-o", "etcd", MODULE])
    })?;
    Ok(directory.join("etcd"))
}

#[test]
#[ignore = "needs Go and Kubernetes binaries"]
fn a_scenario_uses_the_profile_of_a_real_api_server() {
    with_tools(|| {
        if std::thread::available_parallelism().map_or(1, usize::from) < 2 {
            return Err(Unavailable::Optional("calibrate needs two cores".to_owned()));
        }
        let cli = cli().with_timeout(Duration::from_secs(900));
        symlink(installed("1.34.3")?, cli.directory().join("1.34.3")).unwrap();
        symlink(recent_etcd()?, cli.directory().join("etcd")).unwrap();
        cli.run(["calibrate", "--binaries", ".", "--no-compare"]).exits(0);
        cli.write(
            "lists.yaml",
            "apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: lists}
parameters: {pods: 10}
topology:
  controllerManagers: 0
  schedulers: 0
  costs: {profile: cost-profile.yaml, objects: {pods: {size: 10Ki, background: '${pods}'}}}
  clients: [{name: agent, verb: list, perSecond: 5}]
deadlines: {liveness: 1m}
properties: [{rule: leaves-overload}]
",
        );
        for (pods, code) in [("pods=10", 0), ("pods=100000", 1)] {
            cli.run(["simulate", "lists.yaml", "--seeds", "1", "--param", pods]).exits(code);
        }
        Ok(())
    });
}
