apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-142142
  title: A Job that is created again under its old name gets no pod
  issue: https://github.com/kubernetes/kubernetes/issues/142142
  description: |
    A Job is deleted and created again while the request for its first pod is on its way. The controller keeps its
    expectations by name, so the new Job waits for that pod. The pod belongs to the old Job and does not count. The
    expectation holds for five minutes. 1.37.2 drops it when the Job is deleted (kubernetes#142247).
kubernetesVersion: 1.37
topology:
  controllers: [job-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.37.1"}
  schedulers: 0
  kubelets: false
faults:
- {name: slow-creation, at: 9s, for: 5s, delayRequest: {client: kube-controller-manager-0, resource: pods, verb: create, delay: 5s}}
steps:
- at: 10s
  create: &job
    apiVersion: batch/v1
    kind: Job
    metadata: {name: work}
    spec: {template: {spec: {restartPolicy: Never, containers: [{name: work, image: "work:1"}]}}}
- {at: 13s, delete: {kind: Job, name: work, propagation: Background}}
- create: *job
deadlines: {faultsStop: 30s, liveness: 4m}
properties:
- name: job-has-a-pod
  rule: holds
  kind: eventually
  parameters: {kind: Job, expression: "owned.size() == 1"}
