apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: deployment
  title: EndpointSlice ends with another endpoints
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - deployment-controller
  - replicaset-controller
  - endpointslice-controller
  - endpoints-controller
  nodes: 1
faults:
- for: 48s
  name: pauseWatch-1
  pauseWatch:
    client: kube-controller-manager-0
    relist: fresh
    resource: nodes
  when:
    event: created
    kind: Node
    name: node-1
steps:
- at: 10s
  create:
  - apiVersion: v1
    kind: Service
    metadata:
      name: web
    spec:
      ports:
      - port: 80
      selector:
        app: web
  name: step-0 create
  patience: 8m0s
- create:
  - apiVersion: apps/v1
    kind: Deployment
    metadata:
      name: web
    spec:
      replicas: 2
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
  name: step-1 create
  patience: 8m0s
- name: step-2 waitFor
  waitFor:
    equals: 2
    field: status.readyReplicas
    kind: Deployment
    name: web
    timeout: 8m0s
- name: step-5 scale
  patience: 8m0s
  scale:
    kind: Deployment
    name: web
    replicas: 1
- name: step-6 waitFor
  waitFor:
    equals: 1
    field: status.replicas
    kind: Deployment
    name: web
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
