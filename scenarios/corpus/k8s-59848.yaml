apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-59848
  title: A component that starts again acts on a state older than the one it knew
  issue: https://github.com/kubernetes/kubernetes/issues/59848
  description: |
    A reflector's first list asks for resourceVersion 0, which any watch cache may answer. The controller manager starts
    again at an API server whose cache is behind, misses pods that it created, and creates them again. With the gate
    WatchListClient the first read is consistent. Upstream tells of a kubelet that runs an old pod again. The model's
    kubelet always reads consistently, so the controller manager stands in for it.

kubernetesVersion: 1.36
featureGates: {WatchListClient: false}
topology: {controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: stall, at: 15s, for: 35s, stallCache: {apiserver: kube-apiserver-spare, resource: pods}}
- {name: restart, at: 30s, for: 2s, crash: {process: kube-controller-manager-0, apiserver: kube-apiserver-spare}}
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
- {at: 20s, scale: {kind: ReplicaSet, name: web, replicas: 4}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge
