//! Tests which differences between manifests and running objects count as drift.

use drift::{Declaration, added_since, compare, declared_by_snapshot, declared_in_cluster};
use object::{Time, json, value, yaml};
use report::CheckResult;
use view::View;

fn view(objects: &str) -> View {
    let now = Time::parse("2026-02-01T12:00:00Z").unwrap();
    View::from_objects(yaml::parse_all(objects).unwrap(), now).with_kubernetes_version("v1.36.3")
}

fn summarize(result: &CheckResult) -> String {
    let line =
        |finding: &report::Finding| format!("{} {}: {}\n", finding.code, finding.object, finding.title);
    result.findings.iter().map(line).collect()
}

fn check(declared: &str, running: &str, expected: &str) {
    let declared: Vec<Declaration> = yaml::parse_all(declared)
        .unwrap()
        .into_iter()
        .map(|object| Declaration::new(object, "a file"))
        .collect();
    let result = compare(&declared, &view(running));
    assert_eq!(summarize(&result), expected);
    assert_eq!(result.errors, Vec::<String>::new());
}

const DEPLOYMENT: &str = "\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1', resources: {requests: {cpu: 1000m}}}]}
";

/// The same object as a cluster stores it: with defaults, and with the given changes.
fn stored(replicas: usize, container: &str, fields: &str) -> String {
    format!(
        "\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: shop
  uid: u1
  generation: 2
  annotations: {{deployment.kubernetes.io/revision: '2'}}
  managedFields:
  - {{manager: kubectl-client-side-apply, operation: Update, time: '2026-02-01T10:00:00Z', fieldsV1: {{'f:spec': {{'f:replicas': {{}}}}}}}}
  - {{manager: kubectl-edit, operation: Update, time: '2026-02-01T11:00:00Z', fieldsV1: {fields}}}
spec:
  progressDeadlineSeconds: 600
  replicas: {replicas}
  revisionHistoryLimit: 10
  selector: {{matchLabels: {{app: web}}}}
  strategy: {{type: RollingUpdate, rollingUpdate: {{maxSurge: 25%, maxUnavailable: 25%}}}}
  template:
    metadata:
      labels: {{app: web}}
      annotations: {{kubectl.kubernetes.io/restartedAt: '2026-02-01T10:30:00Z'}}
    spec:
      containers:
      - {{name: web, image: 'web:1', imagePullPolicy: IfNotPresent, resources: {{requests: {{cpu: '1'}}}}{container},
          terminationMessagePath: /dev/termination-log, terminationMessagePolicy: File}}
      dnsPolicy: ClusterFirst
      restartPolicy: Always
      schedulerName: default-scheduler
      securityContext: {{}}
      terminationGracePeriodSeconds: 30
status: {{replicas: {replicas}}}
"
    )
}

#[test]
fn defaults_equal_quantities_and_restarts_are_not_drift() {
    check(DEPLOYMENT, &stored(3, "", "{}"), "");
}

#[test]
fn drift_names_the_field_manager() {
    let scaled = "OBJECT_CHANGED Deployment shop/web: spec.replicas is 0 (declared as 3); changed by kubectl-edit at 2026-02-01T11:00:00Z\n";
    check(DEPLOYMENT, &stored(0, "", "{'f:spec': {'f:replicas': {}}}"), scaled);
}

#[test]
fn replicas_set_by_an_hpa_are_not_drift() {
    let autoscaler = "\
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec: {maxReplicas: 9, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}}
";
    check(DEPLOYMENT, &(stored(7, "", "{}") + autoscaler), "");
}

#[test]
fn fields_added_by_users_are_drift_but_not_those_added_by_controllers() {
    let variable = ", env: [{name: DEBUG, value: 'true'}]";
    let owned = "{'f:spec': {'f:template': {'f:spec': {'f:containers': {'k:{\"name\":\"web\"}': {'f:env': {'.': {}}}}}}}}";
    let added = "OBJECT_CHANGED Deployment shop/web: spec.template.spec.containers[name=web].env was added: \
                 [{\"name\":\"DEBUG\",\"value\":\"true\"}]; changed by kubectl-edit at 2026-02-01T11:00:00Z\n";
    check(DEPLOYMENT, &stored(3, variable, owned), added);
    check(DEPLOYMENT, &stored(3, variable, owned).replace("kubectl-edit", "mesh-injector"), "");
}

#[test]
fn metadata_added_by_deployment_tools_is_not_drift() {
    let config = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: b}\ndata: {c: d}\n";
    let marked = "\
apiVersion: v1
kind: ConfigMap
metadata:
  name: a
  namespace: b
  annotations: {argocd.argoproj.io/tracking-id: 'x:/ConfigMap:b/a', meta.helm.sh/release-name: x}
  labels: {app.kubernetes.io/instance: x, kustomize.toolkit.fluxcd.io/name: x, owner: me}
  managedFields:
  - manager: kustomize-controller
    operation: Apply
    time: '2026-02-01T10:00:00Z'
    fieldsV1:
      f:metadata:
        f:annotations: {f:argocd.argoproj.io/tracking-id: {}, f:meta.helm.sh/release-name: {}}
        f:labels: {f:app.kubernetes.io/instance: {}, f:kustomize.toolkit.fluxcd.io/name: {}, f:owner: {}}
