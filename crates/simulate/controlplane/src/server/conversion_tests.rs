//! Custom resources whose versions differ: a ship has a `crew` in v1, which is stored, and `hands` in v2.

use crate::machinery::{Client, DeleteOptions, ListScope, ReadFrom};
use crate::{Cluster, ClusterConfig, kinds};
use apiserver::WatchEventKind;
use object::{GroupVersionResource, ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::Instant;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

/// Modifies the webhook's conversion responses.
type Defect = Rc<Cell<fn(&mut Value)>>;

fn ships(version: &str) -> GroupVersionResource {
    GroupVersionResource::new("sea.io", version, "ships")
}

fn ship(hands: i64) -> Value {
    value!({"apiVersion": "sea.io/v2", "kind": "Ship", "metadata": {"name": "s"}, "spec": {"hands": hands}})
}

fn definition() -> Value {
    let version = |name: &str, field: &str| {
        let spec = value!({"type": "object"}).with(&["properties", field, "type"], "integer");
        let schema = value!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
        value!({"name": name, "served": true, "storage": name == "v1", "schema": schema})
    };
    let webhook =
        value!({"conversionReviewVersions": ["v1"], "clientConfig": {"url": "https://sea.example/convert"}});
    value!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "ships.sea.io"},
        "spec": {"group": "sea.io", "scope": "Cluster", "names": {"plural": "ships", "kind": "Ship"},
            "conversion": {"strategy": "Webhook", "webhook": webhook},
            "versions": [version("v1", "crew"), version("v2", "hands")]},
    })
}

/// Converts ships; as an admission webhook, doubles their crew.
fn answer(review: &Value, defect: fn(&mut Value)) -> Value {
    let request = &review["request"];
    let converted = request["objects"].items().iter().map(|ship| {
        let spec = match ship.api_version() {
            "sea.io/v1" => value!({"hands": &ship["spec"]["crew"]}),
            _ => value!({"crew": &ship["spec"]["hands"], "unknown": true}),
        };
        let ship = ship.clone().with(&["apiVersion"], &request["desiredAPIVersion"]).with(&["spec"], spec);
        ship.with(&["metadata", "generation"], 99)
    });
    let patch = value!([{"op": "replace", "path": "/spec/crew", "value": request["object"]["spec"]["crew"].int() * 2}]);
    let patch: Value = patch.to_string().bytes().map(|byte| Value::from(i64::from(byte))).collect();
    let mut response = value!({
        "uid": &request["uid"], "result": {"status": "Success"}, "convertedObjects": converted.collect::<Value>(),
        "allowed": true, "patchType": "JSONPatch", "patch": patch,
    });
    defect(&mut response);
    review.clone().with(&["response"], response)
}

/// Runs a user's actions on a cluster with ships, and returns the ship stored at the end.
fn play(user: impl AsyncFnOnce(Rc<Client>, Defect) + 'static) -> Option<Value> {
    let config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
    let mut cluster = Cluster::new(config).expect("a cluster");
    let defect: Defect = Rc::new(Cell::new(|_| {}));
    let done = Rc::new(Cell::new(false));
    let once = RefCell::new(Some((user, defect.clone(), done.clone())));
    *cluster.world.external_webhooks.borrow_mut() =
        Some(Box::new(move |call, responder| drop(responder.send(Ok(answer(&call.body, defect.get()))))));
    cluster.user("kubectl", move |ctx, client| {
        let (user, defect, done) = once.take().expect("it is started once");
        async move {
            ctx.sleep(Duration::from_secs(1)).await;
            client.create(&kinds::DEFINITIONS, &definition()).await.expect("created");
            ctx.sleep(Duration::from_secs(5)).await;
            user(client, defect).await;
            done.set(true);
        }
    });
    let outcome = cluster.sim.run_until(Instant::from_secs(60));
    assert!(done.get(), "{outcome}");
    cluster.world.snapshot().get("ships.sea.io", "", "s").cloned()
}

