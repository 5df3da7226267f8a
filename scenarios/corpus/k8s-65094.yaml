apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-65094
  title: A leader whose renewal hangs goes on working beside the next one
  issue: https://github.com/kubernetes/kubernetes/pull/65094
  description: |
    The deadline of a renewal is checked only between requests, and a request has no timeout. While one hangs, the lease
    runs out and the standby takes over. Both controller managers then create the same pods. The fix puts a timeout on the
    client and on the renewal. The standby starts late here, so that the first leader is the same in every seed.

kubernetesVersion: 1.36
topology:
  bugs: [k8s-65094]
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  controllerManagers: 2
  provisioner: false
faults:
- {name: standby-is-late, at: 0s, for: 5s, crash: {process: kube-controller-manager-1}}
- name: renewal-hangs
  at: 20s
  for: 55s
  delayRequest: {client: kube-controller-manager-0, resource: leases.coordination.k8s.io, delay: 50s}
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
- {at: 55s, scale: {kind: ReplicaSet, name: web, replicas: 5}}
deadlines: {faultsStop: 80s, liveness: 1m}
properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge
