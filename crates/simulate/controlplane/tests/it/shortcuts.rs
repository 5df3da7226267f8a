//! Requests and watches have the same effects with fast paths as without, also under faults.

use controlplane::{
    Cluster, ClusterConfig, Fault, Hold, NodeConfig, ReceiptKind, Relist, Target, Trigger, kinds,
};
use object::{ObjectExt, value};
use schema::KubernetesVersion;
use sim::{CrashKind, Instant, LinkConfig, ProcessId};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const MANAGER: &str = "kube-controller-manager-0";
const SERVER: &str = "kube-apiserver-0";
const REPLICAS: usize = 6;

/// Returns a cluster that has run for ten seconds. A user creates a Deployment after twenty.
fn cluster(has_fast_paths: bool, apiservers: usize) -> Cluster {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(3));
    config.nodes = (0..2).map(|i| NodeConfig::new(&format!("n{i}"), "v1.36.3")).collect();
    config.apiservers = apiservers;
    let mut cluster = Cluster::new(config).expect("a cluster");
    if has_fast_paths {
        cluster.world.enable_fast_paths();
    }
    cluster.user("user", |ctx, client| async move {
        let deployment = value!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
            "spec": {
                "replicas": 6, "selector": {"matchLabels": {"app": "web"}},
                "template": {
                    "metadata": {"labels": {"app": "web"}},
                    "spec": {"containers": [{"name": "c", "image": "app:1"}]},
                },
            },
        });
        ctx.sleep_until(Instant::from_secs(20)).await;
        while client.create(&kinds::DEPLOYMENTS, &deployment).await.is_err() {
            ctx.sleep(Duration::from_secs(1)).await;
        }
    });
    cluster.sim.run_until(Instant::from_secs(10));
    cluster
}

fn process(cluster: &Cluster, name: &str) -> ProcessId {
    cluster.sim.control().find(name).expect("it exists")
}

/// Returns the number of pods, and of those that are ready.
fn pods(cluster: &Cluster) -> (usize, usize) {
    let state = cluster.world.snapshot();
    let ready = state.list("pods", None).filter(|pod| pod.is_ready());
    (state.count("pods"), ready.count())
}

/// Checks that a fault keeps the controller manager from creating pods on both paths, until it is undone.
fn check(name: &str, begin: impl Fn(&Cluster), end: impl Fn(&Cluster)) {
    for has_fast_paths in [false, true] {
        let mut cluster = cluster(has_fast_paths, 1);
        begin(&cluster);
        cluster.sim.run_until(Instant::from_secs(30));
        assert_eq!(pods(&cluster), (0, 0), "during {name}, fast paths: {has_fast_paths}");
        end(&cluster);
        cluster.sim.run_until(Instant::from_secs(150));
        assert_eq!(pods(&cluster), (REPLICAS, REPLICAS), "after {name}, fast paths: {has_fast_paths}");
    }
}

#[test]
#[ignore = "slow"]
fn faults_of_the_network_and_of_processes_are_not_bypassed() {
    for (from, to) in [(MANAGER, SERVER), (SERVER, MANAGER), (SERVER, "etcd"), ("etcd", SERVER)] {
        check(
            &format!("a partition from {from} to {to}"),
            |it| it.sim.control().partition(process(it, from), process(it, to)),
            |it| it.sim.control().heal(process(it, from), process(it, to)),
        );
    }
    let set_link =
        |it: &Cluster, link| it.sim.control().set_link(process(it, SERVER), process(it, MANAGER), link);
    let slow = LinkConfig::latency(Duration::from_secs(11), Duration::from_secs(11));
    check("a slow link", |it| set_link(it, slow), |it| set_link(it, LinkConfig::default()));
    for name in [SERVER, "etcd"] {
        check(
            &format!("a pause of {name}"),
            |it| it.sim.control().pause(process(it, name)),
            |it| it.sim.control().resume(process(it, name)),
        );
        check(
            &format!("a crash of {name}"),
            |it| it.sim.control().crash(process(it, name), CrashKind::Machine),
            |it| it.sim.control().restart(process(it, name), Duration::ZERO),
        );
    }
}

