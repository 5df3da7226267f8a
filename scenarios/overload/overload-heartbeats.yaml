apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-heartbeats
  title: Other traffic starves node heartbeats, and the pods of healthy nodes are evicted
  issue: https://github.com/kubernetes/enhancements/tree/master/keps/sig-api-machinery/1040-priority-and-fairness
  description: |
    The workers of an operator patch the same few pods faster than their API server can handle. Patches that overlap
    conflict, and the server applies them again, so few finish. Without API Priority and Fairness, they fill the limit on
    mutating requests in flight, and that server rejects most Lease renewals of its kubelets. The controller manager uses
    another server. It marks the healthy nodes as unreachable, and evicts their pods.

    With Priority and Fairness, heartbeats have the seats of their own priority level.

parameters:
  nodes: {default: 60, meaning: Nodes with a kubelet.}
  updates: {default: 200, meaning: Pod updates per second that the operator attempts.}
  workers: {default: 600, meaning: Requests that the operator has in flight at most.}
  podSize: {default: 10Ki, meaning: Size of a pod.}
  inflight: {default: 200, meaning: "The flag --max-mutating-requests-inflight. The limit on other requests is twice that."}
  until: {default: 4m, meaning: When the operator stops.}
  priorityAndFairness: {default: false, meaning: Whether the API server uses API Priority and Fairness.}

kubernetesVersion: 1.36

topology:
  nodes: ${nodes}
  apiservers: 3
  apiserverOf: {kube-controller-manager-0: 0, operator: 2}
  provisioner: false
  controllers: [replicaset-controller, node-lifecycle-controller, taint-eviction-controller]
  costs:
    cores: 1
    apiserver:
      priorityAndFairness: ${priorityAndFairness}
      maxMutatingRequestsInflight: ${inflight}
      maxRequestsInflight: ${inflight * 2}
    objects: {pods: {size: "${podSize}"}}
  clients:
  - {name: operator, verb: patch, namespace: batch, replicas: "${workers}", every: "${1s * workers / updates}", from: 30s, until: "${until}"}

objects:
- apiVersion: v1
  kind: Namespace
  metadata: {name: batch}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: queue, namespace: batch}
  spec:
    replicas: 3
    selector: {matchLabels: {app: queue}}
    template: {metadata: {labels: {app: queue}}, spec: {containers: [{name: queue, image: "registry.example/queue:1"}]}}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: web}
  spec:
    replicas: ${nodes * 2}
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec:
        containers: [{name: web, image: "registry.example/web:1"}]
        # The default is 300 seconds. Workloads that must fail over quickly use less.
        tolerations: [{key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 30}]

deadlines: {faultsStop: "${until}", liveness: 1m}

properties:
- {name: no-eviction, rule: figure-at-most, parameters: {figure: podsDeleted, max: 0}}
- rule: replicas-converge

figures:
- {name: podsDeleted, writes: {resource: pods, verb: delete}}
- {name: rejected, load: rejected}
