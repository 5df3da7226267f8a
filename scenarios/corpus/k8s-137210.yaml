apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-137210
  title: A Job whose pod watch stands still starts its pod twice
  issue: https://github.com/kubernetes/kubernetes/pull/137210
  description: |
    A Job with one completion is created while the controller's watch of pods stands still. After five minutes the
    expectation expires. At the next change of the Job the controller finds no pod in its cache and creates another. With
    the gate StaleControllerConsistencyJob, on since 1.36, it waits until the cache has its own writes.
kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyJob: false}
topology:
  controllers: [job-controller]
  schedulers: 0
  kubelets: false
faults:
- {name: pod-watch-stands-still, at: 5s, for: 6m, pauseWatch: {client: kube-controller-manager-0, resource: pods, relist: frozen}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: work}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: work, image: "work:1"}]}}}
- {every: 30s, until: 7m, patch: {kind: Job, name: work, merge: {metadata: {annotations: {example.com/touched: $(count)}}}}}
deadlines: {faultsStop: 7m, liveness: 2m}
properties:
- name: one-pod
  rule: holds
  parameters: {kind: Job, expression: "owned.size() <= 1"}
- {rule: pod-count, kind: eventually, parameters: {atLeast: 1}}
