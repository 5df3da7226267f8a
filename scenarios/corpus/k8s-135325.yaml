apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-135325
  title: A pod stays pending after the pod that kept it off the node is gone
  issue: https://github.com/kubernetes/kubernetes/pull/135325
  description: |
    The anti-affinity of a running pod keeps another off the only node. When the running pod is deleted, the scheduler looks
    only at the anti-affinity of the pending pod, and sees no reason to try again. The pod waits for the periodic retry,
    five minutes later. 1.36 looks at the terms of both.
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
- {at: 30s, delete: {kind: Pod, name: db}}
deadlines: {faultsStop: 40s, liveness: 2m}
properties:
- name: scheduled
  rule: holds
  kind: eventually
  parameters: {kind: Pod, name: web, expression: "has(object.spec.nodeName)"}
