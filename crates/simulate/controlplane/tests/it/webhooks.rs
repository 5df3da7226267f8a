//! Webhooks served by pods, and what happens when the API server cannot reach them.

use controlplane::machinery::{ApiError, Client};
use controlplane::{Cluster, ClusterConfig, NodeConfig, kinds};
use object::{GroupVersionResource, ObjectExt, Value, value};
use schema::KubernetesVersion;
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

const GROUP: &str = "admissionregistration.k8s.io";

fn cluster(seed: u64) -> Cluster {
    let mut config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(seed));
    config.nodes = vec![NodeConfig::new("n0", "v1.36.3")];
    Cluster::new(config).expect("a cluster")
}

/// Runs a cluster. A failed assertion in a user aborts the run.
#[track_caller]
fn run(cluster: &mut Cluster, seconds: u64) {
    let outcome = cluster.sim.run_until(Instant::from_secs(seconds));
    assert!(!outcome.is_final(), "{outcome}");
}

/// Returns a configuration of one webhook, which the service `guard` serves.
fn configuration(resource: &str, more: &Value) -> Value {
    let mut hook = value!({
        "name": "guard.example.io", "admissionReviewVersions": ["v1"], "sideEffects": "None",
        "clientConfig": {"service": {"namespace": "guard", "name": "guard", "path": "/check"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": [resource]}],
    });
    for (key, value) in more.entries() {
        hook.set(&[key.as_str()], value);
    }
    value!({
        "apiVersion": format!("{GROUP}/v1"), "kind": "ValidatingWebhookConfiguration",
        "metadata": {"name": "guard"}, "webhooks": [hook],
    })
}

fn configurations() -> GroupVersionResource {
    GroupVersionResource::new(GROUP, "v1", "validatingwebhookconfigurations")
}

fn namespace() -> Value {
    value!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "guard"}})
}

fn config_map() -> Value {
    value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "m", "namespace": "default"}})
}

async fn create(client: &Client, resource: &GroupVersionResource, object: &Value) {
    client.create(resource, object).await.expect("created");
}

/// Creates the webhook's pods, waits until they are ready, and registers the webhook.
async fn guard(ctx: &Ctx, client: &Client, annotations: Value, configuration: &Value) {
    create(client, &kinds::NAMESPACES, &namespace()).await;
    let deployment = value!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "guard", "namespace": "guard"},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"app": "guard"}}, "template": {
            "metadata": {"labels": {"app": "guard"}, "annotations": annotations},
            "spec": {"containers": [{"name": "c", "image": "guard:1", "ports": [{"containerPort": 8443}]}]},
        }},
    });
    create(client, &kinds::DEPLOYMENTS, &deployment).await;
    let service = value!({
        "apiVersion": "v1", "kind": "Service", "metadata": {"name": "guard", "namespace": "guard"},
        "spec": {"selector": {"app": "guard"}, "ports": [{"port": 443, "targetPort": 8443}]},
    });
    create(client, &kinds::SERVICES, &service).await;
    ctx.sleep(Duration::from_secs(30)).await;
    create(client, &configurations(), configuration).await;
    ctx.sleep(Duration::from_secs(1)).await;
}

async fn scale(client: &Client, replicas: i64) {
    let patch = value!({"spec": {"replicas": replicas}});
    client.merge_patch(&kinds::DEPLOYMENTS, "guard", "guard", "", patch).await.expect("scaled");
}

/// Lets the pods that serve a webhook on pods go, and come again if they can. Returns how many are ready
/// after ten minutes, what their ReplicaSet says of it, and the run's hash.
fn outage(seed: u64, more: Value) -> (i64, String, u64) {
    let mut cluster = cluster(seed);
    cluster.user("kubectl", move |ctx, client| {
        let configuration = configuration("pods", &more);
        async move {
            guard(&ctx, &client, value!({}), &configuration).await;
            // As long as they are there, they let others of their kind in.
            scale(&client, 3).await;
            ctx.sleep(Duration::from_secs(30)).await;
            let deployment = client.get(&kinds::DEPLOYMENTS, "guard", "guard").await.expect("it is there");
            assert_eq!(deployment["status"]["readyReplicas"], 3);
            scale(&client, 0).await;
            ctx.sleep(Duration::from_secs(60)).await;
            scale(&client, 2).await;
        }
    });
    run(&mut cluster, 720);
    let state = cluster.world.snapshot();
    let set = state.list("replicasets.apps", Some("guard")).next().expect("the Deployment has one");
    let failure = set.condition("ReplicaFailure");
    let message = format!("{}: {}", failure["reason"].str(), failure["message"].str());
    (set["status"]["readyReplicas"].int(), message, cluster.sim.control().trace_hash())
}

#[test]
fn a_pod_webhook_without_pods_blocks_its_own_recovery() {
    let (ready, message, hash) = outage(1, value!({"failurePolicy": "Fail"}));
    assert_eq!(ready, 0);
    let begins = "FailedCreate: Internal error occurred: failed calling webhook \"guard.example.io\": failed to call \
                  webhook: Post \"https://guard.guard.svc:443/check?timeout=10s\": dial tcp 10.";
    assert!(message.starts_with(begins), "{message}");
    assert!(message.ends_with(":443: connect: connection refused"), "{message}");
    assert_eq!(outage(1, value!({"failurePolicy": "Fail"})).2, hash, "the same seed gives the same run");
}

