apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-120649
  title: A CronJob never lists a Job that it created before a failed write
  issue: https://github.com/kubernetes/kubernetes/pull/120649
  description: |
    The controller creates a Job, and fails to write it into the CronJob's status. Each later sync tries to create it again
    and ends with AlreadyExists. The fix lists the Job that exists. Upstream reports the wrong status and late Jobs; the
    property here is another result of it: with the policy Forbid, a second Job starts beside the first.

kubernetesVersion: 1.36
topology: {bugs: [k8s-120649], controllers: [cronjob-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- name: status-is-refused
  at: 55s
  for: 10s
  refuse: {client: kube-controller-manager-0, resource: cronjobs.batch, verb: update, code: 500}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: tick}
    spec:
      schedule: "* * * * *"
      concurrencyPolicy: Forbid
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "registry.example/app:1"}]}}}}
deadlines: {faultsStop: 150s, liveness: 1m}
properties:
- name: one-job
  rule: holds
  parameters: {kind: CronJob, expression: "owned.size() <= 1"}
