apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-109485
  title: A Job fails before it has seen its pods, and they keep its finalizer
  issue: https://github.com/kubernetes/kubernetes/issues/109485
  description: |
    The controller marks a Job as failed while pods that it created are not yet in its cache. It never syncs a finished Job,
    so these pods are not counted and keep the finalizer. Since kubernetes#109486 it waits for its expectations, and cleans
    up after finished Jobs. Upstream the Job reached its back-off limit; here it reaches its deadline. A second pod gives
    the property something to judge in the end.

kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyJob: false}
topology: {bugs: [k8s-109485], controllers: [job-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: watch-stands-still, at: 8s, for: 22s, pauseWatch: {client: kube-controller-manager-0, resource: pods}}
steps:
- at: 5s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: other}
    spec:
      containers: [{name: main, image: "registry.example/app:1"}]
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: once}
    spec:
      activeDeadlineSeconds: 5
      template: {spec: {restartPolicy: Never, containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 40s, liveness: 1m}
properties:
- name: finalizers-go
  rule: holds
  kind: eventually
  parameters: {kind: Pod, expression: "!has(object.metadata.finalizers)"}
