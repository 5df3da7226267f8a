apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-130767
  title: A backlog in the pod informer makes a DaemonSet create its pods twice
  issue: https://github.com/kubernetes/kubernetes/issues/130767
  description: |
    Pod events reach the controller manager faster than its informer can apply them, and client-go's queue has no limit, so
    the cache falls minutes behind while the watch is healthy. When its expectations expire, the DaemonSet controller sees
    none of its pods and creates them again. Upstream, contention for the cache's lock slowed each event in a very large
    cluster; here an event simply takes two seconds, so that a short burst is enough. The gate
    StaleControllerConsistencyDaemonSet prevents the duplicates, but not the backlog. No fault is needed.

kubernetesVersion: 1.36
featureGates: {StaleControllerConsistencyDaemonSet: false}
topology:
  controllers: [daemonset-controller, node-lifecycle-controller]
  nodes: 1
  provisioner: false
  costs: {objects: {pods: {controllerEvent: 2s}}}
  clients:
  - {name: churn, verb: patch, resource: pods, namespace: default, perSecond: 5, from: 20s, until: 1m}
steps:
- at: 5s
  create: {apiVersion: v1, kind: Pod, metadata: {name: busy}, spec: {containers: [{name: main, image: "registry.example/app:1"}]}}
- at: 65s
  create:
    apiVersion: apps/v1
    kind: DaemonSet
    metadata: {name: agent}
    spec:
      selector: {matchLabels: {app: agent}}
      template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: agent, image: "registry.example/agent:1"}]}}
- {at: 370s, patch: {kind: DaemonSet, name: agent, merge: {metadata: {annotations: {example.com/touched: "1"}}}}}
deadlines: {faultsStop: 380s, liveness: 3m}
properties:
- rule: one-daemon-pod-per-node
- rule: replicas-converge
figures:
- {name: backlog, load: clientQueue}
