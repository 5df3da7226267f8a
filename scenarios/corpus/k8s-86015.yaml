apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-86015
  title: Handlers never hear of a change that a relist brings
  issue: https://github.com/kubernetes/kubernetes/pull/86015
  description: |
    An object changes while a watch is broken. The relist puts it into the store as a resync, and handlers that are not due
    for a resync are not called. The fix tells a relist from a resync. Upstream this depends on the resync periods of the
    handlers of one informer; here no handler is due.

kubernetesVersion: 1.36
topology: {bugs: [k8s-86015], controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: changes-are-missed, at: 20s, for: 20s, holdObject: {client: kube-controller-manager-0, resource: replicasets.apps}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 30s, scale: {kind: ReplicaSet, name: web, replicas: 3}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- rule: replicas-converge
