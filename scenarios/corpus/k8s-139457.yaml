apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-139457
  title: A Job cannot write its status while it waits to replace a failed pod
  issue: https://github.com/kubernetes/kubernetes/pull/139457
  description: |
    One of the two pods of a Job is deleted and counts as failed. During the back-off the controller reports no active pod
    but one ready pod, and the API server refuses that status. The failure is not counted, and the pod keeps its finalizer
    until the back-off ends. 1.36.3 reports the pods that are active. Here it is the first back-off, of ten seconds; later
    ones are longer.
kubernetesVersion: 1.35
topology:
  controllers: [job-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.35.4"}
  nodes: 1
behaviours:
- {exits: {after: 1h, code: 0}, stopsAfter: 1s}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: Job
    metadata: {name: work}
    spec: {completionMode: Indexed, completions: 2, parallelism: 2,
           template: {spec: {restartPolicy: Never, containers: [{name: work, image: "work:1"}]}}}
- {at: 30s, deleteAll: {kind: Pod, selector: batch.kubernetes.io/job-completion-index=0}}
deadlines: {faultsStop: 31s, liveness: 6s}
properties:
- name: failure-is-counted
  rule: holds
  kind: eventually
  parameters: {kind: Job, expression: "object.status.failed == 1"}
