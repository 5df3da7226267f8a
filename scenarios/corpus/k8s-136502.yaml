apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-136502
  title: The EndpointSlice of a headless Service without ports is written again and again
  issue: https://github.com/kubernetes/kubernetes/pull/136502
  description: |
    The endpointslice controller groups slices by a hash of their ports. It wants an empty list and reads back a missing
    one, and the two hashes differ. So each sync of the Service builds the slice anew, with the same endpoints in a random
    order. 1.36 gives both the same hash. Here an annotation of the Service causes the syncs.
kubernetesVersion: 1.35
topology:
  controllers: [endpointslice-controller, replicaset-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.35.4"}
  nodes: 1
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 5
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
- waitFor: {kind: ReplicaSet, name: web, field: status.readyReplicas, equals: 5}
- at: 25s
  create: {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {clusterIP: None, selector: {app: web}}}
- {every: 5s, until: 50s, patch: {kind: Service, name: web, merge: {metadata: {annotations: {example.com/touched: $(count)}}}}}
deadlines: {faultsStop: 1m, liveness: 30s}
properties:
- name: slice-is-written-once
  rule: holds
  parameters: {kind: EndpointSlice, expression: "object.metadata.generation == 1"}
