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
{apiVersion: cert-manager.io/v1, kind: Issuer, metadata: {namespace: shop, name: acme}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: edge, annotations: {cert-manager.io/issuer: acme}}
spec: {listeners: [{name: https}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: www}
spec: {parentRefs: [{name: edge, sectionName: https}]}
---
{apiVersion: networking.istio.io/v1, kind: Gateway, metadata: {namespace: shop, name: public}}
---
{apiVersion: networking.istio.io/v1, kind: VirtualService, metadata: {namespace: shop, name: api}, spec: {gateways: [shop/public]}}
---
{apiVersion: argoproj.io/v1alpha1, kind: AppProject, metadata: {namespace: shop, name: retail}}
---
{apiVersion: argoproj.io/v1alpha1, kind: Application, metadata: {namespace: shop, name: app}, spec: {project: retail}}
---
{apiVersion: example.com/v2, kind: Cache, metadata: {namespace: shop, name: a}, spec: {zones: [a], tuning: {sizes: [1]}}}
---
{kind: Cache, apiVersion: example.com/v2, metadata: {namespace: shop, name: b}, spec: {zones: [b], tuning: {sizes: [2]}}}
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

#[test]
#[ignore = "slow"]
fn a_workload_whose_volume_is_not_simulated_is_unknown() {
    let database = "---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, provisioner: kubernetes.io/aws-ebs}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: 'db:1'}]}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---";

    for chapter in [edit(WEB, "---", database), edit(&WEB.replace("---", database), "web:1", "web:2")] {
        let has_gap =
            |name: &str| chapter.gaps.iter().flat_map(report::Gap::objects).any(|it| it.name == name);

        assert_none(&chapter);
        assert!(has_gap("db") && !has_gap("web"), "{:#?}", chapter.gaps);
    }
}

#[test]
#[ignore = "slow"]
fn a_daemon_set_on_unknown_nodes_is_down_only_if_all_its_pods_restart_at_once() {
    let daemons = |strategy| WEB.replace("Deployment", "DaemonSet").replace("replicas: 2", strategy);
    assert_none(&edit(&daemons(""), "web:1", "web:2"));

    let at_once = daemons("updateStrategy: {rollingUpdate: {maxUnavailable: 100%}}");
    assert_one(&edit(&at_once, "web:1", "web:2"), Outcome::Warn, "no Ready pod");
}

const JOB: &str = "
apiVersion: batch/v1
kind: Job
metadata: {name: once, namespace: shop, annotations: {}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: once, image: 'once:1'}]}}}
";

#[test]
#[ignore = "slow"]
fn the_rejection_of_a_job_does_not_quote_its_template() {
    assert_one(&edit(JOB, "once:1", "once:2"), Outcome::Fail, "spec.template: field is immutable");
}

#[test]
fn a_hook_that_does_not_run_is_unknown_if_it_is_edited() {
    let hook = JOB.replace("{}", "{helm.sh/hook: test, chart: old}");
    let is_open = |old, new| edit(&hook, old, new).gaps.iter().any(|gap| !gap.objects().is_empty());

    assert!(is_open("once:1", "once:2"));
    assert!(!is_open("chart: old", "chart: new"));
}
