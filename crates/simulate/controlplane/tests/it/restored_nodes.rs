//! With fast paths, a restored node does nothing until something concerns it, and then does what any node does.

use controlplane::machinery::{Client, DeleteOptions};
use controlplane::{Cluster, ClusterConfig, Fault, NodeConfig, Relist, Target, kinds};
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::{CrashKind, Instant};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;
use store::Snapshot;

const DRIVER: &str = "disk.example.io";
const NODES: [&str; 3] = ["n0", "n1", "n2"];

fn config() -> ClusterConfig {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(5));
    config.nodes_rest = true;
    config
}

fn pod(name: &str, node: &str, cpu: &str) -> Value {
    let container = value!({"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}});
    value!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
        "spec": {"nodeName": node, "containers": [container]},
    })
}

fn with_volume(pod: Value) -> Value {
    pod.with(&["spec", "volumes"], value!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]))
}

/// Returns a cluster at rest: `db` with a volume on n0, `web` on n1, and nothing on n2.
fn stored() -> Snapshot {
    let mut config = config();
    config.nodes = NODES.map(|name| NodeConfig::new(name, "v1.36.3")).into();
    config.objects = vec![
        value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"},
            "provisioner": DRIVER, "volumeBindingMode": "Immediate",
        }),
        value!({"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": DRIVER}, "spec": {}}),
    ];
    config.storage.reach = controlplane::Reach::Anywhere;
    let mut cluster = Cluster::new(config).expect("a cluster");
    act(&mut cluster, 60, async |client| {
        let claim = value!({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
            "spec": {
                "accessModes": ["ReadWriteOnce"], "storageClassName": "disk",
                "resources": {"requests": {"storage": "1Gi"}},
            },
        });
        client.create(&kinds::CLAIMS, &claim).await.expect("created");
        for pod in [with_volume(pod("db", "n0", "1")), pod("web", "n1", "3")] {
            client.create(&kinds::PODS, &pod).await.expect("created");
        }
    });
    cluster.world.snapshot()
}

fn restore(state: &Snapshot, has_fast_paths: bool) -> Cluster {
    let mut config = config();
    config.sim.epoch_unix_ns += 600_000_000_000;
    config.state = Some(state.clone());
    let mut cluster = Cluster::new(config).expect("a cluster");
    if has_fast_paths {
        cluster.world.enable_fast_paths();
    }
    pass(&mut cluster, 300);
    cluster
}

fn pass(cluster: &mut Cluster, seconds: u64) {
    let until: Instant = cluster.sim.control().now() + Duration::from_secs(seconds);
    cluster.sim.run_until(until);
}

/// Lets a user act, and some seconds pass.
fn act(cluster: &mut Cluster, seconds: u64, script: impl AsyncFn(&Client) + 'static) {
    let name = format!("user-{}", cluster.sim.control().processes().len());
    let script = Rc::new(script);
    cluster.user(&name, move |_, client| {
        let script = script.clone();
        async move { script(&client).await }
    });
    pass(cluster, seconds);
}

async fn delete(client: &Client, name: &str) {
    client.delete(&kinds::PODS, "default", name, &DeleteOptions::default()).await.expect("deleted");
}

fn describe(cluster: &Cluster) -> String {
    let state = cluster.world.snapshot();
    let pods = state.list("pods", None).map(|pod| {
        let phase = if pod.is_deleting() { "Terminating" } else { pod.phase() };
        let shown = pod["status"]["reason"].as_str().unwrap_or(pod.condition("Ready")["status"].str());
        format!("{} {phase} {shown}", pod.name())
    });
    let nodes = state.list("nodes", None).map(|node| {
        let [attached, used] = ["volumesAttached", "volumesInUse"].map(|of| node["status"][of].items().len());
        format!("{} {} {attached}/{used}", node.name(), node.condition("Ready")["status"].str())
    });
    pods.chain(nodes).collect::<Vec<_>>().join(", ")
}

/// Checks the outcome of a course of events, with fast paths and without.
#[track_caller]
fn check(course: impl Fn(&mut Cluster), expected: &str) {
    let state = stored();
    for has_fast_paths in [false, true] {
        let mut cluster = restore(&state, has_fast_paths);
        course(&mut cluster);
        assert_eq!(describe(&cluster), expected, "fast paths: {has_fast_paths}");
    }
}

