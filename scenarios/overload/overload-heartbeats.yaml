apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: overload-heartbeats
  title: Other traffic starves node heartbeats, and the pods of healthy nodes are evicted
  issue: https://github.com/kubernetes/enhancements/tree/master/keps/sig-api-machinery/1040-priority-and-fairness
  description: |
    An operator sends more pod updates than its API server can handle, and retries them. Without API Priority and
    Fairness, its requests fill the limit on mutating requests in flight, so that server rejects most Lease renewals of
    its kubelets. The controller manager uses another server. It marks the healthy nodes as unreachable, and evicts
    their pods.

    With Priority and Fairness, heartbeats have the seats of their own priority level.

parameters:
  nodes: {default: 60, meaning: Nodes with a kubelet.}
  updates: {default: 80, meaning: Pod updates per second.}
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
    apiserver: {priorityAndFairness: "${priorityAndFairness}"}
    objects: {pods: {size: 60Ki}}
  clients:
  - {name: operator, verb: patch, perSecond: "${updates}", from: 30s, until: 4m}

objects:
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

deadlines: {faultsStop: 4m, liveness: 2m}

properties:
- {name: no-eviction, rule: figure-at-most, parameters: {figure: podsDeleted, max: 0}}
- rule: replicas-converge

figures:
- {name: podsDeleted, writes: {resource: pods, verb: delete}}
- {name: rejected, load: rejected}
