//! Tests that a pool can launch new nodes, and that the pods can start on them.

use crate::pools::{
    AKS, AKS_AUTO, EKS, GKE, KARPENTER, assert_doubt, changed, has_doubt, karpenter, map, rehearsed,
    with_budget, with_node_pool, with_nodes,
};
use crate::simulated::conclude;
use object::{Value, value};

fn pool(labels: &str, spec: &str) -> Vec<Value> {
    [with_nodes(&[labels; 2]), vec![karpenter("NodePool", spec)]].concat()
}

#[test]
#[ignore = "slow"]
fn pods_must_fit_the_template_of_their_node_pool() {
    for (template, expected) in [
        ("metadata: {labels: {team: a}}", false),
        ("metadata: {labels: {team: b}}", true),
        ("", true),
        ("spec: {requirements: [{key: team, operator: In, values: [b, a]}]}", false),
        ("spec: {requirements: [{key: team, operator: NotIn, values: [a]}]}", true),
        ("metadata: {labels: {team: a}}, spec: {taints: [{key: own, effect: NoSchedule}]}", true),
    ] {
        let objects = pool(&format!("{KARPENTER}, team: a"), &format!("template: {{{template}}}"));
        let objects = changed(objects, "Pod", &["spec", "nodeSelector"], map("team: a"));
        assert_eq!(has_doubt(objects, "fit no node"), expected, "{template}");
    }
}

#[test]
#[ignore = "slow"]
fn pods_must_not_select_the_old_image() {
    let labels = format!("{AKS}, kubernetes.azure.com/node-image-version: old");

    for (selector, expected) in [(AKS, false), (labels.as_str(), true)] {
        let objects =
            changed(with_nodes(&[labels.as_str(); 2]), "Pod", &["spec", "nodeSelector"], map(selector));
        assert_eq!(has_doubt(objects, "fit no node"), expected, "{selector}");
    }
}

#[test]
#[ignore = "slow"]
fn a_node_limit_must_leave_room_for_a_replacement() {
    assert!(has_doubt(pool(KARPENTER, "replicas: 2, limits: {nodes: '2'}"), "limits.nodes"));
    assert!(!has_doubt(pool(KARPENTER, "replicas: 2, limits: {nodes: '3'}"), "limits.nodes"));
}

#[test]
#[ignore = "slow"]
fn karpenter_needs_a_ready_replica() {
    for replicas in [0, 1] {
        let mut objects = pool(KARPENTER, "");
        objects.push(map(&format!(
            "apiVersion: apps/v1, kind: Deployment, metadata: {{name: karpenter, namespace: shop}},
             status: {{readyReplicas: {replicas}}}, spec: {{replicas: {replicas}, selector: {{matchLabels: {{app: a}}}},
             template: {{metadata: {{labels: {{app: a}}}}, spec: {{containers: [{{name: a, image: a}}]}}}}}}"
        )));
        assert_eq!(has_doubt(objects, "Karpenter has no ready replica"), replicas == 0);
    }
}

#[test]
#[ignore = "slow"]
fn an_aks_node_class_must_not_pin_a_version() {
    for (spec, expected) in [
        ("imageFamily: Ubuntu", false),
        ("versionSelection: {kubernetesVersion: 1.35.1}", true),
        ("imageVersion: old", true),
    ] {
        let mut objects = pool(AKS_AUTO, "template: {spec: {nodeClassRef: {kind: AKSNodeClass, name: a}}}");
        objects.push(karpenter("AKSNodeClass", spec).with(&["apiVersion"], "karpenter.azure.com/v1beta1"));
        assert_eq!(has_doubt(objects, "pins it"), expected, "{spec}");
    }
}

#[test]
#[ignore = "slow"]
fn a_fail_closed_webhook_must_exclude_konnectivity() {
    for (excluded, expected) in [("konnectivity-agent", false), ("other", true)] {
        let mut objects = with_nodes(&[GKE; 2]);
        for pod in objects.iter_mut().filter(|object| object["kind"] == "Pod") {
            pod.set(&["metadata", "labels", "k8s-app"], "konnectivity-agent");
        }

        objects.push(map(&format!(
            "apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {{name: a}},
             webhooks: [{{name: a.example.com, admissionReviewVersions: [v1], sideEffects: None, failurePolicy: Fail,
             clientConfig: {{service: {{namespace: shop, name: a}}}},
             objectSelector: {{matchExpressions: [{{key: k8s-app, operator: In, values: [konnectivity-agent]}},
             {{key: k8s-app, operator: NotIn, values: [{excluded}]}}]}},
             rules: [{{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}}]}}]"
        )));
        assert_eq!(has_doubt(objects, "reach it through"), expected, "{excluded}");
    }
}

