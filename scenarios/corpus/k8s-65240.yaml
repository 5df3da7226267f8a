apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-65240
  title: A DaemonSet and a kubelet replace and reject a pod without a pause
  issue: https://github.com/kubernetes/kubernetes/issues/65240
  description: |
    The kubelet rejects a daemon pod. The controller deletes it and creates another at once, again and again. Since
    kubernetes#65309 it backs off for each node. No fault is needed. Upstream reports a node with disk pressure; here the
    pod names its node and asks for more CPUs than that has.

kubernetesVersion: 1.36
topology: {bugs: [k8s-65240], controllers: [daemonset-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template:
        metadata: {labels: {app: agent}}
        spec: {nodeName: node-1, containers: [{name: main, image: "registry.example/app:1", resources: {requests: {cpu: 8}}}]}
deadlines: {faultsStop: 20s, liveness: 20s}
properties:
- {rule: writes-per-change-bounded, parameters: {base: 100}}
