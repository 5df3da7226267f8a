apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: claims
  title: An operator sees a deleted cluster again and deletes the claim of its successor
  issue: https://github.com/pravega/zookeeper-operator/issues/312
  description: |
    A cluster is deleted and created again under the same name. The operator restarts at an API server whose watch cache
    still has the first cluster with its deletion mark. It finds claims by label, and deletes that of the second cluster.
    The correct operator compares the owner's uid. Unlike upstream's, this one creates pods and claims without a
    StatefulSet.

parameters:
  correct: {default: false, meaning: Whether the operator runs without its bugs.}
  watchList: {default: false, meaning: "Whether its informers begin with a streamed list, which is never old."}

crds: crd.yaml
objects: [{file: storage.yaml}]
topology:
  nodes: 1
  controllers: [garbage-collector-controller, node-lifecycle-controller, persistentvolume-binder-controller,
    persistentvolume-protection-controller, persistentvolumeclaim-protection-controller]
  components:
    operator: KUBE_FEATURE_WatchListClient=${watchList} guest:operators.wasm --operator=claims --correct=${correct}

steps:
- {name: create, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {replicas: 1}}}
- {name: wait for the pod, waitFor: {kind: Pod, name: db-0, condition: Ready}}
- {name: delete, delete: {kind: Cluster, name: db}}
- {name: wait until it is gone, waitFor: {kind: Cluster, name: db, gone: true}}
- {name: create again, create: {apiVersion: data.example/v1, kind: Cluster, metadata: {name: db}, spec: {replicas: 1}}}
- {name: wait for the new pod, waitFor: {kind: Pod, name: db-0, condition: Ready}}

faults:
- name: stall
  when: {kind: Cluster, name: db, field: metadata.deletionTimestamp}
  stallCache: {apiserver: kube-apiserver-spare, resource: clusters.data.example}
- name: restart
  when: {kind: PersistentVolumeClaim, name: db-0, field: status.phase, to: Bound, after: stall}
  for: 1s
  crash: {process: operator, apiserver: kube-apiserver-spare}

deadlines: {faultsStop: 1m, liveness: 2m}
properties:
- rule: same-as-faultless
