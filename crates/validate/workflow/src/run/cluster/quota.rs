//! Reads the message with which a ResourceQuota rejects a pod.
//!
//! Its format is that of `CheckRequest` in `k8s.io/apiserver/pkg/admission/plugin/resourcequota`.

use object::{Quantity, Value};

/// Returns whether the pod was rejected by a quota that has room for it once other pods have ended.
pub(super) fn may_admit_later(message: &str) -> bool {
    let limits = amounts(message, "limited: ");
    let is_too_large = |(resource, requested): &(&str, Quantity)| {
        limits
            .iter()
            .any(|(limited, limit)| limited == resource && requested.nano_value() > limit.nano_value())
    };

    message.contains("exceeded quota") && !amounts(message, "requested: ").iter().any(is_too_large)
}

/// Returns the list after a label, such as `limited: limits.cpu=2,pods=4`.
fn amounts<'a>(message: &'a str, label: &str) -> Vec<(&'a str, Quantity)> {
    let list = message.split_once(label).and_then(|(_, rest)| rest.split(' ').next()).unwrap_or_default();
    let pairs = list.split(',').filter_map(|pair| pair.split_once('='));
    pairs
        .filter_map(|(resource, amount)| Some((resource, Quantity::of(&Value::from(amount)).ok()?)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_waits_only_for_a_quota_that_can_ever_admit_it() {
        let waits = |requested: &str| {
            let rest = "used: limits.memory=1Gi,pods=1, limited: limits.memory=1Gi,pods=1";
            may_admit_later(&format!(
                "pods \"a\" is forbidden: exceeded quota: team, requested: {requested}, {rest}"
            ))
        };

        assert!(waits("limits.memory=1024Mi,pods=1"));
        assert!(!waits("limits.memory=1056Mi,pods=1"));
        assert!(!may_admit_later("pods \"a\" is forbidden: failed quota: team: must specify limits.cpu"));
    }
}
