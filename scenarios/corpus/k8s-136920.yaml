apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-136920
  title: A CronJob that forbids concurrency starts a second Job after a failed write
  issue: https://github.com/kubernetes/kubernetes/pull/136920
  description: |
    The controller creates a Job and fails to write it into the CronJob's status. On the retry the Job exists already, and
    the controller looks for it in the template's namespace, which is empty. So the Job is never listed as active, and the
    next one starts beside it. 1.37 looks in the CronJob's namespace. No Job ends here: their controller does not run.
kubernetesVersion: 1.36
topology:
  controllers: [cronjob-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.36.3"}
  schedulers: 0
  kubelets: false
faults:
- {name: status-is-refused, at: 55s, for: 10s, refuse: {client: kube-controller-manager-0, resource: cronjobs.batch, verb: update, code: 500}}
steps:
- at: 10s
  create:
    apiVersion: batch/v1
    kind: CronJob
    metadata: {name: backup}
    spec:
      schedule: "* * * * *"
      concurrencyPolicy: Forbid
      jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: backup, image: "backup:1"}]}}}}
deadlines: {faultsStop: 150s, liveness: 30s}
properties:
- name: one-job
  rule: holds
  parameters: {kind: CronJob, expression: "owned.size() <= 1"}
