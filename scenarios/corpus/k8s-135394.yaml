apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-135394
  title: A pod stays pending after it loses the label that kept it off the node
  issue: https://github.com/kubernetes/kubernetes/pull/135394
  description: |
    The anti-affinity of a running pod keeps another off the only node, and a user changes the pending pod's label. The
    scheduler's affinity plugin ignores changes of pods without a node, also those of the pending pod itself. The pod waits
    for the periodic retry, five minutes later. 1.36 tries again at once.
kubernetesVersion: 1.35
topology:
  controllers: [node-lifecycle-controller]
  components: {kube-scheduler: "guest:kubernetes@1.35.4"}
  nodes: 1
steps:
- at: 10s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: db, labels: {app: db}}
    spec:
      containers: [{name: db, image: "db:1"}]
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}
- at: 20s
  create: {apiVersion: v1, kind: Pod, metadata: {name: web, labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
- {at: 30s, patch: {kind: Pod, name: web, merge: {metadata: {labels: {app: other}}}}}
deadlines: {faultsStop: 40s, liveness: 2m}
properties:
- name: scheduled
  rule: holds
  kind: eventually
  parameters: {kind: Pod, name: web, expression: "has(object.spec.nodeName)"}
