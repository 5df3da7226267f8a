apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-93374
  title: A Service gets the same EndpointSlice twice
  issue: https://github.com/kubernetes/kubernetes/issues/93374
  description: |
    The controller creates a slice, and syncs the Service again before its cache shows that slice. Names of slices are
    generated, so it creates a second one. Since kubernetes#99345 it waits until the cache has its own writes. Upstream this
    made a test flaky; here the watch of slices stands still while a pod starts.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-93374]
  controllers: [replicaset-controller, endpointslice-controller, node-lifecycle-controller]
  nodes: 1
  provisioner: false
faults:
- name: watch-stands-still
  at: 18s
  for: 22s
  pauseWatch: {client: kube-controller-manager-0, resource: endpointslices.discovery.k8s.io}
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
- {at: 25s, scale: {kind: ReplicaSet, name: web, replicas: 2}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- name: one-slice
  rule: holds
  parameters: {kind: Service, name: web, expression: "owned.size() <= 1"}