data: {c: d}
";
    let found = "OBJECT_CHANGED ConfigMap b/a: metadata.labels.owner was added: \"me\"; changed by kustomize-controller at \
                 2026-02-01T10:00:00Z\n";
    check(config, marked, found);
}

#[test]
fn scaling_to_zero_is_drift_without_a_field_manager() {
    let undeclared = DEPLOYMENT.replace("  replicas: 3\n", "");
    check(&undeclared, &stored(1, "", "{}"), "");
    let scaled = "OBJECT_CHANGED Deployment shop/web: spec.replicas is 0 (declared as 1)\n";
    check(&undeclared, &stored(0, "", "{}").replace("'f:replicas'", "'f:paused'"), scaled);
}

#[test]
fn long_values_are_shown_where_they_differ() {
    let config = |end: &str| {
        let text = "broker:9092, ".repeat(9);
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a, namespace: b}}\ndata: {{c: '{text}{end}:9092'}}\n"
        )
    };
    let declared = Declaration::new(yaml::parse(&config("old")).unwrap(), "a file");
    let title = compare(&[declared], &view(&config("new"))).findings[0].title.clone();
    assert!(title.contains("broker:9092, new") && title.contains("broker:9092, old"), "{title}");
    assert!(title.len() < 200, "{title}");
}

#[test]
fn rbac_and_policy_drift_is_listed_first() {
    let declared = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: reader}
rules: [{apiGroups: [''], resources: [pods], verbs: [get, list]}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {pod-security.kubernetes.io/enforce: restricted}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny, namespace: shop}
spec: {podSelector: {}, policyTypes: [Ingress]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota, namespace: shop}
spec: {hard: {pods: '10'}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}
provisioner: disks.example
";

    let running = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: reader}
rules: [{apiGroups: [''], resources: [pods, secrets], verbs: [get, list]}]
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {kubernetes.io/metadata.name: shop, pod-security.kubernetes.io/enforce: privileged}}
spec: {finalizers: [kubernetes]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota, namespace: shop}
spec: {hard: {pods: '50'}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: fast, annotations: {storageclass.kubernetes.io/is-default-class: 'false'}}
provisioner: disks.example
reclaimPolicy: Delete
volumeBindingMode: Immediate
";

    check(
        declared,
        running,
        "\
RIGHTS_WIDENED ClusterRole reader: the role now allows get on secrets
POLICY_WEAKENED Namespace shop: metadata.labels[\"pod-security.kubernetes.io/enforce\"] is \"privileged\" (declared as \"restricted\")
DEFAULT_CHANGED StorageClass fast: metadata.annotations[\"storageclass.kubernetes.io/is-default-class\"] is \"false\" (declared as \"true\")
POLICY_WEAKENED NetworkPolicy shop/deny: not found in the cluster, but is declared in a file
POLICY_WEAKENED ResourceQuota shop/quota: spec.hard.pods is \"50\" (declared as \"10\")
",
    );
}

#[test]
fn declarations_come_from_last_applied_annotations_and_helm_releases() {
    let applied = value!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "namespace": "shop"}, "data": {"level": "info"},
    });
    let annotation = json::to_string(&applied);
    let running = applied
        .clone()
        .with(&["data", "level"], "debug")
        .with(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"], annotation);
    let installed =
        value!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "b"}, "data": {"x": "1"}});
    let release = value!({
        "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1", "metadata": {"name": "r", "namespace": "shop"},
        "release": {"name": "web", "revision": 4, "objects": [installed]},
    });
    let view = View::from_objects([running, release], Time::parse("2026-02-01T12:00:00Z").unwrap());
    let (declared, unreadable) = declared_in_cluster(&view);
    assert!(unreadable.is_empty(), "{unreadable:?}");
    assert_eq!(
        summarize(&compare(&declared, &view)),
        "\
OBJECT_GONE ConfigMap shop/b: not found in the cluster, but is declared in Helm release shop/web, revision 4
OBJECT_CHANGED ConfigMap shop/a: data.level differs in a hidden value
"
    );
}

#[test]
fn an_earlier_snapshot_declares_all_its_objects() {
    let config = |level: &str, name: &str| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, namespace: shop}}\ndata: {{level: {level}}}\n---\n"
        )
    };
    let binding = "\
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: all}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: User, name: eve}]
";
    let before = view(&(config("info", "a") + &config("info", "b")));
    let after = view(&(config("debug", "a") + &config("info", "c") + binding));
    let result = compare(&declared_by_snapshot(&before), &after).with_findings(added_since(&before, &after));
    assert_eq!(
        summarize(&result),
        "\
RIGHTS_WIDENED ClusterRoleBinding all: new object: User eve now has the permissions of ClusterRole cluster-admin
OBJECT_GONE ConfigMap shop/b: not found in the cluster, but exists in the snapshot of 2026-02-01T12:00:00Z
OBJECT_CHANGED ConfigMap shop/a: data.level differs in a hidden value
OBJECT_NEW ConfigMap shop/c: the object is not in the earlier snapshot
"
    );
}

