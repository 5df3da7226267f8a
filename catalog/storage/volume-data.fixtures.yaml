fixtures:
- name: healthy
  after: 1m
  speed: 10x
- name: broken, no provisioner creates volumes
  after: 1m
  speed: 10x
  without: provisioner
  config: {limit: 4s}
  objects:
  - {apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: fast}, provisioner: gone.example.com, volumeBindingMode: Immediate}
  finds: ACTIVE_
- name: lookalike, one node is cordoned
  after: 1m
  speed: 10x
  cluster: {steps: [{at: 10s, cordon: node-1}]}
