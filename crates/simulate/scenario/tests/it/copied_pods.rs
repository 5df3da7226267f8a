//! How the pods of a copy behave when they are created again.

use object::{ObjectExt, Time, Value, value};
use scenario::{RecordOptions, ScenarioBuilder, Settings, simulation};
use std::time::Duration;
use view::{Unread, View};

const NOW: &str = "2026-01-01T00:00:00Z";

fn node(name: &str) -> Value {
    let capacity = value!({"cpu": "4", "memory": "16Gi", "pods": "110"});
    value!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "uid": name},
        "status": {"capacity": capacity, "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

/// Returns an exported pod that runs, or cannot pull its image.
fn pod(node: &str, image: &str, runs: bool) -> Value {
    let phase = if runs { "Running" } else { "Pending" };
    let state = if runs {
        value!({"running": {"startedAt": NOW}})
    } else {
        value!({"waiting": {"reason": "ImagePullBackOff"}})
    };

    value!({
        "apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": format!("on-{node}"), "namespace": "default", "uid": format!("on-{node}")},
        "spec": {"nodeName": node, "containers": [{"name": "app", "image": image}]},
        "status": {
            "phase": phase, "startTime": NOW,
            "containerStatuses": [{"name": "app", "ready": runs, "state": state}],
        },
    })
}

fn view(objects: Vec<Value>) -> View {
    View::from_objects(objects, Time::parse(NOW).unwrap()).with_kubernetes_version("v1.36.3")
}

fn pods_after(view: &View, scenario: ScenarioBuilder) -> Vec<Value> {
    let scenario = scenario.run_length(Duration::from_mins(4));
    let run = simulation::run_scenario(
        &simulation::import(view),
        scenario,
        &Settings::default(),
        1,
        &RecordOptions::default(),
    );
    run.unwrap().state.list("pods", None).cloned().collect()
}

/// Returns whether a new pod becomes Ready, with the image in an init, a sidecar and an ordinary container.
fn starts(image: &str, pull_secrets: Value, mut objects: Vec<Value>) -> bool {
    let spec = value!({
        "imagePullSecrets": pull_secrets,
        "initContainers": [
            {"name": "init", "image": image},
            {"name": "sidecar", "image": image, "restartPolicy": "Always"},
        ],
        "containers": [{"name": "app", "image": image}],
    });
    objects.push(node("a"));
    objects.push(value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "namespace": "default"},
        "spec": {
            "selector": {"matchLabels": {"app": "web"}},
            "template": {"metadata": {"labels": {"app": "web"}}, "spec": spec},
        },
    }));

    let pods = pods_after(&view(objects), ScenarioBuilder::new("idle", ""));
    pods.iter().any(|pod| pod.label("app").is_some() && pod.is_ready())
}

#[test]
fn words_in_an_image_name_have_no_effect() {
    for image in ["cdn/invalidator:1", "shop/nonexistent-pages:1", "player/pause:1"] {
        assert!(starts(image, value!([]), vec![]), "{image}");
    }
}

#[test]
fn a_failed_pull_fails_again_until_its_settings_change() {
    let failing = pod("a", "web:1", false);

    assert!(!starts("web:1", value!([]), vec![failing.clone()]));
    assert!(starts("web:1", value!([{"name": "registry"}]), vec![failing.clone()]));
    assert!(starts("web:1", value!([]), vec![failing, node("b"), pod("b", "web:1", true)]));
}

#[test]
fn a_malformed_image_name_works_only_if_the_image_has_started() {
    let redacted = "***HIDDEN***:5000/web:1";

    assert!(starts(redacted, value!([]), vec![pod("a", redacted, true)]));
    assert!(!starts(redacted, value!([]), vec![]));
}

#[test]
fn pods_of_a_deleted_node_are_collected_but_those_of_an_unlisted_node_stay() {
    let objects = vec![node("a"), pod("a", "web:1", true), pod("unlisted", "web:1", true)];
    let partial =
        view(objects).with_unread(Unread::new(&object::GroupResource::new("", "nodes"), None, "partial"));

    let steps = value!([{"at": "30s", "delete": {"kind": "Node", "name": "a"}}]);
    let loss = ScenarioBuilder::new("loss", "").plan(&steps, &value!([])).machine_down(
        "a",
        Duration::from_secs(10),
        Duration::from_secs(230),
    );

    let pods = pods_after(&partial, loss);
    assert_eq!(pods.iter().map(ObjectExt::name).collect::<Vec<_>>(), ["on-unlisted"]);
}

