//! Replaces a node with a new machine, as an EKS node group does.

use super::comparison::Comparison;
use super::json::{full_name, items, text};
use super::outcome::{self, Names, is_unschedulable, names, timed_step, workload_of};
use super::prediction::{self, Report};
use super::{start_cluster, traffic, workloads};
use serde_json::Value;
use testkit::{poll, with_tools};

const VERSIONS: [&str; 2] = ["1.32.3", "1.33.4"];
/// The prediction allows this many seconds for an image pull on a new node, but the test's nodes have their images.
const IMAGE_PULL: f64 = 60.0;

#[test]
#[ignore = "needs a real cluster: cargo xtask upgrades"]
fn a_new_node_replaces_an_old_one() {
    with_tools(|| {
        let [old, new] = VERSIONS;
        let (cluster, helm) = &start_cluster(old)?;
        cluster.kubectl("label nodes --all eks.amazonaws.com/nodegroup=workers");
        cluster.kubectl("label node node1 disk=fast");
        workloads::install(cluster, helm, &["node-bound.yaml"]);
        outcome::wait_until_settled(cluster);
        cluster.kubectl("exec --namespace shop deployment/uploads -- touch /uploads/written");
        let on_old_node = names(cluster, "pods", |pod| pod["spec"]["nodeName"] == "node1");

        prediction::dump(cluster);
        let plan = prediction::plan(VERSIONS, &["node1"]);
        let report = Report::simulate(cluster, "cluster", &plan, &["--kubeconfig", &cluster.kubeconfig()]);

        let (blocked, downtimes) = traffic::measure(cluster, || {
            cluster.up(new, "--only kube-apiserver");
            outcome::replace_controllers(cluster, new);
            let mut blocked = Names::new();
            timed_step(cluster, "node3 replaces node1", || {
                cluster.up(new, "--nodes 3 --node node3 --only kubelet,kube-proxy");
                cluster.kubectl("label node node3 eks.amazonaws.com/nodegroup=workers");
                blocked = outcome::drain(cluster, "node1");
                cluster.terminate("node1");
            });
            blocked
        });
        poll(|| names(cluster, "nodes", |_| true), |nodes| nodes.iter().eq(["node2", "node3"]));

        let predicted = report.upgrade();
        let mut comparison = Comparison::default();
        comparison.extra_width = IMAGE_PULL;
        let pods = cluster.list("pods");
        let pending = |has_cause: fn(&Value) -> bool| -> Names {
            pods.iter()
                .filter(|pod| is_unschedulable(pod) && has_cause(&pod["spec"]))
                .map(workload_of)
                .collect()
        };

        // The findings cover all nodes, but the test replaces one.
        let data_lost = |kind: &str| -> Names {
            let is_on_old_node = |pod: &Value| on_old_node.contains(&full_name(pod));
            let findings = predicted.with_code("UPGRADE_LOCAL_DATA_LOST");
            let findings = findings.filter(|of| {
                text(&of["title"]).contains(kind) && items(&of["affected"]).iter().any(is_on_old_node)
            });
            findings.map(|finding| full_name(&finding["object"])).collect()
        };

        let without_volume =
            pending(|spec| items(&spec["volumes"]).iter().any(|of| of["persistentVolumeClaim"].is_object()));
        comparison.objects(
            "A local PersistentVolume is lost",
            &data_lost("PersistentVolume"),
            &without_volume,
            &["data/db"],
        );

        let is_empty = cluster.kubectl("exec --namespace shop deployment/uploads -- ls /uploads").is_empty();
        let lost_data = is_empty.then(|| "shop/uploads".to_owned()).into_iter().collect();
        comparison.objects("hostPath data is lost", &data_lost("hostPath"), &lost_data, &["shop/uploads"]);

        let without_label = pending(|spec| spec["nodeSelector"]["disk"].is_string());
        comparison.objects(
            "Pending: a label that was set by hand",
            &predicted.objects("UPGRADE_NODE_LABEL_LOST"),
            &without_label,
            &["shop/search"],
        );

        let without_host = pending(|spec| spec["nodeSelector"]["kubernetes.io/hostname"].is_string());
        comparison.objects(
            "Pending: pinned to a host name",
            &predicted.objects("UPGRADE_POD_PINNED"),
            &without_host,
            &["shop/pinned"],
        );

        let codes = ["UPGRADE_NODE_LABEL_LOST", "UPGRADE_POD_PINNED"];
        let stuck =
            codes.iter().flat_map(|code| predicted.objects(code)).chain(data_lost("PersistentVolume"));
        comparison.objects(
            "All Pending pods",
            &stuck.collect(),
            &pending(|_| true),
            &["data/db", "shop/pinned", "shop/search"],
        );

        comparison.objects("A PDB blocks the drain", &predicted.blocked_drains(), &blocked, &[]);
        for (service, downtime) in &downtimes {
            comparison.downtime(&format!("Downtime of {service}"), predicted.downtime(service), downtime);
        }
        comparison
            .assert_all_rows_hold(&format!("Upgrade from {old} to {new}, in which node3 replaces node1"));
        Ok(())
    });
}
