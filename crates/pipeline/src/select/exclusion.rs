//! Which findings an excluded namespace hides.

use report::{Code, Finding, ObjectRef};
use std::collections::BTreeSet;

/// The problems that stop a drain, the control plane or every workload, wherever their object is. Only a waiver, which
/// needs a reason, accepts them.
const CLUSTER_WIDE: [Code; 19] = [
    rules::codes::API_UNAVAILABLE,
    rules::codes::BUDGETS_OVERLAP,
    rules::codes::BUDGET_BLOCKS_DRAIN,
    rules::codes::CLUSTER_DNS_UNAVAILABLE,
    rules::codes::CONTROLLER_SILENT,
    rules::codes::UPGRADE_ADDON_UNSUPPORTED,
    rehearse::codes::UPGRADE_DRAIN_BLOCKED,
    rules::codes::UPGRADE_ETCD_TOO_OLD,
    rehearse::codes::UPGRADE_EVICTION_REFUSED,
    rules::codes::UPGRADE_FLAG_REMOVED,
    rules::codes::UPGRADE_GATE_REFUSED,
    rules::codes::UPGRADE_NODE_UNSUPPORTED,
    rules::codes::UPGRADE_NOT_UPGRADEABLE,
    rehearse::codes::UPGRADE_PROGRAM_FAILS,
    rules::codes::UPGRADE_REPLACEMENT_BLOCKED,
    rules::codes::UPGRADE_STATIC_POD_REFUSED,
    rehearse::codes::UPGRADE_STEP_FAILED,
    rules::codes::UPGRADE_WEBHOOK_ALONE,
    rules::codes::WEBHOOK_DOWN,
];

pub(super) fn is_cluster_wide(finding: &Finding) -> bool {
    CLUSTER_WIDE.iter().any(|code| finding.code == *code)
}

/// Returns whether a finding concerns only excluded namespaces.
pub(super) fn is_excluded(finding: &Finding, excluded: &BTreeSet<String>) -> bool {
    if finding.concerns_all_objects() || is_cluster_wide(finding) {
        return false;
    }

    // One finding can list the Services of many namespaces under the name of the first.
    let mut others = finding.affected.iter().map(namespace_of).filter(|name| !name.is_empty());
    excluded.contains(namespace_of(&finding.object)) && others.all(|name| excluded.contains(name))
}

/// Returns the namespace that an object is in, or is.
pub(super) fn namespace_of(object: &ObjectRef) -> &str {
    if object.kind == "Namespace" { &object.name } else { &object.namespace }
}
