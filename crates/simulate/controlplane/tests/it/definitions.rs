//! Custom resources are served shortly after their CRD is created, and deleted with it.

use controlplane::machinery::DeleteOptions;
use controlplane::{Cluster, ClusterConfig, kinds};
use object::{GroupVersionResource, ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::time::Duration;

fn definition(scope: &str) -> Value {
    value!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "ships.sea.io"},
        "spec": {"group": "sea.io", "scope": scope, "names": {"plural": "ships", "kind": "Ship"}, "versions": [{
            "name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object"}},
        }]},
    })
}

fn ships() -> GroupVersionResource {
    GroupVersionResource::new("sea.io", "v1", "ships")
}

fn held(cluster: &Cluster, resource: &GroupVersionResource) -> usize {
    cluster.world.snapshot().list(&resource.group_resource(), None).count()
}

#[test]
fn a_crd_is_served_and_its_deletion_removes_its_objects() {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let config = ClusterConfig::new(version, sim::Config::with_seed(1));
    let mut cluster = Cluster::new(config).expect("a cluster");
    cluster.user("operator", |ctx, client| async move {
        let ships = ships();
        client.create(&kinds::DEFINITIONS, &definition("Cluster")).await.expect("created");
        let ship = value!({
            "apiVersion": "sea.io/v1", "kind": "Ship", "metadata": {"name": "s", "finalizers": ["sea.io/sink"]},
        });
        // Programs that do not wait for the condition find out why they should.
        client.create(&ships, &ship).await.expect_err("it is not served yet");
        ctx.sleep(Duration::from_secs(1)).await;
        client.create(&ships, &ship).await.expect("created");
        client.delete(&kinds::DEFINITIONS, "", "ships.sea.io", &DeleteOptions::default()).await.expect("marked");
        ctx.sleep_until(Instant::from_secs(60)).await;
        let sunk = value!({"metadata": {"finalizers": null}});
        client.merge_patch(&ships, "", "s", "", sunk).await.expect("let go");
    });
    cluster.sim.run_until(Instant::from_secs(59));
    let snapshot = cluster.world.snapshot();
    let definition =
        snapshot.get(&kinds::DEFINITIONS.group_resource(), "", "ships.sea.io").expect("it waits");
    assert_eq!(definition.condition("Terminating")["reason"], "InstanceDeletionInProgress");
    assert_eq!(held(&cluster, &ships()), 1);
    cluster.sim.run_until(Instant::from_secs(70));
    assert_eq!((held(&cluster, &kinds::DEFINITIONS), held(&cluster, &ships())), (0, 0));
}

#[test]
fn garbage_collection_and_namespace_deletion_handle_custom_resources() {
    let version = KubernetesVersion::parse("1.36").expect("known");
    let config = ClusterConfig::new(version, sim::Config::with_seed(2));
    let mut cluster = Cluster::new(config).expect("a cluster");
    cluster.user("operator", |ctx, client| async move {
        let ships = ships();
        client.create(&kinds::DEFINITIONS, &definition("Namespaced")).await.expect("created");
        for name in ["harbour", "yard"] {
            let namespace = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
            client.create(&kinds::NAMESPACES, &namespace).await.expect("created");
        }
        ctx.sleep(Duration::from_secs(5)).await;

        for namespace in ["harbour", "yard"] {
            let ship = value!({
                "apiVersion": "sea.io/v1", "kind": "Ship", "metadata": {"name": "s", "namespace": namespace},
            });
            let ship = client.create(&ships, &ship).await.expect("created");
            let owned = value!({
                "apiVersion": "v1", "kind": "ConfigMap",
                "metadata": {"name": "log", "namespace": namespace, "ownerReferences": [{
                    "apiVersion": "sea.io/v1", "kind": "Ship", "name": "s", "uid": (ship.uid()),
                }]},
            });
            client.create(&kinds::CONFIGMAPS, &owned).await.expect("created");
        }

        ctx.sleep_until(Instant::from_secs(60)).await;
        client.delete(&ships, "harbour", "s", &DeleteOptions::default()).await.expect("deleted");
        client.delete(&kinds::NAMESPACES, "", "yard", &DeleteOptions::default()).await.expect("deleted");
    });

    let logs = |cluster: &Cluster| {
        let maps = cluster.world.snapshot();
        maps.list(&kinds::CONFIGMAPS.group_resource(), None).filter(|map| map.name() == "log").count()
    };
    cluster.sim.run_until(Instant::from_secs(59));
    assert_eq!(
        (logs(&cluster), held(&cluster, &ships())),
        (2, 2),
        "owners that are there keep what they own"
    );

    cluster.sim.run_until(Instant::from_secs(120));
    assert_eq!((logs(&cluster), held(&cluster, &ships())), (0, 0));
    let yard = cluster.world.snapshot().get(&kinds::NAMESPACES.group_resource(), "", "yard").cloned();
    assert_eq!(yard, None, "a namespace ends once its custom resources are gone");
}
