ALERTING_NOT_READY:
  meaning: a Prometheus or Alertmanager that the Prometheus Operator manages is not Available
  example: 'Prometheus monitoring/main: condition Available has been False for 60m: shard 0: pod prometheus-main-0: containers with unready status'
  causes:
    - The pods are OOMKilled, cannot be scheduled, or have a full volume.
    - The configuration is invalid.
  fix:
    - Read the conditions with `kubectl -n NAMESPACE describe prometheus NAME` or `kubectl -n NAMESPACE describe alertmanager NAME`.
    - Check the pods of the instance and the log of the Prometheus Operator.
  parameters: [grace]

APPLICATION_DEGRADED:
  meaning: the health status of an Argo CD Application is Degraded
  reasons: [Degraded]
  example: 'Application argocd/shop: status.health.status is Degraded'
  causes:
    - A resource of the Application is unhealthy, such as a Deployment that exceeded its progress deadline.
  fix:
    - Find the Degraded resource with `argocd app get NAME` or in the Argo CD UI.
    - Fix that resource, or revert the commit that broke it.

BACKUP_FAILED:
  meaning: a Velero backup failed, and no newer backup from the same schedule exists
  reasons: [PartiallyFailed, FailedValidation]
  example: 'Backup velero/nightly-20260302: status.phase is PartiallyFailed'
  causes:
    - A volume snapshot, a file system backup or a backup hook failed.
    - The backup storage location is unavailable.
  fix:
    - Read the errors with `velero -n NAMESPACE backup logs NAME`.
    - Fix the cause, then run `velero -n NAMESPACE backup create --from-schedule SCHEDULE`.

BACKUP_LOCATION_UNAVAILABLE:
  meaning: a Velero BackupStorageLocation is Unavailable
  example: 'BackupStorageLocation velero/default: status.phase is Unavailable: AccessDenied'
  causes:
    - The credentials have expired or lack permissions for the bucket.
    - The bucket was deleted, or its region or endpoint is wrong.
  fix:
    - Read the error with `kubectl -n NAMESPACE describe backupstoragelocations.velero.io NAME`.
    - Correct the credentials, `spec.objectStorage` or `spec.config`.

CERTIFICATE_NOT_READY:
  meaning: a cert-manager Certificate is not Ready
  example: 'Certificate shop/shop-tls: condition Ready has been False for 60m: Issuing certificate as Secret does not exist'
  causes:
    - The ACME challenge fails because DNS or the ingress does not route to the solver.
    - The issuer is missing or not Ready, or a rate limit was reached.
  fix:
    - Read the events with `kubectl -n NAMESPACE describe certificates.cert-manager.io NAME`.
    - Find the step that fails with `kubectl -n NAMESPACE get certificaterequests,orders,challenges`.
  parameters: [grace]

DATABASE_NOT_READY:
  meaning: an operator-managed database or message broker (CloudNativePG, Kafka, RabbitMQ) is not ready
  example: 'Kafka data/events: condition Ready has been False for 60m: Exceeded timeout while waiting for pods to be ready'
  causes:
    - Pods of the database or broker crash, cannot be scheduled, or have a full volume.
    - The operator cannot apply a configuration change or an upgrade.
  fix:
    - Read the conditions with `kubectl -n NAMESPACE describe RESOURCE NAME`, where RESOURCE is `clusters.postgresql.cnpg.io`, `kafkas.kafka.strimzi.io` or `rabbitmqclusters.rabbitmq.com`.
    - Check the pods with `kubectl -n NAMESPACE get pods`, and read the log of the operator.
  parameters: [grace]

INFERENCE_NOT_READY:
  meaning: a KServe InferenceService is not Ready
  example: 'InferenceService ml/ranker: condition Ready has been False for 60m: RevisionMissing'
  causes:
    - The model cannot be downloaded from `storageUri`, or cannot be loaded.
    - The predictor pod cannot be scheduled, for example because no GPU is free.
  fix:
    - Read the conditions with `kubectl -n NAMESPACE describe inferenceservice NAME`.
    - Check the pods with `kubectl -n NAMESPACE get pods -l serving.kserve.io/inferenceservice=NAME`.
  parameters: [grace]

