apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-114603
  title: The garbage collector deletes an object that has just got a new owner
  issue: https://github.com/kubernetes/kubernetes/issues/114603
  description: |
    The collector reads an object, finds that its owner is gone, and deletes it. Between the read and the delete a user
    gives it another owner. Since kubernetes#132632 the delete names the resourceVersion that was read. Here the object is a
    Secret, not a DaemonSet, and the user applies it: without the fault it is collected first and then created again.

kubernetesVersion: 1.36
topology: {bugs: [k8s-114603], controllers: [garbage-collector-controller], schedulers: 0, kubelets: false, provisioner: false}
objects:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: old, namespace: default, uid: 00000000-0000-4000-8000-000000000001}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: new, namespace: default, uid: 00000000-0000-4000-8000-000000000002}}
- apiVersion: v1
  kind: Secret
  metadata:
    name: data
    namespace: default
    ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: old, uid: 00000000-0000-4000-8000-000000000001}]
faults:
- name: slow-delete
  at: 15s
  for: 15s
  delayRequest: {client: kube-controller-manager-0, resource: secrets, verb: delete, delay: 5s}
steps:
- {at: 20s, delete: {kind: ConfigMap, name: old}}
- at: 21s
  apply:
    apiVersion: v1
    kind: Secret
    metadata:
      name: data
      namespace: default
      ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: new, uid: 00000000-0000-4000-8000-000000000002}]
deadlines: {faultsStop: 40s, liveness: 1m}
properties:
- name: new-owner-has-it
  rule: holds
  kind: eventually
  parameters: {kind: ConfigMap, name: new, expression: "owned.size() == 1"}
