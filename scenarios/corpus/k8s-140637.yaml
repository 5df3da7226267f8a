apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-140637
  title: A pod that has preempted others stays pending on the free node
  issue: https://github.com/kubernetes/kubernetes/pull/140637
  description: |
    A pod's labels change while the scheduler is still deleting its victims, so the pod is gated. No hint lets it out when
    the victims are gone (k8s-139161), and the periodic retry passes over gated pods. In 1.37 the retry includes them
    (kubernetes#139162, of which this is a back-port). 1.37 also corrects the hint, so the fixed run does not tell the two
    fixes apart.
kubernetesVersion: 1.37
topology:
  controllers: [node-lifecycle-controller]
  components: {kube-scheduler: "guest:kubernetes@1.36.3"}
  nodes: 1
objects:
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 1000}
faults:
- {name: slow-preemption, at: 19s, for: 10s, delayRequest: {client: kube-scheduler-0, resource: pods, verb: delete, delay: 5s}}
steps:
- at: 10s
  create:
  - {apiVersion: v1, kind: Pod, metadata: {name: db, labels: {app: db}}, spec: {containers: [{name: db, image: "db:1"}]}}
  - {apiVersion: v1, kind: Pod, metadata: {name: cache, labels: {app: cache}}, spec: {containers: [{name: cache, image: "cache:1"}]}}
- at: 20s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: web, labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1"}]
      priorityClassName: high
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: db}}}
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cache}}}
- {at: 22s, patch: {kind: Pod, name: web, merge: {metadata: {labels: {tier: front}}}}}
deadlines: {faultsStop: 40s, liveness: 12m}
properties:
- name: scheduled
  rule: holds
  kind: eventually
  parameters: {kind: Pod, name: web, expression: "has(object.spec.nodeName)"}
