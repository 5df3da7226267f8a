objects:
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data, namespace: default}
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: db, namespace: default}
  spec:
    containers: [{name: db, image: "registry.example/db:1", volumeMounts: [{name: data, mountPath: /data}]}]
    volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
fixtures:
- name: healthy
- name: broken, a StorageClass does not exist
  objects:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: archive, namespace: default}
    spec: {storageClassName: gone, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  finds: CLAIM_CLASS_MISSING
- name: lookalike, a PVC has had no pod yet
  objects:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata: {name: archive, namespace: default}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
