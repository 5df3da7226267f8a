apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-37957
  title: A CronJob waits for ever for a Job that was deleted
  issue: https://github.com/kubernetes/kubernetes/issues/37957
  description: |
    A user deletes a running Job. Its CronJob still lists it as active, and with the policy Forbid starts no other. Since
    kubernetes#39204 the controller drops Jobs from the list that do not exist. No fault is needed. The switch takes this
    out of the model of the controller's second version.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-37957]
  controllers: [cronjob-controller, garbage-collector-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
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
- {at: 90s, deleteAll: {kind: Job}}
deadlines: {faultsStop: 100s, liveness: 2m}
properties:
- name: runs-again
  rule: holds
  kind: eventually
  parameters:
    kind: CronJob
    expression: timestamp(object.status.lastScheduleTime) - timestamp(object.metadata.creationTimestamp) > duration('1m')
