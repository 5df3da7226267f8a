apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-replicaset
  title: Pod updates delay the watch cache until a ReplicaSet creates its pods twice
  issue: https://github.com/kubernetes/kubernetes/issues/129795
  description: |
    An operator updates large pods faster than the API server can send the events to thousands of watchers, so the watch
    cache of pods falls behind etcd. A ReplicaSet is created. Its controller creates the pods, but does not see them
    before its expectations expire after five minutes, and creates them again.

    With the gate of KEP-5647, the controller skips the sync until its cache has its own writes.

parameters:
  updates: {default: 25, meaning: Pod updates per second.}
  watchers: {default: 5000, meaning: Agents that watch the updated pods.}
  replicas: {default: 50, meaning: Replicas of the ReplicaSet.}

kubernetesVersion: 1.36
featureGates:
  StaleControllerConsistencyReplicaSet: false

topology:
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
  costs:
    cores: 2
    objects: {pods: {size: 60Ki}}
    etcd: {quota: 8Gi}
  clients:
  - {name: agents, verb: watch, namespace: batch, replicas: "${watchers}", rollout: 30s, until: 10m}
  - {name: operator, verb: patch, namespace: batch, perSecond: "${updates}", from: 30s, until: 10m, retries: 0, user: operator, groups: ["system:masters"]}

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: workers, namespace: batch}
  spec:
    replicas: 20
    selector: {matchLabels: {app: workers}}
    template: {metadata: {labels: {app: workers}}, spec: {containers: [{name: worker, image: "registry.example/worker:1"}]}}

steps:
- name: create the ReplicaSet
  at: 3m
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: ${replicas}
      selector: {matchLabels: {app: web}}
      template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "registry.example/web:1"}]}}
- name: annotate the ReplicaSet
  every: 20s
  until: 10m
  patch: {kind: ReplicaSet, name: web, merge: {metadata: {annotations: {example.com/touched: $(count)}}}}

deadlines: {faultsStop: 10m, liveness: 4m}

properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge

figures:
- {name: peakPods, maxLivePods: {kind: ReplicaSet, name: web}}
- {name: watchLag, load: watchLag}
- {name: amplification, amplification: {kind: ReplicaSet, name: web}}
- {name: staleSkips, counter: stale_sync_skips_total}
