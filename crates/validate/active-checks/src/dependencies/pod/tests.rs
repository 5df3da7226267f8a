use super::*;
use object::{Time, yaml};
use rules::calls::CallGraph;

const WORKLOAD: &str = "
apiVersion: apps/v1
kind: KIND
metadata: {name: orders, namespace: shop}
spec:
  replicas: 1
  template:
    metadata:
      labels: {app: orders, tier: backend}
      annotations: {sidecar.istio.io/inject: 'true', prometheus.io/scrape: 'true'}
    spec:
      serviceAccountName: orders
      volumes:
      - {name: data, persistentVolumeClaim: {claimName: data}}
      - {name: tls, secret: {secretName: tls, defaultMode: 256, items: [{key: ca, path: ca.crt, mode: 256}]}}
      - {name: mixed, projected: {sources: [{serviceAccountToken: {path: token}}, {configMap: {name: app}}]}}
      containers:
      - name: app
        volumeMounts:
        - {name: data, mountPath: /data}
        - {name: tls, mountPath: /etc/ca.crt, subPath: ca.crt}
        - {name: tls, mountPath: /../../usr/bin}
        - {name: mixed, mountPath: /etc/app}
        envFrom: [{secretRef: {name: db}}]
        env: [{name: LD_PRELOAD, value: $(LIB)/$$(x).so}, {name: CPUS, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}]
";
const POLICY: &str =
    "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: own, namespace: shop},
    spec: {policyTypes: [Egress], podSelector: {matchLabels: {app: orders}}}}";
const BUDGET: &str =
    "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: own, namespace: shop},
    spec: {maxUnavailable: 1, selector: {matchLabels: {app: orders}}}}";

/// Returns the probe pod for a workload of some kind that has a running pod.
fn check(kind: &str, others: &[&str]) -> Result<Value, Obstacle> {
    let workload = WORKLOAD.replace("KIND", kind);
    let objects =
        others.iter().chain([&workload.as_str()]).map(|text| yaml::parse(text).unwrap()).collect::<Vec<_>>();
    let view = View::from_objects(objects, Time::from_unix_seconds(0));
    let graph = CallGraph::of(&view);
    let caller = &graph.callers()[0];

    let running = value!({"metadata": {"name": "orders-1", "uid": "1"}});
    let sources = [Source {
        prefix: "CALLER0_".to_owned(),
        root: "/callers/0".to_owned(),
        spec: caller.spec,
        container: &caller.spec["containers"][0],
    }];
    Ok(Template::new(&view, caller, Some(&running))?.pod(
        "seaworthy",
        "{}",
        &sources,
        Duration::from_secs(60),
    ))
}

fn publishing_service(selector: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: peers, namespace: shop}},
          spec: {{publishNotReadyAddresses: true, selector: {selector}}}}}"
    )
}

#[test]
fn the_pod_has_the_callers_identity_but_no_token_and_is_never_ready() {
    let pod = check("Deployment", &[]).unwrap();

    assert_eq!(*pod.labels(), value!({"app": "orders", "tier": "backend"}));
    assert_eq!(pod.annotation("sidecar.istio.io/inject"), Some("true"));
    assert_eq!(pod.annotation("prometheus.io/scrape"), None);
    assert_eq!(pod["spec"]["serviceAccountName"], "orders");
    assert_eq!(pod["spec"]["automountServiceAccountToken"].as_bool(), Some(false));
    assert_eq!(pod["spec"]["readinessGates"][0]["conditionType"], NEVER_READY);
    assert!(pod.controller_of().is_some());
}

#[test]
fn the_callers_variables_get_a_prefix() {
    let container = &check("Deployment", &[]).unwrap()["spec"]["containers"][0];

    assert_eq!(
        container["env"],
        value!([{"name": "CALLER0_LD_PRELOAD", "value": "$(CALLER0_LIB)/$$(x).so"}])
    );
    assert_eq!(
        container["envFrom"],
        value!([{"prefix": "CALLER0_", "secretRef": {"name": "db", "optional": true}}])
    );
}

#[test]
fn a_service_that_ignores_readiness_never_selects_the_pod() {
    let pod = check("StatefulSet", &[POLICY, &publishing_service("{app: orders, tier: backend}")]).unwrap();
    assert_eq!(*pod.labels(), value!({"app": "orders"}));

    let refused = check("StatefulSet", &[POLICY, &publishing_service("{app: orders}")]);
    assert!(matches!(refused, Err(Obstacle::Traffic { .. })));
}

#[test]
fn a_budget_never_selects_a_pod_whose_replicas_it_cannot_count() {
    assert_eq!(check("Deployment", &[BUDGET]).unwrap().label("app"), None);
    assert_eq!(check("Deployment", &[BUDGET, POLICY]).unwrap().controller_of().unwrap().kind, "Deployment");
    assert!(matches!(check("StatefulSet", &[BUDGET, POLICY]), Err(Obstacle::Budget { .. })));
}

#[test]
fn the_pod_mounts_only_secrets_and_config_maps_below_its_own_directory() {
    let spec = &check("Deployment", &[]).unwrap()["spec"];

    let volumes = value!([
        {"name": "caller-0", "projected": {"sources": [{"secret": {"name": "tls", "optional": true, "items": [{"key": "ca", "path": "ca.crt"}]}}]}},
        {"name": "caller-1", "projected": {"sources": [{"configMap": {"name": "app", "optional": true}}]}},
    ]);
    let mounts = value!([
        {"name": "caller-0", "mountPath": "/callers/0/etc/ca.crt", "subPath": "ca.crt", "readOnly": true},
        {"name": "caller-1", "mountPath": "/callers/0/etc/app", "readOnly": true},
    ]);
    assert_eq!((&spec["volumes"], &spec["containers"][0]["volumeMounts"]), (&volumes, &mounts));
}

#[test]
fn the_pod_leaves_the_last_place_in_a_quota_to_the_application() {
    let pod = "{apiVersion: v1, kind: Pod, metadata: {name: other, namespace: shop},
        spec: {containers: [{name: app, resources: {limits: {cpu: '1'}}}]}}";

    for (resource, hard, scopes, is_refused) in [
        ("pods", "2", "", true),
        ("pods", "3", "", false),
        ("pods", "2", "NotTerminating", false),
        ("limits.cpu", "2400m", "", true),
        ("limits.cpu", "2500m", "", false),
        ("services", "2", "", false),
    ] {
        let quota = format!(
            "{{apiVersion: v1, kind: ResourceQuota, metadata: {{name: own, namespace: shop}}, spec: {{scopes: [{scopes}]}},
              status: {{hard: {{{resource}: '{hard}'}}, used: {{{resource}: '1'}}}}}}"
        );
        assert_eq!(check("Deployment", &[pod, &quota]).is_err(), is_refused, "{quota}");
    }
}

#[test]
fn requests_and_limits_fit_the_limit_range() {
    let range = "{apiVersion: v1, kind: LimitRange, metadata: {name: own, namespace: shop},
        spec: {limits: [{type: Container, min: {cpu: 50m}, max: {cpu: 200m}, maxLimitRequestRatio: {memory: 2}}]}}";
    let expected =
        value!({"requests": {"cpu": "50m", "memory": "128Mi"}, "limits": {"cpu": "200m", "memory": "128Mi"}});

    assert_eq!(check("Deployment", &[range]).unwrap()["spec"]["containers"][0]["resources"], expected);
}

#[test]
fn the_pod_has_the_uid_that_openshift_has_assigned() {
    let namespace = "{apiVersion: v1, kind: Namespace,
        metadata: {name: shop, annotations: {openshift.io/sa.scc.uid-range: 5000/100}}}";

    for (others, user) in [(&[namespace][..], 5000), (&[], 65532)] {
        assert_eq!(check("Deployment", others).unwrap()["spec"]["securityContext"]["runAsUser"].int(), user);
    }
}
