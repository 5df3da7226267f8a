//! Tests the simulated loss of nodes, zones and webhooks.

use object::{Time, Value};
use report::Chapter;
use scenario::{InitialState, RecordOptions, ScenarioFile, Settings, run_on};
use schema::KubernetesVersion;
use trial::{ClusterOrigin, test_resilience};
use view::View;

const BRING_UP: &str = "{apiVersion: seaworthy.dev/v1alpha1, kind: Scenario, metadata: {name: up, title: Up}, deadlines: \
                        {runLength: 5m}}";

fn objects(manifests: &str) -> Vec<Value> {
    object::yaml::parse_all(manifests).expect("manifests")
}

/// Starts `manifests`, adds `late` to the resulting objects, and returns the resilience chapter.
fn lose(manifests: &str, late: &str) -> Chapter {
    let view = View::from_objects(objects(manifests), Time::parse("2026-03-02T12:00:00Z").expect("a time"));
    let state = InitialState::of(&view, KubernetesVersion::V1_36);
    let file = ScenarioFile::parse("up.yaml", BRING_UP, &scenario::no_files).expect("a scenario");
    let up = run_on(&state, &file, &Settings::default(), 1, &RecordOptions::default()).expect("a run");
    let now = view.now() + up.result.virtual_time;
    let there = up.state.iter().map(|(_, object)| object.clone()).chain(objects(late));
    let view = View::from_objects(there, now);
    let chapter = test_resilience(
        &view,
        &scenario::simulation::import(&view),
        ClusterOrigin::User,
        &rules::Parameters::default(),
        1,
        &|_| None,
    );
    assert!(
        chapter.errors.is_empty() && chapter.skipped.is_none(),
        "{:?} {:?}",
        chapter.errors,
        chapter.skipped
    );
    chapter
}

fn findings(chapter: &Chapter) -> Vec<(&str, &str)> {
    let losses = chapter.findings.iter().filter(|finding| finding.code == "LOSS_NOT_SURVIVED");
    losses.map(|finding| (finding.object.name.as_str(), finding.title.as_str())).collect()
}

/// Two zones of two nodes with this many CPUs each, and a Deployment of four pods that request one CPU each.
fn cluster(processors: u32) -> String {
    let node = |name: &str| {
        let zone = &name[..1];
        format!(
            "apiVersion: v1\nkind: Node\nmetadata: {{name: {name}, labels: {{topology.kubernetes.io/zone: {zone}}}}}\n\
             status: {{capacity: {{cpu: {processors}, memory: 8Gi, pods: 110}}, conditions: [{{type: Ready, status: \
             'True'}}]}}\n---\n"
        )
    };
    let nodes: String = ["a1", "a2", "b1", "b2"].map(node).concat();
    nodes + &deployment("shop", "web", 4, "resources: {requests: {cpu: 1}}")
}

fn deployment(namespace: &str, name: &str, replicas: u32, container: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: {name}, namespace: {namespace}}}, spec: {{replicas: \
         {replicas}, selector: {{matchLabels: {{app: {name}}}}}, template: {{metadata: {{labels: {{app: {name}}}}}, spec: \
         {{containers: [{{name: app, image: {name}, {container}}}]}}}}}}}}\n"
    )
}

#[test]
#[ignore = "slow"]
fn pods_do_not_recover_without_spare_capacity() {
    assert_eq!(findings(&lose(&cluster(8), "")), [], "there is room for all");
    let small = lose(&cluster(1), "");
    let findings = findings(&small);
    let objects: Vec<&str> = findings.iter().map(|(object, _)| *object).collect();
    assert_eq!(objects.len(), 2, "{findings:?}");
    assert!(findings[0].1.contains("do not recover: 1 pod of Deployment shop/web"), "{findings:?}");
    assert!(findings[1].1.contains("do not recover: 2 pods of Deployment shop/web"), "{findings:?}");
}

#[test]
#[ignore = "slow"]
fn a_webhook_that_intercepts_its_own_pods_does_not_recover() {
    let guarded = cluster(8)
        + "---\n"
        + &deployment("guard", "gate", 2, "ports: [{containerPort: 8443}]")
        + "---
apiVersion: v1
kind: Service
metadata: {name: gate, namespace: guard}
spec: {selector: {app: gate}, ports: [{port: 443, targetPort: 8443}]}
";
    let gate = "\
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: gate}
webhooks:
- name: gate.example.com
  failurePolicy: Fail
  sideEffects: None
  admissionReviewVersions: [v1]
  clientConfig: {service: {namespace: guard, name: gate}}
  rules: [{apiGroups: [''], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
";
    let locked = lose(&guarded, gate);
    assert!(
        findings(&locked)[0].1.ends_with("do not recover: 2 pods of Deployment guard/gate"),
        "{:?}",
        findings(&locked)
    );
    let others = "  namespaceSelector: {matchExpressions: [{key: kubernetes.io/metadata.name, operator: NotIn, values: \
                  [guard]}]}\n";
    assert_eq!(findings(&lose(&guarded, &(gate.to_owned() + others))), []);
}
