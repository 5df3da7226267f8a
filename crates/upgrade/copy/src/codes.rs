//! The finding codes of `copy`.

report::define_codes! {
    family: Copy;

    COPY_CALLS_OUTSIDE {
        outcome: Warn,
        meaning: "a copied workload or custom resource is configured to call an address outside the cluster",
        example: "Deployment shop/orders: calls db.prod.example.com:5432, which is outside the cluster",
        causes: &["The copy has the configuration of the original cluster, which names its database or mail server."],
        advice: &[
            "Replace the address with `seaworthy copy rename` before you load the archive.",
            "Load the archive with `--block-egress`, which denies the calls with a NetworkPolicy.",
        ],
    }

    COPY_DIFFERS {
        outcome: Warn,
        meaning: "two clusters differ, so an upgrade that works on one cluster may fail on the other",
        example: "PDBs: only in prod: shop/billing",
        causes: &[
            "The clusters have different versions, node images, webhooks, CRDs, classes, PDBs or workloads.",
            "A workload is ready in one cluster and not in the other.",
        ],
        advice: &[
            "Create the missing objects in the test cluster, for example with `seaworthy copy load prod.tar.gz --context staging`.",
            "Or rehearse on a simulated copy of production with `seaworthy rehearse --to VERSION --context prod --controllers model`.",
        ],
    }

    COPY_MASK_INCOMPLETE {
        outcome: Fail,
        meaning: "values that were sampled from the original data are still there after masking",
        example: "PersistentVolumeClaim shop/data-db-0: the mask left 1000 original values in public.customers.phone",
        causes: &[
            "The mask leaves out a column, a file, or values in free text.",
            "A database keeps old values in its log, its statistics or the free space of its files.",
            "The values are not personal, such as the address of your support team.",
        ],
        advice: &[
            "Extend `mask` in the --data file, and run `seaworthy copy load` again.",
            "For a database, use `dump` and `load` instead of copying its files.",
            "List harmless places under `accept`, each with a reason.",
        ],
    }

    COPY_OBJECT_HELD_BACK {
        outcome: Warn,
        meaning: "a custom resource was not loaded, because its operator could act on the systems of the original cluster",
        example: "BackupStorageLocation velero/default: was held back, because it names bucket prod-backups",
        causes: &[
            "It names a bucket, a destination, another cluster or a cloud account. With `--block-egress`, any outside address counts.",
            "It asks for a load balancer, which would publish the copy.",
            "It belongs or refers to another object that was held back.",
        ],
        advice: &[
            "Replace the address with `seaworthy copy rename`, and load the object with `--include KIND/NAMESPACE/NAME`.",
            "If the target cluster does not need the object, leave it out.",
        ],
    }

    COPY_MASK_UNVERIFIED {
        outcome: Warn,
        meaning: "some data of a PVC with a mask was not searched for original values",
        example: "PersistentVolumeClaim shop/uploads: compressed or encrypted data cannot be searched: exports/all.csv.gz",
        causes: &[
            "The data is compressed or encrypted, or has no value that Seaworthy recognizes.",
            "The volume has data from an earlier load.",
        ],
        advice: &[
            "Dump a database as plain text, and describe its sensitive values under `patterns`.",
            "Pass `--refresh` to copy, mask and search the files again.",
        ],
    }

    COPY_SECRETS_REDACTED {
        outcome: Warn,
        meaning: "Secrets were copied to a cluster with dummy values, because the real values were not exported",
        example: "Secret shop/login: the archive has no secret values, so 3 Secrets got the placeholder \"redacted\"",
        causes: &["The archive was taken without `--secrets`, or it was anonymized."],
        advice: &[
            "Set values for the target cluster with `kubectl edit secret -n NAMESPACE NAME`.",
            "Or take the archive with `seaworthy copy take --secrets`, and delete the placeholder Secrets before you load it, because existing objects are not changed.",
        ],
    }

    COPY_WORKLOAD_NOT_READY {
        outcome: Fail,
        meaning: "a workload was copied to another cluster, but did not become ready there",
        example: "Deployment shop/cart: 0/2 pods are ready; Pod cart-7d9f-x2x: ImagePullBackOff",
        causes: &[
            "The pods need the real value of a Secret, such as an image pull secret, and got a placeholder.",
            "The target cluster lacks capacity, node labels or a StorageClass.",
            "The workload was also not ready in the source cluster. This case is a warning.",
        ],
        advice: &[
            "Read the events with `kubectl describe pod -n NAMESPACE POD` in the target cluster.",
            "Fix the cause and run `seaworthy copy load` again. Raise `--timeout` if the pods are only slow.",
        ],
    }
}
