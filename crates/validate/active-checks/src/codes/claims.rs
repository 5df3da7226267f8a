//! The finding codes of the check `claims`.

report::define_codes! {
    family: ActiveCheck;

    ACTIVE_CLAIM_UNREADABLE {
        outcome: Fail,
        meaning: "a PVC is bound and mounted, but reading it fails or hangs",
        example: "PersistentVolumeClaim shop/data-db-0: the volume is mounted but cannot be read: the read timed out",
        causes: &[
            "The storage backend, such as an NFS server, is unreachable.",
            "The mount is stale, or the file system has I/O errors.",
            "The owner or mode of the volume does not allow the pod's user, for example after a restore.",
        ],
        why: "the pod is Running, but it cannot access its data",
        remedy: &[
            "check the owner and mode of the volume, the storage backend, and the CSI driver on the node",
            "restart the pod to mount the volume again",
        ],
        advice: &["Also read the log of the CSI driver on the node."],
    }

    ACTIVE_CLAIM_FULL {
        outcome: Fail,
        meaning: "a PVC has less than 3% free space",
        example: "PersistentVolumeClaim shop/data-db-0: the volume is almost full (120 of 10240 MiB free)",
        causes: &[
            "The data has outgrown the volume.",
            "Logs, backups or temporary files are not cleaned up.",
        ],
        why: "writes fail when the volume is full, which stops most databases",
        remedy: &[
            "raise spec.resources.requests.storage (the StorageClass needs allowVolumeExpansion), or delete unneeded files",
            "kubectl edit pvc -n {namespace} {name}",
        ],
    }
}
