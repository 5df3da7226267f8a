apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-69376
  title: A ReplicaSet waits for the pods of an earlier one with the same name
  issue: https://github.com/kubernetes/kubernetes/issues/69376
  description: |
    A ReplicaSet is deleted and created again while its controller still expects pods. Expectations are kept by name, and
    dropped only by a sync that finds no ReplicaSet. The new one inherits them and gets no pods. Since kubernetes#82572 the
    handler of the deletion drops them. Here slow creates keep the first sync busy until the second ReplicaSet is there.

kubernetesVersion: 1.36
topology: {bugs: [k8s-69376], controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- name: slow-creates
  at: 8s
  for: 12s
  delayRequest: {client: kube-controller-manager-0, resource: pods, verb: create, delay: 5s}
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
- {at: 11s, delete: {kind: ReplicaSet, name: web}}
- at: 12s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 30s, liveness: 1m}
properties:
- rule: replicas-converge
