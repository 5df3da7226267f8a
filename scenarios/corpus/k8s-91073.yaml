apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-91073
  title: A reflector keeps asking for a resourceVersion that its API server does not have
  issue: https://github.com/kubernetes/kubernetes/issues/91073
  description: |
    An API server is behind what a client has seen. The client's relist is answered "Too large resource version", and it
    repeats the same request for ever. Since kubernetes#92537 it then asks for the newest state. Upstream the client had
    moved to a server whose watch cache was behind. The model's caches catch up by themselves, so here etcd is restored
    instead.

kubernetesVersion: 1.36
featureGates: {WatchListClient: false, StaleControllerConsistencyReplicaSet: false}
topology: {bugs: [k8s-91073], controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: restore, at: 30s, restoreEtcd: {takenAt: 15s}}
- {name: relist, at: 30s, for: 30s, expireWatch: {client: kube-controller-manager-0, resource: replicasets.apps}}
- {name: relist-pods, at: 30s, for: 30s, expireWatch: {client: kube-controller-manager-0, resource: pods}}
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
- {at: 20s, scale: {kind: ReplicaSet, name: web, replicas: 10}}
- {at: 70s, scale: {kind: ReplicaSet, name: web, replicas: 3}}
deadlines: {faultsStop: 80s, liveness: 4m}
properties:
- rule: replicas-converge
