apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: resize
  title: An operator crashes in the middle of a resize, and the claim never grows
  issue: https://github.com/rabbitmq/cluster-operator/issues/782
  description: |
    To grow a volume, the operator deletes the StatefulSet, updates the claim, and creates the StatefulSet again. It crashes
    after the deletion. The StatefulSet that it creates next matches the spec, so the claim stays at 10Gi. The correct
    operator compares the spec with the claim. Here only the claim's request grows: nothing expands the volume.

parameters:
  correct: {default: false, meaning: Whether the operator runs without its bugs.}

crds: crd.yaml
objects: [{file: storage.yaml}]
topology:
  nodes: 1
  controllers: [garbage-collector-controller, node-lifecycle-controller, persistentvolume-binder-controller, statefulset-controller]
  components:
    operator: guest:operators.wasm --operator=resize --correct=${correct}

steps:
- {name: create, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {sizeGi: 10}}}
- {name: wait for the pod, waitFor: {kind: Pod, name: db-0, condition: Ready}}
- {name: resize, patch: {kind: Cluster, name: db, merge: {spec: {sizeGi: 15}}}}
- {name: wait for the operator, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 2}}

faults:
- name: restart
  when: {kind: StatefulSet, name: db, field: metadata.deletionTimestamp, by: operator}
  for: 1s
  crash: {process: operator}

deadlines: {faultsStop: 1m, liveness: 2m}
properties:
- rule: same-as-faultless
