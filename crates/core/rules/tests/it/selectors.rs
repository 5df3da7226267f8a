//! Services without ports, and PDBs without a status.

use object::{Time, Value};
use report::CheckResult;
use std::collections::BTreeSet;
use view::{Unread, View};

use crate::objects::{findings, object, pod, with};

fn stateful_set(replicas: &str) -> Value {
    let spec = "{serviceName: peers, template: {metadata: {labels: {app: db}}}}";
    object("apps/v1", "StatefulSet", "db", &[("spec", spec), ("spec.replicas", replicas)])
}

fn budget(name: &str, limit: &str) -> Value {
    let spec = format!("{{{limit}, selector: {{matchLabels: {{app: db}}}}}}");
    object("policy/v1", "PodDisruptionBudget", name, &[("spec", &spec)])
}

fn check(manifests: Vec<Value>) -> CheckResult {
    let view = View::from_objects(manifests, Time::parse("2026-03-02T12:00:00Z").unwrap())
        .with_unread(Unread::not_given("pods", "absent", BTreeSet::new()));

    rules::find("workload-health").unwrap().run(&view, None, &rules::Parameters::default())
}

fn reports(code: &str, manifests: Vec<Value>) -> bool {
    check(manifests).findings.iter().any(|finding| finding.code == code)
}

#[test]
fn a_headless_service_without_ports_needs_endpoints() {
    let service = object("v1", "Service", "peers", &[("spec", "{clusterIP: None, selector: {app: db}}")]);
    let wrong = with(&service, &[("spec.selector", "{release: db}")]);
    let ready = pod(
        "db-0",
        &[("metadata.labels", "{app: db}"), ("status.conditions", "[{type: Ready, status: 'True'}]")],
    );
    let endpoints = object("v1", "Endpoints", "peers", &[("subsets", "[{addresses: [{ip: 10.0.0.1}]}]")]);
    let codes = |objects: &[&Value]| -> Vec<String> {
        findings(objects)
            .into_iter()
            .map(|finding| finding.code)
            .filter(|code| code.starts_with("SERVICE_"))
            .collect()
    };

    assert_eq!(codes(&[&wrong, &stateful_set("1"), &ready]), ["SERVICE_SELECTS_NOTHING"]);
    assert_eq!(codes(&[&service, &ready]), ["SERVICE_NO_ENDPOINTS"]);

    assert!(codes(&[&service, &ready, &endpoints]).is_empty());
    assert!(codes(&[&service, &stateful_set("0")]).is_empty());
}

#[test]
fn a_budget_without_status_is_compared_with_the_replicas() {
    let blocks = |limit: &str, replicas: &str| {
        reports("BUDGET_BLOCKS_DRAIN", vec![budget("db", limit), stateful_set(replicas)])
    };

    for limit in ["minAvailable: 3", "minAvailable: 4", "minAvailable: 70%", "maxUnavailable: 0"] {
        assert!(blocks(limit, "3"), "{limit}");
        assert!(!blocks(limit, "0"), "{limit}");
        assert!(!reports("BUDGET_BLOCKS_DRAIN", vec![budget("db", limit)]), "{limit}");
    }
    for limit in ["minAvailable: 2", "minAvailable: 60%", "maxUnavailable: 1%"] {
        assert!(!blocks(limit, "3"), "{limit}");
    }
}

#[test]
fn an_autoscaler_decides_how_many_pods_a_budget_has() {
    let scaled = |range: &str| {
        let spec = format!("{{{range}, scaleTargetRef: {{kind: StatefulSet, name: db}}}}");
        let autoscaler = object("autoscaling/v2", "HorizontalPodAutoscaler", "db", &[("spec", &spec)]);
        vec![budget("db", "minAvailable: 2"), stateful_set("1"), autoscaler]
    };
    let is_unverified = |range: &str| !check(scaled(range)).gaps.is_empty();

    assert!(reports("BUDGET_BLOCKS_DRAIN", scaled("maxReplicas: 2")));
    assert!(!reports("BUDGET_BLOCKS_DRAIN", scaled("maxReplicas: 5")));

    assert!(is_unverified("maxReplicas: 5"));
    assert!(!is_unverified("minReplicas: 3, maxReplicas: 5"));
}

#[test]
fn budgets_without_status_must_not_share_a_template() {
    let overlap = |replicas: &str| {
        let limit = "maxUnavailable: 1";
        reports("BUDGETS_OVERLAP", vec![budget("a", limit), budget("b", limit), stateful_set(replicas)])
    };

    assert!(overlap("3"));
    assert!(!overlap("0"));
}
