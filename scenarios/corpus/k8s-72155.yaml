apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-72155
  title: A DaemonSet does not retry a pod whose creation timed out
  issue: https://github.com/kubernetes/kubernetes/issues/72155
  description: |
    The controller takes a timeout for a success, and waits for a pod that was never stored. The expectation ends after five
    minutes, but nothing queues the DaemonSet then. The node stays without its pod. Today a timeout is an error, and the
    sync is repeated. The same mistake in ReplicaSets is kubernetes#67662.

kubernetesVersion: 1.36
topology: {bugs: [k8s-72155], controllers: [daemonset-controller, node-lifecycle-controller], nodes: 1, provisioner: false}
faults:
- name: creates-time-out
  at: 8s
  for: 5s
  refuse: {client: kube-controller-manager-0, resource: pods, verb: create, code: 504}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 30s, liveness: 6m}
properties:
- rule: replicas-converge
