//! A component that reacts to its own writes is detected, and one that is merely busy is not.

use controlplane::{Cluster, ClusterConfig, HotLoop, HotLoops, NodeConfig};
use object::{Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// Runs a cluster with a Deployment of so many pods; returns the first loop that was found.
fn run(deployment: Value, minutes: u64) -> Option<HotLoop> {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    config.nodes = (1..=3).map(|n| NodeConfig::new(&format!("node-{n}"), "v1.36.3")).collect();
    config.objects = vec![deployment];
    let mut cluster = Cluster::new(config).expect("a cluster");
    let found = Rc::new(RefCell::new(None));
    let control = cluster.sim.control().clone();
    let first_found = found.clone();
    let mut loops = HotLoops::default();
    cluster.world.observe(Box::new(move |commit| {
        if let Some(hot_loop) = loops.observe(commit) {
            first_found.borrow_mut().get_or_insert(hot_loop);
            control.stop();
        }
    }));
    cluster.sim.run_until(Instant::START + Duration::from_secs(60 * minutes));
    found.take()
}

/// A Deployment without defaults, which no API server would store. Its ReplicaSets get them and so never
/// match its template.
fn without_defaults(replicas: i64) -> Value {
    value!({
        "apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default", "uid": "d", "generation": 1},
        "spec": {
            "replicas": replicas, "selector": {"matchLabels": {"app": "web"}},
            "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}},
        },
    })
}

#[test]
#[ignore = "slow"]
fn a_controller_in_a_hot_loop_is_reported_with_the_object() {
    let found = run(without_defaults(1), 60).expect("a loop");
    let reported = (&*found.component, found.resource.to_string(), found.object.to_string());
    let expected = ("kube-controller-manager-0/deployment-controller", "deployments.apps", "default/web");
    assert_eq!((reported.0, reported.1.as_str(), reported.2.as_str()), expected);
    assert!(found.to_string().contains("times in"), "{found}");
}

#[test]
#[ignore = "slow"]
fn a_large_rollout_is_not_a_hot_loop() {
    let server = apiserver::Server::new(KubernetesVersion::V1_36);
    let now = object::Time::from_unix_seconds(1_767_225_600);
    let deployment = server.restored(without_defaults(300), now).expect("it is complete then");
    assert_eq!(run(deployment, 30), None);
}
