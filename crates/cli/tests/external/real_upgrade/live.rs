//! Lets `seaworthy rehearse --live` upgrade a cluster and roll it back, and compares its reports with what happened.

mod canary;

use super::comparison::{Comparison, SHORTEST_OUTAGE};
use super::in_place::{assert_version, device_class};
use super::json::{full_name, items};
use super::outcome::{self, Names, RunningPods, condition, names, owner_kind};
use super::prediction::{self, Report};
use super::{start_cluster, traffic, workloads};
use crate::external::real_cluster::{CONTEXT, RealCluster};
use serde_json::Value;
use testkit::with_tools;

const VERSIONS: [&str; 2] = ["1.33.4", "1.34.0"];
const STATEFUL_SETS: [&str; 2] = ["data/db", "data/ledger"];

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn a_live_upgrade_and_rollback_report_what_happened() {
    with_tools(|| {
        let [old, new] = VERSIONS;
        let (cluster, helm) = &start_cluster(old)?;
        workloads::install(cluster, helm, &[]);
        // These two would only make the drains longer.
        cluster.kubectl("delete deployment slowstart --namespace shop");
        cluster.kubectl("delete service slowstart --namespace shop");
        cluster.kubectl("delete deployment slowstop --namespace tools");
        delay_readiness_of_single_replicas(cluster);
        outcome::wait_until_settled(cluster);

        let mut plan = prediction::plan(VERSIONS, &["node1"]);
        // The new controllers do nothing until the Lease of the old ones has expired.
        plan["soak"] = "40s".into();
        let steps = ["kube-apiserver", "kube-controller-manager,kube-scheduler", "kubelet,kube-proxy"];
        for (step, components) in steps.iter().enumerate() {
            // Seaworthy sets RELEASE for each step, and NODE for a step that upgrades a node.
            let options = format!("--only {components} ${{NODE:+--node $NODE}}");
            plan["steps"][step]["run"] = cluster.up_command("$RELEASE", &options).into();
        }

        let kubeconfig = cluster.kubeconfig();
        let live = |name: &str, arguments: &[&str]| {
            let common = ["--live", "--yes", "--kubeconfig", &kubeconfig, "--context", CONTEXT];
            Report::rehearse(cluster, name, &plan, &[&common, arguments].concat())
        };

        let unmanaged = || names(cluster, "pods", |pod| owner_kind(pod).is_empty());
        let failed_jobs = || names(cluster, "jobs", |job| condition(job, "Failed")["status"] == "True");
        let pods = RunningPods::of(cluster);
        let unmanaged_before = unmanaged();
        let failed_before = failed_jobs();
        let mut comparison = Comparison::default();

        let ((stopped, restarted, resumed), downtimes) = traffic::measure(cluster, || {
            let stopped = live("stopped", &[]);
            let restarted = pods.restarted(cluster);
            cluster.kubectl("cordon node1");
            (stopped, restarted, live("resumed", &["--start-at", "3", "--waive", "JOB_FAILED=evicted"]))
        });
        assert_eq!(cluster.get("node node1")["spec"]["unschedulable"], true, "it was cordoned before");
        cluster.kubectl("uncordon node1");
        outcome::wait_until_settled(cluster);

        let stopped = stopped.upgrade();
        let resumed = resumed.upgrade();
        comparison.objects(
            "The new controllers restart",
            &stopped.objects("UPGRADE_RESTARTS_PODS"),
            &restarted,
            &STATEFUL_SETS,
        );

        let lost = &unmanaged_before - &unmanaged();
        comparison.objects(
            "A pod without a controller is lost",
            &resumed.objects("UPGRADE_POD_LOST"),
            &lost,
            &["tools/licence-server"],
        );

        let failed = &failed_jobs() - &failed_before;
        comparison.objects(
            "A running Job without retries fails",
            &resumed.objects("JOB_FAILED"),
            &failed,
            &["tools/backfill"],
        );

        let outages =
            [stopped, resumed].into_iter().flat_map(|chapter| chapter.with_code("UPGRADE_SERVICE_SILENT"));
        let reported: Names =
            outages.flat_map(|finding| items(&finding["affected"])).map(full_name).collect();

        let mut down = Names::new();
        for (service, downtime) in &downtimes {
            println!("{service}: {downtime:.1?}");
            if downtime.is_still_down || downtime.outages.iter().any(|outage| *outage >= SHORTEST_OUTAGE) {
                down.insert(service.clone());
            }
        }
        comparison.objects(
            "Services with an outage",
            &reported,
            &down,
            &["data/ledger", "shop/admin", "shop/cache"],
        );

        let kubelet: Value = cluster.get("node node1")["status"]["nodeInfo"]["kubeletVersion"].clone();
        let is_upgraded = kubelet.to_string().contains(new);
        let reports_completion = resumed.headline().starts_with("all steps completed");
        comparison.row(
            "The resumed upgrade completes",
            resumed.headline(),
            &format!("node1 runs {kubelet}"),
            is_upgraded && reports_completion,
        );

        cluster.files.write("new-object.json", device_class().to_string());
        cluster.kubectl("create -f new-object.json");
        let pods = RunningPods::of(cluster).except_on(cluster, "node1");
        let report = live("rollback", &["--back-from", "3"]);
        let rollback = report.rollback();
        assert_version(cluster, old);
        comparison.row(
            "The rollback completes",
            rollback.headline(),
            &format!("all run {old}"),
            rollback.headline().starts_with("all steps completed"),
        );

        let restarted = pods.restarted(cluster);
        comparison.objects(
            "Rollback: the old controllers restart",
            &rollback.objects("UPGRADE_RESTARTS_PODS"),
            &restarted,
            &STATEFUL_SETS,
        );

        let is_served = cluster.try_kubectl("get deviceclass gpu").status.success();
        let inaccessible = (!is_served).then(|| "gpu".to_owned()).into_iter().collect();
        let findings = rollback.with_code("UPGRADE_NO_WAY_BACK");
        let reported = findings.flat_map(|finding| items(&finding["affected"])).map(full_name).collect();
        comparison.objects("Rollback: objects that are inaccessible", &reported, &inaccessible, &["gpu"]);

        comparison.assert_all_rows_hold(&format!(
            "--live from {old} to {new} and back; the predictions are its reports"
        ));
        Ok(())
    });
}

/// Makes the staged outages long enough to measure. These pods can otherwise be replaced within [`SHORTEST_OUTAGE`].
fn delay_readiness_of_single_replicas(cluster: &RealCluster) {
    let delay = |workload: &str| {
        let path = "/spec/template/spec/containers/0/readinessProbe/initialDelaySeconds";
        let patch = format!(r#"[{{"op":"add","path":"{path}","value":5}}]"#);
        cluster.kubectl(&format!("patch {workload} --type json --patch '{patch}'"));
        cluster.kubectl(&format!("rollout status {workload} --timeout 2m"));
    };

    delay("statefulset/ledger --namespace data");

    // The new pods must also run on the node that is drained.
    cluster.kubectl("cordon node2");
    delay("deployment/admin --namespace shop");
    delay("deployment/cache --namespace shop");
    cluster.kubectl("uncordon node2");
}
