apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-133313
  title: A CronJob that is created again takes the Job of its predecessor for its own
  issue: https://github.com/kubernetes/kubernetes/pull/133313
  description: |
    A CronJob is deleted and created again under the same name while its Job is still there. The controller finds Jobs by
    the name of their owner, and warns of an UnexpectedJob that is not the new CronJob's. 1.37 finds them by the owner's
    uid. The garbage collector does not run here, so the old Job stays.
kubernetesVersion: 1.36
topology:
  controllers: [cronjob-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  schedulers: 0
  kubelets: false
steps:
- at: 10s
  create: &cronjob
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: backup}
    spec:
      schedule: "* * * * *"
      concurrencyPolicy: Forbid
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: backup, image: "backup:1"}]}}}}
- {at: 70s, delete: {kind: CronJob, name: backup, propagation: Background}}
- create: *cronjob
deadlines: {faultsStop: 80s, liveness: 20s}
properties:
- name: no-false-warning
  rule: holds
  parameters: {kind: Event, expression: "object.reason != 'UnexpectedJob'"}
