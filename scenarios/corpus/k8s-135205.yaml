apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-135205
  title: Pods on an unreachable node stay Ready after the controller manager restarts
  issue: https://github.com/kubernetes/kubernetes/issues/135205
  description: |
    A node stops responding, and the node lifecycle controller begins to mark its pods as not ready. The controller manager
    crashes after the third pod. Its successor finds the node already Unknown, sees no transition, and so never marks the
    others, which keep getting traffic. The bug is open. The label `overdue` tells the property when the pods should long
    have been marked.

kubernetesVersion: 1.36
topology: {controllers: [replicaset-controller, node-lifecycle-controller], nodes: 3, provisioner: false}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 10
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {nodeName: node-1, containers: [{name: main, image: "registry.example/app:1"}]}
- {at: 150s, patch: {kind: ReplicaSet, name: web, merge: {metadata: {labels: {overdue: "true"}}}}}
- {at: 155s, patch: {kind: ReplicaSet, name: web, merge: {metadata: {labels: {overdue: null}}}}}
faults:
- {name: node-is-lost, at: 30s, for: 130s, isolate: {process: kubelet-node-1}}
- name: crash-at-third-pod
  when: {kind: Pod, event: updated, by: kube-controller-manager-0, nth: 3, after: node-is-lost}
  for: 5s
  crash: {process: kube-controller-manager-0}
deadlines: {faultsStop: 160s, liveness: 5s, runLength: 165s}
properties:
- name: no-pod-is-ready-on-the-lost-node
  rule: holds
  parameters:
    kind: ReplicaSet
    expression: >-
      !has(object.metadata.labels) || !('overdue' in object.metadata.labels) ||
      owned.all(pod, pod.status.conditions.exists(it, it.type == 'Ready' && it.status == 'False'))
