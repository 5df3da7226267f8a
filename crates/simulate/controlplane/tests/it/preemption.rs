//! Preemption: the pods with the highest priority get a node, and no pod waits forever.

use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::time::Duration;

fn class(name: &str, priority: i64) -> Value {
    value!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": priority,
    })
}

/// A pod that takes half a node and needs a minute to end.
fn pod(class: &str, name: &str) -> Value {
    value!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "priorityClassName": class, "terminationGracePeriodSeconds": 90,
            "containers": [{
                "name": "c", "image": "app:1", "resources": {"requests": {"cpu": "900m"}},
                "lifecycle": {"preStop": {"sleep": {"seconds": 60}}},
            }],
        },
    })
}

#[test]
fn preempting_pods_yield_to_a_pod_of_higher_priority() {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(1));
    let mut node = NodeConfig::new("n0", "v1.36.3");
    node.capacity = value!({"cpu": "2", "memory": "16Gi", "pods": "110"});
    config.nodes = vec![node];
    let mut cluster = Cluster::new(config).expect("a cluster");
    cluster.user("kubectl-create", |ctx, client| async move {
        for (name, priority) in [("low", 1), ("medium", 100), ("high", 1000)] {
            client.create(&kinds::PRIORITYCLASSES, &class(name, priority)).await.expect("created");
        }
        for (wait, class, names) in [
            (1, "low", vec!["low-1", "low-2"]),
            (20, "medium", vec!["medium-1", "medium-2"]),
            (5, "high", vec!["high"]),
        ] {
            ctx.sleep(Duration::from_secs(wait)).await;
            for name in names {
                client.create(&kinds::PODS, &pod(class, name)).await.expect("created");
            }
        }
    });
    cluster.sim.run_until(Instant::from_secs(200));
    let state = cluster.world.snapshot();
    let mut running: Vec<&str> = state
        .list(&kinds::PODS.group_resource(), Some("default"))
        .filter(|pod| pod["status"]["phase"] == "Running" && pod["metadata"]["deletionTimestamp"].is_null())
        .map(|pod| pod.name())
        .collect();
    running.sort_unstable();
    assert_eq!(running.len(), 2, "{running:?}");
    assert_eq!(running[0], "high");
    assert!(running[1].starts_with("medium"), "{running:?}");
}
