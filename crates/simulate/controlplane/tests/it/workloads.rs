//! Workloads behind Services and PDBs end in the same state with and without fast paths.

use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::Cell;
use std::rc::Rc;

fn workload(kind: &str, name: &str) -> Value {
    let container = value!({"name": "c", "image": "app:1", "resources": {"requests": {"memory": "64Mi"}}});
    value!({
        "apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
        },
    })
}

/// Rolls out a Deployment twice, and takes a node from a DaemonSet. Returns the final numbers, and the number of changes of
/// ReplicaSets.
fn check(has_fast_paths: bool) -> (String, usize) {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(1));
    config.nodes = ["n0", "n1", "n2"].map(|name| NodeConfig::new(name, "v1.36.3")).into();
    let mut cluster = Cluster::new(config).expect("a cluster");
    if has_fast_paths {
        cluster.world.enable_fast_paths();
    }

    let writes = Rc::new(Cell::new(0));
    let counted = writes.clone();
    let last = Cell::new(0);
    cluster.world.observe(Box::new(move |commit| {
        let newest = commit.after.list("replicasets.apps", None).map(ObjectExt::revision).max().unwrap_or(0);
        counted.set(counted.get() + usize::from(last.replace(newest) != newest));
    }));

    cluster.user("kubectl", |ctx, client| async move {
        ctx.sleep_until(Instant::from_secs(5)).await;
        let named = |api_version: &str, kind: &str, spec: Value| {
            value!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "web", "namespace": "default"}, "spec": spec})
        };
        let budget = value!({"selector": {"matchLabels": {"app": "web"}}, "maxUnavailable": 2});
        for (resource, object) in [
            (&*kinds::DEPLOYMENTS, workload("Deployment", "web").with(&["spec", "replicas"], 12)),
            (&*kinds::DAEMONSETS, workload("DaemonSet", "agent")),
            (&*kinds::SERVICES, named("v1", "Service", value!({"selector": {"app": "web"}, "ports": [{"port": 80}]}))),
            (&*kinds::BUDGETS, named("policy/v1", "PodDisruptionBudget", budget)),
            (&*kinds::QUOTAS, named("v1", "ResourceQuota", value!({"hard": {"requests.memory": "10Gi"}}))),
        ] {
            client.create(resource, &object).await.expect("created");
        }

        ctx.sleep_until(Instant::from_secs(40)).await;
        let release = value!({"spec": {"template": {"metadata": {"annotations": {"release": "2"}}}}});
        client.merge_patch(&kinds::DEPLOYMENTS, "default", "web", "", release).await.expect("patched");
        let taint = value!({"spec": {"taints": [{"key": "broken", "effect": "NoExecute"}]}});
        client.merge_patch(&kinds::NODES, "", "n2", "", taint).await.expect("patched");
    });

    cluster.sim.run_until(Instant::from_secs(200));
    let state = cluster.world.snapshot();
    let first = |resource: &str| state.list(resource, Some("default")).last().expect("it exists").clone();
    let web = first("deployments.apps");
    let agent = first("daemonsets.apps");

    let summary = format!(
        "{} replicas, {} available, {} terminating, {} of {} daemons, {} endpoints, {} addresses, {} disruptions, {}",
        web["status"]["replicas"],
        web["status"]["availableReplicas"],
        web["status"]["terminatingReplicas"].int(),
        agent["status"]["numberReady"],
        agent["status"]["desiredNumberScheduled"],
        first("endpointslices.discovery.k8s.io")["endpoints"].items().len(),
        first("endpoints")["subsets"][0]["addresses"].items().len(),
        first("poddisruptionbudgets.policy")["status"]["disruptionsAllowed"],
        first("resourcequotas")["status"]["used"]["requests.memory"].str(),
    );
    (summary, writes.get())
}

#[test]
#[ignore = "slow"]
fn fast_paths_reach_the_same_state_with_fewer_writes() {
    let expected = "12 replicas, 12 available, 0 terminating, 2 of 2 daemons, 12 endpoints, 12 addresses, 2 disruptions, 896Mi";
    let ordinary = check(false);
    let fast = check(true);
    assert_eq!((ordinary.0.as_str(), fast.0.as_str()), (expected, expected));
    assert!(fast.1 < ordinary.1, "{} writes of ReplicaSets with fast paths, {} without", fast.1, ordinary.1);
}
