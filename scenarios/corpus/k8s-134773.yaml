apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-134773
  title: An upgrade to 1.34 restarts the pods of a StatefulSet that nobody changed
  issue: https://github.com/kubernetes/kubernetes/issues/134773
  description: |
    Up to 1.33 a ControllerRevision holds "creationTimestamp: null" in its template; 1.34 leaves that out. The controller
    compares bytes, takes the template for a new one, and replaces every pod. With the gate
    StatefulSetSemanticRevisionComparison it compares the meaning (kubernetes#135017). No 1.33 runs here: the revision and
    the pod are written by hand, and the StatefulSet adopts them.
kubernetesVersion: 1.35
featureGates: {StatefulSetSemanticRevisionComparison: false}
topology:
  controllers: [statefulset-controller, node-lifecycle-controller]
  nodes: 1
steps:
- at: 5s
  create:
  - apiVersion: v1
    kind: Pod
    metadata: {name: db-0, labels: {app: db, controller-revision-hash: db-old, statefulset.kubernetes.io/pod-name: db-0}}
    spec: &pod
      containers:
      - {image: "db:1", imagePullPolicy: IfNotPresent, name: db, resources: {}, terminationMessagePath: /dev/termination-log,
         terminationMessagePolicy: File}
      dnsPolicy: ClusterFirst
      restartPolicy: Always
      schedulerName: default-scheduler
      securityContext: {}
      terminationGracePeriodSeconds: 30
  - apiVersion: apps/v1
    kind: ControllerRevision
    metadata: {name: db-old, labels: {app: db}}
    revision: 1
    data: {spec: {template: {$patch: replace, metadata: {creationTimestamp: null, labels: {app: db}}, spec: *pod}}}
- at: 20s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: db}
    spec: {selector: {matchLabels: {app: db}}, template: {metadata: {labels: {app: db}}, spec: *pod}}
deadlines: {faultsStop: 30s, liveness: 1m}
properties:
- {name: pod-stays, rule: holds, parameters: {kind: Pod, expression: "!has(object.metadata.deletionTimestamp)"}}
- rule: replicas-converge