#[test]
fn an_object_that_cannot_be_looked_up_never_passes() {
    let unread = view("").with_unread(view::Unread::new("configmaps", None, "forbidden"));
    let object = |kind: &str, group: &str| {
        Declaration::new(value!({"apiVersion": group, "kind": kind, "metadata": {"name": "a"}}), "a file")
    };
    let result = compare(&[object("ConfigMap", "v1"), object("Widget", "example.com/v1")], &unread);
    assert_eq!(
        result.errors,
        [
            "default/a: configmaps could not be read: forbidden",
            "a: the cluster does not serve kind Widget in example.com/v1"
        ]
    );
    assert_eq!(result.findings, Vec::new());
}

/// Compares two views as `drift --since` does.
fn since(before: &str, after: &str) -> String {
    let [before, after] = [before, after].map(view);
    summarize(&compare(&declared_by_snapshot(&before), &after).with_findings(added_since(&before, &after)))
}

#[test]
fn a_taint_is_drift_unless_kubernetes_derives_it_from_the_state_of_the_node() {
    let node = |name: &str, taints: &str| {
        let manager = "{manager: kube-controller-manager, fieldsV1: {'f:spec': {'f:taints': {}}}}";
        format!(
            "{{apiVersion: v1, kind: Node, metadata: {{name: {name}, uid: u, managedFields: [{manager}]}}, spec: {{taints: [{taints}]}}}}"
        )
    };

    assert!(since(&node("a", ""), &node("a", "{key: drydock, effect: NoSchedule}")).contains("drydock"));
    assert_eq!(
        since(&node("a", ""), &node("a", "{key: node.kubernetes.io/unreachable, effect: NoExecute}")),
        ""
    );
    assert_eq!(since(&node("a", ""), &node("b", "")), "");
}

#[test]
fn a_volume_is_compared_but_may_come_and_go_with_its_claim() {
    let volume = |name: &str, policy: &str| {
        let metadata =
            format!("{{name: {name}, uid: u, annotations: {{pv.kubernetes.io/provisioned-by: csi}}}}");
        let spec =
            format!("{{persistentVolumeReclaimPolicy: {policy}, claimRef: {{namespace: shop, name: data}}}}");
        format!("{{apiVersion: v1, kind: PersistentVolume, metadata: {metadata}, spec: {spec}}}\n---\n")
    };
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: shop, uid: c}, spec: {volumeName: a}}";

    assert!(since(&volume("a", "Retain"), &volume("a", "Delete")).contains("persistentVolumeReclaimPolicy"));
    assert!(since(&(volume("a", "Retain") + claim), claim).starts_with("OBJECT_GONE PersistentVolume a"));
    assert_eq!(since(&volume("a", "Retain"), &volume("b", "Retain")), "");
}

#[test]
fn tolerations_that_admission_appends_are_no_drift() {
    let pod = |metadata: &str, added: &str| {
        let spec = format!(
            "containers: [{{name: a, image: a}}], tolerations: [{{key: gpu, operator: Exists}}, {added}]"
        );
        format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: a, namespace: shop, {metadata}}}, spec: {{{spec}}}}}"
        )
    };
    let manager = |name: &str, hour: u8| {
        format!(
            "{{manager: {name}, time: '2026-02-01T{hour}:00:00Z', fieldsV1: {{'f:spec': {{'f:tolerations': {{}}}}}}}}"
        )
    };
    let drift = |managers: &str, added: &str| {
        let declared = Declaration::new(yaml::parse_all(&pod("", "")).unwrap().remove(0), "a file");
        summarize(&compare(&[declared], &view(&pod(&format!("managedFields: [{managers}]"), added))))
    };

    let created = manager("kubectl-create", 10);
    let patched = format!("{created}, {}", manager("kubectl-patch", 11));
    let default =
        "{key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 300}";

    assert_eq!(drift(&created, "{key: spot, operator: Exists}"), "");
    assert_eq!(drift(&patched, default), "");
    assert!(drift(&patched, "{key: spot, operator: Exists}").contains("spot"));
}

#[test]
fn a_second_variable_of_the_same_name_is_drift() {
    let with_env = |env: &str| stored(3, &format!(", env: [{{name: HOST, value: db}}, {env}]"), "{}");

    assert!(since(&with_env(""), &with_env("{name: HOST, value: localhost}")).contains("localhost"));
}

#[test]
fn no_data_of_a_secret_is_compared_or_shown() {
    let secret = |data: &str| {
        format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: tls, namespace: shop, uid: u}}, data: {{{data}}}}}"
        )
    };

    assert_eq!(since(&secret("tls.crt: T0xE"), &secret("tls.crt: TkVX")), "");

    let added = since(&secret(""), &secret("tls.crt: TkVX"));
    assert!(added.contains("tls.crt") && !added.contains("TkVX"), "{added}");
}
