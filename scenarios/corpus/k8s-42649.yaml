apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-42649
  title: A CronJob never runs again after a long outage
  issue: https://github.com/kubernetes/kubernetes/issues/42649
  description: |
    The controller lists the times that a CronJob has missed, and gives up after 100. For a schedule of every minute, an
    outage of 101 minutes is enough. The number only grows, so no Job is ever created again. The second version of the
    controller starts the latest missed time. The switch adds the old limit to the model of that version.

kubernetesVersion: 1.36
topology: {bugs: [k8s-42649], controllers: [cronjob-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: outage, at: 90s, for: 103m, crash: {process: kube-controller-manager-0}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: tick}
    spec:
      schedule: "* * * * *"
      concurrencyPolicy: Replace
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: main, image: "registry.example/app:1"}]}}}}
deadlines: {faultsStop: 105m, liveness: 3m}
properties:
- name: runs-again
  rule: holds
  kind: eventually
  parameters:
    kind: CronJob
    expression: timestamp(object.status.lastScheduleTime) - timestamp(object.metadata.creationTimestamp) > duration('104m')
