//! The server skips the subtrees that a request shares with the stored object. That must not change any result.

use apiserver::{MemoryDriver, PatchType, Request, Response, Server, ServerOptions};
use object::{GroupVersionResource, ObjectExt, Time, Value, json, value};
use proptest::collection::vec;
use proptest::prelude::any;
use proptest::sample::Index;
use proptest::test_runner::{Config, TestRng, TestRunner};
use schema::KubernetesVersion;

const NOW: Time = Time::from_unix_seconds(1_790_000_000);

fn server() -> Server {
    Server::new(KubernetesVersion::V1_36).with_options(ServerOptions::for_models())
}

fn pods() -> GroupVersionResource {
    GroupVersionResource::new("", "v1", "pods")
}

fn pod_spec() -> Value {
    value!({
        "containers": [{
            "name": "web", "image": "web:1", "ports": [{"containerPort": 80}],
            "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
            "resources": {"limits": {"cpu": "0.5"}}, "readinessProbe": {"httpGet": {"port": 80}},
        }],
        "volumes": [{"name": "settings", "configMap": {"name": "settings"}}],
    })
}

#[test]
fn a_pod_of_a_known_template_is_created_like_the_first() {
    let pod = |spec: Value| value!({"metadata": {"generateName": "web-", "namespace": "n"}, "spec": spec});
    let unknown = pod_spec().with(&["unknown"], 1);
    let bodies = [pod_spec(), pod_spec().with(&["hostNetwork"], true), unknown].map(pod);
    let create_all = |keeps_server: bool| {
        let known = server();
        let driver = MemoryDriver::new(NOW);
        driver.handle(
            &known,
            Request::create(
                &GroupVersionResource::new("", "v1", "namespaces"),
                value!({"metadata": {"name": "n"}}),
            ),
        );
        let create = |body: &Value| {
            let fresh = server();
            let response = driver
                .handle(if keeps_server { &known } else { &fresh }, Request::create(&pods(), body.clone()));
            assert_eq!(response.code, 201, "{response:?}");
            response
        };
        bodies.iter().flat_map(|body| [create(body), create(body)]).collect::<Vec<Response>>()
    };
    assert_eq!(create_all(true), create_all(false));
}

/// Returns the kinds that simulations write most, each with an object and its status.
fn samples() -> Vec<(GroupVersionResource, Value, Value)> {
    let object = |spec: Value| value!({"metadata": {"name": "a", "namespace": "n", "labels": {"app": "web"}}, "spec": spec});
    let workload = object(value!({
        "selector": {"matchLabels": {"app": "web"}},
        "template": {"metadata": {"labels": {"app": "web"}}, "spec": pod_spec()},
    }));
    let conditions = value!([{"type": "Ready", "status": "True", "lastTransitionTime": NOW}]);
    let counts = value!({"replicas": 2, "readyReplicas": 1, "conditions": &conditions});
    let running = value!({
        "phase": "Running", "podIP": "10.0.0.1", "conditions": &conditions,
        "containerStatuses": [{"name": "web", "ready": true, "state": {"running": {"startedAt": NOW}}}],
    });
    let mut node =
        object(value!({"podCIDR": "10.0.0.0/24", "taints": [{"key": "a", "effect": "NoSchedule"}]}));
    node.remove(&["metadata", "namespace"]);
    let lease = object(
        value!({"holderIdentity": "a", "leaseDurationSeconds": 40, "renewTime": NOW.rfc3339_micros()}),
    );
    let resource = GroupVersionResource::new;
    vec![
        (pods(), object(pod_spec()), running),
        (resource("apps", "v1", "replicasets"), workload.clone(), counts.clone()),
        (resource("apps", "v1", "deployments"), workload, counts),
        (resource("", "v1", "nodes"), node, value!({"capacity": {"cpu": 4}, "conditions": conditions})),
        (resource("coordination.k8s.io", "v1", "leases"), lease, Value::Null),
    ]
}

fn cluster(server: &Server) -> MemoryDriver {
    let driver = MemoryDriver::new(NOW);
    let namespaces = GroupVersionResource::new("", "v1", "namespaces");
    driver.handle(server, Request::create(&namespaces, value!({"metadata": {"name": "n"}})));
    driver
}

/// Returns an equal tree that shares nothing.
fn copied(value: &Value) -> Value {
    json::parse(&json::to_vec(value)).unwrap()
}

