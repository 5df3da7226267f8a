//! Kubelets: pods become ready, crashing containers restart with backoff, and a dead node loses its pods.

use controlplane::behaviour::{Behaviour, ContainerSelector, DurationRange, ExitBehaviour};
use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::{CrashKind, Instant};

fn cluster(seed: u64, nodes: usize) -> Cluster {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(seed));
    config.nodes = (0..nodes).map(|i| NodeConfig::new(&format!("n{i}"), "v1.36.3")).collect();
    Cluster::new(config).expect("a cluster")
}

fn deployment(name: &str, replicas: i64, container: Value) -> Value {
    value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "default"},
        "spec": {
            "replicas": replicas, "selector": {"matchLabels": {"app": name}},
            "template": {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}},
        },
    })
}

fn create(cluster: &mut Cluster, object: Value) {
    cluster.user("kubectl-create", move |_, client| {
        let object = object.clone();
        async move {
            client.create(&kinds::DEPLOYMENTS, &object).await.expect("created");
        }
    });
}

fn pods(cluster: &Cluster) -> Vec<Value> {
    cluster.world.snapshot().list(&kinds::PODS.group_resource(), Some("default")).cloned().collect()
}

#[test]
fn pods_become_ready_on_their_nodes() {
    let mut cluster = cluster(1, 3);
    let probe = value!({"httpGet": {"path": "/", "port": 80}});
    create(
        &mut cluster,
        deployment("web", 6, value!({"name": "c", "image": "app:1", "readinessProbe": probe})),
    );
    cluster.sim.run_until(Instant::from_secs(60));
    let pods = pods(&cluster);
    assert_eq!(pods.len(), 6);
    for pod in pods {
        assert_eq!(pod["status"]["phase"], "Running", "{}", pod.full_name());
        assert_eq!(pod.condition("Ready")["status"], "True", "{}", pod.full_name());
        assert!(!pod["status"]["podIP"].str().is_empty());
    }
}

#[test]
#[ignore = "slow"]
fn a_crash_looping_container_backs_off_longer_each_time() {
    let mut cluster = cluster(2, 1);
    let leak = Behaviour {
        course: ExitBehaviour::OomKilled { after: DurationRange::secs(20, 30) },
        ..Behaviour::default()
    };
    let target = ContainerSelector { image: "leak:1".into(), ..ContainerSelector::default() };
    cluster.world.behaviours.borrow_mut().add(target, leak);
    create(&mut cluster, deployment("leak", 1, value!({"name": "c", "image": "leak:1"})));
    cluster.sim.run_until(Instant::from_secs(300));
    let early = pods(&cluster)[0]["status"]["containerStatuses"][0].clone();
    assert_eq!(early["lastState"]["terminated"]["reason"], "OOMKilled");
    // Pauses of 0, 10, 20, 40 and 80 s, with 20 to 30 s of running between them.
    assert!((4..=6).contains(&early["restartCount"].int()), "{early:?}");
    cluster.sim.run_until(Instant::from_secs(3600));
    let late = pods(&cluster)[0]["status"]["containerStatuses"][0]["restartCount"].int();
    assert!((12..=18).contains(&late), "five minutes between restarts at last, not {late} in an hour");
}

#[test]
fn pods_leave_a_node_that_died() {
    let mut cluster = cluster(3, 2);
    let tolerations: Value = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"]
        .iter()
        .map(
            |key| value!({"key": *key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 30}),
        )
        .collect();
    let web = deployment("web", 4, value!({"name": "c", "image": "app:1"}))
        .with(&["spec", "template", "spec", "tolerations"], tolerations);
    create(&mut cluster, web);
    cluster.sim.run_until(Instant::from_secs(60));
    let control = cluster.sim.control().clone();
    let dead = control.find("kubelet-n0").expect("it runs");
    control.crash(dead, CrashKind::Machine);
    cluster.sim.run_until(Instant::from_secs(240));
    let snapshot = cluster.world.snapshot();
    let node = snapshot.get(&kinds::NODES.group_resource(), "", "n0").expect("its object stays");
    assert_eq!(node.condition("Ready")["status"], "Unknown");
    let running = pods(&cluster).iter().filter(|p| p["spec"]["nodeName"] == "n1" && !p.is_deleting()).count();
    assert_eq!(running, 4, "all replicas run where a node is left");
}

