//! The finding codes of the check `operator-health`.

use report::{Effect, Impact};

const READ_LOG: &[&str] = &["read the log of the operator that manages this resource"];

report::define_codes! {
    family: Check;

    ALERTING_NOT_READY {
        outcome: Fail,
        meaning: "a Prometheus, Alertmanager or ThanosRuler of the Prometheus Operator is not Available, or the operator cannot apply its configuration",
        example: "Prometheus monitoring/main: condition Available has been False for 60m: shard 0: pod prometheus-main-0: containers with unready status",
        causes: &[
            "The pods are OOMKilled, cannot be scheduled, or have a full volume.",
            "The configuration is invalid.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe prometheus NAME` or `kubectl -n NAMESPACE describe alertmanager NAME`.",
            "Check the pods of the instance and the log of the Prometheus Operator.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Degraded),
    }

    APPLICATION_DEGRADED {
        outcome: Fail,
        meaning: "the health status of an Argo CD Application is Degraded",
        reasons: &["Degraded"],
        example: "Application argocd/shop: status.health.status is Degraded",
        causes: &["A resource of the Application is unhealthy, such as a Deployment that exceeded its progress deadline."],
        advice: &[
            "Find the Degraded resource with `argocd app get NAME` or in the Argo CD UI.",
            "Fix that resource, or revert the commit that broke it.",
        ],
        effect: Effect::Fixed(Impact::Degraded),
    }

    APPLICATION_SYNC_FAILED {
        outcome: Fail,
        meaning: "Argo CD cannot compute or apply the desired state of an Application, or cannot generate the Applications of an ApplicationSet",
        reasons: &["ComparisonError", "InvalidSpecError", "SyncError"],
        example: "Application argocd/shop: Argo CD reports ComparisonError: Failed to load target state: authentication required",
        causes: &[
            "Argo CD cannot fetch the repository, for example because its credentials have expired.",
            "The manifests cannot be rendered, or the API server rejects them.",
            "The AppProject does not allow the source or the destination.",
        ],
        advice: &[
            "Read the errors with `argocd app get NAMESPACE/NAME`.",
            "Fix the source or the credentials, then run `argocd app sync NAMESPACE/NAME`.",
        ],
        parameters: &["grace"],
    }

    BACKUP_FAILED {
        outcome: Fail,
        meaning: "the latest backup has failed, or a restore has failed recently",
        reasons: &["PartiallyFailed", "FailedValidation"],
        example: "Backup velero/nightly-20260302: status.phase is PartiallyFailed",
        causes: &[
            "A volume snapshot, a file system backup or a backup hook failed.",
            "The backup storage location is unavailable.",
        ],
        advice: &[
            "Read the error with `kubectl -n NAMESPACE describe KIND NAME`. For Velero, also run `velero -n NAMESPACE backup logs NAME`.",
            "Fix the cause, then start a new backup, for example with `velero -n NAMESPACE backup create --from-schedule SCHEDULE`.",
        ],
    }

    BACKUP_LOCATION_UNAVAILABLE {
        outcome: Fail,
        meaning: "a Velero BackupStorageLocation or BackupRepository, or a Longhorn BackupTarget, is unavailable",
        example: "BackupStorageLocation velero/default: status.phase is Unavailable: AccessDenied",
        causes: &[
            "The credentials have expired or lack permissions for the bucket.",
            "The bucket was deleted, or its region or endpoint is wrong.",
        ],
        advice: &[
            "Read the error with `kubectl -n NAMESPACE describe backupstoragelocations.velero.io NAME`.",
            "Correct the credentials, or the bucket and endpoint in the spec.",
        ],
    }

    BACKUP_OVERDUE {
        outcome: Fail,
        meaning: "a backup schedule of Velero or CloudNativePG is invalid or more than a day late, or a backup has not finished within a day",
        reasons: &["InProgress"],
        example: "Schedule velero/nightly: no backup has started for 9d, but the schedule is \"0 2 * * *\"",
        causes: &[
            "The operator is not running, so the schedule starts no backups.",
            "A backup is stuck, and later backups wait for it.",
            "The cron expression of the schedule is invalid.",
        ],
        advice: &[
            "List the backups with `kubectl -n NAMESPACE get backups.velero.io` or `kubectl -n NAMESPACE get backups.postgresql.cnpg.io`.",
            "Read the log of the operator, fix the cause, and start a backup manually.",
            "If the schedule should not run, pause it. Paused schedules are not reported.",
        ],
    }

    CERTIFICATE_EXPIRED {
        outcome: Fail,
        meaning: "the certificate of a cert-manager Certificate has expired, although its Ready condition does not say so",
        example: "Certificate shop/shop-tls: the certificate expired at 2026-02-27T12:00:00Z",
        causes: &[
            "cert-manager is not running, so the status is not updated and the certificate is not renewed.",
            "Every renewal has failed.",
        ],
        advice: &[
            "Check that cert-manager runs with `kubectl get pods -A -l app.kubernetes.io/name=cert-manager`.",
            "Find the step that fails with `kubectl -n NAMESPACE get certificaterequests,orders,challenges`.",
            "Fix the cause, then run `cmctl renew -n NAMESPACE NAME`.",
        ],
    }

    CERTIFICATE_NOT_READY {
        outcome: Fail,
        meaning: "a cert-manager Certificate is not Ready",
        example: "Certificate shop/shop-tls: condition Ready has been False for 60m: Issuing certificate as Secret does not exist",
        causes: &[
            "The ACME challenge fails because DNS or the ingress does not route to the solver.",
            "The issuer is missing or not Ready, or a rate limit was reached.",
        ],
        advice: &[
            "Read the events with `kubectl -n NAMESPACE describe certificates.cert-manager.io NAME`.",
            "Find the step that fails with `kubectl -n NAMESPACE get certificaterequests,orders,challenges`.",
        ],
        parameters: &["grace"],
    }

    CERTIFICATE_RENEWAL_OVERDUE {
        outcome: Warn,
        meaning: "a cert-manager Certificate is still valid, but its renewal has failed or is overdue",
        example: "Certificate shop/shop-tls: the renewal was due at 2026-03-01T00:00:00Z, and the certificate expires at 2026-03-31T00:00:00Z",
        causes: &[
            "The issuer is not Ready, the ACME challenge fails, or a rate limit was reached.",
            "cert-manager is not running.",
        ],
        advice: &[
            "Find the step that fails with `kubectl -n NAMESPACE get certificaterequests,orders,challenges`.",
            "Fix the cause, then run `cmctl renew -n NAMESPACE NAME`.",
        ],
        parameters: &["grace"],
    }

    CLOUD_RESOURCE_NOT_READY {
        outcome: Fail,
        meaning: "a resource that Crossplane manages is not Synced or not Ready",
        example: "Bucket assets: condition Synced has been False for 60m: observe failed: AccessDenied",
        causes: &[
            "The credentials in the ProviderConfig have expired or lack permissions.",
            "The cloud provider rejects a value in `spec.forProvider`, or a quota is exhausted.",
        ],
        advice: &[
            "Read the conditions and events with `kubectl describe RESOURCE NAME`.",
            "Correct the resource or its ProviderConfig.",
        ],
        parameters: &["grace"],
    }

    CLUSTER_NOT_READY {
        outcome: Fail,
        meaning: "a Cluster API Cluster or its control plane has failed or is not available",
        example: "Cluster fleet/edge-1: condition Available has been False for 60m: InfrastructureReady: VPC limit exceeded",
        causes: &[
            "The infrastructure provider cannot create the network, the load balancer or the machines.",
            "The control plane does not start, or the management cluster cannot reach it.",
        ],
        advice: &[
            "Find the part that fails with `clusterctl describe cluster NAME -n NAMESPACE --show-conditions all`.",
            "Read the logs of the Cluster API controller and of the infrastructure provider.",
        ],
        parameters: &["grace"],
    }

    CUSTOM_RESOURCES_NOT_CHECKED {
        outcome: Warn,
        meaning: "some kinds of custom resources could not be listed, so their objects were not checked",
        example: "CustomResourceDefinition: 2 kinds of custom resources were not checked (kafkatopics.kafka.strimzi.io and volumes.longhorn.io): RBAC forbids listing them",
        causes: &[
            "The user or ServiceAccount that runs Seaworthy has no RBAC permission to list these kinds.",
            "The conversion webhook of the kind is down, or the kind has more objects than Seaworthy reads.",
        ],
        why: "problems in these objects are not reported",
        advice: &[
            "Print a read-only role for the installed operators with `seaworthy check --rbac --operators`, and apply the role.",
            "If RBAC is not the cause, run `kubectl get RESOURCE -A` and fix the error that it prints.",
        ],
    }

    CUSTOM_RESOURCE_FAILED {
        outcome: Fail,
        meaning: "the status of a custom resource reports an error, by a condition such as Degraded or by a phase such as Failed",
        example: "Bucket shop/invoices: status.phase is Failed: the storage quota is exceeded",
        causes: &[
            "The spec is invalid, or refers to an object that does not exist.",
            "The operator cannot reach, or has no permission for, the system that it manages.",
        ],
        why: "the operator reports an error on this object",
        remedy: READ_LOG,
        advice: &[
            "Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`.",
            "If this status is normal for the kind, list the kind under `replacesConventions` in a rule file.",
        ],
        parameters: &["grace"],
    }

    CUSTOM_RESOURCE_NOT_READY {
        outcome: Fail,
        meaning: "a custom resource has not been Ready, Available or Synced, or in a state that its rule file lists as healthy, for longer than the grace period",
        example: "Cache shop/sessions: condition Ready has been False for 60m: waiting for the primary",
        causes: &[
            "The pods, volumes or cloud resources that the operator creates for this object do not start.",
            "An object that this object depends on is missing or is not Ready.",
        ],
        why: "applications that depend on this object may fail",
        remedy: READ_LOG,
        advice: &[
            "Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`.",
            "If this status is normal for the kind, list the kind under `replacesConventions` in a rule file.",
        ],
        parameters: &["grace"],
    }

    CUSTOM_RESOURCE_NOT_RECONCILED {
        outcome: Warn,
        meaning: "the operator of a custom resource has never processed it, or has not processed its latest spec",
        example: "Kustomization flux-system/tenants: no operator has reconciled it since it was created 9d ago",
        causes: &[
            "The operator is not running, has lost its leader election, or was uninstalled.",
            "The operator does not watch this namespace, or selects its objects by a label or a class that this object lacks.",
            "The operator fails before it writes the status, for example because RBAC forbids a request.",
        ],
        why: "the spec is not applied, and the status does not show whether the object works",
        remedy: &["check that the operator of this kind is running and watches this object, and read its log"],
        advice: &["Compare the namespace and the labels of the object with those that the operator watches."],
        parameters: &["grace"],
    }

    CUSTOM_RESOURCE_STUCK_DELETING {
        outcome: Warn,
        meaning: "a custom resource was deleted long ago, and a finalizer still keeps it",
        example: "Bucket shop/invoices: the deletion was requested 3h ago and still waits for finalizer \"storage.example.com/cleanup\"",
        causes: &[
            "The operator that removes the finalizer is down or was uninstalled.",
            "The operator cannot delete the external resource, such as a bucket that is not empty.",
        ],
        why: "the object cannot be recreated, and its namespace cannot be deleted",
        remedy: &["check that the operator that owns the finalizer is running, and read its log"],
        advice: &[
            "Read the status and the events with `kubectl -n NAMESPACE describe RESOURCE NAME`.",
            "Remove the finalizer from `metadata.finalizers` only if the operator is gone. The external resource then stays.",
        ],
        parameters: &["deletion-grace"],
        source: "concepts/overview/working-with-objects/finalizers",
    }

    DATABASE_ARCHIVING_FAILED {
        outcome: Fail,
        meaning: "a PostgreSQL cluster of CloudNativePG cannot archive its write-ahead log (WAL)",
        reasons: &["ContinuousArchivingFailing"],
        example: "Cluster data/orders: condition ContinuousArchiving has been False for 60m: unexpected failure invoking barman-cloud-wal-archive",
        causes: &[
            "The credentials of the object store have expired or lack permissions.",
            "The bucket does not exist, or already contains the WAL files of another cluster with the same name.",
        ],
        advice: &[
            "Read the error in the log of the primary pod, and check the free space of its volume. PostgreSQL keeps WAL files until they are archived.",
            "Correct the credentials or the destination in `spec.backup`, or in the ObjectStore of the backup plugin.",
        ],
        parameters: &["grace"],
    }

    DATABASE_DEGRADED {
        outcome: Warn,
        meaning: "an operator-managed database or message broker works, but has lost redundancy or cannot apply a change",
        reasons: &["yellow"],
        example: "Elasticsearch logs/main: status.health is yellow: at least one replica shard is not assigned",
        causes: &[
            "A member of the cluster is not running, or has a full volume.",
            "An Elasticsearch index has more replicas than the cluster has other data nodes.",
            "The operator cannot apply the latest change of the spec.",
        ],
        advice: &[
            "Read the status with `kubectl -n NAMESPACE describe KIND NAME`.",
            "Check the pods with `kubectl -n NAMESPACE get pods`, and read the log of the operator.",
        ],
        parameters: &["grace"],
    }

    DATABASE_NOT_READY {
        outcome: Fail,
        meaning: "an operator-managed database or message broker (CloudNativePG, Zalando, Percona, Strimzi, RabbitMQ, Elastic) is not ready",
        example: "Kafka data/events: condition Ready has been False for 60m: Exceeded timeout while waiting for pods to be ready",
        causes: &[
            "Pods of the database or broker crash, cannot be scheduled, or have a full volume.",
            "The operator cannot apply a configuration change or an upgrade.",
        ],
        advice: &[
            "Read the status with `kubectl -n NAMESPACE describe KIND NAME`.",
            "Check the pods with `kubectl -n NAMESPACE get pods`, and read the log of the operator.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Unavailable),
    }

    HELM_RELEASE_FAILED {
        outcome: Warn,
        requires: Some("secrets"),
        meaning: "the latest revision of a Helm release has the status failed",
        example: "Secret shop/sh.helm.release.v1.cart.v7: revision 7 of Helm release \"cart\" failed",
        causes: &[
            "The workloads did not become Ready before the timeout, or a hook failed.",
            "The API server rejected a manifest.",
        ],
        advice: &[
            "Read the error with `helm -n NAMESPACE history RELEASE`.",
            "Fix the cause and upgrade again, or run `helm -n NAMESPACE rollback RELEASE`.",
        ],
    }

    HELM_RELEASE_STUCK {
        outcome: Fail,
        requires: Some("secrets"),
        meaning: "a Helm install, upgrade or rollback has not finished after 30 minutes",
        reasons: &["pending-install", "pending-upgrade", "pending-rollback"],
        example: "Secret shop/sh.helm.release.v1.cart.v7: revision 7 of Helm release \"cart\" is stuck in pending-upgrade",
        causes: &["The Helm process was killed, for example because a CI job was cancelled."],
        advice: &[
            "Check that no Helm process is still working on the release.",
            "Run `helm -n NAMESPACE rollback RELEASE`. If the first install is stuck, run `helm -n NAMESPACE uninstall RELEASE` and install again.",
        ],
    }

    INFERENCE_NOT_READY {
        outcome: Fail,
        meaning: "a KServe InferenceService is not Ready, or cannot load its latest model",
        example: "InferenceService ml/ranker: condition Ready has been False for 60m: RevisionMissing",
        causes: &[
            "The model cannot be downloaded from `storageUri`, or cannot be loaded.",
            "The predictor pod cannot be scheduled, for example because no GPU is free.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe inferenceservice NAME`.",
            "Check the pods with `kubectl -n NAMESPACE get pods -l serving.kserve.io/inferenceservice=NAME`.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Unavailable),
    }

    ISSUER_NOT_READY {
        outcome: Fail,
        meaning: "a cert-manager Issuer or ClusterIssuer is not Ready",
        reasons: &["ErrRegisterACMEAccount", "ErrGetKeyPair"],
        example: "ClusterIssuer letsencrypt: condition Ready has been False for 60m: Failed to register ACME account",
        causes: &[
            "The Secret with the CA key or the credentials is missing or invalid.",
            "The ACME or Vault server is unreachable from cert-manager.",
        ],
        advice: &[
            "Read the condition with `kubectl -n NAMESPACE describe issuer NAME` or `kubectl describe clusterissuer NAME`.",
            "Correct the issuer or its Secret, and check the log of cert-manager.",
        ],
        parameters: &["grace"],
    }

    KNATIVE_NOT_READY {
        outcome: Fail,
        meaning: "a Knative Service, eventing resource or installation is not Ready",
        reasons: &["RevisionFailed", "RevisionMissing"],
        example: "Service shop/cart: condition Ready has been False for 60m: Revision \"cart-00002\" failed with message: Unable to fetch image",
        causes: &[
            "The image of the latest Revision cannot be pulled, or its container exits.",
            "The ingress of Knative is not ready.",
            "The Broker, sink or subscriber that the resource refers to does not exist.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe ksvc NAME`.",
            "Find the Revision that fails with `kubectl -n NAMESPACE get revisions.serving.knative.dev`.",
        ],
        parameters: &["grace"],
    }

    MACHINE_NOT_READY {
        outcome: Fail,
        meaning: "a Karpenter NodeClaim or a Cluster API Machine has failed or is not Ready",
        example: "NodeClaim general-x7k2p: condition Registered has been False for 60m: Node not registered with cluster",
        causes: &[
            "The cloud provider has no capacity, or a quota is exhausted.",
            "The kubelet cannot join the cluster because of its bootstrap configuration, permissions or network.",
            "A startup taint is never removed, or a device plugin does not register its resource.",
        ],
        advice: &[
            "Read the conditions with `kubectl describe nodeclaim NAME` or `kubectl -n NAMESPACE describe machines.cluster.x-k8s.io NAME`.",
            "Check the machine's boot log and the log of Karpenter or Cluster API.",
        ],
        parameters: &["grace"],
    }

    MESH_NOT_READY {
        outcome: Fail,
        meaning: "an Istio installation has an error, or Istio reports an error in a configuration resource",
        example: "IstioOperator istio-system/main: status.status is ERROR: Pilot failed",
        causes: &[
            "A component of Istio cannot be installed or does not become Ready.",
            "A configuration resource refers to a host, subset, gateway or Secret that does not exist.",
        ],
        advice: &[
            "List the problems with `istioctl analyze --all-namespaces`.",
            "Check the pods with `kubectl get pods -A -l app=istiod`.",
        ],
        parameters: &["grace"],
    }

    MESSAGING_RESOURCE_NOT_READY {
        outcome: Fail,
        meaning: "a topic, queue, user, connector or similar resource of Strimzi or RabbitMQ is not Ready",
        reasons: &["NotReady", "FailedCreateOrUpdate"],
        example: "KafkaTopic data/orders: condition Ready has been False for 60m: Decreasing partitions not supported",
        causes: &[
            "The broker rejects the spec, for example a topic with more replicas than there are brokers.",
            "A connector or one of its tasks has failed.",
            "The operator cannot connect to the broker.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe KIND NAME`.",
            "Correct the spec, or read the log of the operator or of Kafka Connect.",
        ],
        parameters: &["grace"],
    }

    NODE_POOL_NOT_READY {
        outcome: Fail,
        meaning: "a Karpenter NodePool or node class, or a Cluster API MachineDeployment or MachinePool, cannot provide working nodes",
        reasons: &["NodeClassNotReady"],
        example: "NodePool general: condition Ready has been False for 60m: NodeClassReady=False",
        causes: &[
            "The node class does not exist, or its selectors match no subnet, security group or image.",
            "New machines fail to start or to join the cluster.",
        ],
        advice: &[
            "Read the conditions with `kubectl describe nodepools.karpenter.sh NAME` or `kubectl -n NAMESPACE describe machinedeployments NAME`.",
            "Correct the node class or the machine template, and read the log of Karpenter or Cluster API.",
        ],
        parameters: &["grace"],
    }

    OPENSHIFT_ROUTE_REJECTED {
        outcome: Fail,
        meaning: "every router that selects an OpenShift Route has rejected it",
        reasons: &["HostAlreadyClaimed", "ExtendedValidationFailed", "RouteNotAdmitted"],
        example: "Route shop/web: no router admits the Route; condition Admitted has been False for 60m: route old-web already exposes shop.example.com and is older",
        causes: &["An older Route uses the same host.", "The certificate or key in `spec.tls` is invalid."],
        advice: &[
            "Find the Routes that use the host with `kubectl get routes.route.openshift.io -A --field-selector spec.host=HOST`.",
            "Correct `spec.host` or `spec.tls`, or delete the other Route.",
        ],
    }

    OPERATOR_DEGRADED {
        outcome: Fail,
        meaning: "an OpenShift ClusterOperator or MachineConfigPool is Degraded or not Available, or the ClusterVersion is Failing",
        reasons: &["Degraded"],
        example: "ClusterOperator ingress: condition Degraded has been True for 60m: some ingresscontrollers are degraded",
        causes: &[
            "Pods of the component are not Ready.",
            "A node cannot be drained, or cannot apply its MachineConfig.",
        ],
        advice: &[
            "Read the conditions with `kubectl describe clusteroperator NAME` or `kubectl describe machineconfigpool NAME`.",
            "Check the log of the operator that the message names.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Degraded),
    }

    OPERATOR_INSTALL_FAILED {
        outcome: Fail,
        meaning: "OLM cannot install or upgrade an operator, or Crossplane cannot install a package",
        reasons: &["ResolutionFailed", "InstallPlanFailed", "InstallCheckFailed", "RequirementsNotMet"],
        example: "Subscription operators/kafka: condition ResolutionFailed has been True for 60m: constraints not satisfiable",
        causes: &[
            "The catalog or registry is unreachable, or does not have the package or channel.",
            "The operator's pods do not become Ready.",
            "The namespace has no OperatorGroup, or more than one.",
        ],
        advice: &[
            "For OLM, find the step that fails with `kubectl -n NAMESPACE get subscriptions.operators.coreos.com,installplans,clusterserviceversions`.",
            "For Crossplane, run `kubectl get pkgrev`.",
        ],
        parameters: &["grace"],
    }

    RELEASE_NOT_READY {
        outcome: Fail,
        meaning: "a Flux resource, such as a HelmRelease, Kustomization or source, is not Ready",
        reasons: &[
            "InstallFailed",
            "UpgradeFailed",
            "BuildFailed",
            "ReconciliationFailed",
            "GitOperationFailed",
        ],
        example: "HelmRelease shop/cart: condition Ready has been False for 60m: Helm upgrade failed: context deadline exceeded",
        causes: &[
            "The manifests or Helm values are invalid, or the workloads did not become Ready in time.",
            "Flux cannot fetch the repository, for example because its credentials have expired.",
        ],
        advice: &[
            "Read the errors with `flux get all -A --status-selector ready=false`.",
            "Fix the source, then run `flux reconcile helmrelease NAME -n NAMESPACE` or `flux reconcile kustomization NAME -n NAMESPACE`.",
        ],
        parameters: &["grace"],
        effect: Effect::Fixed(Impact::Degraded),
    }

    ROLLOUT_FAILED {
        outcome: Fail,
        meaning: "an Argo Rollout is Degraded or has no available pod, or an AnalysisRun or Experiment without an owner has failed",
        reasons: &["RolloutAborted"],
        example: "Rollout shop/cart: status.phase is Degraded: RolloutAborted: Rollout aborted update to revision 7",
        causes: &[
            "An analysis failed, or a user aborted the update.",
            "The new pods did not become available within `progressDeadlineSeconds`.",
            "The spec is invalid, for example because it names a Service that does not exist.",
        ],
        advice: &[
            "Find the step that failed with `kubectl argo rollouts get rollout NAME -n NAMESPACE`.",
            "Deploy a corrected version, or run `kubectl argo rollouts undo NAME -n NAMESPACE`.",
        ],
        parameters: &["grace"],
    }

    SCALER_NOT_READY {
        outcome: Fail,
        meaning: "a KEDA ScaledObject or ScaledJob is not Ready, or one of its triggers fails",
        reasons: &["ScaledObjectCheckFailed"],
        example: "ScaledObject shop/worker: condition Ready has been False for 60m: ScaledObject doesn't have correct scaleTargetRef specification",
        causes: &[
            "The workload in `spec.scaleTargetRef` does not exist.",
            "A trigger is invalid, or KEDA cannot reach or authenticate to its event source.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe scaledobject NAME`.",
            "Correct `spec.scaleTargetRef`, `spec.triggers` or the TriggerAuthentication.",
        ],
        parameters: &["grace"],
    }

    SECRET_NOT_SYNCED {
        outcome: Fail,
        meaning: "an ExternalSecret or a secret store is not Ready, or an ExternalSecret is no longer refreshed",
        reasons: &["SecretSyncedError", "InvalidProviderConfig"],
        example: "ExternalSecret shop/cart-db: condition Ready has been False for 60m: could not get secret data from provider",
        causes: &[
            "The credentials of the store have expired or lack permissions.",
            "The key in `remoteRef` does not exist in the external store.",
            "The External Secrets Operator is not running.",
        ],
        advice: &[
            "Read the events with `kubectl -n NAMESPACE describe externalsecret NAME`.",
            "Correct `remoteRef`, or the provider and credentials of the store.",
        ],
        parameters: &["grace"],
    }

    SNAPSHOT_FAILED {
        outcome: Fail,
        meaning: "a VolumeSnapshot has an error and is not ready to use",
        example: "VolumeSnapshot data/db-nightly: the snapshot failed: Failed to get snapshot class",
        causes: &[
            "The VolumeSnapshotClass or the source PVC does not exist.",
            "The CSI driver does not support snapshots, or a snapshot quota is exhausted.",
        ],
        advice: &[
            "Read the error with `kubectl -n NAMESPACE describe volumesnapshot NAME`.",
            "Fix the cause, and check the log of the CSI driver's csi-snapshotter if the snapshot does not recover.",
        ],
    }

    STORAGE_DEGRADED {
        outcome: Warn,
        meaning: "a storage system (Rook Ceph, Longhorn or MinIO) serves data, but has lost redundancy or reports a warning",
        reasons: &["HEALTH_WARN", "degraded"],
        example: "CephCluster rook-ceph/rook-ceph: status.ceph.health is HEALTH_WARN: 1 osds down",
        causes: &[
            "A disk or a storage node has failed.",
            "No node has enough free space for another replica.",
        ],
        advice: &[
            "Read the status with `kubectl -n NAMESPACE describe KIND NAME`. For Ceph, also run `ceph health detail` in the toolbox pod.",
            "Repair or replace the disk or node, or add capacity. Do not drain storage nodes until the data is replicated again.",
        ],
        parameters: &["grace"],
    }

    STORAGE_UNAVAILABLE {
        outcome: Fail,
        meaning: "a volume, pool or cluster of Rook Ceph, Longhorn or MinIO has failed, or a KubeVirt DataVolume cannot be filled",
        reasons: &["HEALTH_ERR", "faulted"],
        example: "Volume longhorn-system/pvc-4f1c: the volume of PVC data/orders is faulted: all replicas have failed",
        causes: &[
            "Too many disks or storage nodes have failed, or the disks are full.",
            "The operator cannot apply the spec.",
            "The source of a DataVolume is unreachable or does not exist.",
        ],
        advice: &[
            "Read the status with `kubectl -n NAMESPACE describe KIND NAME`. For Ceph, also run `ceph health detail` in the toolbox pod.",
            "Bring the failed nodes or disks back, or add capacity. If the data is lost, restore it from a backup.",
        ],
        parameters: &["grace"],
    }

    VIRTUAL_MACHINE_NOT_READY {
        outcome: Fail,
        meaning: "a KubeVirt virtual machine should be running, but cannot start or is not Ready",
        reasons: &["ErrorUnschedulable", "ErrorPvcNotFound", "DataVolumeError", "CrashLoopBackOff"],
        example: "VirtualMachine vms/build: the virtual machine cannot start (ErrorUnschedulable): 0/3 nodes are available",
        causes: &[
            "No node has enough CPU or memory, or no node supports virtualization.",
            "A PVC, DataVolume or container disk of the virtual machine is missing.",
            "The guest operating system does not boot, or fails its readiness probe.",
        ],
        advice: &[
            "Read the conditions with `kubectl -n NAMESPACE describe virtualmachines.kubevirt.io NAME`.",
            "Check the virt-launcher pod, and open the console of the guest with `virtctl -n NAMESPACE console NAME`.",
        ],
        parameters: &["grace"],
    }
}
