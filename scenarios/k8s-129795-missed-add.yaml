apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-129795-missed-add
  title: Pods that come and go unseen stall their ReplicaSet for five minutes, and not for ever
  issue: https://github.com/kubernetes/kubernetes/issues/129795
  description: |
    The second of the two cases that look alike to a ReplicaSet's controller, and the reason why it stops waiting after
    five minutes. The controller manager's watch of pods is closed, and the API server too busy to open it again for a
    while. Meanwhile the pods of a new ReplicaSet are created, rejected and deleted. When the watch is opened again it is
    answered 410, and the list that follows no longer holds them: the controller waits for pods that it will never see.

    Waiting for ever would mend kubernetes#129795 and deadlock here. The controller must act again five minutes after it
    created the pods, with KEP-5647's gate off and on: its cache is then provably newer than its own writes.

parameters:
  replicas: {default: 100, meaning: How many pods the ReplicaSet is to have.}
  outage: {default: 60s, meaning: How long the watch of pods is refused.}

matrix:
  gates:
    StaleControllerConsistencyReplicaSet: [false, true]
  parameters:
    replicas: [1, 100, 400]
    outage: [60s, 2m]

kubernetesVersion: 1.36
featureGates:
  StaleControllerConsistencyReplicaSet: false

topology:
  controllers: [replicaset-controller]
  schedulers: 0
  kubelets: false
  provisioner: false

faults:
- name: pod-watch-closes
  at: 6s
  closeWatch: {client: kube-controller-manager-0, resource: pods}
- name: pod-watch-is-refused
  at: 5s
  for: ${outage}
  refuse: {client: kube-controller-manager-0, resource: pods, verb: watch, code: 429}
- name: pod-watch-has-expired
  at: 5s
  # The informer backs off for up to a minute, and must still find its watch expired.
  for: ${outage + 65s}
  expireWatch: {client: kube-controller-manager-0, resource: pods}

steps:
- name: create the ReplicaSet
  at: 10s
  create:
    apiVersion: apps/v1
    kind: ReplicaSet
    metadata: {name: web}
    spec:
      replicas: ${replicas}
      selector: {matchLabels: {app: web}}
      template:
        metadata: {labels: {app: web}}
        spec:
          containers: [{name: web, image: "registry.example/web:1"}]
- name: touch the ReplicaSet
  every: 20s
  until: 6m
  patch:
    kind: ReplicaSet
    name: web
    merge: {metadata: {annotations: {example.com/touched: $(count)}}}
- name: reject the pods
  as: rejecting-kubelets
  at: 50s
  deleteAll: {kind: Pod, selector: app=web}

deadlines:
  liveness: 5m

properties:
- rule: replicaset-pods-bounded
- rule: replicas-converge
- rule: no-orphans

figures:
- {name: peakPods, maxLivePods: {kind: ReplicaSet, name: web}}
- {name: podsAtEnd, livePods: {kind: ReplicaSet, name: web}}
- {name: podsCreated, writes: {resource: pods, verb: create}}
- {name: timeToRecover, timeToRecover: replicas-converge}

expect:
- figures:
    peakPods: ${replicas}
    podsAtEnd: ${replicas}
    podsCreated: ${replicas * 2}
    # Five minutes after the first creation; the outage has passed meanwhile.
    timeToRecover: {atLeast: "${5m - outage - 65s}", atMost: 5m}
  properties:
    replicaset-pods-bounded: held
    replicas-converge: held
    no-orphans: held