#[test]
fn webhook_pods_recover_if_failures_are_ignored_or_their_namespace_is_exempt() {
    assert_eq!(outage(1, value!({"failurePolicy": "Ignore"})).0, 2);
    let others = value!([{"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["guard"]}]);
    assert_eq!(outage(1, value!({"namespaceSelector": {"matchExpressions": others}})).0, 2);
}

/// What came of a create, and how long it took.
type Outcome = (Result<Value, ApiError>, Duration);

/// Creates a ConfigMap that a webhook is asked about, after `before` has happened to the cluster.
fn ask(annotations: Value, more: Value, before: fn(&Ctx)) -> Outcome {
    let mut cluster = cluster(1);
    let outcome: Rc<RefCell<Option<Outcome>>> = Rc::default();
    let result_slot = outcome.clone();
    cluster.user("kubectl", move |ctx, client| {
        let annotations = annotations.clone();
        let configuration = configuration("configmaps", &more);
        let result_slot = result_slot.clone();
        async move {
            guard(&ctx, &client, annotations, &configuration).await;
            before(&ctx);
            let began = ctx.now();
            let created = client.create(&kinds::CONFIGMAPS, &config_map()).await;
            *result_slot.borrow_mut() = Some((created, ctx.now().since(began)));
        }
    });
    run(&mut cluster, 120);
    outcome.take().expect("it was answered")
}

#[track_caller]
fn refused((created, _): &Outcome, expected: &str) {
    let error = created.as_ref().expect_err("it is refused").to_string();
    assert!(error.contains(expected), "{error}");
}

const LATE: &str = "Post \"https://guard.guard.svc:443/check?timeout=3s\": context deadline exceeded";

#[test]
fn webhook_pods_respond_according_to_their_annotations() {
    let answers = |answer: &str| value!({"webhook.seaworthy.dev/answer": answer});
    let allowed = ask(value!({}), value!({}), |_| ());
    assert!(allowed.0.is_ok() && allowed.1 < Duration::from_millis(200), "{allowed:?}");
    refused(
        &ask(answers("deny"), value!({}), |_| ()),
        "admission webhook \"guard.example.io\" denied the request: ",
    );
    let late = ask(answers("hang"), value!({"timeoutSeconds": 3}), |_| ());
    refused(&late, LATE);
    assert_eq!(late.1.as_secs(), 3);
    let ignored = ask(answers("hang"), value!({"timeoutSeconds": 3, "failurePolicy": "Ignore"}), |_| ());
    assert!(ignored.0.is_ok() && ignored.1.as_secs() == 3, "{ignored:?}");
    let slow = ask(value!({"webhook.seaworthy.dev/delay": "2s"}), value!({"timeoutSeconds": 3}), |_| ());
    assert!(slow.0.is_ok() && slow.1.as_secs() == 2, "{slow:?}");
}

#[test]
fn an_unreachable_webhook_fails_after_its_timeout() {
    fn cut(ctx: &Ctx) {
        let control = ctx.control();
        let ends = ["kube-apiserver-0", "kubelet-n0"].map(|name| control.find(name).expect("it runs"));
        control.partition(ends[0], ends[1]);
        control.after(Duration::from_secs(5), move |control| control.heal(ends[0], ends[1]));
    }
    let late = ask(value!({}), value!({"timeoutSeconds": 3}), cut);
    refused(&late, LATE);
    assert_eq!(late.1.as_secs(), 3);
    let healed = ask(value!({}), value!({"timeoutSeconds": 10}), cut);
    assert!(healed.0.is_ok() && healed.1.as_secs() == 5, "{healed:?}");
    let down = ask(value!({}), value!({"timeoutSeconds": 3}), |ctx| {
        let control = ctx.control();
        control.crash(control.find("kubelet-n0").expect("it runs"), sim::CrashKind::Machine);
    });
    refused(&down, LATE);
}

#[test]
fn an_endpoint_without_a_pod_is_called_as_an_external_webhook() {
    let mut cluster = cluster(1);
    let calls: Rc<RefCell<Vec<String>>> = Rc::default();
    let recorded = calls.clone();
    *cluster.world.external_webhooks.borrow_mut() = Some(Box::new(move |call, answer| {
        recorded.borrow_mut().push(format!("{} at {}", call.url, call.address));
        drop(answer.send(Err(apiserver::WebhookError::BadResponse { message: "no time".to_owned() })));
    }));
    cluster.user("kubectl", |ctx, client| async move {
        let slices = GroupVersionResource::new("discovery.k8s.io", "v1", "endpointslices");
        let labels = value!({"kubernetes.io/service-name": "guard"});
        let slice = value!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": "guard-by-hand", "namespace": "guard", "labels": labels},
            "ports": [{"port": 9443}], "endpoints": [{"addresses": ["192.0.2.7"]}],
        });
        let service = value!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": "guard", "namespace": "guard"},
            "spec": {"ports": [{"port": 443, "targetPort": 9443}]},
        });
        create(&client, &kinds::NAMESPACES, &namespace()).await;
        create(&client, &kinds::SERVICES, &service).await;
        create(&client, &slices, &slice).await;
        create(&client, &configurations(), &configuration("configmaps", &value!({}))).await;
        ctx.sleep(Duration::from_secs(1)).await;
        let error = client.create(&kinds::CONFIGMAPS, &config_map()).await.expect_err("it is refused");
        assert!(error.to_string().ends_with("failed to call webhook: no time"), "{error}");
    });
    run(&mut cluster, 60);
    assert_eq!(*calls.borrow(), ["https://guard.guard.svc:443/check?timeout=10s at 192.0.2.7:9443"]);
}
