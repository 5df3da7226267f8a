objects:
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: backups.velero.io}
  spec:
    group: velero.io
    names: {kind: Backup, plural: backups, singular: backup, listKind: BackupList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: restores.velero.io}
  spec:
    group: velero.io
    names: {kind: Restore, plural: restores, singular: restore, listKind: RestoreList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: deletebackuprequests.velero.io}
  spec:
    group: velero.io
    names: {kind: DeleteBackupRequest, plural: deletebackuprequests, singular: deletebackuprequest, listKind: DeleteBackupRequestList}
    scope: Namespaced
    versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}}
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
- {apiVersion: v1, kind: Namespace, metadata: {name: velero}}
- &web
  apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: default}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: "registry.example/web:1", ports: [{containerPort: 8080}], resources: {requests: {cpu: 50m, memory: 64Mi}}}]}
fixtures:
- name: healthy
  config: {namespace: default, deployment: web, name: t, limit: 20s}
  after: 1m
  operator:
  - waitFor: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
  - create:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: t}
      spec:
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec: {containers: [{name: web, image: "registry.example/web:1"}]}
  - waitFor: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
- name: broken, the restore completes but restores nothing
  config: {namespace: default, deployment: web, name: t, limit: 2s}
  after: 1m
  operator:
  - waitFor: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
  - waitFor: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
  finds: the restored Deployment is available
- name: broken, the backup fails validation long before the timeout
  config: {namespace: default, deployment: web, name: t, limit: 1h}
  after: 1m
  operator:
  - waitFor: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, timeout: 60s}
  - patch: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, subresource: status, merge: {status: {phase: FailedValidation, validationErrors: [no-storage-location]}}}
  finds: no-storage-location
- name: lookalike, the backup starts late
  config: {namespace: default, deployment: web, name: t, limit: 20s}
  after: 1m
  operator:
  - sleep: 1s
  - waitFor: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Backup, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
  - create:
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: web, namespace: t}
      spec:
        selector: {matchLabels: {app: web}}
        template:
          metadata: {labels: {app: web}}
          spec: {containers: [{name: web, image: "registry.example/web:1"}]}
  - waitFor: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, timeout: 20s}
  - patch: {apiVersion: velero.io/v1, kind: Restore, namespace: velero, name: t, subresource: status, merge: {status: {phase: Completed}}}
