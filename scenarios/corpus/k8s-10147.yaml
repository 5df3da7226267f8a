apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-10147
  title: A controller manager that starts again creates pods that exist already
  issue: https://github.com/kubernetes/kubernetes/pull/10147
  description: |
    After a restart the controller syncs before its first list of pods has arrived. It counts no pods, creates all of them
    again, and deletes the surplus later. The fix waits for the list. Upstream this was the controller of
    ReplicationControllers; here it is that of ReplicaSets, which shares its code.

kubernetesVersion: 1.36
featureGates: {WatchListClient: false, StaleControllerConsistencyReplicaSet: false}
topology: {bugs: [k8s-10147], controllers: [replicaset-controller], schedulers: 0, kubelets: false, provisioner: false}
faults:
- {name: restart, at: 30s, for: 2s, crash: {process: kube-controller-manager-0}}
- {name: slow-list, at: 30s, for: 10s, delayRequest: {client: kube-controller-manager-0, resource: pods, verb: list, delay: 3s}}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: 3
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
deadlines: {faultsStop: 1m, liveness: 1m}
properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge
