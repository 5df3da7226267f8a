apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-137409
  title: A parallel StatefulSet never replaces a pod that is broken
  issue: https://github.com/kubernetes/kubernetes/issues/137409
  description: |
    The image of a parallel StatefulSet does not exist, and a user corrects it. With the gate MaxUnavailableStatefulSet, the
    broken pod uses up the budget of unavailable pods, so the controller never replaces it. The gate was on in 1.35.0.
    kubernetes#137904 turns it off, and 1.37 replaces unavailable old pods first (kubernetes#137666).
kubernetesVersion: 1.35
featureGates: {MaxUnavailableStatefulSet: true}
topology:
  controllers: [statefulset-controller, node-lifecycle-controller]
  nodes: 1
behaviours:
- {pods: {image: "db:1"}, imageMissing: true}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec:
      replicas: 1
      podManagementPolicy: Parallel
      selector: {matchLabels: {app: db}}
      template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: "db:1"}]}}
- at: 30s
  patch: {kind: StatefulSet, name: db, merge: {spec: {template: {spec: {containers: [{name: db, image: "db:2"}]}}}}}
deadlines: {faultsStop: 40s, liveness: 2m}
properties:
- name: rolled-out
  rule: holds
  kind: eventually
  parameters: {kind: StatefulSet, expression: "object.status.updatedReplicas == 1 && object.status.readyReplicas == 1"}
