//! Tests the conditions on which a workload stays up in the drains of a provider's pool.

use crate::platforms::with_node_label;
use crate::simulated::{cluster, conclude, view};
use object::{Value, yaml};
use rehearse::{Plan, rehearse};
use report::Report;
use scenario::simulation;
use view::View;

const QUICK: &str = "readinessProbe: {httpGet: {port: 80}}";
const SLOW: &str = "startupProbe: {httpGet: {port: 80}, failureThreshold: 90}";
const ALL_AT_ONCE: &str = "pools: {eks/pool: {atOnce: 100%}}\n";
const BUDGET: &str = "---
{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: shop},
  spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}}}";

/// Returns a Deployment with a pod on each of two nodes, and its Service.
fn web(container: &str, service: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: shop}}
spec:
  replicas: 2
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      containers: [{{name: web, image: web, ports: [{{containerPort: 80, hostPort: 80}}], {container}}}]
---
apiVersion: v1
kind: Service
metadata: {{name: web, namespace: shop}}
spec: {{selector: {{app: web}}, ports: [{{port: 80}}], {service}}}
"
    )
}

fn objects(manifests: &str) -> Vec<Value> {
    let mut objects = with_node_label(cluster(), "eks.amazonaws.com/nodegroup");
    objects.retain(|object| matches!(object["kind"].str(), "Namespace" | "Node"));
    objects.extend(yaml::parse_all(manifests).unwrap());
    objects
}

fn upgrade(view: &View, plan_fields: &str) -> Report {
    let text = Plan::new(view, Some("1.33"), "1.34").unwrap().to_yaml() + plan_fields;
    let plan = Plan::parse("plan.yaml", &text).unwrap();
    conclude(rehearse(view, &plan, 1..2, &|_| None, &|_| {}).unwrap().chapters)
}

/// Asserts that the assumptions of an upgrade have a text, or that there are none.
#[track_caller]
fn assert_condition(manifests: &str, plan_fields: &str, expected: Option<&str>) {
    let found = upgrade(&view(objects(manifests)), plan_fields).assumptions.join("; ");
    assert!(expected.map_or(found.is_empty(), |text| found.contains(text)), "{expected:?}: {found}");
}

#[test]
#[ignore = "slow"]
fn without_a_pdb_a_workload_must_start_before_its_pool_reaches_the_last_replica() {
    for (probe, plan_fields, expected) in [
        (QUICK, "", None),
        (QUICK, ALL_AT_ONCE, Some("no PDB protects Deployment shop/web")),
        (SLOW, "", Some("no PDB")),
        ("readinessProbe: {tcpSocket: {port: 80}}", "", Some("no PDB")),
    ] {
        let manifests = web(probe, "type: ClusterIP");

        assert_condition(&manifests, plan_fields, expected);
        assert_condition(&(manifests + BUDGET), plan_fields, None);
    }
}

#[test]
#[ignore = "slow"]
fn pods_behind_a_local_load_balancer_must_wait_before_they_stop() {
    let waits = "lifecycle: {preStop: {sleep: {seconds: 30}}}";

    for (container, policy, expected) in
        [(QUICK, "Local", Some("clients retry")), (QUICK, "Cluster", None), (waits, "Local", None)]
    {
        let service = format!("type: LoadBalancer, externalTrafficPolicy: {policy}");
        assert_condition(&(web(container, &service) + BUDGET), "", expected);
    }
}

#[test]
#[ignore = "slow"]
fn a_webhook_that_admits_its_own_pods_must_stay_reachable() {
    let upgrade = |policy: &str, plan_fields: &str| {
        let webhook = format!(
            "apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {{name: web}}
webhooks:
- name: web.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  failurePolicy: {policy}
  clientConfig: {{service: {{namespace: shop, name: web, port: 80}}}}
  rules: [{{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [pods]}}]
"
        );

        // Its pods must run before it is registered.
        let imported = simulation::import(&view(objects(&web(QUICK, "type: ClusterIP"))));
        let running = simulation::start_workloads(imported, 1).unwrap().view();

        let mut objects = yaml::parse_all(&webhook).unwrap();
        objects.extend(running.resources().flat_map(|resource| running.list(resource)).cloned());
        upgrade(&View::from_objects(objects, running.now()), plan_fields)
    };
    let is_assumed = |report: Report| report.assumptions.concat().contains("always reach the webhook");
    let is_gap = |report: Report| {
        report.chapters[0].gaps.iter().any(|gap| gap.reason.contains("admit their replacements"))
    };

    assert!(is_assumed(upgrade("Fail", "")));
    assert!(!is_assumed(upgrade("Ignore", "")));
    assert!(is_gap(upgrade("Fail", ALL_AT_ONCE)));
    assert!(!is_gap(upgrade("Ignore", ALL_AT_ONCE)));
}
