//! What guards a cluster, and which change makes it weaker.

use object::{Quantity, Value};

use crate::fields::Difference;

/// Which change of a field makes a guard weaker.
enum Weakening {
    /// From an earlier one of these values to a later one; an absent value counts as the last.
    Later(&'static [&'static str]),
    /// If something goes.
    Less,
    /// If something is added.
    More,
    /// A larger amount, or none.
    Larger,
    /// Any.
    Any,
}

/// Kind, field and what makes it weaker.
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

/// Kinds and fields that say what holds where nobody says anything.
const DEFAULTS: [(&str, &[&str]); 4] = [
    ("IngressClass", &["metadata", "annotations", "ingressclass.kubernetes.io/is-default-class"]),
    ("PriorityClass", &["globalDefault"]),
    ("StorageClass", &["metadata", "annotations", "storageclass.kubernetes.io/is-default-class"]),
    ("VolumeSnapshotClass", &["metadata", "annotations", "snapshot.storage.kubernetes.io/is-default-class"]),
];

/// Tells whether something is less guarded without an object of a kind.
pub(crate) fn is_guard(kind: &str) -> bool {
    kind == "PodDisruptionBudget" || kind != "Namespace" && GUARDS.iter().any(|(of, ..)| *of == kind)
}

/// Tells whether a change makes a guard weaker.
pub(crate) fn is_weaker(kind: &str, change: &Difference) -> bool {
    GUARDS.iter().any(|(of, field, weaker)| *of == kind && leads(field, change) && weaker.applies(change))
}

/// Tells whether a change is one of a default.
pub(crate) fn is_default(kind: &str, change: &Difference) -> bool {
    DEFAULTS.iter().any(|(of, field)| *of == kind && leads(field, change))
}

/// Tells whether a change lies at a field, below it, or took the field away with what holds it.
fn leads(field: &[&str], change: &Difference) -> bool {
    field.iter().zip(&change.fields).all(|(wanted, name)| wanted == name)
}

impl Weakening {
    fn applies(&self, change: &Difference) -> bool {
        let (before, after) = (change.declared.as_ref(), change.runs.as_ref());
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