#[test]
fn a_restarted_kubelet_keeps_its_pods() {
    // The crash meets pods that wait for their images, pods that run, and pods that have ended.
    for crash_at in [6, 8, 11] {
        let mut cluster = cluster(4, 1);
        let job = value!({
            "apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "sums", "namespace": "default"},
            "spec": {"completions": 4, "parallelism": 4, "template": {"spec": {
                "restartPolicy": "Never", "containers": [{"name": "c", "image": "sums:1"}],
            }}},
        });
        cluster.user("kubectl", move |_, client| {
            let job = job.clone();
            async move {
                client.create(&kinds::JOBS, &job).await.expect("created");
            }
        });
        create(&mut cluster, deployment("web", 2, value!({"name": "c", "image": "app:1"})));
        let control = cluster.sim.control().clone();
        let kubelet = control.find("kubelet-n0").expect("it runs");
        cluster.sim.run_until(Instant::from_secs(crash_at));
        control.crash(kubelet, CrashKind::Process);
        cluster.sim.run_until(Instant::from_secs(crash_at + 10));
        control.restart(kubelet, std::time::Duration::ZERO);
        cluster.sim.run_until(Instant::from_secs(120));
        let pods = pods(&cluster);
        let phases = |owner: &str| -> Vec<&str> {
            let of = pods.iter().filter(|pod| pod.name().starts_with(owner));
            of.map(|pod| pod["status"]["phase"].str()).collect()
        };
        assert_eq!(phases("web"), ["Running"; 2], "crash at {crash_at} s");
        assert_eq!(phases("sums"), ["Succeeded"; 4], "crash at {crash_at} s");
    }
}

/// What `kubectl get nodes -o wide` and those who ask where a pod runs look at.
#[test]
fn node_status_reports_the_machine_and_pod_status_the_addresses() {
    let mut cluster = cluster(5, 2);
    create(&mut cluster, deployment("web", 4, value!({"name": "c", "image": "app:1"})));
    cluster.sim.run_until(Instant::from_secs(60));
    let snapshot = cluster.world.snapshot();
    let mut addresses = Vec::new();
    for node in snapshot.list(&kinds::NODES.group_resource(), None) {
        let status = &node["status"];
        assert_eq!(status["addresses"][0]["type"], "InternalIP");
        assert_eq!(status["addresses"][1], value!({"type": "Hostname", "address": node.name()}));
        addresses.push((node.name().to_owned(), status["addresses"][0]["address"].clone()));
        let info = &status["nodeInfo"];
        assert_eq!(info["osImage"], "Seaworthy simulation", "nobody takes it for a real machine");
        assert_eq!(info["containerRuntimeVersion"], "seaworthy://1.36.3");
        for field in ["machineID", "systemUUID", "bootID", "kernelVersion", "kubeletVersion"] {
            assert!(!info[field].str().is_empty(), "{field}");
        }
        assert_eq!(status["daemonEndpoints"]["kubeletEndpoint"]["Port"], 10250);
        assert_eq!(status["allocatable"]["pods"], "110");
        let ready = node.condition("Ready");
        assert_eq!((ready["status"].str(), ready["reason"].str()), ("True", "KubeletReady"));
        assert_eq!(node.labels()["beta.kubernetes.io/os"], "linux");
        let lease = snapshot.get(&kinds::LEASES.group_resource(), "kube-node-lease", node.name());
        let owner = &lease.expect("it renews its lease")["metadata"]["ownerReferences"][0];
        assert_eq!((owner["kind"].str(), owner["uid"].str()), ("Node", node.uid()));
    }
    addresses.dedup_by_key(|(_, address)| address.clone());
    assert_eq!(addresses.len(), 2, "each machine has an address of its own");
    for pod in pods(&cluster) {
        let status = &pod["status"];
        let node = pod["spec"]["nodeName"].str();
        let host = &addresses.iter().find(|(name, _)| name == node).expect("its node").1;
        assert_eq!((&status["hostIP"], &status["hostIPs"][0]["ip"]), (host, host));
        assert_eq!(status["podIPs"][0]["ip"], status["podIP"]);
    }
}

/// `kubelet-host-network` in docs/DIVERGENCE.md.
#[test]
fn a_host_network_pod_has_an_address_of_its_own() {
    let mut cluster = cluster(6, 1);
    let agent = deployment("agent", 2, value!({"name": "c", "image": "agent:1"}))
        .with(&["spec", "template", "spec", "hostNetwork"], true);
    create(&mut cluster, agent);
    cluster.sim.run_until(Instant::from_secs(60));
    let pods = pods(&cluster);
    assert_eq!(pods.len(), 2);
    assert_eq!(pods[0]["status"]["hostIP"], pods[1]["status"]["hostIP"]);
    assert_ne!(pods[0]["status"]["podIP"], pods[1]["status"]["podIP"]);
}

/// Creates objects of several kinds, runs the cluster for a while, and returns the pods of the default
/// namespace by name.
fn run_with(
    seed: u64,
    objects: Vec<(object::GroupVersionResource, Value)>,
    seconds: u64,
) -> std::collections::BTreeMap<String, Value> {
    let mut cluster = cluster(seed, 1);
    cluster.user("kubectl-create", move |_, client| {
        let objects = objects.clone();
        async move {
            for (resource, object) in objects {
                client.create(&resource, &object).await.expect("created");
            }
        }
    });
    cluster.sim.run_until(Instant::from_secs(seconds));
    pods(&cluster).into_iter().map(|pod| (pod.name().to_owned(), pod)).collect()
}

fn pod(name: &str, spec: Value) -> (object::GroupVersionResource, Value) {
    let mut spec = spec;
    if spec["containers"].is_null() {
        spec.set(&["containers"], value!([{"name": "c", "image": "app:1"}]));
    }
    let pod = value!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"}, "spec": spec,
    });
    (kinds::PODS.clone(), pod)
}

