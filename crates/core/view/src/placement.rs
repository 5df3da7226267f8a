//! Node affinity, tolerations and resource requests, as the scheduler evaluates them
//! (`k8s.io/component-helpers`).

use object::{Key, ObjectExt, Quantity, Value};
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// Returns whether a node satisfies a pod's `nodeSelector` and required node affinity.
pub fn matches_node(pod: &Value, node: &Value) -> bool {
    let selector = &pod["spec"]["nodeSelector"];
    let has_labels = selector.entries().all(|(key, value)| node.label(key.as_str()) == value.as_str());
    let required =
        pod.at(&["spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution"]);
    has_labels && (required.is_null() || matches_selector(required, node))
}

/// Returns whether a node matches any term of a `core/v1.NodeSelector`.
pub fn matches_selector(selector: &Value, node: &Value) -> bool {
    selector["nodeSelectorTerms"].items().iter().any(|term| matches_term(term, node))
}

/// Returns whether a node satisfies all expressions and fields of a term. An empty term matches nothing.
pub fn matches_term(term: &Value, node: &Value) -> bool {
    let expressions = term["matchExpressions"].items();
    let fields = term["matchFields"].items();
    let by_label = |rule: &Value| holds(rule, node.label(rule["key"].str()));
    // `matchFields` supports only the name.
    let by_field = |rule: &Value| rule["key"] == "metadata.name" && holds(rule, Some(node.name()));
    let is_empty = expressions.is_empty() && fields.is_empty();
    !is_empty && expressions.iter().all(by_label) && fields.iter().all(by_field)
}

fn holds(rule: &Value, found: Option<&str>) -> bool {
    let values = rule["values"].items();
    let is_listed = || found.is_some_and(|found| values.iter().any(|value| *value == found));
    let compared = || {
        let wanted = values.first()?.str().parse::<i64>().ok()?;
        Some(found?.parse::<i64>().ok()?.cmp(&wanted))
    };
    match rule["operator"].str() {
        "In" => is_listed(),
        "NotIn" => !is_listed(),
        "Exists" => found.is_some(),
        "DoesNotExist" => found.is_none(),
        "Gt" => compared() == Some(Ordering::Greater),
        "Lt" => compared() == Some(Ordering::Less),
        _ => false,
    }
}

/// Upstream's `ToleratesTaint`.
pub fn tolerates(toleration: &Value, taint: &Value) -> bool {
    let effect = toleration["effect"].str();
    if !effect.is_empty() && effect != taint["effect"].str() {
        return false;
    }
    let key = toleration["key"].str();
    if !key.is_empty() && key != taint["key"].str() {
        return false;
    }
    match toleration["operator"].str() {
        "" | "Equal" => !key.is_empty() && toleration["value"].str() == taint["value"].str(),
        "Exists" => true,
        _ => false,
    }
}

/// Returns whether any toleration tolerates the taint.
pub fn tolerated(tolerations: &Value, taint: &Value) -> bool {
    tolerations.items().iter().any(|toleration| tolerates(toleration, taint))
}

/// Amounts by resource name: CPU in millicores, everything else in whole units.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Resources(pub BTreeMap<Key, i64>);

impl Resources {
    /// Parses a `ResourceList`.
    pub fn of(list: &Value) -> Self {
        let amount = |(name, quantity): (&Key, &Value)| {
            let parsed = Quantity::of(quantity).unwrap_or_default();
            let amount = if name.as_str() == "cpu" { parsed.milli_value() } else { parsed.value() };
            (name.clone(), amount)
        };
        Self(list.entries().map(amount).collect())
    }

    pub fn get(&self, name: &str) -> i64 {
        self.0.get(name).copied().unwrap_or(0)
    }

    pub fn add(&mut self, other: &Self) {
        for (name, amount) in &other.0 {
            *self.0.entry(name.clone()).or_default() += amount;
        }
    }

    pub fn subtract(&mut self, other: &Self) {
        for (name, amount) in &other.0 {
            *self.0.entry(name.clone()).or_default() -= amount;
        }
    }

    fn raise_to(&mut self, other: &Self) {
        for (name, amount) in &other.0 {
            let present = self.0.entry(name.clone()).or_default();
            *present = (*present).max(*amount);
        }
    }
}

/// Returns a pod's effective resource requests.
pub fn requests(pod: &Value) -> Resources {
    requests_by(pod, |container| Resources::of(&container["resources"]["requests"]))
}

/// Like [`requests`], with `of` giving each container's requests. The result is the pod's overhead plus the
/// larger of two values: the sum of all containers, and the largest init container with the sidecars that
/// start before it.
pub fn requests_by(pod: &Value, of: impl Fn(&Value) -> Resources) -> Resources {
    let mut total = Resources::default();
    for container in pod["spec"]["containers"].items() {
        total.add(&of(container));
    }
    let mut sidecars = Resources::default();
    let mut init_peak = Resources::default();
    for container in pod["spec"]["initContainers"].items() {
        let mut requested = of(container);
        if container["restartPolicy"] == "Always" {
            total.add(&requested);
            sidecars.add(&requested);
            init_peak.raise_to(&sidecars);
        } else {
            requested.add(&sidecars);
            init_peak.raise_to(&requested);
        }
    }
    total.raise_to(&init_peak);
    total.add(&Resources::of(&pod["spec"]["overhead"]));
    total
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn every_operator() {
        let node = value!({"metadata": {"name": "worker-1", "labels": {"zone": "a", "disks": "3"}}});
        let cases = [
            (value!({"key": "zone", "operator": "In", "values": ["b", "a"]}), true),
            (value!({"key": "zone", "operator": "In", "values": ["b"]}), false),
            (value!({"key": "zone", "operator": "NotIn", "values": ["b"]}), true),
            (value!({"key": "none", "operator": "NotIn", "values": ["b"]}), true),
            (value!({"key": "none", "operator": "In", "values": ["b"]}), false),
            (value!({"key": "zone", "operator": "Exists"}), true),
            (value!({"key": "none", "operator": "DoesNotExist"}), true),
            (value!({"key": "disks", "operator": "Gt", "values": ["2"]}), true),
            (value!({"key": "disks", "operator": "Lt", "values": ["3"]}), false),
            (value!({"key": "zone", "operator": "Gt", "values": ["2"]}), false),
        ];
        for (rule, expected) in cases {
            let selector = value!({"nodeSelectorTerms": [{"matchExpressions": [rule.clone()]}]});
            assert_eq!(matches_selector(&selector, &node), expected, "{rule:?}");
        }
    }

    #[test]
    fn terms_are_alternatives_and_an_empty_one_matches_nothing() {
        let node = value!({"metadata": {"name": "worker-1"}});
        let by_name =
            value!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["worker-1"]}]});
        assert!(matches_selector(&value!({"nodeSelectorTerms": [{}, by_name]}), &node));
        assert!(!matches_selector(&value!({"nodeSelectorTerms": [{}]}), &node));
    }
}
