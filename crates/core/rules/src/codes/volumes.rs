//! The finding codes of the check `volume-attachment`.

use report::{Effect, Impact};

report::define_codes! {
    family: Check;

    CLAIM_BEYOND_REPLICAS {
        outcome: Fail,
        meaning: "a StatefulSet was scaled down, and the PVC of a removed replica still exists",
        example: "PersistentVolumeClaim data/data-db-3: is unused: it belongs to ordinal 3 of StatefulSet data/db, which is scaled to 3 replicas",
        causes: &["By default, a StatefulSet keeps the PVCs of the replicas that a scale-down removes."],
        advice: &[
            "Check that the data is no longer needed, then run `kubectl -n NAMESPACE delete pvc NAME`.",
            "To delete such PVCs automatically, set `spec.persistentVolumeClaimRetentionPolicy.whenScaled: Delete` in the StatefulSet.",
        ],
        parameters: &["unused-warn", "unused-fail"],
        source: "concepts/workloads/controllers/statefulset",
        is_drift: true,
    }

    CLAIM_CLASS_MISSING {
        outcome: Fail,
        meaning: "a PVC is Pending because its StorageClass does not exist",
        reasons: &["ProvisioningFailed"],
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: StorageClass \"fast\" not found",
        causes: &[
            "The name in `spec.storageClassName` is misspelled or comes from another cluster.",
            "The StorageClass was deleted or renamed.",
        ],
        advice: &[
            "List the classes with `kubectl get storageclasses`.",
            "Create the StorageClass, or recreate the PVC with an existing one. `spec.storageClassName` cannot be changed.",
        ],
        parameters: &["pending-grace"],
        source: "concepts/storage/storage-classes",
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_DELETED_IN_USE {
        outcome: Warn,
        meaning: "a PVC is Terminating while pods still use it",
        reasons: &["Terminating"],
        example: "PersistentVolumeClaim shop/uploads: was deleted 2d ago and is Terminating, but pods still use it",
        causes: &["The PVC was deleted, manually or by a GitOps tool, and the `kubernetes.io/pvc-protection` finalizer keeps it until its pods are deleted."],
        advice: &[
            "To keep the data, run `kubectl patch pv PV -p '{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Retain\"}}'` before the pods are deleted.",
            "The deletion cannot be undone. After it completes, remove `spec.claimRef` from the PV and create a new PVC with `spec.volumeName`.",
        ],
        parameters: &["pending-grace"],
    }

    CLAIM_DELETION_STUCK {
        outcome: Warn,
        meaning: "a PVC is stuck in Terminating, although no pod uses it",
        reasons: &["Terminating"],
        example: "PersistentVolumeClaim shop/uploads: has been stuck in Terminating for 2d, although no pod uses it (finalizers: example.com/backup)",
        causes: &[
            "The controller that owns a finalizer is not running or was uninstalled.",
            "A terminated pod that refers to the PVC still exists.",
        ],
        advice: &[
            "Read the finalizers and the \"Used By\" line with `kubectl -n NAMESPACE describe pvc NAME`.",
            "Restore the controller, or delete the terminated pod.",
            "As a last resort, remove the finalizer with `kubectl -n NAMESPACE edit pvc NAME`. This skips the controller's cleanup.",
        ],
        parameters: &["pending-grace"],
    }

    CLAIM_DRIVER_MISSING {
        outcome: Fail,
        meaning: "a PVC is Pending because the provisioner of its StorageClass is not installed",
        reasons: &["ExternalProvisioning"],
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: StorageClass \"gp2\" uses provisioner ebs.csi.aws.com, which is not installed",
        causes: &[
            "The CSI driver was never installed, or was removed.",
            "The StorageClass uses an in-tree provisioner, such as `kubernetes.io/aws-ebs`, which now needs a CSI driver.",
        ],
        advice: &[
            "List the installed drivers with `kubectl get csidrivers,csinodes`.",
            "Install the CSI driver, or recreate the PVC with a StorageClass whose provisioner is installed.",
        ],
        parameters: &["pending-grace"],
        source: "concepts/storage/storage-classes",
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_LOST {
        outcome: Fail,
        meaning: "a PVC is Lost because its PV was deleted or is bound to another PVC",
        reasons: &["Lost", "ClaimLost", "ClaimMisbound"],
        example: "PersistentVolumeClaim data/data-db-0: is Lost: its PV \"pvc-1f3a\" no longer exists",
        causes: &[
            "The PV was deleted after its finalizer was removed.",
            "The PVC was restored from a backup without its PV.",
            "Two PVCs refer to the same PV.",
        ],
        advice: &[
            "If the disk still exists, recreate the PV under the name in `spec.volumeName`.",
            "Otherwise, recreate the PVC and restore the data from a backup or VolumeSnapshot.",
        ],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_MISSING {
        outcome: Fail,
        meaning: "a pod uses a PVC that does not exist",
        example: "Pod shop/cart-7d9f-x2x: PVC \"cart-data\" not found, so the pod is Pending",
        causes: &[
            "The `claimName` is misspelled, or the PVC is in another namespace.",
            "The PVC was deleted or was not applied with the workload.",
        ],
        advice: &[
            "List the PVCs with `kubectl -n NAMESPACE get pvc`.",
            "Create the PVC, or correct `volumes[].persistentVolumeClaim.claimName` in the pod template.",
        ],
        parameters: &["attach-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_NO_CLASS {
        outcome: Fail,
        meaning: "a PVC is Pending because it has no storageClassName and there is no default StorageClass",
        reasons: &["FailedBinding"],
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: spec.storageClassName is not set, and the cluster has no default StorageClass",
        causes: &["The manifest was written for a cluster that has a default StorageClass."],
        advice: &[
            "Set `spec.storageClassName` in the PVC.",
            "Or set a default with `kubectl annotate storageclass NAME storageclass.kubernetes.io/is-default-class=true`.",
        ],
        parameters: &["pending-grace"],
        source: "concepts/storage/storage-classes",
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_NO_VOLUME {
        outcome: Fail,
        meaning: "a PVC without dynamic provisioning is Pending because no PV matches it",
        reasons: &["FailedBinding"],
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: no existing PV matches, and the PVC does not use dynamic provisioning",
        causes: &[
            "The PVC sets `storageClassName: \"\"`, or its StorageClass uses `kubernetes.io/no-provisioner`, and no PV was created for it.",
            "The available PVs are too small, or have a different StorageClass, access mode or labels.",
        ],
        advice: &[
            "Compare the PVC with `kubectl get persistentvolumes`.",
            "Create a PV with the `storageClassName`, capacity and `accessModes` that the PVC requests.",
        ],
        parameters: &["pending-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_PENDING {
        outcome: Fail,
        meaning: "a PVC has been Pending for too long",
        reasons: &["ProvisioningFailed"],
        example: "PersistentVolumeClaim shop/uploads: has been Pending for 2d: failed to provision volume with StorageClass \"fast\": quota exceeded",
        causes: &[
            "The storage backend rejects the request because of a quota, missing permissions or a lack of capacity.",
            "The provisioner is not running.",
            "The StorageClass uses WaitForFirstConsumer, and the pod bypasses the scheduler with `spec.nodeName`.",
        ],
        advice: &[
            "Read the events with `kubectl -n NAMESPACE describe pvc NAME`.",
            "Check the log of the CSI driver's external-provisioner.",
            "If the pod sets `spec.nodeName`, use a `nodeSelector` on `kubernetes.io/hostname` instead.",
        ],
        parameters: &["pending-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_REPLICA_MISSING {
        outcome: Fail,
        meaning: "the PVC of a StatefulSet pod is unused, usually because the pod is missing or has terminated",
        example: "PersistentVolumeClaim data/data-db-1: belongs to replica 1 of StatefulSet data/db, but pod db-1 does not exist",
        causes: &[
            "The StatefulSet cannot create the pod, for example because of a quota or an admission webhook.",
            "The StatefulSet is waiting for a pod with a lower ordinal to become Ready.",
            "The pod has terminated, or does not mount the PVC.",
        ],
        advice: &[
            "Read the events with `kubectl -n NAMESPACE describe statefulset NAME`.",
            "Fix the first pod of the StatefulSet that is not Ready.",
        ],
        source: "concepts/workloads/controllers/statefulset",
    }

    CLAIM_RESIZE_FAILED {
        outcome: Fail,
        meaning: "the volume expansion of a PVC failed",
        reasons: &[
            "VolumeResizeFailed",
            "ControllerResizeError",
            "NodeResizeError",
            "ControllerResizeInfeasible",
            "NodeResizeInfeasible",
        ],
        example: "PersistentVolumeClaim data/data-db-0: volume expansion to 100Ti failed: the requested size exceeds the maximum",
        causes: &[
            "The requested size exceeds a limit or quota of the storage backend.",
            "The file system could not be expanded on the node.",
        ],
        why: "the volume keeps its old size, so the pod may run out of disk space",
        remedy: &[
            "kubectl -n {namespace} describe persistentvolumeclaim {name}",
            "set the PVC's spec.resources.requests.storage to a size that the storage backend can provide",
        ],
        advice: &["The size must be larger than `status.capacity.storage`."],
    }

    CLAIM_RESIZE_STUCK {
        outcome: Warn,
        meaning: "the volume expansion of a PVC has not finished",
        reasons: &["Resizing", "FileSystemResizePending"],
        example: "PersistentVolumeClaim data/data-db-0: volume expansion has been stuck in FileSystemResizePending for 3h",
        causes: &[
            "The CSI driver does not support online expansion, so the pod must be restarted.",
            "The CSI driver's external-resizer is not running.",
        ],
        why: "the volume keeps its old size, so the pod may run out of disk space",
        remedy: &[
            "kubectl -n {namespace} describe persistentvolumeclaim {name}",
            "restart the pod if the CSI driver does not support online expansion",
        ],
        advice: &["Before you restart the pod, read the PVC's conditions. A restart helps with `FileSystemResizePending`. For `Resizing`, check the log of the external-resizer."],
        parameters: &["resize-grace"],
    }

    CLAIM_UNUSED {
        outcome: Fail,
        meaning: "a PVC is Bound, but no pod or workload uses it",
        example: "PersistentVolumeClaim shop/old-uploads: is Bound, but no pod uses it (created 30d ago, last use unknown)",
        causes: &[
            "The workload was deleted or renamed, and its PVC was not.",
            "Helm kept the PVC after an uninstall because of `helm.sh/resource-policy: keep`.",
        ],
        advice: &[
            "Find the owner of the data with `kubectl -n NAMESPACE describe pvc NAME`.",
            "Back up the data if necessary, then run `kubectl -n NAMESPACE delete pvc NAME`. With reclaim policy Delete, this deletes the data.",
        ],
        parameters: &["unused-warn", "unused-fail"],
        is_drift: true,
    }

    CLAIM_VOLUME_MISSING {
        outcome: Fail,
        meaning: "a PVC is Pending because the PV in spec.volumeName does not exist",
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: PV \"pvc-1f3a\" in spec.volumeName not found",
        causes: &["The PVC was exported from another cluster, or restored from a backup, without its PV."],
        advice: &["Create the PV, or recreate the PVC without `spec.volumeName` to provision a new, empty volume."],
        parameters: &["pending-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_VOLUME_TAKEN {
        outcome: Fail,
        meaning: "a PVC is Pending because the PV in spec.volumeName is reserved for another PVC",
        reasons: &["FailedBinding"],
        example: "PersistentVolumeClaim shop/uploads: Pending for 2d: PV \"pv-1\" in spec.volumeName is reserved for an earlier PVC with the same name",
        causes: &[
            "The PVC was recreated, and `spec.claimRef` of the PV still has the UID of the old PVC.",
            "The manifest was copied from another PVC, including `spec.volumeName`.",
        ],
        advice: &[
            "To reuse the data, run `kubectl patch pv PV --type=json -p '[{\"op\":\"remove\",\"path\":\"/spec/claimRef/uid\"}]'`.",
            "Otherwise, recreate the PVC without `spec.volumeName`.",
        ],
        parameters: &["pending-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    CLAIM_WITHOUT_POD {
        outcome: Warn,
        meaning: "a PVC is unused, because the workload that refers to the PVC has no pods",
        example: "PersistentVolumeClaim shop/uploads: is Bound but unused because Deployment shop/cart has no pods",
        causes: &["The workload cannot create pods, for example because of a quota, an admission webhook or a missing ServiceAccount."],
        advice: &["Read the conditions and events of the workload with `kubectl -n NAMESPACE describe deployment NAME`, and fix that error."],
        parameters: &["unused-warn"],
        is_drift: true,
    }

    CLASS_DRIVER_MISSING {
        outcome: Fail,
        meaning: "the provisioner of a StorageClass is not installed",
        example: "StorageClass gp2: provisioner kubernetes.io/aws-ebs is not installed",
        causes: &[
            "The CSI driver was never installed, or was removed.",
            "The StorageClass uses an in-tree provisioner, which now needs a CSI driver.",
        ],
        advice: &[
            "List the installed drivers with `kubectl get csidrivers,csinodes`.",
            "Install the driver, or run `kubectl delete storageclass NAME`.",
            "It is a failure only for the default class of a cluster without PVs. If that cluster needs no volumes, waive it.",
        ],
        source: "concepts/storage/storage-classes",
    }

    CLASS_MANY_DEFAULTS {
        outcome: Warn,
        meaning: "more than one StorageClass is marked as the default",
        example: "StorageClass gp2: more than one StorageClass is marked as the default: gp2 and gp3",
        causes: &["A new default StorageClass was added, and the old one kept its annotation."],
        why: "a PVC without storageClassName gets the newest default StorageClass, which may not be the intended one",
        remedy: &[
            "kubectl get storageclasses",
            "remove the annotation storageclass.kubernetes.io/is-default-class from all but one StorageClass",
        ],
        advice: &["To remove it, run `kubectl annotate storageclass NAME storageclass.kubernetes.io/is-default-class-`."],
        source: "concepts/storage/storage-classes",
        is_drift: true,
    }

    CLASS_NONE {
        outcome: Warn,
        requires: Some("csinodes.storage.k8s.io"),
        meaning: "the cluster has neither a StorageClass nor a PV",
        example: "StorageClass default: does not exist, nor does any other StorageClass or PV, so no PVC can be bound",
        causes: &["The cluster was created with a tool that installs no storage, such as kubeadm."],
        why: "the first workload with a PVC will stay Pending",
        remedy: &["install a provisioner and create a default StorageClass for it"],
        advice: &["If the cluster is meant to have no storage, waive the finding."],
        parameters: &["pending-grace"],
        source: "concepts/storage/storage-classes",
    }

    VOLUME_ATTACH_FAILED {
        outcome: Fail,
        meaning: "a volume cannot be attached to a node",
        reasons: &["FailedAttachVolume"],
        example: "Pod data/db-0: is waiting for PVC data/data-db-0, which cannot be attached to node worker-2: volume is in use",
        causes: &[
            "The volume is still attached to another node.",
            "The node has reached its volume limit, or is in a different zone than the volume.",
            "The CSI driver lacks permissions at the cloud provider.",
        ],
        advice: &[
            "Read the error with `kubectl describe volumeattachment NAME`.",
            "If the volume is attached to another node, delete the pod that uses it there.",
            "Only if that node is powered off, run `kubectl taint node NODE node.kubernetes.io/out-of-service=nodeshutdown:NoExecute`.",
        ],
        parameters: &["attach-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    VOLUME_DETACH_FAILED {
        outcome: Warn,
        meaning: "a volume is stuck detaching from a node",
        example: "VolumeAttachment csi-4f1c: the volume of PVC data/data-db-0 has been stuck detaching from node worker-1 for 60m",
        causes: &[
            "The storage backend rejects the detach request.",
            "The CSI driver's external-attacher is not running.",
        ],
        advice: &[
            "Read `status.detachError` with `kubectl describe volumeattachment NAME`.",
            "Check the log of the external-attacher, and the state of the disk at the storage provider.",
        ],
        parameters: &["detach-grace"],
    }

    VOLUME_FAILED {
        outcome: Fail,
        meaning: "a PV is in phase Failed, because its storage could not be reclaimed",
        reasons: &["VolumeFailedDelete", "VolumeFailedRecycle"],
        example: "PersistentVolume pvc-1f3a: is Failed because it could not be reclaimed: error getting deleter volume plugin",
        causes: &[
            "The reclaim policy is Delete or Recycle, but the volume plugin does not support it.",
            "The storage backend rejected the deletion.",
        ],
        advice: &[
            "Read the error with `kubectl describe pv NAME`.",
            "Delete the underlying disk or share manually, then run `kubectl delete pv NAME`.",
        ],
    }

    VOLUME_MULTI_ATTACH {
        outcome: Fail,
        meaning: "a pod is waiting for a ReadWriteOnce volume that is in use on another node (Multi-Attach error)",
        reasons: &["FailedAttachVolume"],
        example: "Pod shop/cart-7d9f-x2x: Multi-Attach error for 25m: PVC \"cart-data\" is in use on another node by Pod shop/cart-5c8b-k4p",
        causes: &[
            "A Deployment with a ReadWriteOnce PVC uses a rolling update, so the new pod starts before the old one stops.",
            "Several replicas on different nodes share one ReadWriteOnce PVC.",
        ],
        advice: &[
            "Set `spec.strategy.type: Recreate` in the Deployment, and remove `spec.strategy.rollingUpdate`.",
            "For several replicas, use a StatefulSet with `volumeClaimTemplates`, or a ReadWriteMany volume.",
        ],
        parameters: &["attach-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    VOLUME_NODE_GONE {
        outcome: Fail,
        meaning: "a pod cannot be scheduled because the node affinity of its PV matches no node",
        example: "Pod data/db-0: is waiting for PVC \"data-db-0\": the node affinity of PV \"local-pv-1\" matches no node",
        causes: &[
            "The PV is a local disk of a node that was deleted or replaced.",
            "The cluster no longer has a node in the zone of the volume.",
        ],
        advice: &[
            "Read the node affinity with `kubectl describe pv NAME`, and add a node with matching labels.",
            "If the data is replicated or backed up, delete the PVC and the pod so that both are recreated.",
        ],
        parameters: &["pending-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    VOLUME_NOT_DELETED {
        outcome: Fail,
        meaning: "a PV should have been deleted, but still exists in phase Released",
        reasons: &["Released", "VolumeFailedDelete"],
        example: "PersistentVolume pvc-1f3a: 1 PV of StorageClass \"fast\" has been Released for 2d and should have been deleted",
        causes: &[
            "The provisioner is not running, or lacks permission to delete the volume.",
            "The volume is still attached, or has snapshots that prevent its deletion.",
        ],
        advice: &[
            "Read the events with `kubectl describe pv NAME`.",
            "Check the log of the CSI driver's external-provisioner.",
        ],
        parameters: &["pending-grace"],
        is_drift: true,
    }

    VOLUME_ON_LOST_NODE {
        outcome: Fail,
        meaning: "a VolumeAttachment refers to a node that no longer exists",
        example: "VolumeAttachment csi-4f1c: the volume of PVC data/data-db-0 is still attached to node worker-9, which no longer exists",
        causes: &[
            "The node was deleted without a drain, and the CSI driver cannot detach the volume.",
            "The attach-detach controller or the CSI driver's external-attacher is not running.",
        ],
        advice: &[
            "Read the error with `kubectl describe volumeattachment NAME`.",
            "Check the logs of kube-controller-manager and of the external-attacher.",
            "If the machine still exists, shut it down and detach the disk at the storage provider.",
        ],
        parameters: &["lost-node-grace"],
        effect: Effect::StopsPods(Impact::AtRisk),
    }

    VOLUME_POLICY_DRIFTED {
        outcome: Warn,
        meaning: "a PV has reclaim policy Delete, although its StorageClass has Retain",
        example: "PersistentVolume pvc-1f3a: has reclaim policy Delete, but its StorageClass \"safe\" has Retain",
        causes: &[
            "The StorageClass was recreated with Retain after the PV was provisioned. Existing PVs keep their policy.",
            "The policy of the PV was changed manually.",
        ],
        why: "deleting the PVC also deletes the volume and its data",
        remedy: &["do not delete the PVC until spec.persistentVolumeReclaimPolicy of the PV is Retain"],
        is_drift: true,
    }

    VOLUME_RELEASED {
        outcome: Fail,
        meaning: "a PV with reclaim policy Retain has been unused (phase Released) for a long time",
        reasons: &["Released"],
        example: "PersistentVolume pvc-1f3a: 1 PV of StorageClass \"safe\" has been Released and unused for 30d",
        causes: &["The PVC was deleted, and the reclaim policy Retain leaves the cleanup to an administrator."],
        advice: &[
            "If the data is no longer needed, run `kubectl delete pv NAME` and delete the disk at the storage provider.",
            "To reuse the PV, run `kubectl patch pv NAME -p '{\"spec\":{\"claimRef\":null}}'`.",
        ],
        parameters: &["released-warn"],
        is_drift: true,
    }
}
