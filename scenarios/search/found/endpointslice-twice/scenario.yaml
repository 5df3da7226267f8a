apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: deployment
  title: EndpointSlice created and deleted more often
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
- for: 45s
  isolate:
    process: kube-controller-manager-0
  name: isolate-1
  when:
    by: kube-controller-manager-0
    event: created
    kind: EndpointSlice
    name: web-*
    namespace: default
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
