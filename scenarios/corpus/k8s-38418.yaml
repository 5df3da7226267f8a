apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-38418
  title: A StatefulSet does not replace its first pod while the second is not ready
  issue: https://github.com/kubernetes/kubernetes/issues/38418
  description: |
    The controller creates no pod while any other is not ready. If the second pod needs the first to become ready, and the
    first is deleted, both wait for ever. Today a pod waits only for those with lower ordinals. No fault is needed. Here the
    second pod is simply never ready.

kubernetesVersion: 1.36
topology: {bugs: [k8s-38418], controllers: [statefulset-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
behaviours: [{pods: {namePrefix: db-1}, readyAfter: never}]
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec:
      replicas: 2
      selector: {matchLabels: {app: db}}
      template:
        metadata: {labels: {app: db}}
        spec: {containers: [{name: main, image: "registry.example/app:1", readinessProbe: {tcpSocket: {port: 80}}}]}
- waitFor: {kind: Pod, name: db-1}
- {at: 40s, delete: {kind: Pod, name: db-0}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- {rule: pod-count, kind: eventually, parameters: {atLeast: 2}}
