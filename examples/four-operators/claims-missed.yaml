apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: claims-missed
  title: An operator misses a pod's deletion mark, and a new member starts on old data
  issue: https://github.com/instaclustr/cassandra-operator/issues/398
  description: |
    A cluster goes from two members to one and back. The operator deletes a member's claim when it sees the pod's deletion
    mark. Its watch misses that state, so the claim stays and the next pod gets it. The correct operator compares the claims
    with the spec. Upstream the new pod never gets ready; here the claim is created once instead of twice.

parameters:
  correct: {default: false, meaning: Whether the operator runs without its bugs.}

crds: crd.yaml
objects: [{file: storage.yaml}]
topology:
  nodes: 1
  controllers: [garbage-collector-controller, node-lifecycle-controller, persistentvolume-binder-controller,
    persistentvolume-protection-controller, persistentvolumeclaim-protection-controller]
  components:
    operator: guest:operators.wasm --operator=claims --correct=${correct}

steps:
- {name: create, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {replicas: 2}}}
- {name: wait for the second pod, waitFor: {kind: Pod, name: db-1, condition: Ready}}
- {name: scale down, patch: {kind: Cluster, name: db, merge: {spec: {replicas: 1}}}}
- {name: wait for the operator, waitFor: {kind: Cluster, name: db, field: status.observedGeneration, equals: 2}}
- {name: scale up, patch: {kind: Cluster, name: db, merge: {spec: {replicas: 2}}}}
- {name: wait for the new pod, waitFor: {kind: Pod, name: db-1, condition: Ready}}

faults:
- name: miss
  when: {kind: Pod, name: db-1, field: metadata.deletionTimestamp}
  until: {kind: Pod, name: db-1, event: deleted}
  holdObject: {client: operator, resource: pods, name: db-1}

deadlines: {faultsStop: 1m, liveness: 2m}
properties:
- rule: same-as-faultless
