apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-71349
  title: A daemon pod for a deleted node stays Pending for ever
  issue: https://github.com/kubernetes/kubernetes/issues/71349
  description: |
    A node is deleted before the scheduler has bound its daemon pod. The pod fits no other node, and the pod garbage
    collector looks only at bound pods. Since kubernetes#73401 the DaemonSet's controller deletes it. As in the report, the
    scheduler is down meanwhile.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-71349]
  controllers: [daemonset-controller, pod-garbage-collector-controller, node-lifecycle-controller]
  nodes: 2
  provisioner: false
faults:
- {name: scheduler-is-down, at: 8s, for: 22s, crash: {process: kube-scheduler-0}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 20s, delete: {kind: Node, name: node-2}}
deadlines: {faultsStop: 40s, liveness: 2m}
properties:
- name: all-are-bound
  rule: holds
  kind: eventually
  parameters: {kind: Pod, expression: "has(object.spec.nodeName)"}
