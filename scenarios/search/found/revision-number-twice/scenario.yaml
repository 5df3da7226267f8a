apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: daemonset
  title: ControllerRevision ends with another revision
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - daemonset-controller
  nodes: 2
faults:
- for: 11s
  name: pauseWatch-1
  pauseWatch:
    client: kube-controller-manager-0
    relist: fresh
    resource: controllerrevisions.apps
  when:
    by: kube-controller-manager-0
    event: created
    kind: ControllerRevision
    name: web-b7cdf6746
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
