apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-94086
  title: A controller manager that starts again duplicates EndpointSlices
  issue: https://github.com/kubernetes/kubernetes/pull/94086
  description: |
    The controller waits for its lists of Services and pods, but not for those of slices and nodes. After a restart it finds
    no slice for a Service, and creates another. The fix waits for all four lists. Here the list of slices takes three
    seconds longer than the others.

kubernetesVersion: 1.36
featureGates: {WatchListClient: false}
topology:
  bugs: [k8s-94086]
  controllers: [replicaset-controller, endpointslice-controller, node-lifecycle-controller]
  nodes: 1
  provisioner: false
faults:
- {name: restart, at: 30s, for: 2s, crash: {process: kube-controller-manager-0}}
- name: slow-list
  at: 30s
  for: 10s
  delayRequest: {client: kube-controller-manager-0, resource: endpointslices.discovery.k8s.io, verb: list, delay: 3s}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 1
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 20s, create: {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- name: one-slice
  rule: holds
  parameters: {kind: Service, name: web, expression: "owned.size() <= 1"}
