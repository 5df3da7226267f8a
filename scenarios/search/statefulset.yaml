apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata: {name: statefulset, title: "A StatefulSet whose claims go with its pods is scaled down and up, and rolled out"}
topology:
  nodes: 2
  controllers: [statefulset-controller, garbage-collector-controller, persistentvolume-binder-controller, persistentvolumeclaim-protection-controller, persistentvolume-protection-controller]
objects:
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: disk.example}, spec: {attachRequired: false}}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, provisioner: disk.example}
steps:
- at: 10s
  create:
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: web}
    spec:
      replicas: 2
      selector: {matchLabels: {app: web}}
      persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
      volumeClaimTemplates:
      - {metadata: {name: data}, spec: {storageClassName: disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
      template:
        metadata: {labels: {app: web}}
        spec: {containers: [{name: main, image: "app:1"}], tolerations: [{operator: Exists}]}
- waitFor: {kind: StatefulSet, name: web, field: status.readyReplicas, equals: 2}
- scale: {kind: StatefulSet, name: web, replicas: 1}
- waitFor: {kind: StatefulSet, name: web, field: status.replicas, equals: 1}
- sleep: 5s
- scale: {kind: StatefulSet, name: web, replicas: 2}
- waitFor: {kind: StatefulSet, name: web, field: status.readyReplicas, equals: 2}
- patch: {kind: StatefulSet, name: web, merge: {spec: {template: {spec: {containers: [{name: main, image: "app:2"}]}}}}}
deadlines: {faultsStop: 2m, liveness: 6m}
properties: [{rule: replicas-converge}, {rule: no-orphans}, {rule: one-pod-per-statefulset-identity}]
