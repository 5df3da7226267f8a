//! Workloads, owners, pod specs, references and routes.

use object::{Time, Value, value};
use view::{BackendPort, BackendTarget, PodSpec, PodTemplate, Route, View, Workload, WorkloadRef};

fn yaml(text: &str) -> Value {
    object::yaml::parse(text).unwrap()
}

fn owned(api_version: &str, kind: &str, name: &str, owner: &str) -> Value {
    let (owner_kind, owner_name) = owner.split_once(' ').unwrap();
    let owner = value!({"kind": owner_kind, "name": owner_name, "controller": true});
    let metadata = value!({"namespace": "shop", "name": name, "ownerReferences": [owner]});
    value!({"apiVersion": api_version, "kind": kind, "metadata": metadata})
}

#[test]
fn a_pod_belongs_to_a_workload_of_any_kind() {
    let owners = [
        owned("apps/v1", "ReplicaSet", "canary-5d4", "Rollout canary"),
        owned("batch/v1", "Job", "backup-1", "CronJob backup"),
    ];
    let view = View::from_objects(owners, Time::from_unix_seconds(0));

    for (owner, expected) in [
        ("ReplicaSet canary-5d4", "Rollout canary"),
        ("ReplicaSet unlisted-5d4", "Deployment unlisted"),
        ("ReplicaSet plain", "ReplicaSet plain"),
        ("Job backup-1", "CronJob backup"),
        ("Cluster postgres", "Cluster postgres"),
        ("Node node-1", "Pod app"),
    ] {
        let pod =
            owned("v1", "Pod", "app-node-1", owner).with(&["metadata", "labels", "pod-template-hash"], "5d4");
        let workload = WorkloadRef::of_pod(&view, &pod);
        assert_eq!(format!("{} {}", workload.kind, workload.name), expected);
    }
}

#[test]
fn a_custom_kind_with_a_built_in_name_is_not_built_in() {
    assert!(Workload::of(&yaml("{apiVersion: apps/v1, kind: StatefulSet}")).is_some());
    assert!(Workload::of(&yaml("{apiVersion: apps.kruise.io/v1beta1, kind: StatefulSet}")).is_none());
}

#[test]
fn a_daemon_set_is_not_ready_until_its_nodes_are_counted() {
    let new = yaml("{apiVersion: apps/v1, kind: DaemonSet, status: {desiredNumberScheduled: 0}}");
    let counted = new.clone().with(&["status", "observedGeneration"], 1);

    assert!(!Workload::of(&new).unwrap().is_ready());
    assert!(Workload::of(&counted).unwrap().is_ready());
}

#[test]
fn only_a_template_with_containers_is_a_pod_template() {
    for pointer in ["/template", "/spec/template", "/spec/jobTemplate/spec/template"] {
        let path: Vec<&str> = pointer.split('/').skip(1).collect();
        let workload = Value::map().with(&path, yaml("spec: {containers: [{name: app}]}"));
        let other = Value::map().with(&path, yaml("spec: {machineType: large}"));

        assert_eq!(PodTemplate::of(&workload).unwrap().pointer, pointer);
        assert!(PodTemplate::of(&other).is_none());
    }
}

const POD: &str = "
metadata: {name: web}
spec:
  serviceAccountName: account
  imagePullSecrets: [{name: registry}, {name: ''}]
  initContainers: [{envFrom: [{configMapRef: {name: overrides, optional: true}}]}]
  containers: [{env: [{value: plain}, {valueFrom: {secretKeyRef: {name: db, key: url}}}]}]
  volumes:
  - {name: data, persistentVolumeClaim: {claimName: data}}
  - {name: scratch, ephemeral: {}}
  - {name: tls, secret: {secretName: tls, items: [{key: crt}]}}
  - {name: kube-api-access-x, projected: {sources: [{configMap: {name: ca}}]}}
";

#[test]
fn references_have_a_kind_and_a_pointer() {
    let pod = yaml(POD);
    let references = PodSpec::of_pod(&pod).references();
    let found: Vec<String> =
        references.iter().map(|it| format!("{} {} {}", it.kind.name(), it.name, it.pointer())).collect();

    assert_eq!(
        found,
        [
            "ServiceAccount account /spec/serviceAccountName",
            "Secret registry /spec/imagePullSecrets/0/name",
            "ConfigMap overrides /spec/initContainers/0/envFrom/0/configMapRef/name",
            "Secret db /spec/containers/0/env/1/valueFrom/secretKeyRef/name",
            "PersistentVolumeClaim data /spec/volumes/0/persistentVolumeClaim/claimName",
            "Secret tls /spec/volumes/2/secret/secretName",
            "ConfigMap ca /spec/volumes/3/projected/sources/0/configMap/name",
        ]
    );
}

#[test]
fn required_configuration_lists_its_keys() {
    let pod = yaml(POD);
    let required =
        PodSpec::of_pod(&pod).configuration().filter(|it| !it.is_optional() && !it.is_token_volume);

    assert_eq!(required.map(|reference| reference.keys()).collect::<Vec<_>>(), [["url"], ["crt"]]);
}

#[test]
fn an_ephemeral_claim_is_mounted_but_does_not_outlive_the_pod() {
    let pod = yaml(POD);

    assert_eq!(view::mounted_claims(&pod).collect::<Vec<_>>(), ["data", "web-scratch"]);
    assert_eq!(PodSpec::of_pod(&pod).claims().collect::<Vec<_>>(), ["data"]);
}

#[test]
fn an_ingress_has_a_route_for_each_path_and_the_default_backend() {
    let ingress = yaml(
        "
kind: Ingress
spec:
  defaultBackend: {resource: {apiGroup: example.com, kind: Bucket, name: assets}}
  rules:
  - http:
      paths:
      - {path: /new, backend: {service: {name: web, port: {name: http}}}}
      - {path: /old, backend: {serviceName: web, servicePort: '80'}}
",
    );
    let found: Vec<_> =
        Route::all_of(&ingress).iter().map(|route| (route.path, route.backends[0].target)).collect();

    assert_eq!(
        found,
        [
            (None, BackendTarget::Resource { group: "example.com", kind: "Bucket" }),
            (Some("/new"), BackendTarget::Service(BackendPort::Name("http"))),
            (Some("/old"), BackendTarget::Service(BackendPort::Number(80))),
        ]
    );
}

#[test]
fn the_services_of_a_gateway_route_have_weight_and_are_in_the_core_group() {
    let route = yaml(
        "
kind: HTTPRoute
metadata: {namespace: shop}
spec:
  rules:
  - backendRefs:
    - {name: web}
    - {name: drained, weight: 0}
    - {name: function, group: serving.knative.dev, kind: Service}
    - {name: login, namespace: auth, group: '', kind: Service}
",
    );
    let routes = Route::all_of(&route);
    let services: Vec<_> = routes[0].services().map(|service| (service.namespace, service.name)).collect();

    assert_eq!(services, [("shop", "web"), ("auth", "login")]);
}
