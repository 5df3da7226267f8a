apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-99708
  title: A kubelet that restarts rejects a running pod because a node label has changed
  issue: https://github.com/kubernetes/kubernetes/issues/99708
  description: |
    A pod runs on a node that it selected by a label. The label changes, which should not affect a running pod. But a kubelet
    that restarts admits all its pods again, so it fails this one with the reason NodeAffinity. The bug is open.

kubernetesVersion: 1.36
topology: {controllers: [node-lifecycle-controller], nodes: 1, provisioner: false}
steps:
- {at: 10s, patch: {kind: Node, name: node-1, merge: {metadata: {labels: {pool: blue}}}}}
- at: 20s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: web}
    spec: {nodeSelector: {pool: blue}, containers: [{name: main, image: "registry.example/app:1"}]}
- {at: 35s, patch: {kind: Node, name: node-1, merge: {metadata: {labels: {pool: green}}}}}
faults:
- {name: kubelet-restarts, at: 50s, for: 3s, crash: {process: kubelet-node-1}}
deadlines: {liveness: 20s}
properties:
- {name: no-pod-is-rejected, rule: holds, parameters: {kind: Pod, expression: "object.status.phase != 'Failed'"}}
