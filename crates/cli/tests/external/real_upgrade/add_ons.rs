//! Upgrades add-ons with `rehearse --live` and generated plans, and rolls them back.

use super::json::{items, text};
use crate::external::real_cluster::{CONTEXT, RealCluster};
use crate::external::tools::conda_program;
use serde_json::Value;
use std::path::Path;
use std::time::Duration;
use testkit::{Cli, CratePath, RunOutput, Unavailable, poll, with_tools};

static FIXTURES: CratePath = CratePath::new("tests/fixtures/add-ons");

/// A shell in the network of a node, from which Seaworthy can reach the ingress controller.
struct Workstation {
    cluster: RealCluster,
    shell: Cli,
}

impl Workstation {
    fn start() -> Result<Self, Unavailable> {
        let cluster = RealCluster::start("upgrades", "1.34.3", 1)?;
        let helm = conda_program("helm", "kubernetes-helm")?;

        let state = cluster.files.path().join("state");
        let programs = [Path::new(testkit::binary("seaworthy")), &helm, &state.join("bin/kubectl")]
            .map(|program| program.parent().expect("a directory").display().to_string());
        let shell = Cli::new("nsenter")
            .with_env(
                "PATH",
                &format!("{}:{}", programs.join(":"), std::env::var("PATH").unwrap_or_default()),
            )
            .with_env("KUBECONFIG", &state.join("control/kubeconfig").display().to_string())
            .with_timeout(Duration::from_mins(10));

        std::os::unix::fs::symlink(FIXTURES.as_str(), shell.directory().join("add-ons")).expect("a link");
        Ok(Self { cluster, shell })
    }

    fn run(&self, command: &str) -> RunOutput {
        let output =
            self.shell.run(["--target", &self.cluster.process_of("node1"), "--net", "sh", "-c", command]);
        println!("$ {command}\n{}", output.transcript());
        output
    }

    /// Writes the generated plan of a change, with only its soak time shortened.
    fn plan(&self, change: &str) {
        let output = self.run(&format!("seaworthy rehearse --context {CONTEXT} --plan-only {change}"));
        self.shell.write("plan.yaml", output.exits(0).replace("soak: 10m", "soak: 5s"));
    }

    fn live(&self, options: &str) -> RunOutput {
        self.run(&format!("seaworthy rehearse --live --plan plan.yaml --context {CONTEXT} {options}"))
    }

    fn is_shop_open(&self) -> bool {
        let request =
            ["curl", "--silent", "--max-time", "3", "--noproxy", "*", "--header", "Host: shop.example.com"];
        let output =
            self.cluster.on_node("node1", &request).arg("http://10.96.0.80/").output().expect("curl starts");
        output.stdout == b"open\n"
    }
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn a_broken_ingress_upgrade_is_caught_and_rolled_back() {
    with_tools(|| {
        let workstation = Workstation::start()?;
        let cluster = &workstation.cluster;
        let traefik = conda_program("traefik", "traefik")?;

        workstation.shell.write("values.yaml", format!("program: {}", traefik.display()));
        workstation
            .run("helm install edge add-ons/ingress -n ingress --create-namespace -f values.yaml --wait")
            .exits(0);
        workstation
            .run("kubectl apply -f add-ons/shop.yaml && kubectl rollout status deployment/shop")
            .exits(0);
        poll(|| workstation.is_shop_open(), |is_open| *is_open);

        // No simulation can know that the new pods ignore the Ingress.
        let change = "--with add-ons/ingress --values values.yaml --set ingressClass=internal";
        let simulated = workstation.run(&format!("seaworthy rehearse --context {CONTEXT} {change}"));
        let summary = simulated.exits(0);
        let rollback = summary.lines().find(|line| line.contains("Rollback of edge: "));
        assert!(
            rollback.is_some_and(|line| line.contains("stay up")) && !summary.contains("UPGRADE_NO_WAY_BACK"),
            "{summary}"
        );

        workstation.plan(change);
        let report: Value = serde_json::from_str(workstation.live("--format json").exits(1)).expect("JSON");
        let findings = items(&report["chapters"][0]["findings"]);
        let is_404 =
            |finding: &Value| finding["code"] == "UPGRADE_TEST_FAILED" && finding.to_string().contains("404");
        assert!(findings.iter().any(is_404), "{findings:?}");
        assert_eq!(cluster.get("deployment traefik --namespace ingress")["status"]["readyReplicas"], 1);
        assert!(!workstation.is_shop_open());

        // The retry makes another revision, which the rollback must skip too.
        let [retry, roll_back] = [0, 1].map(|at| text(&report["next"][at]));
        workstation.run(retry).exits(1);
        assert!(workstation.run(roll_back).exits(0).contains("Rollback completed"));
        assert!(workstation.is_shop_open());
        Ok(())
    });
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn the_rollback_of_manifests_restores_objects_and_keeps_new_crds() {
    with_tools(|| {
        let workstation = Workstation::start()?;
        let cluster = &workstation.cluster;
        workstation
            .run("kubectl apply -f add-ons/gate-1.yaml && kubectl rollout status deployment/gate")
            .exits(0);

        // The rollout test of the plan leaves its annotation in the pod template.
        let contents = || {
            [
                cluster.get("crd/gates.example.com")["spec"].clone(),
                cluster.get("secret/gate")["data"].clone(),
                cluster.get("deployment/gate")["spec"]["template"]["spec"].clone(),
            ]
        };
        let before = contents();

        workstation.plan("--with add-ons/gate-2.yaml");
        let upgraded = workstation.live("");
        assert!(
            upgraded.exits(0).contains("1 workload restarted")
                && upgraded.stdout.contains("Add-on upgrade completed")
        );
        assert!(contents().iter().zip(&before).all(|(new, old)| new != old));
        cluster.kubectl("get lock/main configmap/gate");

        let backup = workstation.shell.read(&format!("plan.{CONTEXT}.add-ons.json"));
        let encoded = text(&before[1]["token"]);
        assert!(!backup.contains("made-up-token") && !backup.contains(encoded), "{backup}");

        assert!(workstation.live("--back-from 1").exits(0).contains("locks.example.com"));
        assert_eq!(contents(), before);
        assert_eq!(cluster.kubectl("get locks,secrets --output name"), "secret/gate\n");
        assert!(!cluster.try_kubectl("get configmap/gate").status.success());

        assert!(workstation.live("--back-from 1").stderr.contains("does not say what was there before"));
        Ok(())
    });
}
