apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-133997
  title: A kubelet rejects a pod because it has not seen the new label of its node
  issue: https://github.com/kubernetes/kubernetes/issues/133997
  description: |
    A node gets a label, and the scheduler at once places a pod that selects it. The kubelet's watch of its Node lags, so it
    fails the pod with the reason NodeAffinity. Since 1.35 (kubernetes#134445), it reads the Node from the API server before
    it rejects a pod: set version=1.35.

parameters:
  version: {default: "1.34", meaning: The Kubernetes version.}
kubernetesVersion: "${version}"
topology: {controllers: [node-lifecycle-controller], nodes: 1, provisioner: false}
steps:
- {at: 21s, patch: {kind: Node, name: node-1, merge: {metadata: {labels: {pool: blue}}}}}
- at: 22s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: web}
    spec: {nodeSelector: {pool: blue}, containers: [{name: main, image: "registry.example/app:1"}]}
faults:
- {name: node-watch-lags, at: 20s, for: 30s, delayWatch: {client: kubelet-node-1, resource: nodes, delay: 10s}}
deadlines: {liveness: 20s}
properties:
- {name: no-pod-is-rejected, rule: holds, parameters: {kind: Pod, expression: "object.status.phase != 'Failed'"}}
