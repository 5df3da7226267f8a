apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-130103
  title: A Job that has ended gets another pod
  issue: https://github.com/kubernetes/kubernetes/issues/130103
  description: |
    The controller counts a pod that succeeded, removes its finalizer and marks the Job complete. It sees the change of the
    pod before those of the Job. In that view no pod runs and none has succeeded, so it creates another. Since
    kubernetes#130333 it remembers the Jobs that it has ended. The gate of KEP-5647, which came later, is off.

kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyJob: false}
topology: {bugs: [k8s-130103], controllers: [job-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
behaviours: [{exits: {after: 20s, code: 0}}]
faults:
- {name: watch-stands-still, at: 20s, for: 30s, pauseWatch: {client: kube-controller-manager-0, resource: jobs.batch}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: once}
    spec:
      completions: 1
      backoffLimit: 0
      template: {spec: {restartPolicy: Never, containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- name: one-pod
  rule: holds
  parameters: {kind: Job, expression: "owned.size() <= 1"}
- rule: replicas-converge
