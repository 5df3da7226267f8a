apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-etcd-fallback
  title: After a defragmentation, consistent lists fall back to etcd and exhaust the API server's memory
  issue: https://github.com/kubernetes/kubernetes/issues/138494
  description: |
    Agents list the pods of their own node, which is cheap from the watch cache. A scheduled defragmentation blocks etcd
    for a time that grows with the database, and pod updates pile up. Afterwards the watch cache needs more than three
    seconds to catch up, so the waiting lists go to etcd. etcd has no index by node, so each list decodes every pod.

    With the gate ConsistentListFromCacheSkipTimeoutFallback, those lists get status 429 and are retried.

parameters:
  updates: {default: 20, meaning: Pod updates per second.}
  pods: {default: 30000, meaning: Pods in the cluster.}

kubernetesVersion: 1.37

topology:
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  provisioner: false
  costs:
    cores: 4
    apiserver: {memory: 12Gi}
    etcd: {quota: 8Gi, defragmentEvery: 3m, defragmentPerGiB: 20s}
    objects:
      pods: {size: 40Ki, background: "${pods}"}
      nodes: {size: 10Ki, background: 1000}
  clients:
  - {name: agents, verb: list, scope: node, replicas: 1000, every: 1m, from: 10s}
  - {name: proxies, verb: watch, namespace: batch, replicas: 1000, rollout: 30s, serviceAccount: kube-system/proxy}
  - {name: operator, verb: patch, namespace: batch, perSecond: "${updates}", from: 10s, user: operator, groups: ["system:masters"]}

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: workers, namespace: batch}
  spec:
    replicas: 200
    selector: {matchLabels: {app: workers}}
    template: {metadata: {labels: {app: workers}}, spec: {containers: [{name: worker, image: "registry.example/worker:1"}]}}

deadlines: {faultsStop: 3m, liveness: 3m}

properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
- rule: leaves-overload

figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
- {name: rejected, load: rejected}
- {name: fallbacks, counter: list_fallbacks}
- {name: watchLag, load: watchLag}
