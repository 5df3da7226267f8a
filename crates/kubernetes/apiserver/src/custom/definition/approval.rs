//! The approval annotation that CRDs in Kubernetes' own API groups require.
//!
//! Upstream: `GetAPIApprovalState` in `k8s.io/apiextensions-apiserver/pkg/apihelpers/helpers.go`.

use object::Value;

pub(super) const ANNOTATION: &str = "api-approved.kubernetes.io";

/// The state of the approval annotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Approval {
    Missing,
    Invalid,
    /// The annotation explains why the CRD is unapproved.
    Bypassed,
    Approved,
}

/// Returns the approval state of a CRD with its message, or `None` if the group needs no approval.
pub(crate) fn approval(definition: &Value) -> Option<(Approval, String)> {
    let group = definition["spec"]["group"].str();
    let within = |own: &str| group == own || group.strip_suffix(own).is_some_and(|rest| rest.ends_with('.'));
    if !within("k8s.io") && !within("kubernetes.io") {
        return None;
    }
    let see = "see https://github.com/kubernetes/enhancements/pull/1111";
    let found = definition["metadata"]["annotations"][ANNOTATION].str();
    let is_url = found.split_once("://").is_some_and(|(scheme, rest)| !scheme.is_empty() && !rest.is_empty());
    Some(if found.is_empty() {
        let message = format!("protected groups must have approval annotation {ANNOTATION:?}, {see}");
        (Approval::Missing, message)
    } else if found.starts_with("unapproved") {
        (Approval::Bypassed, format!("not approved: {found:?}"))
    } else if is_url {
        (Approval::Approved, format!("approved in {found}"))
    } else {
        let message = format!(
            "protected groups must have approval annotation {ANNOTATION:?} with either a URL or a reason starting with \
             \"unapproved\", {see}"
        );
        (Approval::Invalid, message)
    })
}
