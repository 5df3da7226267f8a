apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-replicaset
  title: Pod updates back up in the controller manager until a ReplicaSet creates its pods twice
  issue: https://github.com/kubernetes/kubernetes/issues/129795
  description: |
    For two minutes, an operator updates pods faster than the controller manager's informer can store them. In a large
    cluster, each event waits for the lock of a store that controllers keep listing (kubernetes#130767). The API server
    and its watch cache stay current, because the backlog is inside the client. A ReplicaSet is created. Its controller
    creates the pods, but does not see them before its expectations expire after five minutes, and creates them again.

    With the gate of KEP-5647, the controller skips the sync until its cache has its own writes.

parameters:
  updates: {default: 100, meaning: Pod updates per second.}
  watchers: {default: 20, meaning: Agents that watch the updated pods.}
  pods: {default: 100000, meaning: Other pods in the cluster.}
  event: {default: 50ms, meaning: Time that the controller manager's informer needs for one pod event.}
  cores: {default: 8, meaning: CPU cores of the API server.}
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
    cores: ${cores}
    objects: {pods: {size: 8Ki, background: "${pods}", namespaces: [default], controllerEvent: "${event}"}}
    etcd: {quota: 8Gi}
  clients:
  - {name: agents, verb: watch, namespace: batch, replicas: "${watchers}", rollout: 10s}
  - {name: operator, verb: patch, namespace: batch, perSecond: "${updates}", from: 20s, until: 140s}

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
  at: 140s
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
- {name: backlog, load: clientQueue}
- {name: amplification, amplification: {kind: ReplicaSet, name: web}}
- {name: staleSkips, counter: stale_sync_skips_total}
