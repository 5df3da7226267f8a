apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-141346
  title: The pod of a deleted Job keeps its finalizer after one failed write
  issue: https://github.com/kubernetes/kubernetes/issues/141346
  description: |
    A Job's pod is deleted, and then the Job. The controller tries once to remove the finalizer from the pods that are left,
    and only logs an error. No later event names the pod, so it stays in Terminating. 1.37.1 tries again
    (kubernetes#141329). Upstream the request timed out; here it is refused.
kubernetesVersion: 1.36
topology:
  controllers: [job-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  schedulers: 0
  kubelets: false
faults:
- {name: patch-is-refused, at: 19s, for: 10s, refuse: {client: kube-controller-manager-0, resource: pods, verb: patch, code: 500}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: work}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: work, image: "work:1"}]}}}
- {at: 20s, deleteAll: {kind: Pod, selector: job-name=work}}
- {at: 22s, delete: {kind: Job, name: work, propagation: Background}}
deadlines: {faultsStop: 30s, liveness: 2m}
properties:
- {name: pod-is-gone, rule: pod-count, kind: eventually, parameters: {atMost: 0, countDeleting: true}}
