//! The work that idle nodes skip has no observable effect.

use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{ObjectExt, value};
use schema::KubernetesVersion;
use sim::{CrashKind, Instant};
use std::cell::RefCell;
use std::rc::Rc;

const HOUR: u64 = 3600;

fn cluster(nodes_rest: bool) -> Cluster {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(7));
    config.nodes = (0..3).map(|i| NodeConfig::new(&format!("n{i}"), "v1.36.3")).collect();
    config.nodes_rest = nodes_rest;
    Cluster::new(config).expect("a cluster")
}

fn create(cluster: &mut Cluster, user: &str) {
    let name = user.to_owned();
    cluster.user(user, move |_, client| {
        let deployment = value!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": &name, "namespace": "default"},
            "spec": {
                "replicas": 6, "selector": {"matchLabels": {"app": &name}},
                "template": {
                    "metadata": {"labels": {"app": &name}},
                    "spec": {"containers": [{"name": "c", "image": "app:1"}]},
                },
            },
        });
        async move {
            client.create(&kinds::DEPLOYMENTS, &deployment).await.expect("created");
        }
    });
}

fn ready_pods(cluster: &Cluster, app: &str) -> usize {
    let state = cluster.world.snapshot();
    let pods = state.list("pods", None).filter(|pod| pod.label("app") == Some(app) && !pod.is_deleting());
    pods.filter(|pod| pod.is_ready()).count()
}

/// Returns when a dead node is marked unreachable, and when its first pod is deleted.
fn course_of_a_death(nodes_rest: bool, at: u64) -> [u64; 2] {
    let mut cluster = cluster(nodes_rest);
    create(&mut cluster, "web");
    let seen = Rc::new(RefCell::new([0; 2]));
    let first_seen = seen.clone();
    cluster.world.observe(Box::new(move |commit| {
        let mut first_seen = first_seen.borrow_mut();
        for object in
            commit.events.iter().map(|event| &event.object).filter(|_| commit.at > Instant::from_secs(at))
        {
            let is_not_ready = object.name() == "n0" && object.condition("Ready")["status"] == "Unknown";
            let is_given_up =
                object.kind() == "Pod" && object["spec"]["nodeName"] == "n0" && object.is_deleting();
            for (first, has_happened) in first_seen.iter_mut().zip([is_not_ready, is_given_up]) {
                if has_happened && *first == 0 {
                    *first = commit.at.elapsed().as_secs();
                }
            }
        }
    }));
    cluster.sim.run_until(Instant::from_secs(at));
    let control = cluster.sim.control().clone();
    control.crash(control.find("kubelet-n0").expect("it runs"), CrashKind::Machine);
    cluster.sim.run_until(Instant::from_secs(at + 900));
    assert_eq!(ready_pods(&cluster, "web"), 6, "all pods run elsewhere");
    seen.take()
}

#[test]
#[ignore = "slow"]
fn an_idle_node_that_dies_is_detected_as_soon_as_any_other() {
    for at in [HOUR, HOUR + 4, HOUR + 8] {
        let awake = course_of_a_death(false, at);
        let resting = course_of_a_death(true, at);
        for (awake, resting) in awake.iter().zip(resting) {
            assert!(*awake > at + 30, "{awake}: it takes 40 seconds of silence");
            // Real renewals drift by the time that each request takes, so that the last one may be another.
            assert!(awake.abs_diff(resting) <= 10, "died at {at}: {awake} awake, {resting} at rest");
        }
    }
}

#[test]
fn an_idle_day_costs_nothing_and_ends_with_the_first_write() {
    let mut cluster = cluster(true);
    create(&mut cluster, "web");
    cluster.sim.run_until(Instant::from_secs(HOUR));
    let control = cluster.sim.control().clone();
    let before = (control.events(), cluster.world.snapshot().revision());
    cluster.sim.run_until(Instant::from_secs(24 * HOUR));
    assert_eq!(cluster.world.snapshot().revision(), before.1, "nothing was written");
    let events = control.events() - before.0;
    assert!(events < 2_000, "{events} events in 23 hours");

    create(&mut cluster, "shop");
    cluster.sim.run_until(Instant::from_secs(24 * HOUR + 60));
    assert_eq!((ready_pods(&cluster, "web"), ready_pods(&cluster, "shop")), (6, 6));
    let state = cluster.world.snapshot();
    assert_eq!(state.list("nodes", None).filter(|node| node.is_ready()).count(), 3);
}