/// Returns the nodes whose kubelets have sent anything.
fn talkers(cluster: &Cluster) -> Vec<&'static str> {
    let control = cluster.sim.control();
    let server = control.find("kube-apiserver-0").expect("it runs");
    let has_talked = |node: &&str| {
        let kubelet = control.find(&format!("kubelet-{node}")).expect("it runs");
        let agent = format!("kubelet/{node}");
        control.traffic(kubelet, server).sent > 0
            || cluster.world.writes().keys().any(|(by, _)| **by == agent)
    };
    NODES.into_iter().filter(has_talked).collect()
}

const AT_REST: &str = "db Running True, web Running True, n0 True 1/1, n1 True 0/0, n2 True 0/0";

#[test]
fn only_affected_kubelets_send_requests() {
    let mut cluster = restore(&stored(), true);
    assert_eq!((describe(&cluster).as_str(), talkers(&cluster)), (AT_REST, vec![]));
    act(&mut cluster, 60, async |client| delete(client, "web").await);
    assert_eq!(talkers(&cluster), ["n1"]);
    for (process, woken) in
        [("kube-scheduler-0", &["n1"][..]), ("kubelet-n2", &["n1", "n2"]), ("etcd", &NODES)]
    {
        cluster.world.begin_fault(cluster.sim.control().now(), true, &[process]);
        pass(&mut cluster, 20);
        assert_eq!(talkers(&cluster), woken, "a fault of {process}");
    }
}

#[test]
fn a_node_from_a_sparse_dump_is_registered() {
    for has_fast_paths in [false, true] {
        let mut config = config();
        config.objects = vec![value!({
            "apiVersion": "v1", "kind": "Node", "metadata": {"name": "n0", "uid": "1"},
            "status": {"allocatable": {"cpu": "4", "pods": "10"}, "conditions": [{"type": "Ready", "status": "True"}]},
        })];
        let mut cluster = Cluster::new(config).expect("a cluster");
        if has_fast_paths {
            cluster.world.enable_fast_paths();
        }
        pass(&mut cluster, 300);
        let state = cluster.world.snapshot();
        assert_eq!(describe(&cluster), "n0 True 0/0");
        assert_eq!(state.get("nodes", "", "n0").map(|node| node.conditions().len()), Some(4));
        assert!(state.get("leases.coordination.k8s.io", "kube-node-lease", "n0").is_some());
    }
}

#[test]
fn a_volume_follows_its_pod_to_another_node() {
    let moves = |cluster: &mut Cluster| {
        act(cluster, 120, async |client| {
            delete(client, "db").await;
            client.create(&kinds::PODS, &with_volume(pod("db2", "n2", "1"))).await.expect("created");
        });
    };
    check(moves, "db2 Running True, web Running True, n0 True 0/0, n1 True 0/0, n2 True 1/1");
}

#[test]
fn restored_pods_use_the_capacity_of_their_node() {
    let adds = |cluster: &mut Cluster| {
        act(cluster, 30, async |client| {
            for pod in [pod("large", "n1", "2"), pod("small", "n1", "500m")] {
                client.create(&kinds::PODS, &pod).await.expect("created");
            }
        });
    };
    check(adds, &AT_REST.replace("web", "large Failed OutOfcpu, small Running True, web"));
}

#[test]
fn a_wrong_status_is_corrected() {
    let corrupt_status = |cluster: &mut Cluster| {
        act(cluster, 30, async |client| {
            let patch =
                |status: &str| value!({"status": {"conditions": [{"type": "Ready", "status": status}]}});
            client
                .merge_patch(&kinds::PODS, "default", "web", "status", patch("False"))
                .await
                .expect("patched");
            client.merge_patch(&kinds::NODES, "", "n2", "status", patch("Unknown")).await.expect("patched");
        });
    };
    check(corrupt_status, AT_REST);
}

