apiVersion: testworkflows.testkube.io/v1
kind: TestWorkflow
metadata:
  name: backup-restore
  labels:
    marketplace.testkube.io/category: storage
    marketplace.testkube.io/component: backup
    marketplace.testkube.io/validation-type: health
    seaworthy.dev/layer: dependencies
    seaworthy.dev/stage: post-upgrade
  annotations:
    marketplace.testkube.io/display-name: Backup and restore
    marketplace.testkube.io/description: A new Velero backup of a namespace is restored into another namespace, and a Deployment becomes available there
spec:
  config:
    namespace: {type: string, description: "The namespace to back up"}
    deployment: {type: string, description: "A Deployment in that namespace, which must become available after the restore"}
    velero: {type: string, default: "velero", description: "The namespace of Velero"}
    limit: {type: string, default: "10m", description: "The timeout of the backup, and of the restore"}
    name: {type: string, default: "", description: "The name for the objects that the run creates, which must not exist yet; empty for the execution ID"}
  content:
    files:
    - path: /data/restore.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - name: the namespace for the restore does not exist yet
          create: {apiVersion: v1, kind: Namespace, metadata: {name: "{{ config.name || execution.id }}"}}
        - name: create a Backup of the namespace
          create:
            apiVersion: velero.io/v1
            kind: Backup
            metadata: {name: "{{ config.name || execution.id }}", namespace: "{{ config.velero }}"}
            spec: {includedNamespaces: ["{{ config.namespace }}"], ttl: 1h0m0s}
        - name: the backup is complete
          waitFor:
            apiVersion: velero.io/v1
            kind: Backup
            namespace: "{{ config.velero }}"
            name: "{{ config.name || execution.id }}"
            field: status.phase
            equals: Completed
            timeout: "{{ config.limit }}"
            failsOn:
              .status.phase: [FailedValidation, Failed, PartiallyFailed]
            show: [.status.phase, '.status.validationErrors[*]', .status.failureReason, .status.errors]
        - name: restore the backup into another namespace
          create:
            apiVersion: velero.io/v1
            kind: Restore
            metadata: {name: "{{ config.name || execution.id }}", namespace: "{{ config.velero }}"}
            spec:
              backupName: "{{ config.name || execution.id }}"
              namespaceMapping: {"{{ config.namespace }}": "{{ config.name || execution.id }}"}
              # The copy of a route would claim the host name of the original.
              excludedResources: [ingresses.networking.k8s.io, httproutes.gateway.networking.k8s.io, grpcroutes.gateway.networking.k8s.io]
        - name: the restore is complete
          waitFor:
            apiVersion: velero.io/v1
            kind: Restore
            namespace: "{{ config.velero }}"
            name: "{{ config.name || execution.id }}"
            field: status.phase
            equals: Completed
            timeout: "{{ config.limit }}"
            failsOn:
              .status.phase: [FailedValidation, Failed, PartiallyFailed]
            show: [.status.phase, '.status.validationErrors[*]', .status.failureReason, .status.errors]
        - name: the restored Deployment is available
          waitFor: {kind: Deployment, namespace: "{{ config.name || execution.id }}", name: "{{ config.deployment }}", condition: Available, timeout: "{{ config.limit }}", show: ['.status.conditions[*].message']}
    - path: /data/clear.yaml
      content: |
        apiVersion: seaworthy.dev/v1alpha1
        kind: Steps
        steps:
        - delete: {kind: Namespace, name: "{{ config.name || execution.id }}"}
        - delete: {apiVersion: velero.io/v1, kind: Restore, namespace: "{{ config.velero }}", name: "{{ config.name || execution.id }}"}
        - name: delete the backup and its files
          ifCreated: {apiVersion: velero.io/v1, kind: Backup, namespace: "{{ config.velero }}", name: "{{ config.name || execution.id }}"}
          create:
            apiVersion: velero.io/v1
            kind: DeleteBackupRequest
            metadata: {name: "{{ config.name || execution.id }}", namespace: "{{ config.velero }}"}
            spec: {backupName: "{{ config.name || execution.id }}"}
  pod: {serviceAccountName: backup-restore}
  container:
    image: seaworthy@sha256:d4741bd703b7c02d0d6ea8afcde71f06488e46831bdcff64ebb200541bcf26d7
  steps:
  - name: backs up and restores
    run: {command: [seaworthy, steps, /data/restore.yaml, --created=/data/created.json]}
  - name: deletes the test objects
    condition: always
    run: {command: [seaworthy, steps, /data/clear.yaml, --created=/data/created.json]}
