apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: statefulset
  title: replicas-converge violated
kubernetesVersion: "1.37"
topology:
  components:
    kube-controller-manager: guest:kubernetes@1.37.2
  controllers:
  - statefulset-controller
  - garbage-collector-controller
  - persistentvolume-binder-controller
  - persistentvolumeclaim-protection-controller
  - persistentvolume-protection-controller
  nodes: 1
faults:
- delayWatch:
    client: kube-controller-manager-0
    delay: 3s
    resource: persistentvolumeclaims
  for: 4s
  name: delayWatch-1
  when:
    by: kube-controller-manager-0
    event: updated
    field: metadata.deletionTimestamp
    kind: PersistentVolumeClaim
    name: data-web-1
    namespace: default
steps:
- at: 10s
  create:
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata:
      name: web
    spec:
      persistentVolumeClaimRetentionPolicy:
        whenDeleted: Delete
        whenScaled: Delete
      replicas: 2
      selector:
        matchLabels:
          app: web
      template:
        metadata:
          labels:
            app: web
        spec:
          containers:
          - image: app:1
            name: main
          tolerations:
          - operator: Exists
      volumeClaimTemplates:
      - metadata:
          name: data
        spec:
          accessModes:
          - ReadWriteOnce
          resources:
            requests:
              storage: 1Gi
          storageClassName: disk
  name: step-0 create
  patience: 8m0s
- name: step-1 waitFor
  waitFor:
    equals: 2
    field: status.readyReplicas
    kind: StatefulSet
    name: web
    timeout: 8m0s
- name: step-2 scale
  patience: 8m0s
  scale:
    kind: StatefulSet
    name: web
    replicas: 1
- name: step-3 waitFor
  waitFor:
    equals: 1
    field: status.replicas
    kind: StatefulSet
    name: web
    timeout: 8m0s
- name: step-4 sleep
  sleep: 5s
- name: step-5 scale
  patience: 8m0s
  scale:
    kind: StatefulSet
    name: web
    replicas: 2
- name: step-6 waitFor
  waitFor:
    equals: 2
    field: status.readyReplicas
    kind: StatefulSet
    name: web
    timeout: 8m0s
deadlines:
  faultsStop: 2m0s
  liveness: 6m
  runLength: 8m0s
properties:
- rule: replicas-converge
objects:
- apiVersion: storage.k8s.io/v1
  kind: CSIDriver
  metadata:
    name: disk.example
  spec:
    attachRequired: false
- apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata:
    name: disk
  provisioner: disk.example
