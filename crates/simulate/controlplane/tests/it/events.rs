//! The Events that components record.

use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{ObjectExt, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::collections::BTreeSet;
use std::time::Duration;

/// Rolls out a Deployment of two pods and returns the source, reason and kind of each Event.
fn recorded_events(records_events: bool, change: impl FnOnce(&mut ClusterConfig)) -> BTreeSet<String> {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(1));
    change(&mut config);
    config.nodes = vec![NodeConfig::new("n", "v1.36.3")];
    config.records_events = records_events;
    let mut cluster = Cluster::new(config).expect("a cluster");
    cluster.user("kubectl", |_, client| async move {
        let deployment = value!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
            "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "c", "image": "app:1"}]},
            }},
        });
        client.create(&kinds::DEPLOYMENTS, &deployment).await.expect("created");
    });
    cluster.sim.run_until(Instant::from_secs(60));
    let state = cluster.world.snapshot();
    let resource = kinds::EVENTS.group_resource();
    let events = state.list(&resource, Some("default"));
    let shown = events.map(|event| {
        assert!(event["involvedObject"]["uid"].str().len() == 36 && !event.name().is_empty(), "{event}");
        let by = event["source"]["component"].str();
        let about = event["involvedObject"]["kind"].str();
        format!("{by} {about} {}", event["reason"].str())
    });
    shown.collect()
}

/// The Events of a rollout.
const ROLLOUT: [&str; 7] = [
    "default-scheduler Pod Scheduled",
    "deployment-controller Deployment ScalingReplicaSet",
    "kubelet Pod Created",
    "kubelet Pod Pulled",
    "kubelet Pod Pulling",
    "kubelet Pod Started",
    "replicaset-controller ReplicaSet SuccessfulCreate",
];

#[test]
fn every_component_of_a_rollout_records_events() {
    assert_eq!(recorded_events(true, |_| ()), ROLLOUT.map(str::to_owned).into());
}

#[test]
fn simultaneous_events_are_all_recorded() {
    let without_latency = |config: &mut ClusterConfig| {
        let link = sim::LinkConfig::latency(Duration::ZERO, Duration::ZERO);
        (config.sim.network.link, config.sim.network.loopback) = (link, link);
        (config.etcd.write_min, config.etcd.write_max) = (Duration::ZERO, Duration::ZERO);
    };
    assert_eq!(recorded_events(true, without_latency), ROLLOUT.map(str::to_owned).into());
}

#[test]
fn no_events_are_recorded_when_recording_is_off() {
    assert_eq!(recorded_events(false, |_| ()), BTreeSet::new());
}
