apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-125331
  title: Pods stay Ready on a node that reports NotReady and then becomes unreachable
  issue: https://github.com/kubernetes/kubernetes/issues/125331
  description: |
    The last status of a node says Ready=False, and then its kubelet falls silent. The node lifecycle controller marks pods
    as not ready only when it changes the condition from True, so it skips this node, whose pods keep getting traffic.
    kubernetes#112733 describes the same transition, and is open. Here a step writes the kubelet's last status. The label
    `overdue` tells the property when the pods should long have been marked.

kubernetesVersion: 1.36
topology: {controllers: [replicaset-controller, node-lifecycle-controller], nodes: 3, provisioner: false}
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
        spec: {nodeName: node-1, containers: [{name: main, image: "registry.example/app:1"}]}
- {at: 31s, setCondition: {kind: Node, name: node-1, condition: {type: Ready, status: "False", reason: KubeletNotReady}}}
- {at: 150s, patch: {kind: ReplicaSet, name: web, merge: {metadata: {labels: {overdue: "true"}}}}}
- {at: 155s, patch: {kind: ReplicaSet, name: web, merge: {metadata: {labels: {overdue: null}}}}}
faults:
- {name: node-is-lost, at: 30s, for: 130s, isolate: {process: kubelet-node-1}}
deadlines: {faultsStop: 160s, liveness: 5s, runLength: 165s}
properties:
- name: no-pod-is-ready-on-the-lost-node
  rule: holds
  parameters:
    kind: ReplicaSet
    expression: >-
      !has(object.metadata.labels) || !('overdue' in object.metadata.labels) ||
      owned.all(pod, pod.status.conditions.exists(it, it.type == 'Ready' && it.status == 'False'))
