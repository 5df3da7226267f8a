//! Keeps features from defining again what the `view` crate defines.

use super::rust_text::{line_of, without_tests};
use super::{Finding, Repo};

/// Fields of Kubernetes objects, each with the item of `view` that reads it.
const FIELDS: &[(&str, &str)] = &[
    ("backendRefs", "Route"),
    ("claimName", "claim_name"),
    ("currentNumberScheduled", "Replicas"),
    ("defaultBackend", "Route"),
    ("desiredNumberScheduled", "Replicas"),
    ("jobTemplate", "PodTemplate"),
    ("numberAvailable", "Replicas"),
    ("projected", "PodSpec::references"),
    ("updatedNumberScheduled", "Workload::rollout_status"),
    ("updatedReplicas", "Workload::rollout_status"),
];

/// The accessors themselves, the crates that implement Kubernetes, and the test helpers.
const EXEMPT: &[&str] =
    &["crates/core/view/", "crates/kubernetes/", "crates/simulate/controlplane/", "crates/testing/"];

/// Checks that no feature reads one of [`FIELDS`] itself. It may still write them, and name them in messages.
pub(super) fn fields_are_read_through_view(repo: &Repo) -> Vec<Finding> {
    let mut findings = Vec::new();

    for (path, file) in repo.under("crates/", ".rs") {
        let is_product = path.contains("/src/") && !path.contains("/tests/") && !path.ends_with("/tests.rs");
        if !is_product || EXEMPT.iter().any(|directory| path.starts_with(directory)) {
            continue;
        }

        // Literals are blank in the code, so the text gives the key and the code what surrounds it.
        let code = without_tests(file.code());
        for (field, accessor) in FIELDS {
            for (at, key) in file.text.match_indices(&format!("\"{field}\"")) {
                let before = code.get(..at).unwrap_or_default();
                let after = code.get(at + key.len()..).unwrap_or_default();
                let is_index = before.ends_with('[') && !before.ends_with("&[") && after.starts_with(']');

                if is_index || before.ends_with(".get(") {
                    let place = format!("{path}:{}", line_of(&code, at));
                    findings.push(Finding::error(place, format!("{key}: use `view::{accessor}`")));
                }
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_in_features_are_rejected() {
        let feature = "crates/trial/src/a.rs";
        let read = r#"fn a() { &spec["jobTemplate"]["spec"] }"#;

        for (path, text, findings) in [
            (feature, read, 1),
            (feature, r#"fn a() { spec.get("jobTemplate") }"#, 1),
            (feature, r#"fn a() { spec.set(&["jobTemplate"], value!({"claimName": 1})) }"#, 0),
            (feature, r#"// spec["jobTemplate"]"#, 0),
            (feature, r#"#[cfg(test)] fn a() { spec["jobTemplate"] }"#, 0),
            ("crates/trial/tests/a.rs", read, 0),
            ("crates/core/view/src/a.rs", read, 0),
        ] {
            assert_eq!(
                fields_are_read_through_view(&Repo::of(&[(path, text)])).len(),
                findings,
                "{path}: {text}"
            );
        }
    }
}