#[test]
fn a_kubelet_rejects_misplaced_pods_and_enforces_active_deadlines() {
    let with_port = || value!({"nodeName": "n0", "containers": [{"name": "c", "image": "app:1", "ports": [{"containerPort": 80, "hostPort": 80}]}]});
    let pods = run_with(
        5,
        vec![
            pod("first", with_port()),
            pod("second", with_port()),
            pod("misplaced", value!({"nodeName": "n0", "nodeSelector": {"disk": "ssd"}})),
            pod("late", value!({"activeDeadlineSeconds": 20})),
            pod(
                "told",
                value!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "app:1", "command": ["sh", "-c", "sleep 5; exit 3"]}]}),
            ),
        ],
        60,
    );
    let shown = |name: &str| (pods[name]["status"]["phase"].str(), pods[name]["status"]["reason"].str());
    assert_eq!(shown("first"), ("Running", ""));
    assert_eq!(shown("second"), ("Failed", "NodePorts"));
    assert_eq!(shown("misplaced"), ("Failed", "NodeAffinity"));
    assert_eq!(shown("late"), ("Failed", "DeadlineExceeded"));
    assert_eq!(shown("told"), ("Failed", ""));
    assert_eq!(pods["told"]["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"], 3);
}

#[test]
fn only_one_of_two_pods_competing_for_capacity_gets_it() {
    let class = value!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000,
    });
    let classes = object::GroupVersionResource::new("scheduling.k8s.io", "v1", "priorityclasses");
    let asks = |cpu: &str| value!([{"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}]);
    let high = || value!({"priorityClassName": "high", "containers": asks("3")});
    let low = value!({"nodeName": "n0", "containers": asks("4")});
    let pods = run_with(6, vec![(classes, class), pod("low", low), pod("a", high()), pod("b", high())], 300);
    let running = pods.values().filter(|pod| pod["status"]["phase"] == "Running").count();
    assert_eq!((running, pods.contains_key("low")), (1, false), "{:?}", pods.keys());
}

#[test]
fn replication_controllers_keep_their_pods() {
    let controller = value!({
        "apiVersion": "v1", "kind": "ReplicationController", "metadata": {"name": "old", "namespace": "default"},
        "spec": {
            "replicas": 3, "selector": {"app": "old"},
            "template": {"metadata": {"labels": {"app": "old"}}, "spec": {"containers": [{"name": "c", "image": "app:1"}]}},
        },
    });
    let (_, mut orphan) = pod("orphan", Value::map());
    orphan.set(&["metadata", "labels"], value!({"app": "old"}));
    let objects = vec![(kinds::PODS.clone(), orphan), (kinds::REPLICATIONCONTROLLERS.clone(), controller)];
    let pods = run_with(7, objects, 60);
    let owned = pods.values().filter(|pod| pod.controller_of().is_some_and(|owner| owner.name == "old"));
    assert_eq!((pods.len(), owned.count()), (3, 3), "the orphan is adopted and counts");
}

#[test]
fn extended_resources_added_to_a_node_can_be_requested() {
    let mut cluster = cluster(8, 1);
    cluster.user("kubectl-patch", |ctx, client| async move {
        ctx.sleep(std::time::Duration::from_secs(5)).await;
        let patch = value!({"status": {"capacity": {"example.com/gpu": "4"}}});
        client.merge_patch(&kinds::NODES, "", "n0", "status", patch).await.expect("patched");
    });
    cluster.sim.run_until(Instant::from_secs(30));
    let state = cluster.world.snapshot();
    let node = state.get(&kinds::NODES.group_resource(), "", "n0").expect("it registered");
    assert_eq!(node["status"]["allocatable"]["example.com/gpu"], "4");
}

#[test]
fn an_ephemeral_container_changes_nothing_else_in_its_pod() {
    let mut cluster = cluster(9, 1);
    create(&mut cluster, deployment("web", 1, value!({"name": "c", "image": "app:1"})));
    cluster.sim.run_until(Instant::from_secs(30));
    let pod = pods(&cluster)[0].clone();
    cluster.user("kubectl-debug", move |_, client| {
        let namespace = pod.namespace().to_owned();
        let name = pod.name().to_owned();
        async move {
            let added =
                value!({"name": "debugger", "image": "busybox", "command": ["sh", "-c", "sleep 20; exit 3"]});
            let patch = value!({"spec": {"ephemeralContainers": [added]}});
            let patched =
                client.merge_patch(&kinds::PODS, &namespace, &name, "ephemeralcontainers", patch).await;
            patched.expect("added");
        }
    });
    let debugger =
        |cluster: &Cluster| pods(cluster)[0]["status"]["ephemeralContainerStatuses"][0]["state"].clone();
    cluster.sim.run_until(Instant::from_secs(40));
    assert!(!debugger(&cluster)["running"].is_null(), "{}", debugger(&cluster));
    cluster.sim.run_until(Instant::from_secs(70));
    assert_eq!(debugger(&cluster)["terminated"]["exitCode"], 3);
    let pod = &pods(&cluster)[0];
    assert_eq!((pod["status"]["phase"].str(), pod.condition("Ready")["status"].str()), ("Running", "True"));
}
