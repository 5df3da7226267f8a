//! Tests what the base shows about a change, where the input lacks the nodes, the CRDs or a value.

use super::{assert_one, check, unit};
use object::yaml;
use report::{Chapter, Outcome};
use trial::ChangeUnit;

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      affinity: {}
      containers:
      - name: web
        image: web:1
        ports: [{name: http, containerPort: 8080}]
        readinessProbe: {httpGet: {port: http}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
";

const CUSTOM: &str = "
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {name: acme}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, annotations: {cert-manager.io/issuer: acme}}
spec: {listeners: [{name: https}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: www}
spec: {parentRefs: [{name: edge, sectionName: https}]}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {name: public}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {name: api}, spec: {gateways: [shop/public]}}
---
{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {name: retail}}
---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {name: app}, spec: {project: retail}}
---
{apiVersion: example.com/v2, kind: Cache, metadata: {name: a}, spec: {zones: [a], tuning: {sizes: [1]}}}
---
{kind: Cache, apiVersion: example.com/v2, metadata: {name: b}, spec: {zones: [b], tuning: {sizes: [2]}}}
";

#[track_caller]
fn edit(base: &str, old: &str, new: &str) -> Chapter {
    assert!(base.contains(old), "{old}");

    let mut unit: ChangeUnit = unit(yaml::parse_all(&base.replace(old, new)).unwrap());
    unit.previous = Some(yaml::parse_all(base).unwrap());
    unit.has_unknown_values = Some(|value| value.to_string().contains("UNKNOWN"));
    check(unit, Vec::new())
}

#[track_caller]
fn assert_none(chapter: &Chapter) {
    assert!(chapter.findings.is_empty(), "{:#?}", chapter.findings);
}

#[test]
fn a_custom_resource_without_a_crd_is_compared_with_others_of_its_kind() {
    assert_one(&edit(CUSTOM, "[a]", "{a: 1}"), Outcome::Fail, "spec.zones is a map, but a list");
    assert_one(&edit(CUSTOM, "[1]", "1"), Outcome::Warn, "spec.tuning.sizes");
    assert_one(&edit(CUSTOM, "v2, kind", "v1, kind"), Outcome::Warn, "example.com/v1");

    assert_none(&edit(CUSTOM, "v2, kind", "v3, kind"));
    assert_none(&edit(CUSTOM, "[a]", "UNKNOWN"));
    assert_none(&edit(&CUSTOM.replace("[a]", "{a: 1}"), "{a: 1}", "[a]"));
    assert_none(&edit(&CUSTOM.replace("tuning", "values"), "[1]", "1"));
}

#[test]
fn issuers_listeners_gateways_and_projects_must_be_renamed_on_both_sides() {
    for name in ["acme", "https", "public", "retail"] {
        assert_one(&edit(CUSTOM, &format!("name: {name}"), "name: other"), Outcome::Fail, name);
        assert_none(&edit(CUSTOM, name, "other"));
    }
}

#[test]
fn the_metadata_of_a_route_is_validated_without_its_crd() {
    assert_one(&edit(CUSTOM, "www", "WWW"), Outcome::Fail, "metadata.name");
}

#[test]
#[ignore = "slow"]
fn a_service_must_keep_leading_to_the_probed_port() {
    assert_one(&edit(WEB, ", targetPort: 8080", ""), Outcome::Fail, "80");
    assert_one(&edit(WEB, "containerPort: 8080", "containerPort: 9090"), Outcome::Fail, "8080");
    assert_none(&edit(WEB, "8080", "9090"));

    let unprobed = WEB.replace("readinessProbe: {httpGet: {port: http}}", "");
    assert_one(&edit(&unprobed, "targetPort: 8080", "targetPort: 81"), Outcome::Warn, "81");
}

#[test]
#[ignore = "slow"]
fn an_unknown_value_excuses_only_the_rejection_that_it_may_cause() {
    let base = WEB.replace("web:1", "web:UNKNOWN");

    assert_one(&edit(&base, "replicas: 2", "replicas: -2"), Outcome::Fail, "spec.replicas");
    assert_none(&edit(&base, "replicas: 2", "replicas: UNKNOWN"));
}

#[test]
#[ignore = "slow"]
fn pods_that_need_unknown_nodes_are_not_called_stuck_and_old_ones_are_not_blamed() {
    let base = WEB.replace("replicas: 2", "replicas: 3").replace(
        "affinity: {}",
        "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: \
         [{labelSelector: {matchLabels: {app: web}}, topologyKey: kubernetes.io/hostname}]}}",
    );

    let updated = edit(&base, "web:1", "web:2");
    assert_none(&updated);
    assert!(updated.gaps.iter().any(|gap| gap.reason.contains("no Nodes")), "{:#?}", updated.gaps);
    assert!(!format!("{:?}", updated.tables).contains("rollout stuck"));

    let findings = format!("{:?}", edit(&base, "name: http", "name: web").findings);
    assert!(findings.contains("PROBE_PORT_MISSING") && !findings.contains("same problem"), "{findings}");
}
