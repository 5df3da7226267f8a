//! The selectors of Cilium's policies (docs.cilium.io, "Overview of Network Policy").

use object::Value;

use super::labels::{Endpoint, Label, matches};

const NAMESPACE: &str = "io.kubernetes.pod.namespace";
const NAMESPACE_LABELS: &str = "io.cilium.k8s.namespace.labels.";

/// Returns the rule sets of a policy that select pods rather than nodes.
pub(crate) fn specs(policy: &Value) -> impl Iterator<Item = &Value> {
    let specs = policy["specs"].items().iter().chain([&policy["spec"]]);
    specs.filter(|spec| !spec["endpointSelector"].is_null())
}

/// Evaluates an endpoint selector, whose keys may name the source of the label, the namespace or its labels.
pub(crate) fn selects(selector: &Value, endpoint: &Endpoint<'_>) -> Option<bool> {
    matches(selector, |key| match without_source(key) {
        NAMESPACE => Label::Is(endpoint.namespace),
        key => match key.strip_prefix(NAMESPACE_LABELS) {
            Some(key) => endpoint.namespace_label(key),
            None if key.starts_with("io.cilium.k8s.policy.") => Label::Unknown,
            None => endpoint.label(key),
        },
    })
}

fn without_source(key: &str) -> &str {
    key.strip_prefix("k8s:").or_else(|| key.strip_prefix("any:")).unwrap_or(key)
}

pub(crate) fn names_namespaces(selector: &Value) -> bool {
    let expressions = selector["matchExpressions"].items().iter().map(|term| term["key"].str());
    let keys = selector["matchLabels"].entries().map(|(key, _)| key.as_str()).chain(expressions);
    keys.map(without_source).any(|key| key == NAMESPACE || key.starts_with(NAMESPACE_LABELS))
}
