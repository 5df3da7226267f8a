apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-139161
  title: A pod with two terms of anti-affinity stays pending on a free node
  issue: https://github.com/kubernetes/kubernetes/pull/139161
  description: |
    One matching term of anti-affinity keeps a pod off a node. But when a pod is deleted, the scheduler tries again only if
    that pod matched all terms. The pending pod waits for the periodic retry, five minutes later. In 1.37 any term is
    enough.
kubernetesVersion: 1.37
topology:
  controllers: [node-lifecycle-controller]
  components: {kube-scheduler: "guest:kubernetes@1.36.3"}
  nodes: 1
steps:
- at: 10s
  create: {apiVersion: v1, kind: Pod, metadata: {name: db, labels: {app: db}}, spec: {containers: [{name: db, image: "db:1"}]}}
- at: 20s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cache}}}
- {at: 30s, delete: {kind: Pod, name: db}}
deadlines: {faultsStop: 40s, liveness: 2m}
properties:
- name: scheduled
  rule: holds
  kind: eventually
  parameters: {kind: Pod, name: web, expression: "has(object.spec.nodeName)"}
