apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-72320
  title: A budget keeps a node from being drained of pods that are not ready
  issue: https://github.com/kubernetes/kubernetes/issues/72320
  description: |
    All pods of a workload run and none is ready. Their budget allows no disruption, so every eviction is refused, although
    it would take away nothing that serves. The drain never ends. The budget's field unhealthyPodEvictionPolicy (KEP-3017)
    lets such pods go: set policy=AlwaysAllow. No fault is needed.

kubernetesVersion: 1.36
parameters:
  policy: {default: IfHealthyBudget, meaning: When pods that are not ready may be evicted.}
topology: {controllers: [replicaset-controller, disruption-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
behaviours: [{readyAfter: never}]
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {containers: [{name: main, image: "registry.example/app:1", readinessProbe: {tcpSocket: {port: 80}}}]}
- at: 11s
  create:
    apiVersion: policy/v1
    kind: PodDisruptionBudget
    metadata: {name: web}
    spec: {maxUnavailable: 1, selector: {matchLabels: {app: web}}, unhealthyPodEvictionPolicy: "${policy}"}
- {at: 30s, drain: {node: node-1, timeout: 1m}}
deadlines: {faultsStop: 100s, liveness: 1m}
properties:
- name: node-is-empty
  rule: holds
  kind: eventually
  parameters: {kind: Pod, expression: "!has(object.spec.nodeName)"}