ISSUER_NOT_READY:
  meaning: a cert-manager Issuer or ClusterIssuer is not Ready
  reasons: [ErrRegisterACMEAccount, ErrGetKeyPair]
  example: 'ClusterIssuer letsencrypt: condition Ready has been False for 60m: Failed to register ACME account'
  causes:
    - The Secret with the CA key or the credentials is missing or invalid.
    - The ACME or Vault server is unreachable from cert-manager.
  fix:
    - Read the condition with `kubectl -n NAMESPACE describe issuer NAME` or `kubectl describe clusterissuer NAME`.
    - Correct the issuer or its Secret, and check the log of cert-manager.
  parameters: [grace]

MACHINE_NOT_READY:
  meaning: a Karpenter NodeClaim is not Registered, or a Cluster API Machine is not Ready
  example: 'NodeClaim general-x7k2p: condition Registered has been False for 60m: Node not registered with cluster'
  causes:
    - The cloud provider has no capacity, or a quota is exhausted.
    - The kubelet cannot join the cluster because of its bootstrap configuration, permissions or network.
  fix:
    - Read the conditions with `kubectl describe nodeclaim NAME` or `kubectl -n NAMESPACE describe machines.cluster.x-k8s.io NAME`.
    - Check the machine's boot log and the log of Karpenter or Cluster API.
  parameters: [grace]

OPERATOR_DEGRADED:
  meaning: an OpenShift ClusterOperator or MachineConfigPool is Degraded or not Available
  reasons: [Degraded]
  example: 'ClusterOperator ingress: condition Degraded has been True for 60m: some ingresscontrollers are degraded'
  causes:
    - Pods of the component are not Ready.
    - A node cannot be drained, or cannot apply its MachineConfig.
  fix:
    - Read the conditions with `kubectl describe clusteroperator NAME` or `kubectl describe machineconfigpool NAME`.
    - Check the log of the operator that the message names.
  parameters: [grace]

RELEASE_NOT_READY:
  meaning: a Flux HelmRelease, Kustomization or GitRepository is not Ready
  reasons: [InstallFailed, UpgradeFailed, BuildFailed, ReconciliationFailed, GitOperationFailed]
  example: 'HelmRelease shop/cart: condition Ready has been False for 60m: Helm upgrade failed: context deadline exceeded'
  causes:
    - The manifests or Helm values are invalid, or the workloads did not become Ready in time.
    - Flux cannot fetch the repository, for example because its credentials have expired.
  fix:
    - Read the errors with `flux get all -A --status-selector ready=false`.
    - Fix the source, then run `flux reconcile helmrelease NAME -n NAMESPACE` or `flux reconcile kustomization NAME -n NAMESPACE`.
  parameters: [grace]

SCALER_NOT_READY:
  meaning: a KEDA ScaledObject is not Ready
  reasons: [ScaledObjectCheckFailed]
  example: 'ScaledObject shop/worker: condition Ready has been False for 60m: ScaledObject doesn''t have correct scaleTargetRef specification'
  causes:
    - The workload in `spec.scaleTargetRef` does not exist.
    - A trigger is invalid, or KEDA cannot reach or authenticate to its event source.
  fix:
    - Read the conditions with `kubectl -n NAMESPACE describe scaledobject NAME`.
    - Correct `spec.scaleTargetRef`, `spec.triggers` or the TriggerAuthentication.
  parameters: [grace]

SECRET_NOT_SYNCED:
  meaning: an ExternalSecret, SecretStore or ClusterSecretStore is not Ready
  reasons: [SecretSyncedError, InvalidProviderConfig]
  example: 'ExternalSecret shop/cart-db: condition Ready has been False for 60m: could not get secret data from provider'
  causes:
    - The credentials of the store have expired or lack permissions.
    - The key in `remoteRef` does not exist in the external store.
  fix:
    - Read the events with `kubectl -n NAMESPACE describe externalsecret NAME`.
    - Correct `remoteRef`, or the provider and credentials of the store.
  parameters: [grace]

SNAPSHOT_FAILED:
  meaning: a VolumeSnapshot has an error and is not ready to use
  example: 'VolumeSnapshot data/db-nightly: the snapshot failed: Failed to get snapshot class'
  causes:
    - The VolumeSnapshotClass or the source PVC does not exist.
    - The CSI driver does not support snapshots, or a snapshot quota is exhausted.
  fix:
    - Read the error with `kubectl -n NAMESPACE describe volumesnapshot NAME`.
    - Fix the cause, and check the log of the CSI driver's csi-snapshotter if the snapshot does not recover.
