//! The finding codes of the check `setting-health`.

const NO_NEW_PODS: &str = "the API server rejects new pods of this workload";

const NEXT: &str = "running pods are not affected, but new or restarted pods will fail to start";

report::define_codes! {
    family: Check;

    ACCOUNT_MISSING {
        outcome: Warn,
        meaning: "the ServiceAccount in a workload's pod template does not exist",
        example: "Deployment shop/cart: ServiceAccount \"cart\" not found",
        causes: &["The ServiceAccount was deleted, is in another namespace, or was not applied with the workload."],
        why: NO_NEW_PODS,
        remedy: &["create the ServiceAccount, or correct serviceAccountName in the pod template"],
        advice: &["To create the ServiceAccount, run `kubectl -n NAMESPACE create serviceaccount NAME`."],
        source: "concepts/security/service-accounts",
    }

    BINDING_ROLE_MISSING {
        outcome: Warn,
        requires: Some("rolebindings.rbac.authorization.k8s.io"),
        meaning: "a RoleBinding or ClusterRoleBinding refers to a role that does not exist",
        example: "RoleBinding shop/deployer: Role \"deployer\" in roleRef not found",
        causes: &[
            "The role was deleted or renamed, and its binding was not.",
            "The `roleRef` has the kind Role, but the role is a ClusterRole, or the other way around.",
        ],
        why: "the subjects of the binding lack the intended RBAC permissions, and will get those of any role that is later created with this name",
        remedy: &["create the missing Role or ClusterRole (see the binding's roleRef), or delete the binding"],
        advice: &["To use another role, recreate the binding. `roleRef` cannot be changed."],
        source: "reference/access-authn-authz/rbac",
        is_drift: true,
    }

    CONFIG_EDITED {
        outcome: Warn,
        meaning: "a ConfigMap was changed after the last kubectl apply",
        example: "ConfigMap shop/settings: data.FEATURES differs from the last applied configuration",
        causes: &["The ConfigMap was changed with `kubectl edit` or `kubectl patch`, or by a controller, after the last `kubectl apply`."],
        why: "the change is not in the applied manifest, so the next kubectl apply or deployment may silently revert it",
        remedy: &[
            "kubectl -n {namespace} get configmap {name} -o yaml",
            "copy the ConfigMap's manual change into its manifest, or apply the manifest again to undo the change",
        ],
        advice: &["To see what was changed, first compare the ConfigMap with `kubectl -n NAMESPACE apply view-last-applied configmap NAME`."],
        source: "tasks/manage-kubernetes-objects/declarative-config",
        is_drift: true,
    }

    CONFIG_MAP_MISSING {
        outcome: Warn,
        meaning: "a workload's pod template refers to a ConfigMap that does not exist",
        example: "Deployment shop/cart: ConfigMap \"cart-settings\" not found",
        causes: &[
            "The ConfigMap was deleted or renamed, or is in another namespace.",
            "A generated name with a hash suffix changed, and the old ConfigMap was pruned.",
        ],
        why: NEXT,
        remedy: &[
            "kubectl -n {namespace} get configmaps",
            "create the ConfigMap, or correct its name in the pod template",
        ],
        advice: &["If the pods do not need the ConfigMap, set `optional: true` on the reference."],
    }

    LABEL_GONE {
        outcome: Warn,
        meaning: "a node selector uses a deprecated label, and no node has that label",
        example: "DaemonSet kube-system/agent: selects nodes by the deprecated label node-role.kubernetes.io/master, which no node has; use node-role.kubernetes.io/control-plane",
        causes: &["The manifest was written for an older Kubernetes version, which still set the label."],
        why: "no node has this label, so the selector matches no nodes",
        remedy: &["replace the deprecated label with its successor"],
        advice: &["The finding names the successor. Use it in the `nodeSelector`, affinity or topology key."],
        source: "reference/labels-annotations-taints",
        requires: Some("nodes"),
        is_drift: true,
    }

    OBJECT_STUCK_DELETING {
        outcome: Warn,
        meaning: "a built-in object was deleted long ago, and a finalizer still keeps it",
        example: "ConfigMap shop/routes: the deletion was requested 3d ago and still waits for finalizer \"example.com/archive\"",
        causes: &["The controller that removes the finalizer is down, was uninstalled, or lacks the RBAC permission to update the object."],
        why: "the object cannot be recreated, and its namespace cannot be deleted",
        remedy: &["check that the controller that owns the finalizer is running and may update the object, and read its log"],
        last_resort: Some((report::Protection::Finalizer, "only if that controller is gone, remove the finalizer")),
        parameters: &["deletion-grace"],
        source: "concepts/overview/working-with-objects/finalizers",
    }

    PRIORITY_CLASS_MISSING {
        outcome: Warn,
        requires: Some("priorityclasses.scheduling.k8s.io"),
        meaning: "the PriorityClass in a workload's pod template does not exist",
        example: "Deployment shop/cart: PriorityClass \"high\" not found",
        causes: &["The PriorityClass was deleted, or exists only in another cluster."],
        why: NO_NEW_PODS,
        remedy: &["create the PriorityClass, or correct priorityClassName in the pod template"],
        advice: &["To list the existing classes, run `kubectl get priorityclasses`."],
        source: "concepts/scheduling-eviction/pod-priority-preemption",
    }

    PULL_SECRET_MISSING {
        outcome: Warn,
        requires: Some("secrets"),
        meaning: "a Secret in a workload's imagePullSecrets does not exist",
        reasons: &["FailedToRetrieveImagePullSecret"],
        example: "Deployment shop/cart: image pull Secret \"registry\" not found",
        causes: &["The Secret was not created in this namespace, or was renamed."],
        why: "private images that need this Secret cannot be pulled, so new pods may end up in ImagePullBackOff",
        remedy: &["create the Secret, or remove it from imagePullSecrets in the pod template"],
        advice: &[
            "Before you remove the reference, check that the images do not need the Secret.",
            "To create the Secret, run `kubectl -n NAMESPACE create secret docker-registry NAME --from-file=.dockerconfigjson=FILE`.",
        ],
        source: "concepts/containers/images",
    }

    RUNTIME_CLASS_MISSING {
        outcome: Warn,
        requires: Some("runtimeclasses.node.k8s.io"),
        meaning: "the RuntimeClass in a workload's pod template does not exist",
        example: "Deployment ml/trainer: RuntimeClass \"nvidia\" not found",
        causes: &["The add-on that creates the RuntimeClass, such as the GPU operator or gVisor, is not installed."],
        why: NO_NEW_PODS,
        remedy: &["create the RuntimeClass, or correct runtimeClassName in the pod template"],
        advice: &["To list the existing classes, run `kubectl get runtimeclasses`."],
        source: "concepts/containers/runtime-class",
    }

    SECRET_CERTIFICATE_EXPIRED {
        outcome: Warn,
        requires: Some("secrets"),
        meaning: "the certificate in a Secret that a workload uses has expired",
        example: "Secret shop/cart-tls: the certificate that Deployment shop/cart uses expired 2h ago",
        causes: &["The certificate was issued once, and nothing renews it.", "Its issuer cannot renew it."],
        why: "a peer that verifies the certificate rejects every TLS connection",
        remedy: &["renew the certificate in the Secret, and then restart the pods unless they reload it"],
        advice: &["If cert-manager issues it, read the conditions of the Certificate."],
        source: "concepts/configuration/secret",
        effect: report::Effect::Fixed(report::Impact::Degraded),
        spreads_through: &[report::EdgeKind::Mounts],
    }

    SECRET_CHANGED {
        outcome: Warn,
        requires: Some("secrets"),
        meaning: "a Secret changed after the start of a container that gets it as variables or through a subPath",
        example: "Deployment shop/orders: Secret \"db-login\" changed 3h ago, after container \"app\" started, which may still use its old values",
        causes: &[
            "A password or token was rotated, and nothing restarted the pods.",
            "The tool that manages the Secret changed only a label or another key. Kubernetes records one time for all of a tool's fields.",
        ],
        why: "a container keeps the values that it started with, so its logins fail once those are revoked",
        remedy: &["if the pods need the new values of the Secret, restart them"],
        advice: &["To restart them with each change, put a checksum of the Secret into an annotation of the pod template."],
        source: "tasks/inject-data-application/distribute-credentials-secure",
    }

    SECRET_MISSING {
        outcome: Warn,
        requires: Some("secrets"),
        meaning: "a workload's pod template refers to a Secret that does not exist",
        example: "Deployment shop/cart: Secret \"cart-db\" not found",
        causes: &[
            "The Secret was deleted or renamed, or is in another namespace.",
            "The operator that should create the Secret has failed.",
        ],
        why: NEXT,
        remedy: &[
            "kubectl -n {namespace} get secrets",
            "create the Secret, or correct its name in the pod template",
        ],
        advice: &["If the pods do not need the Secret, set `optional: true` on the reference."],
        source: "concepts/configuration/secret",
    }

    STATEFULSET_SERVICE_MISSING {
        outcome: Warn,
        meaning: "the headless Service in a StatefulSet's serviceName does not exist",
        example: "StatefulSet data/db: headless Service \"db\" not found",
        causes: &["The Service was not applied with the StatefulSet, or has a different name."],
        why: "the pods of the StatefulSet have no stable DNS names, so they cannot find each other",
        remedy: &["create a headless Service (clusterIP: None) whose name matches the StatefulSet's spec.serviceName"],
        advice: &["Give the Service a selector that matches the pods."],
        source: "concepts/workloads/controllers/statefulset",
    }

    VARIABLE_DEFINED_TWICE {
        outcome: Warn,
        meaning: "a container defines an environment variable twice with different values, so the first has no effect",
        example: "Deployment shop/web: container \"app\" defines the environment variable CART_HOST twice: \"localhost\" hides the earlier \"cart\"",
        causes: &["A patch or a chart value appended a variable instead of replacing it."],
        why: "only the last value takes effect, and a later patch may remove both entries",
        remedy: &["remove the entry of env that is not meant"],
        advice: &["The last entry is the one that takes effect."],
        source: "tasks/inject-data-application/define-environment-variable-container",
    }
}
