apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-65200
  title: One wrong owner reference has the garbage collector delete valid dependents
  issue: https://github.com/kubernetes/kubernetes/issues/65200
  description: |
    A Secret names an owner in another namespace. After a restart the collector sees this Secret before the owner, and looks
    for the owner in the wrong namespace. It notes the uid as absent, and deletes the valid dependents too. Since
    kubernetes#92743 an owner is absent only under one kind, namespace and name, and only the wrong dependent is deleted.

kubernetesVersion: 1.36
featureGates: {WatchListClient: false}
topology: {bugs: [k8s-65200], controllers: [garbage-collector-controller], schedulers: 0, kubelets: false, provisioner: false}
objects:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: owner, namespace: default, uid: 00000000-0000-4000-8000-000000000001}}
- apiVersion: v1
  kind: ConfigMap
  metadata:
    name: valid
    namespace: default
    ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: 00000000-0000-4000-8000-000000000001}]
faults:
- {name: restart, at: 30s, for: 2s, crash: {process: kube-controller-manager-0}}
- name: slow-list
  at: 30s
  for: 10s
  delayRequest: {client: kube-controller-manager-0, resource: configmaps, verb: list, delay: 3s}
steps:
- at: 20s
  create:
    apiVersion: v1
    kind: Secret
    metadata:
      name: wrong
      namespace: kube-system
      ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: owner, uid: 00000000-0000-4000-8000-000000000001}]
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- name: valid-one-stays
  rule: holds
  kind: eventually
  parameters: {kind: ConfigMap, name: owner, expression: "owned.exists(it, it.metadata.name == 'valid')"}
