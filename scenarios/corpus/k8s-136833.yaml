apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-136833
  title: A StatefulSet with OnDelete never reports its new revision as current
  issue: https://github.com/kubernetes/kubernetes/pull/136833
  description: |
    The template of a StatefulSet with the strategy OnDelete changes, and a user deletes its pod. The new pod has the new
    revision, but status.currentRevision keeps the old one: the controller completes only rolling updates. 1.37 completes
    updates of every strategy.
kubernetesVersion: 1.36
topology:
  controllers: [statefulset-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  nodes: 1
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec:
      replicas: 1
      updateStrategy: {type: OnDelete}
      selector: {matchLabels: {app: db}}
      template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: "db:1"}]}}
- at: 20s
  patch: {kind: StatefulSet, name: db, merge: {spec: {template: {spec: {containers: [{name: db, image: "db:2"}]}}}}}
- {at: 25s, delete: {kind: Pod, name: db-0}}
deadlines: {faultsStop: 30s, liveness: 1m}
properties:
- name: revision-is-current
  rule: holds
  kind: eventually
  parameters: {kind: StatefulSet, expression: "object.status.currentRevision == object.status.updateRevision"}
