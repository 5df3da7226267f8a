apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: job, title: "An indexed Job is suspended and resumed, and runs to its end"}
topology:
  nodes: 2
  controllers: [job-controller]
behaviours: [{exits: {after: 20s, code: 0}}]
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: work}
    spec:
      completionMode: Indexed
      completions: 3
      parallelism: 2
      template: {spec: {restartPolicy: Never, containers: [{name: main, image: "app:1"}], tolerations: [{operator: Exists}]}}
- sleep: 10s
- patch: {kind: Job, name: work, merge: {spec: {suspend: true}}}
- waitFor: {kind: Job, name: work, condition: Suspended}
- patch: {kind: Job, name: work, merge: {spec: {suspend: false}}}
- waitFor: {kind: Job, name: work, condition: Complete}
deadlines: {faultsStop: 2m, liveness: 6m}
properties:
- {name: no-failure, rule: holds, parameters: {kind: Job, expression: "!has(object.status.failed)"}}
- {name: no-finalizer-left, rule: holds, kind: eventually, parameters: {kind: Pod, expression: "!has(object.metadata.finalizers)"}}
