apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-57167
  title: A Deployment creates ReplicaSets without end when admission changes their template
  issue: https://github.com/kubernetes/kubernetes/issues/57167
  description: |
    Admission adds a label to the pod template of each new ReplicaSet. The Deployment controller recognizes its ReplicaSet by
    comparing templates, so it takes this one for a hash collision and creates another. Reports involve webhooks; here a
    MutatingAdmissionPolicy makes the change. Kubernetes has no fix. The mitigation is to change the template of the
    Deployment instead: set mutated=deployments. No fault is needed.

kubernetesVersion: 1.36
parameters:
  mutated: {default: replicasets, meaning: The resource whose pod template the policy changes.}
topology: {controllers: [deployment-controller], nodes: 1, provisioner: false}
objects:
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  metadata: {name: add-team}
  spec:
    failurePolicy: Fail
    reinvocationPolicy: Never
    matchConstraints:
      resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: ["${mutated}"]}]
    mutations:
    - patchType: JSONPatch
      jsonPatch: {expression: '[JSONPatch{op: "add", path: "/spec/template/metadata/labels/team", value: "shop"}]'}
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicyBinding
  metadata: {name: add-team}
  spec: {policyName: add-team}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {runLength: 15s}
properties:
- {name: one-replicaset, rule: holds, parameters: {kind: Deployment, expression: "owned.size() <= 1"}}
