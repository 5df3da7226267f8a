//! The finding codes of the check `rollout`.

report::define_codes! {
    family: ActiveCheck;

    ACTIVE_ROLLOUT_STUCK {
        outcome: Fail,
        meaning: "Seaworthy's test Deployment took too long to become available, to roll out or to scale",
        example: "Deployment rollout: the test Deployment did not become available in time: Deployment does not have minimum availability.",
        causes: &[
            "kube-controller-manager or kube-scheduler is not working.",
            "A ResourceQuota or an admission webhook rejects the pods.",
            "The cluster has no free capacity.",
            "The test pods crash soon after they start.",
        ],
        why: "rollouts, pod replacement and autoscaling of other Deployments may be stuck too",
        remedy: &["check kube-controller-manager and kube-scheduler, and any quotas or admission webhooks that reject pods"],
        advice: &[
            "While the check runs, read the events with `kubectl get events -n NAMESPACE`. The namespace is printed at the start.",
            "If the cluster is only slow, raise `--step-timeout`.",
        ],
    }
}
