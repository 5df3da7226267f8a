//! Event handlers see the same with and without fast paths.

use controlplane::machinery::{DeleteOptions, Informer, ListScope, Notification};
use controlplane::{Cluster, ClusterConfig, kinds};
use object::{ObjectExt, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

type Log = Rc<RefCell<Vec<String>>>;

fn note(log: &Log, notification: &Notification) {
    let verb = match notification {
        Notification::Add(_) => "add",
        Notification::Update(..) => "update",
        Notification::Delete(_) => "delete",
    };
    log.borrow_mut().push(format!("{verb} {}", notification.object().name()));
}

/// Returns what a handler saw, and what a second one saw that the first added on seeing `c`.
fn seen(has_fast_paths: bool) -> [Vec<String>; 2] {
    let map = |name: &str| {
        let metadata = value!({"name": name, "namespace": "default"});
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata})
    };
    let version = KubernetesVersion::parse("1.36").expect("known");
    let mut config = ClusterConfig::new(version, sim::Config::with_seed(7));
    config.objects = vec![map("b"), map("a")];
    config.controllers = Some(Vec::new());
    let mut cluster = Cluster::new(config).expect("a cluster");
    if has_fast_paths {
        cluster.world.enable_fast_paths();
    }

    let logs = [Log::default(), Log::default()];
    let shared = logs.clone();
    cluster.user("admin", move |ctx, client| {
        let [first, second] = shared.clone();
        async move {
            let informer = Informer::start(&ctx, &client, &kinds::CONFIGMAPS, ListScope::default());
            let same = informer.clone();
            let log = first.clone();
            informer.handle(move |notification| {
                note(&log, notification);
                // The second handler is added while the informer is calling the first.
                if notification.object().name() == "c" {
                    let second = second.clone();
                    same.handle(move |notification| note(&second, notification));
                }
            });

            informer.wait_for_sync().await;
            assert_eq!(first.borrow().len(), 2, "the handler has seen the initial list");
            client.create(&kinds::CONFIGMAPS, &map("c")).await.expect("created");
            ctx.sleep(Duration::from_secs(1)).await;
            let patch = value!({"data": {"key": "value"}});
            client.merge_patch(&kinds::CONFIGMAPS, "default", "a", "", patch).await.expect("patched");
            client
                .delete(&kinds::CONFIGMAPS, "default", "b", &DeleteOptions::default())
                .await
                .expect("deleted");
            ctx.sleep(Duration::from_secs(1)).await;
        }
    });

    cluster.sim.run_until(Instant::from_secs(10));
    logs.map(|log| log.take())
}

#[test]
fn every_handler_sees_every_change_once_and_in_order() {
    for log in [false, true].into_iter().flat_map(seen) {
        assert_eq!(log, ["add a", "add b", "add c", "update a", "delete b"]);
    }
}
