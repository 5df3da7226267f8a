apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: daemonset
  title: replicas-converge violated
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - daemonset-controller
  nodes: 2
faults:
- for: 6s
  name: reorder-1
  reorder:
    client: kube-controller-manager-0
    only:
    - kube-controller-manager-0 sees pods 1
    - kube-controller-manager-0 sees pods 2
    - kube-controller-manager-0 sees pods 8
    seed: 425923
    strategy: partial-order
    within: 2s
  when:
    by: kube-controller-manager-0
    event: updated
    field: status.currentNumberScheduled
    kind: DaemonSet
    name: web
    namespace: default
- for: 27s
  holdObject:
    client: kube-controller-manager-0
    resource: pods
  name: holdObject-2
  when:
    event: deleted
    kind: Pod
    name: web-*
    namespace: default
steps:
- at: 10s
  create:
  - apiVersion: apps/v1
    kind: DaemonSet
    metadata:
      name: web
    spec:
      selector:
        matchLabels:
          app: web
      template:
        metadata:
          labels:
            app: web
        spec:
          containers:
          - image: app:1
            name: main
          tolerations:
          - operator: Exists
  name: step-0 create
  patience: 8m0s
- name: step-1 waitFor
  waitFor:
    equals: 2
    field: status.numberReady
    kind: DaemonSet
    name: web
    timeout: 8m0s
- name: step-2 patch
  patch:
    kind: DaemonSet
    merge:
      spec:
        template:
          spec:
            containers:
            - image: app:2
              name: main
    name: web
  patience: 8m0s
- name: step-3 sleep
  sleep: 30s
- deleteAll:
    kind: Pod
    namespace: default
  name: step-4 deleteAll
  patience: 8m0s
deadlines:
  faultsStop: 2m0s
  liveness: 6m
  runLength: 8m0s
properties:
- rule: replicas-converge