#[test]
#[ignore = "slow"]
fn a_missing_controller_or_node_class_is_unknown() {
    let with_class = |labels: &str, kind: &str| {
        pool(labels, &format!("template: {{spec: {{nodeClassRef: {{kind: {kind}, name: a}}}}}}"))
    };

    assert!(has_doubt(with_class(KARPENTER, "EC2NodeClass"), "Karpenter has no ready replica"));
    assert!(!has_doubt(with_class(AKS_AUTO, "AKSNodeClass"), "Karpenter has no ready replica"));
    assert!(has_doubt(with_class(AKS_AUTO, "AKSNodeClass"), "NodeClass was not read"));
    assert!(has_doubt(with_class(KARPENTER, "OtherNodeClass"), "OtherNodeClass is unknown"));
}

#[test]
#[ignore = "slow"]
fn nodes_of_an_older_template_prove_nothing_about_the_new_ones() {
    let hash = ["metadata", "annotations", "karpenter.sh/nodepool-hash"];

    for (of_pool, expected) in [("1", false), ("2", true)] {
        let objects = changed(pool(KARPENTER, ""), "Node", &hash, Value::from("1"));
        let objects = changed(objects, "NodePool", &hash, Value::from(of_pool));
        assert_eq!(has_doubt(objects, "has changed since"), expected);
    }
}

/// Returns whether the upgrade of pods with a `nodeSelector` has a condition on a label.
fn assumes_label(objects: Vec<Value>, selector: &str) -> bool {
    let objects = changed(objects, "Pod", &["spec", "nodeSelector"], map(selector));
    assumes(objects, "the new nodes get the label")
}

fn assumes(objects: Vec<Value>, condition: &str) -> bool {
    let (chapters, _) = rehearsed(objects, "").unwrap();
    conclude(chapters).assumptions.iter().any(|text| text.contains(condition))
}

#[test]
#[ignore = "slow"]
fn a_required_label_is_a_condition_unless_new_nodes_are_known_to_get_it() {
    let labels = format!("{GKE}, kubernetes.io/os: linux, team: a, os-version: a, cloud.google.com/build: a");
    let plain = with_nodes(&[labels.as_str(); 2]);
    assert!(assumes_label(plain.clone(), "team: a"));
    assert!(!assumes_label(plain.clone(), &format!("{GKE}, kubernetes.io/os: linux")));

    let record = map("node.gke.io/last-applied-node-labels: 'team=a,os-version=a,cloud.google.com/build=a'");
    let recorded = changed(plain.clone(), "Node", &["metadata", "annotations"], record);
    assert!(!assumes_label(recorded.clone(), "team: a"));
    assert!(assumes_label(recorded.clone(), "os-version: a"));
    assert!(assumes_label(recorded, "cloud.google.com/build: a"));

    for (manager, expected) in [("kubelet", false), ("Terraform", true)] {
        let entry = map(
            "operation: Update, apiVersion: v1, fieldsType: FieldsV1, fieldsV1: {'f:metadata': {'f:labels': {'f:team': {}}}}",
        );
        let entry = entry.with(&["manager"], manager);
        let objects = changed(plain.clone(), "Node", &["metadata", "managedFields"], value!([entry]));
        assert_eq!(assumes_label(objects, "team: a"), expected, "{manager}");
    }
}

const CRON_JOB: &str =
    "apiVersion: batch/v1, kind: CronJob, spec: {schedule: '0 3 * * *', jobTemplate: {spec: {TEMPLATE}}}";
const SCALED_TO_ZERO: &str =
    "apiVersion: apps/v1, kind: Deployment, spec: {replicas: 0, selector: {matchLabels: {app: a}}, TEMPLATE}";
const WORKLOADS: [&str; 4] = [
    CRON_JOB,
    SCALED_TO_ZERO,
    "apiVersion: batch/v1, kind: Job, spec: {suspend: true, TEMPLATE}",
    "apiVersion: apps/v1, kind: DaemonSet, spec: {selector: {matchLabels: {app: a}}, TEMPLATE}",
];

