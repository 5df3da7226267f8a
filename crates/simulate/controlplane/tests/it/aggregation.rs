//! Aggregated ClusterRoles: `edit` includes the rules of a role that aggregates into it, as long as that role
//! exists.

use apiserver::{ServerOptions, initial_objects};
use controlplane::machinery::DeleteOptions;
use controlplane::{Cluster, ClusterConfig, kinds};
use object::{GroupVersionResource, Time, Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const RBAC: &str = "rbac.authorization.k8s.io/v1";

/// Builds the review of `kubectl auth can-i VERB ships.sea.io --as alice --namespace shop`.
fn question(verb: &str) -> Value {
    value!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
        "spec": {"user": "alice", "resourceAttributes": {
            "verb": verb, "group": "sea.io", "resource": "ships", "namespace": "shop",
        }},
    })
}

#[test]
fn an_aggregated_role_extends_the_edit_role_while_it_exists() {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    config.api = ServerOptions::default();
    config.objects = initial_objects(Time::from_nanos(config.sim.epoch_unix_ns));
    let mut cluster = Cluster::new(config).expect("a cluster");

    let answers: Rc<RefCell<Vec<[bool; 2]>>> = Rc::default();
    let recorded = answers.clone();
    cluster.user("kubectl", move |ctx, client| {
        let recorded = recorded.clone();
        async move {
            let reviews = GroupVersionResource::new("authorization.k8s.io", "v1", "subjectaccessreviews");
            let review_access = async || {
                ctx.sleep(Duration::from_secs(5)).await;
                let mut allowed = [false; 2];
                for (allowed, verb) in allowed.iter_mut().zip(["sail", "sink"]) {
                    let review = client.create(&reviews, &question(verb)).await.expect("an answer");
                    *allowed = review["status"]["allowed"].bool();
                }
                recorded.borrow_mut().push(allowed);
            };

            let binding = value!({
                "apiVersion": RBAC, "kind": "RoleBinding", "metadata": {"name": "editors", "namespace": "shop"},
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"},
                "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "alice"}],
            });
            let shop = value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
            client.create(&kinds::NAMESPACES, &shop).await.expect("created");
            let bindings = GroupVersionResource::new("rbac.authorization.k8s.io", "v1", "rolebindings");
            client.create(&bindings, &binding).await.expect("created");
            review_access().await;

            let sailors = value!({
                "apiVersion": RBAC, "kind": "ClusterRole",
                "metadata": {"name": "sailors", "labels": {"rbac.authorization.k8s.io/aggregate-to-edit": "true"}},
                "rules": [{"apiGroups": ["sea.io"], "resources": ["ships"], "verbs": ["sail"]}],
            });
            client.create(&kinds::CLUSTERROLES, &sailors).await.expect("created");
            review_access().await;

            client.delete(&kinds::CLUSTERROLES, "", "sailors", &DeleteOptions::default()).await.expect("deleted");
            review_access().await;
        }
    });

    cluster.sim.run_until(Instant::from_secs(60));
    assert_eq!(*answers.borrow(), [[false, false], [true, false], [false, false]]);
    // `edit` aggregates into `admin`, so the change and its removal propagated there too.
    let snapshot = cluster.world.snapshot();
    let admin = snapshot.get(&kinds::CLUSTERROLES.group_resource(), "", "admin").expect("it is there");
    assert!(admin["metadata"]["managedFields"].items().iter().any(|entry| {
        entry["manager"] == "clusterrole-aggregation-controller" && entry["operation"] == "Apply"
    }));
}
