//! The finding codes of the check `policies`.

report::define_codes! {
    family: ActiveCheck;

    ACTIVE_POLICY_NOT_ENFORCED {
        outcome: Fail,
        meaning: "the cluster has NetworkPolicies, but a test shows that they are not enforced",
        example: "NetworkPolicy *: NetworkPolicies are not enforced: denied ingress and egress connections succeeded",
        causes: &[
            "The CNI plugin does not support NetworkPolicies. Flannel alone does not.",
            "Policy enforcement is turned off, or its agent is not running.",
        ],
        why: "the cluster has NetworkPolicies, but they do not block traffic",
        remedy: &["use a CNI plugin that enforces NetworkPolicies, such as Calico or Cilium; Flannel alone does not"],
        advice: &[
            "If your CNI plugin already supports policy enforcement, enable it.",
            "Verify the change with `seaworthy check --active=policies`.",
        ],
    }

    ACTIVE_POLICY_UNKNOWN_HERE {
        outcome: Warn,
        meaning: "the cluster has no NetworkPolicies yet, and would not enforce them if you created some",
        example: "NetworkPolicy *: NetworkPolicies are not enforced: denied ingress and egress connections succeeded",
        causes: &["The CNI plugin does not support NetworkPolicies, or enforcement is turned off."],
        why: "the cluster has no NetworkPolicies now, but any that you add will have no effect",
        remedy: &["before you rely on NetworkPolicies, install a CNI plugin that enforces them, such as Calico or Cilium"],
        advice: &["If you do not need NetworkPolicies, pass `--waive ACTIVE_POLICY_UNKNOWN_HERE=REASON`."],
    }

    ACTIVE_POLICY_BLOCKS_ALLOWED {
        outcome: Fail,
        meaning: "a connection that a NetworkPolicy allows is blocked",
        example: "NetworkPolicy guarded: a connection that the test NetworkPolicy allows was blocked: TCP connection failed: timed out after 3s",
        causes: &[
            "The CNI plugin's agent has outdated pod labels or addresses.",
            "Traffic between nodes is masqueraded, so the source no longer matches the `podSelector`.",
        ],
        why: "applications that use NetworkPolicies lose connections that they need",
        remedy: &["check the logs of the CNI plugin's agents"],
        advice: &["Restart the agents that report errors."],
    }
}
