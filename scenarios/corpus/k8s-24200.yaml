apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-24200
  title: Pods are evicted because the control plane hears no node at all
  issue: https://github.com/kubernetes/kubernetes/issues/24200
  description: |
    The network between the control plane and all nodes fails. The node controller takes the nodes for dead, and after five
    minutes deletes their pods, which were running well. Since kubernetes#25571 it evicts nothing while no node at all is
    ready. In 1.2 the controller deleted the pods itself; the model evicts them by taints.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-24200]
  controllers: [replicaset-controller, node-lifecycle-controller, taint-eviction-controller]
  nodes: 1
  provisioner: false
faults:
- {name: node-is-cut-off, at: 30s, for: 7m, isolate: {process: kubelet-node-1}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 8m, liveness: 1m}
properties:
- name: pods-stay
  rule: holds
  parameters: {kind: Pod, expression: "!has(object.metadata.deletionTimestamp)"}
