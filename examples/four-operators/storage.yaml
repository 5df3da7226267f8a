# Volumes that may grow and need no attaching, which keeps runs short.
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disk.example.io}
spec: {attachRequired: false}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disk, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: disk.example.io
allowVolumeExpansion: true
