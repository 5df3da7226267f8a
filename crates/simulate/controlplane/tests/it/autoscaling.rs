//! The HPA against simulated metrics.

use controlplane::{Cluster, ClusterConfig, MetricLoad, NodeConfig, kinds};
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::Instant;

/// Creates a cluster with a Deployment of two pods that request half a CPU each, and an HPA at 50 %.
fn cluster() -> Cluster {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(1));
    config.nodes = vec![NodeConfig::new("n", "v1.36.3"), NodeConfig::new("m", "v1.36.3")];
    let mut cluster = Cluster::new(config).expect("a cluster");
    cluster.user("kubectl", |_, client| async move {
        let deployment = value!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
            "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": {
                "metadata": {"labels": {"app": "web"}},
                "spec": {"containers": [{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": "500m"}}}]},
            }},
        });
        client.create(&kinds::DEPLOYMENTS, &deployment).await.expect("created");
        let target = value!({"type": "Utilization", "averageUtilization": 50});
        let autoscaler = value!({
            "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
            "metadata": {"name": "web", "namespace": "default"},
            "spec": {
                "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
                "minReplicas": 1, "maxReplicas": 10,
                "metrics": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
            },
        });
        client.create(&kinds::AUTOSCALERS, &autoscaler).await.expect("created");
    });
    cluster
}

fn set_load(cluster: &Cluster, total_milli: i64) {
    cluster.world.metrics.borrow_mut().set(MetricLoad {
        namespace: "default".into(),
        label: ("app".into(), "web".into()),
        metric: "cpu".into(),
        total_milli,
    });
}

fn at(cluster: &mut Cluster, seconds: u64) -> (i64, Value) {
    cluster.sim.run_until(Instant::from_secs(seconds));
    let state = cluster.world.snapshot();
    let get = |resource: &object::GroupVersionResource| {
        state.get(&resource.group_resource(), "default", "web").cloned().expect("it is there")
    };
    (get(&kinds::DEPLOYMENTS)["spec"]["replicas"].int(), get(&kinds::AUTOSCALERS))
}

#[test]
fn a_target_scales_up_with_its_load_and_down_five_minutes_after_it() {
    let mut cluster = cluster();
    set_load(&cluster, 500);
    assert_eq!(at(&mut cluster, 400).0, 2);
    // Eight pods use a quarter of a CPU each, which is half of their request.
    set_load(&cluster, 2000);
    let (replicas, autoscaler) = at(&mut cluster, 900);
    assert_eq!((replicas, &autoscaler["status"]["currentReplicas"]), (8, &value!(8)));
    let current = &autoscaler["status"]["currentMetrics"][0]["resource"]["current"];
    assert_eq!(*current, value!({"averageUtilization": 50, "averageValue": "250m"}));
    set_load(&cluster, 250);
    assert_eq!(at(&mut cluster, 1100).0, 8);
    assert_eq!(at(&mut cluster, 1300).0, 1);
}

#[test]
fn an_hpa_without_metrics_reports_it_and_does_not_scale() {
    let mut cluster = cluster();
    let (replicas, autoscaler) = at(&mut cluster, 60);
    assert_eq!(replicas, 2);
    let active = autoscaler.condition("ScalingActive");
    assert_eq!((active["status"].str(), active["reason"].str()), ("False", "FailedGetResourceMetric"));
    assert_eq!(
        active["message"].str(),
        "the HPA was unable to compute the replica count: failed to get cpu utilization: unable to get metrics for \
         resource cpu: unable to fetch metrics from resource metrics API: the server could not find the requested \
         resource (get pods.metrics.k8s.io)"
    );
}
