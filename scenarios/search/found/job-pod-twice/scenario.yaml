apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: job
  title: Pod created and deleted more often
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - job-controller
  nodes: 1
faults:
- for: 1m19s
  isolate:
    process: kube-controller-manager-0
  name: isolate-1
  when:
    by: kube-controller-manager-0
    event: created
    kind: Pod
    name: work-1-*
    namespace: default
    nth: 2
steps:
- at: 10s
  create:
  - apiVersion: batch/v1
    kind: Job
    metadata:
      name: work
    spec:
      completionMode: Indexed
      completions: 2
      parallelism: 2
      template:
        spec:
          containers:
          - image: app:1
            name: main
          restartPolicy: Never
          tolerations:
          - operator: Exists
  name: step-0 create
  patience: 8m0s
- name: step-1 sleep
  sleep: 10s
- name: step-2 patch
  patch:
    kind: Job
    merge:
      spec:
        suspend: true
    name: work
  patience: 8m0s
- name: step-3 waitFor
  waitFor:
    condition: Suspended
    kind: Job
    name: work
    timeout: 8m0s
- name: step-4 patch
  patch:
    kind: Job
    merge:
      spec:
        suspend: false
    name: work
  patience: 8m0s
- name: step-5 waitFor
  waitFor:
    condition: Complete
    kind: Job
    name: work
    timeout: 8m0s
deadlines:
  faultsStop: 2m0s
  liveness: 6m
  runLength: 8m0s
properties:
- parameters:
    masks:
    - counts: fewer
  rule: same-as-faultless
  within: 6m0s
behaviours:
- exits:
    after: 20s
    code: 0
