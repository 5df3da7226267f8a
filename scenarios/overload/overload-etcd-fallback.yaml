apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-etcd-fallback
  title: When etcd stalls, consistent lists fall back to etcd and exhaust the API server's memory
  issue: https://github.com/kubernetes/kubernetes/issues/138494
  description: |
    Agents list the pods of their own node, which is cheap from the watch cache. Heartbeats keep raising etcd's revision,
    so most lists first wait for etcd to tell the cache that no pod has changed. etcd stalls for four seconds, as when its
    VM is migrated. The lists that were waiting give up on the cache after three seconds, and go to etcd. etcd has no
    index by node, so each of them decodes every pod.

    With the gate ConsistentListFromCacheSkipTimeoutFallback, those lists get status 429 and are retried.

parameters:
  updates: {default: 2, meaning: Pod updates per second.}
  pods: {default: 100000, meaning: Pods in the cluster.}
  nodes: {default: 3000, meaning: Nodes in the cluster.}
  agents: {default: 3000, meaning: "Nodes that have an agent."}
  period: {default: 20s, meaning: Time between the lists of one agent.}
  consistent: {default: true, meaning: "Whether the agents ask for the latest state, instead of resourceVersion=0."}
  cores: {default: 8, meaning: CPU cores of the API server.}
  memory: {default: 16Gi, meaning: Memory limit of the API server.}

kubernetesVersion: 1.37

topology:
  controllerManagers: 0
  schedulers: 0
  kubelets: false
  provisioner: false
  costs:
    cores: ${cores}
    # Large clusters raise the limits on requests in flight.
    apiserver: {memory: "${memory}", maxRequestsInflight: 3000, maxMutatingRequestsInflight: 1000}
    etcd: {quota: 8Gi}
    objects:
      pods: {size: 10Ki, background: "${pods}"}
      nodes: {size: 10Ki, background: "${nodes}"}
  clients:
  - {name: agents, verb: list, scope: node, replicas: "${agents}", every: "${period}", consistent: "${consistent}", from: 10s}
  - {name: operator, verb: patch, namespace: batch, perSecond: "${updates}", from: 10s}
  # A fraction of the kubelets' heartbeats is enough to keep the revision moving.
  - name: heartbeats
    verb: patch
    resource: leases.coordination.k8s.io
    namespace: batch
    every: 40ms
    from: 10s
    user: system:node:node-1
    groups: [system:nodes]

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata: {name: heartbeat, namespace: batch}
- apiVersion: v1
  kind: Pod
  metadata: {name: worker, namespace: batch}
  spec: {containers: [{name: worker, image: "registry.example/worker:1"}]}

# The API server asks etcd for its progress every 100 ms, so the moment of a stall decides how many lists are waiting.
faults:
- {name: first-stall, at: 20030ms, for: 4s, pause: {process: etcd}}
- {name: second-stall, at: 35060ms, for: 4s, pause: {process: etcd}}
- {name: third-stall, at: 50090ms, for: 4s, pause: {process: etcd}}

deadlines: {liveness: 30s}

properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
- rule: leaves-overload

figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
- {name: fallbacks, counter: list_fallbacks}
- {name: watchLag, load: watchLag}
