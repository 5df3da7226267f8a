//! Classifies changes that weaken a policy or change a cluster-wide default.

use object::{Quantity, Value};

use crate::fields::Difference;

/// The kind of change to a field that weakens a policy.
enum Weakening {
    /// A change to a later value in this list. An absent or unknown value ranks last.
    Later(&'static [&'static str]),
    /// A removal.
    Less,
    /// An addition.
    More,
    /// An increase or removal of a quantity.
    Larger,
    Any,
}

/// The kind, the field and the weakening change of each policy.
const GUARDS: [(&str, &[&str], Weakening); 13] = [
    ("LimitRange", &["spec", "limits"], Weakening::Any),
    ("MutatingWebhookConfiguration", &["webhooks", "failurePolicy"], Weakening::Later(&["Fail", "Ignore"])),
    ("MutatingWebhookConfiguration", &["webhooks"], Weakening::Less),
    ("Namespace", &["metadata", "labels", "pod-security.kubernetes.io/enforce"], LEVELS),
    ("NetworkPolicy", &["spec", "egress"], Weakening::More),
    ("NetworkPolicy", &["spec", "ingress"], Weakening::More),
    ("NetworkPolicy", &["spec", "policyTypes"], Weakening::Less),
    ("ResourceQuota", &["spec", "hard"], Weakening::Larger),
    ("ValidatingAdmissionPolicy", &["spec", "failurePolicy"], Weakening::Later(&["Fail", "Ignore"])),
    ("ValidatingAdmissionPolicy", &["spec", "validations"], Weakening::Less),
    ("ValidatingAdmissionPolicyBinding", &["spec", "validationActions"], Weakening::Less),
    ("ValidatingWebhookConfiguration", &["webhooks", "failurePolicy"], Weakening::Later(&["Fail", "Ignore"])),
    ("ValidatingWebhookConfiguration", &["webhooks"], Weakening::Less),
];

const LEVELS: Weakening = Weakening::Later(&["restricted", "baseline", "privileged"]);

/// The kinds and fields that select a cluster-wide default.
const DEFAULTS: [(&str, &[&str]); 4] = [
    ("IngressClass", &["metadata", "annotations", "ingressclass.kubernetes.io/is-default-class"]),
    ("PriorityClass", &["globalDefault"]),
    ("StorageClass", &["metadata", "annotations", "storageclass.kubernetes.io/is-default-class"]),
    ("VolumeSnapshotClass", &["metadata", "annotations", "snapshot.storage.kubernetes.io/is-default-class"]),
];

/// Returns whether deleting an object of this kind weakens the cluster.
pub(crate) fn is_guard(kind: &str) -> bool {
    kind == "PodDisruptionBudget" || kind != "Namespace" && GUARDS.iter().any(|(of, ..)| *of == kind)
}

/// Returns whether a change weakens a policy.
pub(crate) fn is_weaker(kind: &str, change: &Difference) -> bool {
    GUARDS.iter().any(|(of, field, weaker)| *of == kind && leads(field, change) && weaker.applies(change))
}

/// Returns whether a change affects a cluster-wide default.
pub(crate) fn is_default(kind: &str, change: &Difference) -> bool {
    DEFAULTS.iter().any(|(of, field)| *of == kind && leads(field, change))
}

/// Returns whether a change is at a field, below it, or at one of its parents.
fn leads(field: &[&str], change: &Difference) -> bool {
    field.iter().zip(&change.fields).all(|(wanted, name)| wanted == name)
}

impl Weakening {
    fn applies(&self, change: &Difference) -> bool {
        let before = change.declared.as_ref();
        let after = change.runs.as_ref();
        match self {
            Self::Any => true,
            Self::Less => after.is_none(),
            Self::More => before.is_none(),
            Self::Later(values) => {
                let rank = |value: Option<&Value>| {
                    value.and_then(|value| values.iter().position(|known| value == known))
                };
                rank(before).unwrap_or(values.len()) < rank(after).unwrap_or(values.len())
            }
            Self::Larger => {
                let amount = |value: Option<&Value>| value.and_then(|value| Quantity::of(value).ok());
                amount(before) < amount(after) || after.is_none()
            }
        }
    }
}
