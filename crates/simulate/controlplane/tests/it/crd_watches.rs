//! Watches of custom resources.

use controlplane::kinds::DEFINITIONS;
use controlplane::machinery::{DeleteOptions, ListScope, ReadFrom};
use controlplane::{Cluster, ClusterConfig};
use object::{GroupVersionResource, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

#[test]
fn watches_end_when_their_crd_is_deleted() {
    let config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    let mut cluster = Cluster::new(config).expect("a cluster");
    let ended = Rc::new(Cell::new(None));
    let noted = ended.clone();
    cluster.user("watcher", move |ctx, client| {
        let noted = noted.clone();
        async move {
            let definition = value!({
                "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                "metadata": {"name": "ships.sea.io"},
                "spec": {"group": "sea.io", "scope": "Cluster", "names": {"plural": "ships", "kind": "Ship"},
                    "versions": [{"name": "v1", "served": true, "storage": true,
                        "schema": {"openAPIV3Schema": {"type": "object"}}}]},
            });
            client.create(&DEFINITIONS, &definition).await.expect("created");
            ctx.sleep(Duration::from_secs(5)).await;
            let ships = GroupVersionResource::new("sea.io", "v1", "ships");
            let an_hour = Duration::from_secs(3_600);
            let watch = client.watch(&ships, &ListScope::default(), ReadFrom::Newest, an_hour).await;
            client
                .delete(&DEFINITIONS, "", "ships.sea.io", &DeleteOptions::default())
                .await
                .expect("deleted");
            let watch = watch.expect("it is served");
            while watch.next().await.is_some() {}
            noted.set(Some(ctx.now()));
        }
    });
    cluster.sim.run_until(Instant::from_secs(60));
    assert!(ended.get().is_some_and(|ended| ended < Instant::from_secs(10)), "{:?}", ended.get());
}