/// Replaces the node that `path` leads to, or adds an unknown field to it.
fn edited(value: &Value, path: &[Index], new: &Value) -> Value {
    let mut edited = value.clone();
    match (value, path) {
        (Value::Map(map), [step, rest @ ..]) if !map.is_empty() => {
            let (key, field) = map.iter().nth(step.index(map.len())).unwrap();
            edited.set(&[key.as_str()], self::edited(field, rest, new));
        }
        (Value::List(list), [step, rest @ ..]) if !list.is_empty() => {
            let at = step.index(list.len());
            edited.items_mut().unwrap()[at] = self::edited(&value[at], rest, new);
        }
        (Value::Map(_), _) if new.as_str().is_some() => edited.set(&["unknown"], new),
        _ => edited = new.clone(),
    }
    edited
}

/// Returns what must be equal. A rejection may repeat its causes for the parts that were validated again.
fn outcome(response: &Response) -> (u16, Option<&Response>) {
    (response.code, response.is_success().then_some(response))
}

#[test]
#[ignore = "slow"]
fn subtree_sharing_does_not_change_write_results() {
    let server = server();
    let samples = samples();
    let values =
        value!([null, "", "other", 0, 1, 3, false, true, {}, [], "1000m", "2026-01-01T02:00:00+01:00"]);
    let edit = (any::<bool>(), vec(any::<Index>(), 2..8), any::<Index>());
    let config = Config { cases: 200, failure_persistence: None, ..Config::default() };
    let seeded = TestRng::deterministic_rng(config.rng_algorithm);
    let cases = (any::<Index>(), vec(edit, 1..12));
    let result = TestRunner::new_with_rng(config, seeded).run(&cases, |(sample, edits)| {
        let (resource, object, status) = sample.get(&samples);
        let incremental = cluster(&server);
        let full = cluster(&server);
        let send = |request: Request| {
            let copy = request.clone().with_body(copied(request.body.as_ref().unwrap()));
            let response = incremental.handle(&server, request);
            assert_eq!(outcome(&response), outcome(&full.handle(&server, copy)));
            assert!(incremental.snapshot().iter().eq(full.snapshot().iter()));
            response.is_success().then(|| response.value().clone())
        };
        let mut stored = send(Request::create(resource, object.clone())).unwrap();
        if !status.is_null() {
            stored = send(Request::update_status(resource, stored.with(&["status"], status))).unwrap();
        }
        for (is_status, path, new) in edits {
            let mut request = Request::update(resource, stored.clone());
            if is_status && !status.is_null() {
                request = request.with_subresource("status");
            }
            let body = edited(&stored, &path, new.get(values.items()));
            stored = send(request.with_body(body)).unwrap_or(stored);
        }
        let next = stored.clone().with(&["metadata", "name"], "b");
        let previous = server.restored(stored, NOW).unwrap();
        assert_eq!(server.restored_after(next.clone(), &previous, NOW), server.restored(copied(&next), NOW));
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("{error}"));
}

#[test]
fn the_pods_of_one_template_and_their_versions_share_subtrees() {
    let server = server();
    let apps = GroupVersionResource::new("apps", "v1", "replicasets");
    let driver = cluster(&server);
    let send = |request: Request| driver.handle(&server, request).value().clone();
    let template = send(Request::create(&apps, samples().remove(1).1))["spec"]["template"].clone();
    let [one, other] = ["a", "b"].map(|name| {
        let metadata = value!({"name": name, "namespace": "n"});
        send(Request::create(&pods(), template.clone().with(&["metadata"], metadata)))
    });
    for path in
        ["containers/0/env", "containers/0/ports", "volumes/0", "volumes/1/projected", "tolerations/0"]
    {
        let at = |pod: &Value| {
            let step =
                |node: Value, step: &str| step.parse().map_or(&node[step], |at: usize| &node[at]).clone();
            path.split('/').fold(pod["spec"].clone(), step)
        };
        assert!(!at(&one).is_null() && at(&one).same(&at(&other)), "{path}");
    }
    let patch = value!({"metadata": {"annotations": {"round": "1"}}});
    let patched = send(Request::patch(&pods(), "n", "a", PatchType::Merge, patch));
    assert_eq!(patched.annotation("round"), Some("1"));
    assert!(patched["spec"].same(&one["spec"]) && patched["status"].same(&one["status"]));
    assert!(server.restored(patched.clone(), NOW).unwrap().same(&patched));
}
