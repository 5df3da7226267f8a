//! Which findings an excluded namespace hides.

use report::{Code, Finding, ObjectRef};
use std::collections::BTreeSet;

/// The problems that stop a drain, the control plane or every workload, wherever their object is. Only a waiver, which
/// needs a reason, accepts them.
const CLUSTER_WIDE: [Code; 19] = [
    Code::API_UNAVAILABLE,
    Code::BUDGETS_OVERLAP,
    Code::BUDGET_BLOCKS_DRAIN,
    Code::CLUSTER_DNS_UNAVAILABLE,
    Code::CONTROLLER_SILENT,
    Code::UPGRADE_ADDON_UNSUPPORTED,
    Code::UPGRADE_DRAIN_BLOCKED,
    Code::UPGRADE_ETCD_TOO_OLD,
    Code::UPGRADE_EVICTION_REFUSED,
    Code::UPGRADE_FLAG_REMOVED,
    Code::UPGRADE_GATE_REFUSED,
    Code::UPGRADE_NODE_UNSUPPORTED,
    Code::UPGRADE_NOT_UPGRADEABLE,
    Code::UPGRADE_PROGRAM_FAILS,
    Code::UPGRADE_REPLACEMENT_BLOCKED,
    Code::UPGRADE_STATIC_POD_REFUSED,
    Code::UPGRADE_STEP_FAILED,
    Code::UPGRADE_WEBHOOK_ALONE,
    Code::WEBHOOK_DOWN,
];

/// Returns whether a finding concerns only excluded namespaces.
pub(super) fn is_excluded(finding: &Finding, excluded: &BTreeSet<String>) -> bool {
    if CLUSTER_WIDE.iter().any(|code| finding.code == *code) {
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
