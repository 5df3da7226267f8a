//! Finding codes as properties: each is reported while its fault lasts, and no longer after it is repaired.

use super::run;
use rules::property::Outcome;
use scenario::{RecordOptions, Settings, library};
use std::fmt::Write as _;

/// A rule with what breaks it and what heals it, as steps: one for every layer, and more.
const FAULTS: &[(&str, &str, &str)] = &[
    (
        "NODE_CORDONED",
        "patch: {kind: Node, name: node-2, merge: {spec: {unschedulable: true}}}",
        "patch: {kind: Node, name: node-2, merge: {spec: {unschedulable: false}}}",
    ),
    (
        "POD_IMAGE_PULL",
        "patch: {kind: Deployment, name: web, merge: {spec: {template: {spec: {containers: [{name: app, image: typo}]}}}}}",
        "patch: {kind: Deployment, name: web, merge: {spec: {template: {spec: {containers: [{name: app, image: web}]}}}}}",
    ),
    (
        "POD_UNSCHEDULABLE",
        "create: {apiVersion: v1, kind: Pod, metadata: {name: large}, spec: {containers: [{name: app, image: large, \
         resources: {requests: {cpu: 64}}}]}}",
        "delete: {kind: Pod, name: large}",
    ),
    (
        "CONFIG_MAP_MISSING",
        "create: {apiVersion: apps/v1, kind: Deployment, metadata: {name: robot}, spec: {selector: {matchLabels: {app: \
         robot}}, template: {metadata: {labels: {app: robot}}, spec: {containers: [{name: app, image: robot, envFrom: \
         [{configMapRef: {name: robot}}]}]}}}}",
        "create: {apiVersion: v1, kind: ConfigMap, metadata: {name: robot}}",
    ),
    (
        "AUTOSCALER_TARGET_MISSING",
        "create: {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {maxReplicas: 3, \
         scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: wbe}}}",
        "patch: {kind: HorizontalPodAutoscaler, name: web, merge: {spec: {scaleTargetRef: {name: web}}}}",
    ),
    (
        "CLASS_MANY_DEFAULTS",
        "patch: {kind: StorageClass, name: slow, merge: {metadata: {annotations: \
         {storageclass.kubernetes.io/is-default-class: 'true'}}}}",
        "patch: {kind: StorageClass, name: slow, merge: {metadata: {annotations: \
         {storageclass.kubernetes.io/is-default-class: 'false'}}}}",
    ),
    (
        "SERVICE_SELECTS_NOTHING",
        "patch: {kind: Service, name: web, merge: {spec: {selector: {app: wbe}}}}",
        "patch: {kind: Service, name: web, merge: {spec: {selector: {app: web}}}}",
    ),
    (
        "ROUTE_SERVICE_MISSING",
        "create: {apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop}, spec: {defaultBackend: {service: \
         {name: shop, port: {number: 80}}}}}",
        "create: {apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {selector: {app: web}, ports: [{port: 80}]}}",
    ),
    (
        "WEBHOOK_DOWN",
        "create: {apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: gate}, \
         webhooks: [{name: gate.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {service: \
         {namespace: default, name: gate}}, rules: [{apiGroups: [''], apiVersions: [v1], resources: [secrets], operations: \
         [CREATE]}]}]}",
        "delete: {kind: ValidatingWebhookConfiguration, name: gate}",
    ),
    (
        "DEVICES_NOT_ADVERTISED",
        "patch: {kind: Node, name: node-1, merge: {metadata: {labels: {nvidia.com/gpu.count: '2'}}}}",
        "patch: {kind: Node, name: node-1, merge: {metadata: {labels: {nvidia.com/gpu.count: null}}}}",
    ),
];

const GROUND: &str = "
kubernetesVersion: 1.36
topology: {nodes: 3}
objects:
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template: {metadata: {labels: {app: web}}, spec: {containers: [{name: app, image: web, ports: [{containerPort: 80}]}]}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
- apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata: {name: quick, annotations: {storageclass.kubernetes.io/is-default-class: 'true'}}
  provisioner: disk.csi.example
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: slow}, provisioner: disk.csi.example}
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: stock}
  spec: {capacity: {storage: 1Gi}, accessModes: [ReadWriteOnce], nfs: {server: files.example.net, path: /stock}}
behaviours:
- {pods: {image: typo}, imageMissing: true}
deadlines: {faultsStop: 30m, liveness: 10m}
";

/// Writes the scenario in which every rule is broken and healed, or none is.
fn text(with_faults: bool) -> String {
    let mut steps = String::from("steps:\n");
    let mut properties = String::from("properties:\n");
    for (code, breaks, heals) in FAULTS {
        // Writing to a string cannot fail.
        let _ = writeln!(steps, "- {{name: break {code}, as: {code}, at: 2m, {breaks}}}");
        let _ = writeln!(steps, "- {{name: heal {code}, as: {code}, at: 25m, {heals}}}");
        let grace = if *code == "NODE_CORDONED" { ", parameters: {cordon-warn: 5m}" } else { "" };
        let _ = writeln!(properties, "- {{name: {code} comes, rule: {code}, kind: sometimes{grace}}}");
        let _ = writeln!(properties, "- {{name: {code} goes, rule: {code}, kind: eventually{grace}}}");
    }
    let steps = if with_faults { steps } else { String::new() };
    [GROUND, &steps, &properties].concat()
}

#[test]
#[ignore = "slow"]
fn findings_appear_with_their_faults_and_clear_when_healed() {
    let result = run(&text(true), 1).result;
    assert!(result.findings.is_empty(), "{:?}", result.findings);
    for verdict in &result.verdicts {
        assert_eq!(verdict.outcome, Outcome::Held, "{}: {:?}", verdict.property, verdict.violation);
    }
    let calm = run(&text(false), 1).result;
    let came =
        calm.verdicts.iter().filter(|of| of.property.ends_with("comes") && of.outcome == Outcome::Held);
    let came: Vec<&str> = came.map(|verdict| verdict.property.as_str()).collect();
    assert!(came.is_empty(), "without a fault: {came:?}");
}

#[test]
#[ignore = "slow"]
fn a_partitioned_node_is_reported_and_harms_no_workload() {
    let file = library::scenario("node-cut-off").expect("the library has it");
    for seed in 0..testkit::sweep(2, 5) {
        let result =
            scenario::run(&file, &Settings::default(), seed, &RecordOptions::default()).unwrap().result;
        assert!(!result.is_violated() && result.findings.is_empty(), "seed {seed}: {:?}", result.findings);
    }
}
