//! The finding codes of `trial` that reports group and locate in their own way.

crate::define_codes! {
    family: Trial;

    LOSS_NOT_SURVIVED {
        outcome: Warn,
        meaning: "a workload or the control plane never recovers from the loss of a node, a zone or a webhook's pods",
        example: "Node worker-3: if node worker-3 is lost, Deployment shop/ledger is down and never recovers",
        causes: &[
            "A pod uses a volume that exists only on the lost node or in the lost zone, or no other node matches its `nodeSelector`.",
            "The remaining nodes have too little capacity, and no autoscaler can add more.",
            "The pods of a StatefulSet are not replaced, and volumes stay attached, until the Node is deleted or tainted `node.kubernetes.io/out-of-service`.",
            "etcd loses its quorum, or the only API server, controller manager or scheduler runs there.",
            "A webhook with `failurePolicy: Fail` matches its own pods, so they cannot be created while it is down.",
        ],
        advice: &[
            "Replicate the data of the workload, or use storage that other nodes can reach.",
            "Keep spare capacity for one node or one zone.",
            "Run three control plane nodes, in three zones if you have them.",
            "Exclude the namespace of the webhook with its `namespaceSelector`.",
        ],
    }

    REPLICASET_RUNAWAY {
        outcome: Fail,
        meaning: "the ReplicaSet controller creates too many pods when its pod cache is out of date",
        example: "Deployment shop/web: a stalled pod watch creates 8 pods instead of 4 if StaleControllerConsistencyReplicaSet is off (kubernetes#129795, fixed in Kubernetes 1.36)",
        causes: &[
            "Before Kubernetes 1.36, a ReplicaSet controller with a stale cache creates the missing pods again every 5 minutes (kubernetes#129795).",
            "Every cluster of such a version is affected when its control plane is overloaded. The workload itself has no mistake.",
        ],
        advice: &[
            "Upgrade to Kubernetes 1.36 or later, where the feature gate `StaleControllerConsistencyReplicaSet` is on by default.",
            "Until then, limit the number of pods with `pods` in a ResourceQuota.",
            "To see the bug step by step, run `seaworthy simulate k8s-129795`.",
        ],
    }
}
