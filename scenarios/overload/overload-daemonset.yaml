apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-daemonset
  title: Pod updates back up in the controller manager until a DaemonSet runs two pods on a node
  issue: https://github.com/kubernetes/kubernetes/issues/130767
  description: |
    For two minutes, an operator updates pods faster than the controller manager's informer can store them. In a large
    cluster, each event waits for the lock of a store that controllers keep listing. The API server and its watch cache
    stay current, because the backlog is inside the client. A DaemonSet is created. Its controller creates a pod for each
    node, but does not see the pods before its expectations expire after five minutes, and creates them again.

    With the gate of KEP-5647, the controller skips the sync until its cache has its own writes.

parameters:
  nodes: {default: 10, meaning: Nodes with a kubelet.}
  cores: {default: 8, meaning: CPU cores of the API server.}
  updates: {default: 100, meaning: Pod updates per second.}
  watchers: {default: 20, meaning: Agents that watch the updated pods.}
  event: {default: 50ms, meaning: Time that the controller manager's informer needs for one pod event.}

kubernetesVersion: 1.36
featureGates:
  StaleControllerConsistencyDaemonSet: false

topology:
  nodes: ${nodes}
  controllers: [daemonset-controller, replicaset-controller, node-lifecycle-controller]
  provisioner: false
  costs:
    cores: ${cores}
    objects: {pods: {size: 8Ki, controllerEvent: "${event}"}}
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
- name: create the DaemonSet
  at: 140s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: logs}
    spec:
      selector: {matchLabels: {app: logs}}
      template: {metadata: {labels: {app: logs}}, spec: {containers: [{name: logs, image: "registry.example/logs:1"}]}}
- name: annotate the DaemonSet
  every: 20s
  until: 10m
  patch: {kind: DaemonSet, name: logs, merge: {metadata: {annotations: {example.com/touched: $(count)}}}}

deadlines: {faultsStop: 10m, liveness: "${4m + nodes * event * 10}"}

properties:
- rule: one-daemon-pod-per-node
- rule: replicas-converge

figures:
- {name: peakPods, maxLivePods: {kind: DaemonSet, name: logs}}
- {name: watchLag, load: watchLag}
- {name: backlog, load: clientQueue}
- {name: staleSkips, counter: daemonset_controller_stale_sync_skips_total}
