apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-49314
  title: A pod whose binding failed stays Pending for ever
  issue: https://github.com/kubernetes/kubernetes/issues/49314
  description: |
    A binding fails. The scheduler then fails to forget the pod that it assumed, and returns before it queues the pod again.
    Only a restart of the scheduler helps. Since kubernetes#50106 the pod is queued after every error. Upstream the assumed
    pod holds its room for 30 more seconds; here the room is free at once.

kubernetesVersion: 1.36
topology: {bugs: [k8s-49314], controllers: [replicaset-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
faults:
- {name: binding-fails, at: 8s, for: 5s, refuse: {client: kube-scheduler-0, resource: pods, verb: create, code: 500}}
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
deadlines: {faultsStop: 30s, liveness: 6m}
properties:
- {rule: replicas-converge, parameters: {ready: true}}
