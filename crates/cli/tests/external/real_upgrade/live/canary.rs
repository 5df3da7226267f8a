//! Lets the canary of a generated plan catch a workload that cannot start on a new kubelet, and rolls the upgrade back.

use crate::external::cluster_workflows::build_image;
use crate::external::real_cluster::{CONTEXT, RealCluster, succeed};
use crate::external::real_upgrade::json::{full_name, items};
use crate::external::real_upgrade::outcome::{self, names};
use crate::external::real_upgrade::prediction::Report;
use crate::external::real_upgrade::traffic;
use serde_json::{Value, json};
use testkit::with_tools;

/// This release cannot create a container whose environment has `$` before a non-ASCII letter (kubernetes#136323).
const VERSIONS: [&str; 2] = ["1.33.4", "1.34.3"];

/// Installs a web server. With several replicas, it gets a Service and a PDB.
fn install(cluster: &RealCluster, name: &str, replicas: u32, [variable, value]: [&str; 2]) {
    let script = "echo ok > /tmp/index.html; httpd -f -p 8080 -h /tmp & trap 'exit 0' TERM; wait";
    let container = json!({
        "name": name, "image": "busybox:1", "command": ["sh", "-c", script], "env": [{"name": variable, "value": value}],
        "readinessProbe": {"httpGet": {"port": 8080}, "periodSeconds": 2, "timeoutSeconds": 5},
        "lifecycle": {"preStop": {"exec": {"command": ["sleep", "3"]}}},
    });

    let labels = json!({"app": name});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
    let object = |api_version: &str, kind: &str, spec: Value| json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec});
    let mut objects = vec![object(
        "apps/v1",
        "Deployment",
        json!({"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}),
    )];
    if replicas > 1 {
        objects.push(object(
            "v1",
            "Service",
            json!({"selector": labels, "ports": [{"port": 80, "targetPort": 8080}]}),
        ));
        objects.push(object(
            "policy/v1",
            "PodDisruptionBudget",
            json!({"maxUnavailable": 1, "selector": {"matchLabels": labels}}),
        ));
    }

    cluster.apply(&json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string());
    cluster.kubectl(&format!("rollout status deployment/{name} --timeout 2m"));
}

/// Installs `prices`, which fails on the new kubelet, `web`, which calls it, and a workload with one replica.
fn install_shop(cluster: &RealCluster) {
    install(cluster, "prices", 2, ["CURRENCIES", "$€£"]);

    let address = &cluster.get("service prices")["spec"]["clusterIP"];
    install(cluster, "web", 3, ["PRICES_URL", &format!("http://{}", address.as_str().expect("an address"))]);
    install(cluster, "reports", 1, ["FORMAT", "csv"]);
}

/// Generates a plan in which `node_command` upgrades a node. Only its soak time is changed.
fn generate_plan(cluster: &RealCluster, node_command: &str) -> Value {
    // Without `--node`, the script would also start the nodes that have been replaced.
    let node =
        format!("$('{}'/bin/kubectl get nodes -o name | sed -n 1s,node/,,p)", cluster.state().display());
    let up = |components: &str| cluster.up_command("$RELEASE", &format!("--only {components} --node {node}"));
    let command = format!(
        "case $PART in apiServers) {};; controllers) {};; nodes) {node_command};; esac",
        up("kube-apiserver"),
        up("kube-controller-manager,kube-scheduler"),
    );

    let kubeconfig = cluster.kubeconfig();
    let arguments =
        ["rehearse", "--to", VERSIONS[1], "--kubeconfig", &kubeconfig, "--run", &command, "--plan-only"];
    let printed = crate::common::cli().run(arguments).exits(0).to_owned();

    let plan = object::yaml::parse(&printed).expect("YAML");
    let mut plan: Value = serde_json::from_str(&object::json::to_string(&plan)).expect("JSON");
    // The new controllers do nothing until the Lease of the old ones has expired.
    plan["soak"] = "20s".into();
    plan
}

fn run_live(cluster: &RealCluster, name: &str, plan: &Value, arguments: &[&str]) -> Report {
    let common = ["--live", "--yes", "--kubeconfig", &cluster.kubeconfig(), "--context", CONTEXT];
    let report = Report::rehearse(cluster, name, plan, &[&common, arguments].concat());

    let text = std::fs::read_to_string(cluster.files.path().join(format!("{name}-report.txt")));
    println!("{}", text.expect("the report was written"));
    report
}

/// The only pod of `reports` may run on the drained node, in which case its short outage is real.
fn is_eviction_of_reports(finding: &Value) -> bool {
    finding["code"] == "UPGRADE_WORKLOAD_DOWN"
        && finding["outcome"] == "warn"
        && full_name(&finding["object"]) == "default/reports"
        && items(&finding["affected"]).iter().all(|object| full_name(object) == "default/reports")
}

fn assert_prices_are_caught(cluster: &RealCluster, report: &Report) {
    let upgrade = report.upgrade();
    assert_eq!(upgrade.headline(), "stopped at step 3 of 4");
    assert_eq!(upgrade.objects("UPGRADE_CANARY_FAILED"), ["default/prices".to_owned()].into());
    assert!(upgrade.mentions("CreateContainerError"));
    assert_eq!(upgrade.with_code("UPGRADE_SERVICE_SILENT").count(), 0);

    let causes = upgrade.findings().filter(|finding| finding["caused_by"].is_null());
    assert_eq!(causes.filter(|finding| !is_eviction_of_reports(finding)).count(), 1, "one cause");

    assert_eq!(upgrade.cell("Canary", "ready", "workloads"), Some("Deployment default/web"));
    assert_eq!(
        upgrade.cell("Canary", "not tried: it has one replica", "workloads"),
        Some("Deployment default/reports")
    );
    assert!(names(cluster, "nodes", |node| node["spec"]["unschedulable"] == true).is_empty());
    assert_eq!(cluster.get("deployment prices")["metadata"]["generation"], 1);
}

fn assert_is_rolled_back(cluster: &RealCluster, report: &Report) {
    assert!(report.rollback().headline().starts_with("all steps completed"));
    assert!(report.rollback().findings().all(|finding| finding["outcome"] != "fail"));

    let is_old = |node: &Value| node["status"]["nodeInfo"]["kubeletVersion"] == format!("v{}", VERSIONS[0]);
    assert_eq!(names(cluster, "nodes", is_old).len(), 2);
    assert_eq!(cluster.get("deployment prices")["status"]["readyReplicas"], 2);
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn the_canary_catches_a_kubelet_regression_without_an_outage() {
    with_tools(|| {
        let cluster = &RealCluster::start("upgrades", VERSIONS[0], 2)?;
        let image = build_image(&cluster.files.path().join("dist"));
        for node in ["node1", "node2"] {
            cluster.import_image(node, &image);
        }

        // The cluster has no provisioner, so the volume for the marker exists already.
        succeed(&mut cluster.on_node("node2", &["mkdir", "-p", "/var/lib/volumes/marker"]));
        cluster.apply(include_str!("../../../fixtures/real-upgrade/marker-volume.yaml"));
        install_shop(cluster);

        let upgrade_node = cluster.up_command("$RELEASE", "--only kubelet,kube-proxy --node $NODE");
        let plan = generate_plan(cluster, &upgrade_node);

        let (stopped, downtimes) = traffic::measure(cluster, || run_live(cluster, "stopped", &plan, &[]));
        assert_prices_are_caught(cluster, &stopped);
        assert!(downtimes.values().all(|it| it.outages.is_empty() && !it.is_still_down), "{downtimes:?}");

        let rollback = run_live(cluster, "rollback", &plan, &["--back-from", "3"]);
        assert_is_rolled_back(cluster, &rollback);

        assert_eq!(items(&plan["tests"]).len(), 5);
        for test in items(&plan["tests"]) {
            let name = test["name"].as_str().expect("a name");
            assert_eq!(rollback.rollback().cell("Smoke tests", name, "after"), Some("passed"), "{name}");
        }
        testkit::poll(|| cluster.list("persistentvolumeclaims"), Vec::is_empty);
        Ok(())
    });
}

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn the_canary_and_the_rollback_follow_replaced_nodes() {
    with_tools(|| {
        let cluster = &RealCluster::start("upgrades", VERSIONS[0], 2)?;
        install_shop(cluster);
        outcome::wait_until_settled(cluster);

        let state = cluster.state().display().to_string();
        let replace_node = format!(
            "old=$NODE; new=$(($(ls '{state}' | grep -c '^node[0-9]$') + 1)); {} && \
             kill -KILL $(cat '{state}'/$old/init) && '{state}'/bin/kubectl delete node $old",
            cluster.up_command("$RELEASE", "--only kubelet,kube-proxy --nodes $new --node node$new"),
        );
        let mut plan = generate_plan(cluster, &replace_node);
        plan["tests"] = json!([]);

        assert_prices_are_caught(cluster, &run_live(cluster, "stopped", &plan, &[]));
        assert_is_rolled_back(cluster, &run_live(cluster, "rollback", &plan, &["--back-from", "3"]));
        assert!(names(cluster, "nodes", |_| true).contains("node4"));
        Ok(())
    });
}
