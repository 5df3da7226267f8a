//! The finding codes of the check `volumes`.

report::define_codes! {
    family: ActiveCheck;

    ACTIVE_VOLUME_NOT_MADE {
        outcome: Fail,
        meaning: "a new PVC is not provisioned, or a pod cannot mount it",
        example: "StorageClass fast: the test pod with a new PVC did not run: the pod is in phase Pending",
        causes: &[
            "The provisioner is not running, lacks cloud permissions, or has reached a quota.",
            "The CSI driver is not registered on the node.",
        ],
        why: "pods with a new PVC of this StorageClass stay Pending",
        remedy: &[
            "check the provisioner's log, and that its CSI driver is registered on the nodes",
            "kubectl describe csinodes",
        ],
        advice: &["To find the provisioner, run `kubectl describe storageclass NAME`."],
    }

    ACTIVE_VOLUME_NOT_WRITTEN {
        outcome: Fail,
        meaning: "a pod cannot write to a newly provisioned volume",
        example: "StorageClass fast: the test pod cannot write to a new volume: error: No space left on device (os error 28)",
        causes: &[
            "The storage backend is full or read-only.",
            "The driver ignores `fsGroup`, so a non-root user cannot write to the volume.",
        ],
        why: "applications cannot store data on new volumes of this StorageClass",
        remedy: &["check the free space of the storage backend, and that the driver applies fsGroup"],
        advice: &["Check `spec.fsGroupPolicy` with `kubectl get csidriver NAME -o yaml`."],
    }

    ACTIVE_VOLUME_LOST {
        outcome: Fail,
        meaning: "data that one pod wrote to a PVC cannot be read by the next pod",
        example: "StorageClass fast: the second test pod did not run with the same PVC: ContainerCreating",
        causes: &[
            "The volume is a directory on one node, and the second pod ran on another node.",
            "The volume cannot be detached from the first node, or attached to the second.",
        ],
        why: "applications can lose their data when a pod is replaced",
        remedy: &["check how the CSI driver mounts volumes, and do not use this StorageClass for persistent data until it is fixed"],
        advice: &["Check `kubectl get volumeattachments` and the log of the CSI driver."],
    }
}
