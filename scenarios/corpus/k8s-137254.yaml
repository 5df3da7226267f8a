apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-137254
  title: A StatefulSet whose pod watch stands still scales down out of order
  issue: https://github.com/kubernetes/kubernetes/pull/137254
  description: |
    A StatefulSet is scaled from two to three and then to one while the controller's watch of pods stands still. The
    controller does not see db-2, which it has just created, and deletes db-1 first. With the gate
    StaleControllerConsistencyStatefulSet, on since 1.36, it waits until the cache has its own writes. The pull request adds
    the gate; this workload is our own example of what it prevents.
kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyStatefulSet: false}
topology:
  controllers: [statefulset-controller, node-lifecycle-controller]
  nodes: 1
faults:
- {name: pod-watch-stands-still, at: 35s, for: 20s, pauseWatch: {client: kube-controller-manager-0, resource: pods, relist: frozen}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec:
      replicas: 2
      selector: {matchLabels: {app: db}}
      template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: "db:1"}]}}
- {at: 40s, scale: {kind: StatefulSet, name: db, replicas: 3}}
- {at: 50s, scale: {kind: StatefulSet, name: db, replicas: 1}}
deadlines: {faultsStop: 1m, liveness: 2m}
properties:
- name: highest-goes-first
  rule: holds
  parameters:
    kind: StatefulSet
    expression: "!owned.exists(it, it.metadata.name == 'db-2') || owned.exists(it, it.metadata.name == 'db-1')"
- rule: replicas-converge
