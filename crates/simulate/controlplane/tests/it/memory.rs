//! A command runs many simulations in one process, so a finished one must not keep its memory.

use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::value;
use schema::KubernetesVersion;
use sim::Instant;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

#[test]
fn a_dropped_cluster_frees_its_state_and_its_pods() {
    for has_fast_paths in [false, true] {
        let version = KubernetesVersion::parse("1.36").expect("known");
        let mut config = ClusterConfig::new(version, sim::Config::with_seed(7));
        config.nodes = vec![NodeConfig::new("n0", "v1.36.3")];
        let mut cluster = Cluster::new(config).expect("a cluster");
        if has_fast_paths {
            cluster.world.enable_fast_paths();
        }
        cluster.user("admin", |_, client| async move {
            // The crate `object` keeps a fixed number of recent short strings, so the pods need long names.
            let name = "web-with-a-name-that-is-not-short";
            let deployment = value!({
                "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "default"},
                "spec": {
                    "replicas": 2, "selector": {"matchLabels": {"app": "web"}},
                    "template": {
                        "metadata": {"labels": {"app": "web"}},
                        "spec": {"containers": [{"name": "c", "image": "app:1"}]},
                    },
                },
            });
            client.create(&kinds::DEPLOYMENTS, &deployment).await.expect("created");
        });
        cluster.sim.run_until(Instant::from_secs(30));
        cluster.sim.restart(cluster.sim.find("kubelet-n0").expect("it runs"), Duration::from_secs(1));
        cluster.sim.run_until(Instant::from_secs(60));

        // Every cache that holds a pod holds its name.
        let world = Rc::downgrade(&cluster.world);
        let state = cluster.world.snapshot();
        let names = state.list("pods", None).filter_map(|pod| pod["metadata"]["name"].as_text());
        let names: Vec<_> = names.map(Arc::downgrade).collect();
        assert_eq!(names.len(), 2);
        drop((cluster, state));
        assert_eq!(world.strong_count(), 0, "the state is leaked");
        assert!(names.iter().all(|name| name.strong_count() == 0), "a cache is leaked");
    }
}
