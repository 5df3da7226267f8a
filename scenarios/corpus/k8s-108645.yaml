apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-108645
  title: The pod of a deleted Job keeps its finalizer for ever
  issue: https://github.com/kubernetes/kubernetes/issues/108645
  description: |
    A Job and its pod are deleted. The controller sees the pod's deletion while the Job is still in its cache, and leaves
    the finalizer to the Job's sync. Once the Job is gone, no sync removes it. Since kubernetes#108752 the deletion of a Job
    queues its pods. The switch takes out only this part of the fix. A user deletes the pod, as the deletion of a namespace
    would. A second pod gives the property something to judge in the end.

kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyJob: false}
topology: {bugs: [k8s-108645], controllers: [job-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: watch-stands-still, at: 18s, for: 12s, pauseWatch: {client: kube-controller-manager-0, resource: jobs.batch}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: once}
    spec:
      template: {spec: {restartPolicy: Never, containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 20s, delete: {kind: Job, name: once, propagation: Background}}
- {at: 21s, deleteAll: {kind: Pod, selector: job-name=once}}
- at: 22s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: other}
    spec:
      containers: [{name: main, image: "registry.example/app:1"}]
deadlines: {faultsStop: 40s, liveness: 1m}
properties:
- name: deletions-end
  rule: holds
  kind: eventually
  parameters: {kind: Pod, expression: "!has(object.metadata.deletionTimestamp)"}
