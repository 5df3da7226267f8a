apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: job
  title: Job ends with another status.conditions.Suspended.reason
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - job-controller
  nodes: 1
faults:
- for: 22s
  name: reorder-1
  reorder:
    client: kube-controller-manager-0
    only:
    - kube-controller-manager-0 writes jobs.batch 5
    seed: 27173
    strategy: partial-order
    within: 2s
  when:
    event: updated
    field: status.phase
    kind: Pod
    name: work-1-*
    namespace: default
- for: 13s
  name: pauseWatch-2
  pauseWatch:
    client: kube-controller-manager-0
    relist: fresh
    resource: jobs.batch
  when:
    event: updated
    field: spec.suspend
    kind: Job
    name: work
    namespace: default
- crash:
    process: kube-controller-manager-0
  for: 22s
  name: crash-3
  when:
    event: updated
    field: spec.nodeName
    kind: Pod
    name: work-2-*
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
      completions: 3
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
