objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: clusters.postgresql.cnpg.io, uid: 00000000-0000-4000-8000-000000000005, creationTimestamp: "2026-01-01T00:00:00Z"}
  spec:
    group: postgresql.cnpg.io
    names: {kind: Cluster, plural: clusters, singular: cluster, listKind: ClusterList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: postgresql.cnpg.io/v1
  kind: Cluster
  metadata: {name: db, namespace: default, uid: 00000000-0000-4000-8000-000000000006, creationTimestamp: "2026-01-01T00:00:00Z"}
  spec: {instances: 2}
  status: {currentPrimary: db-1, readyInstances: 2, conditions: [{type: Ready, status: "True"}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: db-1, namespace: default, labels: {cnpg.io/cluster: db, cnpg.io/instanceRole: primary}}
  spec: {containers: [{name: postgres, image: "registry.example/postgres:17"}]}
fixtures:
- name: healthy
  config: {cluster: db, limit: 50s, database: ""}
  after: 1m
  operator:
  - waitFor: {kind: Pod, name: db-1, gone: true, timeout: 40s}
  - patch: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: db, subresource: status, merge: {status: {currentPrimary: db-2}}}
- name: broken, no replica takes over
  config: {cluster: db, limit: 1s, database: ""}
  after: 1m
  finds: another instance is the primary
- name: lookalike, the pod of the old primary comes back as a replica
  config: {cluster: db, grace: "1", limit: 50s, database: ""}
  after: 1m
  operator:
  - waitFor: {kind: Pod, name: db-1, gone: true, timeout: 40s}
  - patch: {apiVersion: postgresql.cnpg.io/v1, kind: Cluster, name: db, subresource: status, merge: {status: {currentPrimary: db-2}}}
  - create: {apiVersion: v1, kind: Pod, metadata: {name: db-1, labels: {cnpg.io/cluster: db, cnpg.io/instanceRole: replica}}, spec: {containers: [{name: postgres, image: "registry.example/postgres:17"}]}}
