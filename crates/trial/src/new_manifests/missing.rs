//! The Secret, ConfigMap or ServiceAccount that the finding of a check misses.

use crate::references::Target;
use report::{Code, Finding};
use rules::codes;

/// Findings about a missing object that a controller or Job may create, such as a certificate.
const OBJECT_MISSING: [Code; 5] = [
    codes::CONFIG_MAP_MISSING,
    codes::POD_CONFIG_MISSING,
    codes::PULL_SECRET_MISSING,
    codes::ROUTE_TLS_SECRET_MISSING,
    codes::SECRET_MISSING,
];

/// Returns whether a finding is about a Secret, ConfigMap or ServiceAccount that does not exist.
pub(super) fn misses_object(finding: &Finding) -> bool {
    OBJECT_MISSING.iter().any(|code| finding.code == *code) || finding.code == codes::ACCOUNT_MISSING
}

/// Returns whether two findings have one cause: a Secret, ConfigMap or ServiceAccount that several workloads need.
pub(super) fn miss_the_same_object(one: &Finding, other: &Finding) -> bool {
    misses_object(one)
        && (&one.code, &one.object.namespace) == (&other.code, &other.object.namespace)
        && missing_name(one).is_some_and(|name| missing_name(other) == Some(name))
}

/// Returns the Secret or ConfigMap that a finding misses.
pub(super) fn missing_target(finding: &Finding) -> Option<Target<'_>> {
    let code = Code::parse(&finding.code).filter(|code| OBJECT_MISSING.contains(code))?;

    Some(match finding.evidence.iter().find_map(|evidence| evidence.object.as_ref()) {
        Some(object) => Target::named(&object.kind, &object.namespace, &object.name),
        None => {
            let kind = if code == codes::CONFIG_MAP_MISSING { "ConfigMap" } else { "Secret" };
            Target::named(kind, &finding.object.namespace, missing_name(finding)?)
        }
    })
}

/// Returns the name of the object that a finding misses.
fn missing_name(finding: &Finding) -> Option<&str> {
    let named = finding.evidence.iter().find_map(|evidence| evidence.object.as_ref());
    named.map(|object| object.name.as_str()).or_else(|| Some(finding.evidence.first()?.observed.as_str()))
}