#[test]
fn objects_are_stored_in_one_version_and_read_changed_and_watched_in_another() {
    let stored = play(async |client, _| {
        let v2 = ships("v2");
        let all = ListScope::default();
        let watch = client.watch(&v2, &all, ReadFrom::Newest, Duration::from_secs(30)).await.expect("served");
        let held = ship(3).with(&["metadata", "finalizers"], value!(["sea.io/moored"]));
        assert_eq!(client.create(&v2, &held).await.expect("created")["spec"], value!({"hands": 3}));
        let patched =
            client.merge_patch(&v2, "", "s", "", value!({"spec": {"hands": 4}})).await.expect("patched");
        assert_eq!(patched.generation(), 2, "the webhook cannot change it");
        assert_eq!(client.get(&v2, "", "s").await.expect("there"), patched);
        assert_eq!(client.list_newest(&v2, &all).await.expect("listed").items, [patched]);
        client.delete(&v2, "", "s", &DeleteOptions::default()).await.expect("marked");
        for hands in [3, 4, 4] {
            assert_eq!(watch.next().await.expect("an event").object["spec"], value!({"hands": hands}));
        }
    });
    let stored = stored.expect("its finalizer keeps it");
    assert_eq!((stored.api_version(), &stored["spec"]), ("sea.io/v1", &value!({"crew": 4})));
}

#[test]
fn an_admission_webhook_gets_the_version_that_its_rule_names() {
    let stored = play(async |client, _| {
        let group = "admissionregistration.k8s.io";
        let configuration = value!({
            "apiVersion": format!("{group}/v1"), "kind": "MutatingWebhookConfiguration", "metadata": {"name": "crew"},
            "webhooks": [{
                "name": "crew.sea.io", "admissionReviewVersions": ["v1"], "sideEffects": "None",
                "clientConfig": {"url": "https://sea.example/mutate"},
                "rules": [{"apiGroups": ["sea.io"], "apiVersions": ["v1"], "operations": ["*"], "resources": ["ships"]}],
            }],
        });
        let resource = GroupVersionResource::new(group, "v1", "mutatingwebhookconfigurations");
        client.create(&resource, &configuration).await.expect("created");
        client.get(&resource, "", "crew").await.expect("there");
        assert_eq!(client.create(&ships("v2"), &ship(3)).await.expect("created")["spec"]["hands"], 6);
    });
    assert_eq!(stored.expect("created")["spec"], value!({"crew": 6}));
}

#[test]
fn a_conversion_that_fails_stores_nothing_and_ends_watches() {
    let stored = play(async |client, defect| {
        let v2 = ships("v2");
        let check = async |wrong: fn(&mut Value), expected: &str| {
            defect.set(wrong);
            let error = client.create(&v2, &ship(3)).await.expect_err("it fails").to_string();
            assert!(
                error.contains(&format!("conversion webhook for sea.io/v2, Kind=Ship {expected}")),
                "{error}"
            );
        };
        check(|it| it.set(&["result"], value!({"status": "Failure", "message": "no"})), "failed: no").await;
        check(|it| it.set(&["uid"], "other"), "failed: expected response.uid=").await;
        check(|it| it.set(&["convertedObjects"], value!([ship(3)])), "returned invalid object at index 0")
            .await;
        check(|it| it.set(&["convertedObjects"], Value::Null), "returned 0 objects, expected 1").await;
        let watch =
            client.watch(&v2, &ListScope::default(), ReadFrom::Newest, Duration::from_secs(300)).await;
        let watch = watch.expect("served");
        let old = ship(0).with(&["apiVersion"], "sea.io/v1").with(&["spec"], value!({"crew": 1}));
        client.create(&ships("v1"), &old).await.expect("the stored version needs no webhook");
        assert_eq!(watch.next().await.map(|event| event.kind), Some(WatchEventKind::Error));
        assert!(watch.next().await.is_none());
    });
    assert_eq!(stored.expect("created")["spec"], value!({"crew": 1}));
}