#[test]
#[ignore = "slow"]
fn faults_of_the_api_and_of_etcd_are_not_bypassed() {
    let target = Target::new(MANAGER, "deployments.apps");
    let long = Duration::from_secs(15);
    let faults = [
        Fault::PauseWatch { target: target.clone(), relist: Relist::Frozen },
        Fault::DelayWatch { target: target.clone(), delay: long },
        Fault::LagCache { target: Target::new(SERVER, "deployments.apps"), lag: long },
        Fault::Refuse { target: Target::new(MANAGER, "pods"), verb: "*".into(), code: 500, ppm: 1_000_000 },
    ];
    for fault in faults {
        let begin = |it: &Cluster| _ = it.fault(fault.clone());
        check(&format!("{fault:?}"), begin, |it| it.world.faults.borrow_mut().clear());
    }
    let holds = [
        (target, Hold::Object { namespace: String::new(), name: String::new() }),
        (Target::new(MANAGER, "pods"), Hold::Request("create".into(), long)),
    ];
    for (target, hold) in holds {
        let begin = |it: &Cluster| drop(it.world.holds.add(target.clone(), hold.clone(), 0));
        check(&format!("{hold:?}"), begin, |it| it.world.holds.clear());
    }
    check("a stall of etcd", |it| it.world.etcd.stalled.set(true), |it| it.world.etcd.stalled.set(false));
    let set_slowness = |it: &Cluster, slowness| it.world.etcd.slowness.set(slowness);
    check("slow writes", |it| set_slowness(it, Some((long, long))), |it| set_slowness(it, None));
}

#[test]
fn a_trigger_fires_before_the_event_leaves_the_server() {
    let armed = RefCell::new(None);
    let begin = |it: &Cluster| {
        let world = it.world.clone();
        let pause =
            Fault::PauseWatch { target: Target::new(MANAGER, "deployments.apps"), relist: Relist::Frozen };
        let then = move |_: &sim::Control| _ = world.faults.borrow_mut().add(pause, world.snapshot());
        armed.replace(Some(Trigger::new("Deployment", "web").arm(
            &it.world,
            it.sim.control(),
            Box::new(then),
        )));
    };
    check("a triggered pause", begin, |it| {
        armed.take();
        it.world.faults.borrow_mut().clear();
    });
}

#[test]
fn clients_leave_a_server_whose_machine_is_down() {
    let mut cluster = cluster(true, 2);
    cluster.sim.control().crash(process(&cluster, SERVER), CrashKind::Machine);
    cluster.sim.run_until(Instant::from_secs(600));
    assert_eq!(pods(&cluster), (REPLICAS, REPLICAS));
}

#[test]
fn observers_see_each_event_of_a_batch_in_order_and_do_not_change_the_run() {
    let mut observed = cluster(true, 1);
    let mut plain = cluster(true, 1);
    let written = Rc::new(RefCell::new(Vec::new()));
    let seen = Rc::new(RefCell::new(Vec::new()));
    let commits = written.clone();
    let receipts = seen.clone();
    let responses = Rc::new(Cell::new(0));
    let counted = responses.clone();
    observed.world.observe(Box::new(move |commit| {
        let of_pods = commit.events.iter().filter(|event| event.object.kind() == "Pod");
        commits.borrow_mut().extend(of_pods.map(|event| event.revision));
    }));
    observed.world.observe_receipts(Box::new(move |_, receipt| match &receipt.what {
        _ if (&*receipt.client, &*receipt.resource) != (MANAGER, "pods") => {}
        ReceiptKind::Event(event) => receipts.borrow_mut().push(event.object.revision()),
        ReceiptKind::Response { code: 201, .. } => counted.set(counted.get() + 1),
        _ => {}
    }));
    for cluster in [&mut observed, &mut plain] {
        cluster.sim.run_until(Instant::from_secs(50));
    }
    assert_eq!((seen.take(), responses.get()), (written.take(), REPLICAS));
    assert_eq!(observed.sim.control().trace_hash(), plain.sim.control().trace_hash());
}

#[test]
fn fast_paths_save_most_kernel_events() {
    let [ordinary, fast] = [false, true].map(|has_fast_paths| {
        let mut cluster = cluster(has_fast_paths, 1);
        let before = cluster.sim.control().events();
        cluster.sim.run_until(Instant::from_secs(30));
        assert_eq!(pods(&cluster), (REPLICAS, REPLICAS));
        cluster.sim.control().events() - before
    });
    assert!(fast * 2 < ordinary, "{fast} events with fast paths, {ordinary} without");
}
