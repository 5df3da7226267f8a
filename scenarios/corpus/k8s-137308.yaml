apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-137308
  title: A scheduler that takes over with a stale cache overcommits a node
  issue: https://github.com/kubernetes/kubernetes/issues/137308
  description: |
    A standby scheduler fills its cache before it is elected, and does not refresh it afterwards. Here its pod watch lags,
    so it has seen two large pods but not that the leader bound the first one just before it crashed. The new leader gives
    the same memory to the second pod, which the kubelet rejects. The bug is open. The scheduler's setting
    delayCacheUntilActive avoids it at the price of a slower failover; a scenario cannot set it.

kubernetesVersion: 1.36
topology: {controllers: [node-lifecycle-controller], nodes: 1, schedulers: 2, provisioner: false}
objects:
# The priority makes the new leader try the second pod before the first.
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: urgent}, value: 1000, preemptionPolicy: Never}
steps:
- at: 38s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: first}
    spec: {containers: [{name: main, image: "registry.example/app:1", resources: {requests: {memory: 10Gi}}}]}
- at: 39s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: second}
    spec:
      priorityClassName: urgent
      containers: [{name: main, image: "registry.example/app:1", resources: {requests: {memory: 10Gi}}}]
faults:
- {name: choose-the-leader, at: 0s, for: 10s, isolate: {process: kube-scheduler-1}}
- {name: slow-binding, at: 37s, for: 2s, delayRequest: {client: kube-scheduler-0, resource: pods, verb: create, delay: 3s}}
- {name: standby-lags, at: 40s, for: 40s, delayWatch: {client: kube-scheduler-1, resource: pods, delay: 30s}}
- {name: leader-crashes, at: 42s, for: 40s, crash: {process: kube-scheduler-0}}
deadlines: {liveness: 20s}
properties:
- {name: no-pod-is-rejected, rule: holds, parameters: {kind: Pod, expression: "object.status.phase != 'Failed'"}}