/// Returns two nodes with these labels, and a workload without pods whose template has the fields in `placement`.
fn with_template(labels: &str, workload: &str, placement: &str) -> Vec<Value> {
    let policy = if workload.contains("Job") { "Never" } else { "Always" };
    let template = format!(
        "template: {{metadata: {{labels: {{app: a}}}}, \
         spec: {{restartPolicy: {policy}, containers: [{{name: a, image: 'a:1'}}], {placement}}}}}"
    );

    let mut objects = with_nodes(&[labels; 2]);
    objects.push(
        map(&workload.replace("TEMPLATE", &template)).with(&["metadata"], map("name: a, namespace: shop")),
    );
    objects
}

#[test]
#[ignore = "slow"]
fn a_label_that_only_a_pod_template_requires_is_a_condition() {
    for workload in WORKLOADS {
        for (selector, expected) in [("team: a", true), (GKE, false)] {
            let objects =
                with_template(&format!("{GKE}, team: a"), workload, &format!("nodeSelector: {{{selector}}}"));
            assert_eq!(assumes(objects, "get the label"), expected, "{workload} {selector}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_pod_template_must_not_select_the_old_image() {
    let labels = format!("{AKS}, kubernetes.azure.com/node-image-version: old");

    for workload in WORKLOADS {
        for (selector, expected) in [(labels.as_str(), true), (AKS, false)] {
            let objects = with_template(&labels, workload, &format!("nodeSelector: {{{selector}}}"));
            assert_eq!(has_doubt(objects, "fit no node"), expected, "{workload} {selector}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_runtime_class_or_a_hard_spread_constraint_requires_its_label() {
    for (placement, expected) in [
        ("runtimeClassName: a", true),
        (
            "topologySpreadConstraints: [{maxSkew: 1, topologyKey: team, whenUnsatisfiable: DoNotSchedule}]",
            true,
        ),
        (
            "topologySpreadConstraints: [{maxSkew: 1, topologyKey: team, whenUnsatisfiable: ScheduleAnyway}]",
            false,
        ),
    ] {
        let mut objects = with_template(&format!("{GKE}, team: a"), CRON_JOB, placement);
        objects.push(map(
            "apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: a}, handler: a, scheduling: {nodeSelector: {team: a}}",
        ));
        assert_eq!(assumes(objects, "get the label"), expected, "{placement}");
    }
}

#[test]
#[ignore = "slow"]
fn a_pinned_workload_without_replicas_needs_the_name_of_its_node() {
    assert!(assumes(with_template(GKE, SCALED_TO_ZERO, "nodeName: n1"), "keeps the name n1"));
    assert!(!assumes(with_template(AKS, SCALED_TO_ZERO, "nodeName: n1"), "keeps the name"));
}

#[test]
#[ignore = "slow"]
fn a_required_label_is_a_condition_on_an_unknown_platform() {
    for (selector, plan, expected) in [
        ("team: a", "", true),
        ("kubernetes.io/os: linux", "", false),
        ("team: a", "platform: kubeadm\n", false),
    ] {
        let objects = with_template(
            "team: a, kubernetes.io/os: linux",
            CRON_JOB,
            &format!("nodeSelector: {{{selector}}}"),
        );
        let (chapters, _) = rehearsed(objects, plan).unwrap();

        let is_assumed = conclude(chapters).assumptions.iter().any(|text| text.contains("the label"));
        assert_eq!(is_assumed, expected, "{selector} {plan}");
    }
}

#[test]
#[ignore = "slow"]
fn a_label_that_its_node_pool_does_not_set_is_a_condition() {
    let label = "example.com/team: a";
    let labels = format!("{KARPENTER}, {label}");

    assert!(assumes_label(pool(&labels, ""), label));
    assert!(!assumes_label(pool(&labels, "template: {metadata: {labels: {example.com/team: a}}}"), label));
}

#[test]
#[ignore = "slow"]
fn karpenter_needs_a_ready_pool_with_initialized_nodes_and_a_free_budget() {
    let healthy = || with_node_pool(with_nodes(&[KARPENTER; 3]), "");
    assert_doubt(healthy(), "", None);

    let conditions = ["status", "conditions"];
    let deletion = ["metadata", "deletionTimestamp"];
    let unregistered = "[{type: Ready, status: 'True'}, {type: NodeRegistrationHealthy, status: 'False'}]";
    for (kind, path, value, expected) in [
        ("NodePool", conditions, "[]", "NodePool a is not Ready"),
        ("NodePool", conditions, unregistered, "NodeRegistrationHealthy"),
        ("NodePool", deletion, "'2026-01-01T00:00:00Z'", "is being deleted"),
        ("Node", ["metadata", "labels"], "{karpenter.sh/nodepool: a}", "karpenter.sh/initialized"),
        ("Node", conditions, "[{type: Ready, status: 'False'}]", "use up its budget"),
        ("NodeClaim", deletion, "'2026-01-01T00:00:00Z'", "use up its budget"),
        ("NodeClaim", ["status", "nodeName"], "other", "without a NodeClaim"),
        ("NodeClaim", conditions, "[]", "is not Launched"),
    ] {
        assert_doubt(
            changed(healthy(), kind, &path, object::yaml::parse(value).unwrap()),
            "",
            Some(expected),
        );
    }
}

#[test]
#[ignore = "slow"]
fn a_node_class_must_be_ready() {
    for status in ["True", "False"] {
        let spec = "template: {spec: {nodeClassRef: {kind: AKSNodeClass, name: a}}}";
        let class = karpenter("AKSNodeClass", "").with(&["apiVersion"], "karpenter.azure.com/v1beta1");

        let mut objects = with_node_pool(with_nodes(&[AKS_AUTO; 2]), spec);
        objects.push(class.with(&["status", "conditions"], value!([{"type": "Ready", "status": status}])));
        assert_eq!(has_doubt(objects, "is not Ready"), status == "False");
    }
}

#[test]
#[ignore = "slow"]
fn a_pdb_does_not_protect_pods_that_tolerate_karpenters_taint() {
    for (labels, key, expected) in [
        (KARPENTER, "karpenter.sh/disrupted", true),
        (KARPENTER, "own", false),
        (EKS, "karpenter.sh/disrupted", false),
    ] {
        let mut objects = with_budget(with_nodes(&[labels; 2]), 1);
        for pod in objects.iter_mut().filter(|object| object["kind"] == "Pod") {
            pod.set(&["spec", "tolerations"], value!([{"key": key, "operator": "Exists"}]));
        }

        let (chapters, _) = rehearsed(objects, "").unwrap();
        let is_down = chapters[0].unranked_findings().any(|finding| finding.code == "UPGRADE_WORKLOAD_DOWN");
        assert_eq!(is_down, expected, "{labels} {key}");
    }
}

#[test]
#[ignore = "slow"]
fn a_pod_that_needs_its_zone_cannot_count_on_the_surge_node_of_aks() {
    for (pool, zones, expected) in
        [(AKS, ["a", "b", "c"], true), (AKS, ["a", "a", "b"], false), (EKS, ["a", "b", "c"], false)]
    {
        let labels = zones.map(|zone| format!("{pool}, topology.kubernetes.io/zone: {zone}"));
        let objects = with_nodes(&labels.each_ref().map(String::as_str));

        let objects =
            changed(objects, "Pod", &["spec", "nodeSelector"], map("topology.kubernetes.io/zone: a"));
        assert_eq!(assumes(objects, "cannot leave zone"), expected, "{pool} {zones:?}");
    }
}

#[test]
#[ignore = "slow"]
fn a_label_of_only_some_nodes_is_in_doubt_despite_managed_fields() {
    let labeled = format!("{GKE}, team: a");
    let entry =
        map("manager: Terraform, operation: Update, apiVersion: v1, fieldsType: FieldsV1, fieldsV1: {}");

    for (other, expected) in [(GKE, true), (labeled.as_str(), false)] {
        let objects = with_nodes(&[labeled.as_str(), other]);
        let objects = changed(objects, "Node", &["metadata", "managedFields"], value!([&entry]));
        let objects =
            changed(objects, "StatefulSet", &["spec", "template", "spec", "nodeSelector"], map("team: a"));

        let (chapters, _) = rehearsed(objects, "").unwrap();
        let is_lost =
            chapters[0].unranked_findings().any(|finding| finding.code == "UPGRADE_NODE_LABEL_LOST");
        assert_eq!(is_lost, expected);
    }
}

#[test]
#[ignore = "slow"]
fn the_instance_type_of_a_mixed_pool_is_a_condition() {
    for other in ["a", "b"] {
        let labels = ["a", other].map(|name| format!("{EKS}, node.kubernetes.io/instance-type: {name}"));
        let objects = with_nodes(&labels.each_ref().map(String::as_str));
        assert_eq!(assumes_label(objects, "node.kubernetes.io/instance-type: a"), other == "b");
    }
}