#[test]
fn an_image_name_is_misleading_only_if_no_pull_fails() {
    let pods =
        vec![pod("a", "cdn/invalidator:1", true), pod("b", "invalid:1", false), pod("c", "web:1", true)];
    let copy = simulation::import(&view(pods));

    assert_eq!(copy.stand_ins().images_with_misleading_names(), ["cdn/invalidator:1"].into());
}

/// Returns the nodes of the Ready pods, after the node of a pod whose owner is not in the input has been down for 8 minutes.
fn after_loss(owner: &str, name: &str, steps: &Value) -> Vec<String> {
    let reference =
        value!({"apiVersion": "apps/v1", "kind": owner, "name": "web", "uid": "web", "controller": true});
    let mut owned = pod("a", "web:1", true).with(&["metadata", "ownerReferences"], vec![reference]);
    owned.set(&["metadata", "name"], name);
    owned.set(&["metadata", "generateName"], "web-");

    let length = Duration::from_mins(8);
    let loss = ScenarioBuilder::new("loss", "").plan(steps, &value!([])).run_length(length);
    let loss = loss.machine_down("a", Duration::from_secs(10), Duration::from_secs(470));
    let state = simulation::import(&view(vec![node("a"), node("b"), owned]));
    let run =
        simulation::run_scenario(&state, loss, &Settings::default(), 1, &RecordOptions::default()).unwrap();

    run.state.list("pods", None).filter(|pod| pod.is_ready()).map(|pod| pod.node_name().to_owned()).collect()
}

#[test]
#[ignore = "slow"]
fn a_pod_on_an_unreachable_node_is_replaced_unless_its_name_is_fixed() {
    let nothing = value!([]);

    assert_eq!(after_loss("ReplicaSet", "web-x7k2p", &nothing), ["b"]);
    assert_eq!(after_loss("CatalogSource", "web-x7k2p", &nothing), ["b"]);
    assert!(after_loss("StatefulSet", "web-0", &nothing).is_empty());
    assert!(after_loss("StrimziPodSet", "web-0", &nothing).is_empty());
}

#[test]
#[ignore = "slow"]
fn a_pod_of_a_deleted_node_is_replaced_once_whatever_its_owner() {
    for at in ["2m", "390s"] {
        let deletion = value!([{"at": at, "delete": {"kind": "Node", "name": "a"}}]);

        assert_eq!(after_loss("ReplicaSet", "web-x7k2p", &deletion), ["b"], "{at}");
        assert_eq!(after_loss("StatefulSet", "web-0", &deletion), ["b"], "{at}");
    }
}

#[test]
fn a_new_pod_does_not_get_the_address_of_a_copied_one() {
    // This is the first address that the first kubelet assigns.
    let copied = pod("a", "web:1", true).with(&["status", "podIP"], "10.128.0.2");
    let copied = copied.with(&["status", "conditions"], value!([{"type": "Ready", "status": "True"}]));
    let new = value!({
        "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "new", "namespace": "default"},
        "spec": {"containers": [{"name": "app", "image": "web:1"}]},
    });

    let pods = pods_after(&view(vec![node("a"), copied, new]), ScenarioBuilder::new("idle", ""));
    let addresses: Vec<&str> = pods.iter().map(|pod| pod["status"]["podIP"].str()).collect();
    assert_eq!(addresses, ["100.64.0.1", "10.128.0.2"]);
}

#[test]
fn a_copy_applies_a_mutating_policy_only_if_it_has_the_parameters() {
    let starts_with = |params: Option<Value>| {
        let rule = value!({"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]});
        let expression = "[JSONPatch{op: 'add', path: '/spec/nodeSelector', value: params.data}]";
        let policy = value!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingAdmissionPolicy", "metadata": {"name": "pin"},
            "spec": {
                "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"}, "reinvocationPolicy": "Never",
                "matchConstraints": {"resourceRules": [rule]},
                "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": expression}}],
            },
        });
        let binding = value!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingAdmissionPolicyBinding", "metadata": {"name": "pin"},
            "spec": {"policyName": "pin", "paramRef": {"namespace": "default", "name": "pin", "parameterNotFoundAction": "Deny"}},
        });
        starts("app:1", value!([]), [policy, binding].into_iter().chain(params).collect())
    };

    let no_such_pool = value!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "pin", "namespace": "default"}, "data": {"pool": "none"},
    });
    let mut unread = no_such_pool.clone().with(&[view::METADATA_ONLY], true);
    unread.remove(&["data"]);

    assert!(!starts_with(Some(no_such_pool)));
    assert!(starts_with(Some(unread)));
    assert!(!starts_with(None), "the binding denies pods if its parameters are known to be missing");
}
