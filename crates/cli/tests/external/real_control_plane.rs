//! `rehearse --control-plane real` with the Kubernetes binaries of conda-forge.

use crate::common::cli;
use crate::external::tools::conda_environment;
use serde_json::Value;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::time::Duration;
use testkit::{Cli, Unavailable, with_tools};

const HEALTHY: &str = include_str!("../fixtures/real-control-plane/healthy.yaml");
const PROBLEMS: &str = include_str!("../fixtures/real-control-plane/problems.yaml");

/// Returns a directory whose `bin` has the control plane of a version.
pub fn installed(version: &str) -> Result<PathBuf, Unavailable> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        return Err(Unavailable::Optional("needs the Kubernetes binaries for Linux on x86-64".to_owned()));
    }

    conda_environment(&[&format!("kubernetes-server={version}"), "etcd=3.4.16"])
}

/// Returns a command line whose directory `binaries` has these versions.
fn with_versions(versions: [&str; 2]) -> Result<Cli, Unavailable> {
    let cli = cli().with_timeout(Duration::from_secs(900));
    std::fs::create_dir(cli.directory().join("binaries")).unwrap();
    for version in versions {
        symlink(installed(version)?, cli.directory().join("binaries").join(version)).unwrap();
    }
    Ok(cli)
}

fn rehearse(cli: &Cli, objects: &str, versions: &str) -> Value {
    cli.write("objects.yaml", objects);
    let command = format!(
        "rehearse -f objects.yaml --control-plane real --binaries binaries -o report.json {versions}"
    );
    let output = cli.run(command.split(' '));
    assert!(matches!(output.code, Some(0 | 1)), "{}", output.transcript());
    serde_json::from_str(&cli.read("report.json")).unwrap()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn real_chapters(report: &Value) -> impl Iterator<Item = &Value> {
    items(&report["chapters"])
        .iter()
        .filter(|chapter| chapter["id"].as_str().unwrap().starts_with("real-control-plane"))
}

/// Returns a sorted line for each finding on the real control plane.
fn findings(report: &Value) -> Vec<String> {
    let findings = real_chapters(report).flat_map(|chapter| items(&chapter["findings"]));
    let line = |it: &Value| {
        [&it["code"], &it["object"]["name"], &it["title"]].map(|it| it.as_str().unwrap()).join(" | ")
    };
    let mut lines: Vec<String> = findings.map(line).collect();
    lines.sort();
    lines
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn the_statefulset_restart_of_1_34_0_is_found_in_both_directions() {
    with_tools(|| {
        let report = rehearse(&with_versions(["1.33.4", "1.34.0"])?, HEALTHY, "--from 1.33.4 --to 1.34.0");
        assert_eq!(
            findings(&report),
            [
                "UPGRADE_RESTARTS_PODS | cache | the rollback to 1.33.4 restarts 1 of 1 pod, although the spec is unchanged",
                "UPGRADE_RESTARTS_PODS | cache | the upgrade to 1.34.0 restarts 1 of 1 pod, although the spec is unchanged",
                "UPGRADE_RESTARTS_PODS | db | the rollback to 1.33.4 restarts 2 of 2 pods, although the spec is unchanged",
                "UPGRADE_RESTARTS_PODS | db | the upgrade to 1.34.0 restarts 2 of 2 pods, although the spec is unchanged",
            ]
        );
        assert_eq!(report["verdict"]["exit_code"], 1);
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn a_healthy_cluster_passes_with_1_34_3_and_no_address_in_it_is_contacted() {
    with_tools(|| {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap().to_string();
        let cli = with_versions(["1.33.4", "1.34.3"])?;
        let report = rehearse(&cli, &HEALTHY.replace("webhook.example", &address), "--from 1.33 --to 1.34");
        assert_eq!(findings(&report), [""; 0]);
        let chapters: Vec<&Value> = real_chapters(&report).collect();
        assert_eq!(chapters.iter().map(|chapter| &chapter["outcome"]).collect::<Vec<_>>(), ["pass"; 3]);

        assert!(chapters[0]["prose"].to_string().contains("already replaced pods of StatefulSet shop/cache"));

        server.set_nonblocking(true).unwrap();
        assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        let not_tested = chapters[0]["tables"].to_string();
        assert!(
            not_tested.contains("ValidatingWebhookConfiguration gate")
                && not_tested.contains("queues.bus.example")
        );
        assert!(chapters[1]["tables"].to_string().contains("spec.template.metadata.creationTimestamp"));
        assert!(report["notes"].to_string().contains("1.34.3, the newest patch version of 1.34"));
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn an_injected_sidecar_is_tested_although_no_template_has_it() {
    const INJECTED: &str = "\
apiVersion: v1
kind: Namespace
metadata: {name: pay, labels: {pod-security.kubernetes.io/enforce: baseline}}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: billing, namespace: pay, uid: billing}
spec:
  selector: {matchLabels: {app: billing}}
  template: {metadata: {labels: {app: billing}}, spec: {containers: [{name: app, image: app}]}}
---
apiVersion: v1
kind: Pod
metadata:
  name: billing-a
  namespace: pay
  labels: {app: billing}
  ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: billing, uid: billing, controller: true}]
spec:
  containers:
    - {name: app, image: app}
    - {name: tunnel, image: tunnel, lifecycle: {preStop: {httpGet: {host: localhost, port: 9091}}}}
";

    with_tools(|| {
        let report = rehearse(&with_versions(["1.33.4", "1.34.3"])?, INJECTED, "--from 1.33 --to 1.34");
        let found = findings(&report);

        assert_eq!(found.len(), 1, "{found:?}");
        assert!(
            found[0].starts_with("UPGRADE_REQUEST_REJECTED | billing-a") && found[0].contains("tunnel"),
            "{found:?}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "needs Kubernetes binaries"]
fn problems_are_found_in_versions_that_the_simulator_does_not_know() {
    with_tools(|| {
        let cli = cli().with_timeout(Duration::from_secs(900));
        for (named, real) in [("1.98.0", "1.33.4"), ("1.99.0", "1.34.3")] {
            for program in ["etcd", "kube-apiserver", "kube-controller-manager"] {
                let real = installed(real)?.join("bin").join(program);
                let script = format!(
                    "#!/bin/sh\n[ \"$1\" = --version ] && echo Kubernetes v{named} && exit\nexec '{}' \"$@\"\n",
                    real.display()
                );
                let path = cli.write(&format!("binaries/v{named}/{program}"), script);
                std::fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
            }
        }
        let report = rehearse(&cli, PROBLEMS, "--from 1.98 --to 1.99");
        let found = findings(&report);
        let expected = [
            "UPGRADE_GATE_REFUSED | kube-apiserver-control-1 | kube-apiserver 1.99.0 does not start with --feature-gates=APIServerTracing=false",
            "UPGRADE_NO_WAY_BACK | gpu | after the rollback, Kubernetes 1.98.0 cannot serve 1 DeviceClass object",
            "UPGRADE_RBAC_CHANGED | system:kube-scheduler | ",
            "UPGRADE_REQUEST_REJECTED | web | after the upgrade, Kubernetes 1.99.0 rejects a pod from the template",
        ];
        assert_eq!(found.len(), expected.len(), "{found:#?}");
        assert!(found.iter().zip(expected).all(|(line, start)| line.starts_with(start)), "{found:#?}");

        assert!(report["chapters"][0]["skipped"].as_str().unwrap().contains("does not know Kubernetes 1.98"));
        let loaded = real_chapters(&report).next().unwrap();
        assert!(loaded["errors"].to_string().contains("Pod shop/invalid could not be loaded"), "{loaded}");
        for name in ["Deployment shop/privileged", "--vendor-flag", "--controllers=-vendor"] {
            assert!(loaded["tables"].to_string().contains(name), "{name}: {loaded}");
        }
        assert!(!report.to_string().contains("hunter2"));
        Ok(())
    });
}
