apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-67662
  title: A ReplicaSet never gets the pods whose creation timed out
  issue: https://github.com/kubernetes/kubernetes/issues/67662
  description: |
    The controller takes a timeout for a success, and waits for a pod that was never stored. Nothing queues the ReplicaSet
    again. Since kubernetes#86140 a timeout is an error, and the sync is repeated. The first fault shows the opposite case:
    pods are stored and the answers are lost. That must cost no more extra pods than answers were lost.

kubernetesVersion: 1.36
topology: {bugs: [k8s-67662], controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- name: answers-are-lost
  at: 10s
  for: 5s
  loseResponse: {client: kube-controller-manager-0, resource: pods, probability: 0.3}
- name: creates-time-out
  at: 88s
  for: 5s
  refuse: {client: kube-controller-manager-0, resource: pods, verb: create, code: 504}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 20
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- {at: 90s, scale: {kind: ReplicaSet, name: web, replicas: 22}}
deadlines: {faultsStop: 2m, liveness: 6m}
properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge
