apiVersion: seaworthy.dev/v1alpha1
kind: Scenario
metadata:
  name: k8s-129664
  title: A VolumeAttachment stays when its driver stops requiring attachment
  issue: https://github.com/kubernetes/kubernetes/pull/129664
  description: |
    A CSI driver is installed again with attachRequired false while a volume is being attached. The controller then finds no
    plugin for the volume and does not record it as attached, so it never deletes the VolumeAttachment. 1.36 records it
    without looking for a plugin. Here a paused watch makes the attachment take longer.
kubernetesVersion: 1.35
topology:
  controllers: [persistentvolume-attach-detach-controller, persistentvolume-binder-controller, node-lifecycle-controller]
  components: {kube-controller-manager: "guest:kubernetes@1.35.4"}
  nodes: 1
objects:
- {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: disk.example.io}, spec: {attachRequired: true}}
- {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: disk}, provisioner: disk.example.io}
faults:
- {name: slow-attachment, at: 15s, for: 20s, pauseWatch: {client: kube-controller-manager-0, resource: volumeattachments.storage.k8s.io}}
steps:
- at: 10s
  create:
    apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: disk, resources: {requests: {storage: 1Gi}}}
- at: 20s
  create:
    apiVersion: v1
    kind: Pod
    metadata: {name: db, labels: {app: db}}
    spec:
      containers: [{name: db, image: "db:1"}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
- {at: 30s, delete: {kind: CSIDriver, name: disk.example.io}}
- create: {apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {name: disk.example.io}, spec: {attachRequired: false}}
- {at: 45s, delete: {kind: Pod, name: db}}
deadlines: {faultsStop: 50s, liveness: 3m}
properties:
- name: detached
  rule: holds
  kind: eventually
  parameters: {kind: VolumeAttachment, expression: "!object.status.attached"}
