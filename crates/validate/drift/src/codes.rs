//! The finding codes of `drift`.

report::define_codes! {
    family: Drift;

    RIGHTS_WIDENED {
        outcome: Fail,
        meaning: "an RBAC role or binding grants permissions that are not in its manifest or an earlier snapshot",
        example: "ClusterRole reader: the role now allows get on secrets",
        causes: &[
            "Permissions were added by hand, for example during an incident, and were not removed.",
            "With `--since`, a role or binding was created after the snapshot.",
        ],
        why: "RBAC permissions that are granted outside the manifests skip review and are easily forgotten",
        remedy: &["remove the extra permissions, or add them to the source manifest"],
        advice: &["Before you change the object, inspect its rules or subjects with `kubectl get KIND NAME -o yaml --show-managed-fields`."],
    }

    POLICY_WEAKENED {
        outcome: Fail,
        meaning: "a protection, such as a PDB, quota or admission webhook, was deleted or made less strict",
        example: "Namespace shop: metadata.labels[\"pod-security.kubernetes.io/enforce\"] is \"privileged\" (declared as \"restricted\")",
        causes: &[
            "A policy was relaxed or deleted to unblock a deployment, and was not restored.",
            "A webhook's `failurePolicy` was set to `Ignore` during an outage.",
        ],
        why: "requests or traffic that this policy blocked may now be allowed, and no error shows it",
        remedy: &["apply the source manifest again, or update it if the change is intended"],
        advice: &[
            "To restore the policy, run `kubectl apply -f FILE`.",
            "Check what was admitted while the policy was weaker.",
        ],
    }

    DEFAULT_CHANGED {
        outcome: Fail,
        meaning: "the default StorageClass, IngressClass, PriorityClass or VolumeSnapshotClass has changed",
        example: "StorageClass fast: metadata.annotations[\"storageclass.kubernetes.io/is-default-class\"] is \"false\" (declared as \"true\")",
        causes: &["Another class was made the default by hand, or by an add-on."],
        why: "new objects that do not name a class get a different default",
        remedy: &["apply the source manifest again, or update it with the new default"],
        advice: &[
            "To restore the default, run `kubectl apply -f FILE`.",
            "Check the class of the objects that were created since the default changed.",
        ],
    }

    OBJECT_GONE {
        outcome: Fail,
        meaning: "an object exists in the manifests or in an earlier snapshot, but not in the cluster",
        example: "ConfigMap shop/settings: not found in the cluster, but is declared in Helm release shop/web, revision 4",
        causes: &[
            "The object was deleted, or was never applied.",
            "The manifest has no namespace, and `-n` was not given.",
        ],
        why: "workloads that depend on this object fail the next time they need it",
        remedy: &[
            "apply the source manifest again, or remove the object from it",
            "to find out who deleted the object, search the audit log",
        ],
        advice: &["To recreate the object, run `kubectl apply -f FILE`."],
    }

    OBJECT_CHANGED {
        outcome: Warn,
        meaning: "an object in the cluster differs from its manifest or from an earlier snapshot",
        example: "Deployment shop/web: spec.replicas is 0 (declared as 3); changed by kubectl-edit at 2026-02-01T11:00:00Z",
        causes: &[
            "The object was changed with `kubectl edit`, `kubectl scale` or `kubectl patch`.",
            "The manifest was changed, but has not been applied.",
        ],
        why: "the cluster runs a configuration that is not in the manifests, and the next deployment may revert it",
        remedy: &["add the change to the source manifest, or apply the manifest again to revert it"],
        advice: &["After `kubectl apply -f FILE`, a field that was added by hand may still have to be removed with `kubectl edit`."],
    }

    OBJECT_NEW {
        outcome: Warn,
        meaning: "an object is in the cluster now, but was not in an earlier snapshot of the cluster",
        example: "ConfigMap shop/debug: the object is not in the earlier snapshot",
        causes: &["The object was created by hand, or by a deployment after the snapshot."],
        why: "an object without a manifest is lost when the cluster is rebuilt",
        remedy: &["add the object to your manifests, or delete it"],
        advice: &[
            "To delete it, run `kubectl delete KIND -n NAMESPACE NAME`.",
            "Take a new snapshot with `seaworthy copy take -o FILE.tar.gz`.",
        ],
    }
}
