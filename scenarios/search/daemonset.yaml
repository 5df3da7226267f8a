apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: daemonset, title: "A DaemonSet is rolled out, and loses its pods"}
topology:
  nodes: 2
  controllers: [daemonset-controller]
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: web}
    spec:
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec: {containers: [{name: main, image: "app:1"}], tolerations: [{operator: Exists}]}
- waitFor: {kind: DaemonSet, name: web, field: status.numberReady, equals: 2}
- patch: {kind: DaemonSet, name: web, merge: {spec: {template: {spec: {containers: [{name: main, image: "app:2"}]}}}}}
- sleep: 30s
- deleteAll: {kind: Pod, namespace: default}
deadlines: {faultsStop: 2m, liveness: 6m}
properties: [{rule: replicas-converge}, {rule: quiescent}]
