apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-98660
  title: The kubelets' watches of ConfigMaps exhaust the memory of the API server
  issue: https://github.com/kubernetes/kubernetes/issues/98660
  description: |
    A kubelet keeps one watch for each ConfigMap that its pods use, even if they only read it into the environment at their
    start, and every watch costs the API server memory. Here clients stand in for those watches, and both their number and
    the memory are scaled down. kubernetes#99393 makes the kubelet close such watches when they are idle. That is not
    simulated; watches=30 shows its effect if a tenth of the ConfigMaps are volumes. No fault is needed.

kubernetesVersion: 1.34
parameters:
  watches: {default: 300, meaning: The number of open watches.}
topology:
  controllers: [node-lifecycle-controller]
  nodes: 1
  provisioner: false
  costs: {apiserver: {memory: 256Mi}}
  clients:
  - {name: kubelets, verb: watch, resource: configmaps, namespace: default, replicas: "${watches}", from: 5s, rollout: 20s}
deadlines: {faultsStop: 25s, liveness: 10s}
properties:
- {name: no-oom-kill, rule: figure-at-most, parameters: {figure: oomKills, max: 0}}
figures:
- {name: oomKills, load: oomKills}
- {name: memory, load: memory}
