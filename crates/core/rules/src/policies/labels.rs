//! Label selectors on pods and namespaces whose labels may be unknown.

use object::{ObjectExt, Value};
use view::View;

/// The API server sets this label on every namespace.
pub(super) const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// Labels that a pod gets when it is created or scheduled, and that its template therefore lacks (kubernetes.io,
/// "Well-Known Labels, Annotations and Taints").
const ADDED: [&str; 8] = [
    "pod-template-hash",
    "pod-template-generation",
    "rollouts-pod-template-hash",
    "controller-revision-hash",
    "controller-uid",
    "job-name",
    "statefulset.kubernetes.io/pod-name",
    "apps.kubernetes.io/pod-index",
];
/// The prefixes of other such labels, including those that sidecar injectors add.
const ADDED_PREFIXES: [&str; 5] = [
    "batch.kubernetes.io/",
    "topology.kubernetes.io/",
    "security.istio.io/",
    "service.istio.io/",
    "linkerd.io/",
];

pub(super) fn is_added(key: &str) -> bool {
    ADDED.contains(&key) || ADDED_PREFIXES.iter().any(|prefix| key.starts_with(prefix))
}

/// A pod as policies see it.
#[derive(Clone)]
pub(crate) struct Endpoint<'a> {
    pub(crate) namespace: &'a str,
    pub(super) labels: Value,
    /// `None` if the view lacks the Namespace.
    namespace_labels: Option<&'a Value>,
    pub(super) is_template: bool,
    /// Whether the pod's own labels are unknown.
    pub(super) is_unknown: bool,
}

/// The value of a label.
#[derive(Clone, Copy)]
pub(crate) enum Label<'a> {
    Is(&'a str),
    Absent,
    Unknown,
}

impl<'a> Endpoint<'a> {
    pub(crate) fn new(view: &'a View, namespace: &'a str, labels: Value) -> Self {
        let namespace_labels = view.get("namespaces", "", namespace).map(|namespace| namespace.labels());
        Self { namespace, labels, namespace_labels, is_template: false, is_unknown: false }
    }

    pub(crate) fn of(view: &'a View, pod: &'a Value) -> Self {
        Self::new(view, pod.namespace(), pod.labels().clone())
    }

    pub(crate) fn label(&self, key: &str) -> Label<'_> {
        match self.labels[key].as_str() {
            _ if self.is_unknown => Label::Unknown,
            Some(value) => Label::Is(value),
            None if self.is_template && is_added(key) => Label::Unknown,
            None => Label::Absent,
        }
    }

    pub(crate) fn namespace_label(&self, key: &str) -> Label<'_> {
        match self.namespace_labels {
            _ if key == NAMESPACE_NAME => Label::Is(self.namespace),
            Some(labels) => labels[key].as_str().map_or(Label::Absent, Label::Is),
            None => Label::Unknown,
        }
    }

    /// Returns whether two selectors may match the pod and its namespace. A null selector matches everything.
    pub(crate) fn may_match(&self, namespaces: &Value, pods: &Value) -> bool {
        matches(namespaces, |key| self.namespace_label(key)) != Some(false)
            && matches(pods, |key| self.label(key)) != Some(false)
    }
}

/// Evaluates a LabelSelector. Returns `None` if the result depends on an unknown label.
pub(crate) fn matches<'a>(selector: &Value, label: impl Fn(&str) -> Label<'a>) -> Option<bool> {
    let holds = |key: &str, operator: &str, values: &[Value]| match (label(key), operator) {
        (Label::Unknown, _) => None,
        (Label::Absent, _) => Some(matches!(operator, "NotIn" | "DoesNotExist")),
        (Label::Is(found), "In" | "NotIn") => {
            Some(values.iter().any(|value| *value == found) == (operator == "In"))
        }
        (Label::Is(_), _) => Some(operator == "Exists"),
    };
    let equalities = selector["matchLabels"].entries();
    let equalities = equalities.map(|(key, value)| holds(key.as_str(), "In", std::slice::from_ref(value)));
    let expressions = selector["matchExpressions"].items().iter();
    let expressions =
        expressions.map(|term| holds(term["key"].str(), term["operator"].str(), term["values"].items()));
    let mut result = Some(true);
    for term in equalities.chain(expressions) {
        match term {
            Some(false) => return Some(false),
            None => result = None,
            Some(true) => {}
        }
    }
    result
}
