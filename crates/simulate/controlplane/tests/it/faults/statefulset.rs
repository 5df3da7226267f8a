//! Despite crashes, a StatefulSet creates each ordinal once, with one PVC, in order. Only a manager that
//! reads from a stale API server deletes pods that it has just created.

use super::*;
use controlplane::{Fault, Target};
use object::value;

const DRIVER: &str = "disk.example.io";

fn database(image: &str) -> Value {
    value!({
        "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db", "namespace": "default"},
        "spec": {
            "replicas": 3, "serviceName": "db", "selector": {"matchLabels": {"app": "db"}},
            "template": {
                "metadata": {"labels": {"app": "db"}},
                "spec": {"terminationGracePeriodSeconds": 1, "containers": [{"name": "c", "image": image}]},
            },
        },
    })
}

fn with_claims(set: Value) -> Value {
    let claim = value!({"metadata": {"name": "data"}, "spec": {
        "accessModes": ["ReadWriteOnce"], "storageClassName": "disk", "resources": {"requests": {"storage": "1Gi"}},
    }});
    set.with(&["spec", "volumeClaimTemplates"], value!([claim]))
}

/// Returns whether a pod is there although one before it is not ready.
fn is_out_of_order(commit: &Commit) -> bool {
    let pods = pods_after(commit);
    let is_ready = |n: u32| {
        let pod = pods.iter().find(|pod| pod.name() == format!("db-{n}"));
        pod.is_some_and(Value::is_ready)
    };
    (1..3).any(|n| pods.iter().any(|pod| pod.name() == format!("db-{n}")) && !is_ready(n - 1))
}

#[test]
#[ignore = "slow"]
fn a_crash_after_any_write_creates_each_ordinal_once_and_in_order() {
    let writes = at_every_write(|nth| {
        let mut config = config(1, 3);
        config.storage.installed = vec![DRIVER.to_owned()];
        config.objects = vec![value!({
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "disk"},
            "provisioner": DRIVER, "volumeBindingMode": "WaitForFirstConsumer",
        })];
        let mut cluster = Cluster::new(config).expect("a cluster");
        let crashed = crash_after_write(&cluster, "statefulset-controller", nth);
        let pods = watch_uids(&cluster, &kinds::PODS);
        let claims = watch_uids(&cluster, &kinds::CLAIMS);
        let disorder = watch_most(&cluster, |commit| usize::from(is_out_of_order(commit)));
        create(&mut cluster, &kinds::STATEFULSETS, with_claims(database("db:1")));
        cluster.sim.run_until(seconds(300));
        let named = |uids: &Uids| -> Vec<(String, usize)> {
            uids.borrow().iter().map(|(name, uids)| (name.clone(), uids.len())).collect()
        };
        let once =
            |prefix: &str| -> Vec<(String, usize)> { (0..3).map(|n| (format!("{prefix}{n}"), 1)).collect() };
        assert_eq!(named(&pods), once("db-"), "crash after write {nth}");
        assert_eq!(named(&claims), once("data-db-"), "crash after write {nth}");
        assert_eq!(disorder.get(), 0, "crash after write {nth}");
        let set = get(&cluster, &kinds::STATEFULSETS, "db");
        assert_eq!(set["status"]["readyReplicas"], 3, "crash after write {nth}: {set:?}");
        crashed.get()
    });
    assert!(writes >= 7, "a revision, three claims and three pods at least, not {writes} writes");
}

/// A manager that restarts after an update, and whose first lists come from an API server whose cache of pods
/// is an hour behind. Returns how many pods of the new template were deleted.
fn restart_into_the_past(consistent_list: bool) -> usize {
    let mut config = config(2, 3);
    config.apiservers = 2;
    config.gates.insert("WatchListClient".to_owned(), consistent_list);
    let mut cluster = Cluster::new(config).expect("a cluster");

    let lost = Rc::new(Cell::new(0));
    let seen = lost.clone();
    cluster.world.observe(Box::new(move |commit| {
        let is_manager = commit.user_agent.contains("statefulset-controller");
        let pods = kinds::PODS.group_resource();
        for event in commit.events.iter().filter(|event| is_manager && event.resource == pods) {
            let image = |pod: &Value| pod["spec"]["containers"].items()[0]["image"] == "db:2";
            let is_new_and_deleting = event.object.is_deleting() && image(&event.object);
            seen.set(seen.get() + usize::from(is_new_and_deleting));
        }
    }));

    cluster.user("kubectl", |ctx, client| async move {
        client.create(&kinds::STATEFULSETS, &database("db:1")).await.expect("created");
        ctx.sleep_until(seconds(200)).await;
        let template = database("db:2")["spec"]["template"].clone();
        let patch = value!({"spec": {"template": template}});
        client.merge_patch(&kinds::STATEFULSETS, "default", "db", "", patch).await.expect("patched");
    });

    // Only etcd talks to the server that will lag.
    let control = cluster.sim.control().clone();
    let find = |name: &str| control.find(name).expect("it runs");
    let manager = find(MANAGER);
    let fresh = find("kube-apiserver-0");
    let stale = find("kube-apiserver-1");
    cluster.sim.run_until(seconds(2));
    for client in control.processes() {
        if ![fresh, stale, find("etcd")].contains(&client) {
            control.partition(client, stale);
            control.break_connections(client, stale);
        }
    }

    cluster.sim.run_until(seconds(190));
    let lag = Duration::from_secs(3600);
    let fault = cluster.fault(Fault::LagCache { target: Target::new("kube-apiserver-1", "pods"), lag });
    cluster.sim.run_until(seconds(400));
    let updated = list(&cluster, &kinds::PODS);
    let is_new = |pod: &Value| pod["spec"]["containers"].items()[0]["image"] == "db:2";
    assert!(updated.len() == 3 && updated.iter().all(is_new), "it is rolled out");
    assert_eq!(lost.get(), 0, "nothing that is new was deleted");

    // The manager restarts, and can now reach only the server whose pod cache is stale.
    control.crash(manager, CrashKind::Process);
    control.heal(manager, stale);
    control.partition(manager, fresh);
    control.restart(manager, Duration::ZERO);

    cluster.sim.run_until(seconds(700));
    cluster.world.faults.borrow_mut().remove(fault);
    lost.get()
}

/// kubernetes#59848: pods are deleted by name and not by UID, so a cache from before the update mistakes the
/// new pod for the old one. A consistent list prevents that.
#[test]
fn k8s_59848_a_manager_with_a_stale_list_deletes_new_pods_unless_lists_are_consistent() {
    assert!(restart_into_the_past(false) > 0);
    assert_eq!(restart_into_the_past(true), 0);
}
