//! Tests Services that have never selected a pod.

use super::{check, unit, view_of};
use object::{Value, yaml};
use report::CheckResult;
use trial::ChangeUnit;

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 1
  serviceName: peers
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: 'db:1'}]}
";

fn service(name: &str, selector: &str) -> Value {
    let text = format!(
        "{{apiVersion: v1, kind: Service, metadata: {{name: {name}, namespace: shop}}, \
         spec: {{clusterIP: None, selector: {{{selector}}}}}}}"
    );
    yaml::parse(&text).unwrap()
}

fn validate(name: &str, selector: &str) -> CheckResult {
    let manifests = vec![yaml::parse(DATABASE).unwrap(), service(name, selector)];
    let view = view_of(manifests.clone());

    trial::validate_manifests(manifests.iter().map(|object| (object, "app.yaml")), &view).unwrap()
}

#[test]
fn a_selector_without_a_match_is_reported_or_not_verified() {
    for result in
        [validate("peers", "tier: data"), validate("metrics", "app: db, app.kubernetes.io/instance: a")]
    {
        assert_eq!(result.findings[0].code, "MANIFEST_SELECTS_NOTHING");
    }
    for result in [validate("leader", "app: db, role: leader"), validate("other", "release: other")] {
        assert!(result.findings.is_empty(), "{:#?}", result.findings);
        assert_eq!(result.gaps.len(), 1);
    }

    let healthy = validate("peers", "app: db");
    assert!(healthy.findings.is_empty() && healthy.gaps.is_empty());
}

#[test]
#[ignore = "slow"]
fn a_new_service_that_selects_nothing_is_not_verified() {
    let is_open = |head: Vec<Value>, context: Vec<Value>| {
        let chapter = check(ChangeUnit { previous: Some(Vec::new()), ..unit(head) }, context);
        chapter.gaps.iter().any(|gap| gap.reason.contains("matches no pod"))
    };
    let database = yaml::parse(DATABASE).unwrap();
    let stopped = yaml::parse(&DATABASE.replace("replicas: 1", "replicas: 0")).unwrap();

    assert!(is_open(vec![database.clone(), service("peers", "app: db, release: a")], Vec::new()));

    assert!(!is_open(vec![database.clone(), service("peers", "app: db")], Vec::new()));
    assert!(!is_open(vec![stopped, service("peers", "app: db")], Vec::new()));
    assert!(!is_open(vec![service("peers", "app: db")], vec![database]));
}