#[test]
fn a_dead_node_is_detected_and_its_next_kubelet_recovers_the_pods() {
    let dies = |cluster: &mut Cluster| {
        let control = cluster.sim.control().clone();
        let kubelet = control.find("kubelet-n1").expect("it runs");
        control.crash(kubelet, CrashKind::Machine);
        pass(cluster, 30);
        assert_eq!(describe(cluster), AT_REST);
        pass(cluster, 60);
        assert_eq!(
            describe(cluster),
            "db Running True, web Running False, n0 True 1/1, n1 Unknown 0/0, n2 True 0/0"
        );
        control.restart(kubelet, Duration::ZERO);
        pass(cluster, 400);
    };
    check(dies, AT_REST);
}

#[test]
fn a_restored_pod_listens_until_it_is_deleted() {
    let state = stored();
    let address = state.get("pods", "default", "web").expect("it is stored")["status"]["podIP"].str();
    let listener = |cluster: &Cluster| {
        let plane = cluster.world.data_plane.borrow();
        plane.sockets.get(address).map(|socket| (socket.pod.to_string(), socket.listeners.len()))
    };
    for restarts in [false, true] {
        let mut cluster = restore(&state, true);
        assert_eq!(listener(&cluster), Some(("default/web".to_owned(), 1)));
        if restarts {
            let control = cluster.sim.control().clone();
            let kubelet = control.find("kubelet-n1").expect("it runs");
            control.crash(kubelet, CrashKind::Process);
            pass(&mut cluster, 5);
            assert!(listener(&cluster).is_some(), "containers survive their kubelet");
            control.restart(kubelet, Duration::ZERO);
        }
        act(&mut cluster, 60, async |client| delete(client, "web").await);
        assert_eq!(listener(&cluster), None, "restarts: {restarts}");
    }
}

#[test]
fn an_evicted_pod_shows_why_it_terminates() {
    let state = stored();
    for has_fast_paths in [false, true] {
        let mut cluster = restore(&state, has_fast_paths);
        let seen = Rc::new(RefCell::new(Vec::new()));
        let observer = seen.clone();
        cluster.world.observe(Box::new(move |commit| {
            let pods =
                commit.events.iter().map(|event| &event.object).filter(|object| object.kind() == "Pod");
            observer.borrow_mut().extend(pods.filter(|pod| pod.is_deleting()).cloned());
        }));
        act(&mut cluster, 60, async |client| {
            let eviction = value!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web", "namespace": "default"}});
            let mut request = apiserver::Request::create(&kinds::PODS, eviction).with_subresource("eviction");
            request.name = "web".into();
            client.request(request).await.expect("evicted");
        });
        assert_eq!(describe(&cluster), AT_REST.replace("web Running True, ", ""));
        let seen = seen.borrow();
        assert!(
            seen.iter().all(|pod| pod.condition("DisruptionTarget")["reason"] == "EvictionByEvictionAPI")
        );
        let grace =
            |pod: Option<&Value>| pod.and_then(|pod| pod["metadata"]["deletionGracePeriodSeconds"].as_i64());
        assert_eq!(
            [seen.first(), seen.last()].map(grace),
            [Some(30), Some(0)],
            "fast paths: {has_fast_paths}"
        );
    }
}

#[test]
fn a_paused_watch_hides_a_deletion_from_the_kubelet() {
    let pauses = |cluster: &mut Cluster| {
        let fault = cluster
            .fault(Fault::PauseWatch { target: Target::new("kubelet-n1", "pods"), relist: Relist::Frozen });
        act(cluster, 60, async |client| delete(client, "web").await);
        assert_eq!(describe(cluster), AT_REST.replace("web Running", "web Terminating"));
        cluster.world.faults.borrow_mut().remove(fault);
        pass(cluster, 60);
    };
    check(pauses, &AT_REST.replace("web Running True, ", ""));
}

#[test]
fn a_claim_is_lost_when_its_volume_is_given_to_another() {
    let takes = |cluster: &mut Cluster| {
        act(cluster, 40, async |client| {
            let claim = client.get(&kinds::CLAIMS, "default", "data").await.expect("it exists");
            let patch = value!({"spec": {"claimRef": {"name": "other", "uid": null}}});
            let volume = claim["spec"]["volumeName"].str();
            client.merge_patch(&kinds::VOLUMES, "", volume, "", patch).await.expect("patched");
        });
        let state = cluster.world.snapshot();
        assert_eq!(
            state.get("persistentvolumeclaims", "default", "data").map(ObjectExt::phase),
            Some("Lost")
        );
    };
    check(takes, AT_REST);
}
