//! Node affinity, tolerations and resource requests, as the scheduler evaluates them
//! (`k8s.io/component-helpers`).

use object::{Key, ObjectExt, Quantity, Value, value};
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::LazyLock;

pub(super) static CORDON: LazyLock<Value> =
    LazyLock::new(|| value!({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}));

/// Returns whether a node passes the filters that depend on no other object: its cordon, its taints and the pod's node affinity.
pub fn accepts(node: &Value, pod: &Value) -> bool {
    let tolerations = &pod["spec"]["tolerations"];
    let cordon = node["spec"]["unschedulable"].bool().then(|| &*CORDON);
    let mut taints = node["spec"]["taints"].items().iter().chain(cordon);

    matches_node(pod, node) && !taints.any(|taint| repels(taint, tolerations))
}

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

/// Returns whether a taint keeps a pod with these tolerations from being scheduled.
pub fn repels(taint: &Value, tolerations: &Value) -> bool {
    matches!(taint["effect"].str(), "NoSchedule" | "NoExecute") && !tolerated(tolerations, taint)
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

    /// Raises each amount to at least that of `other`.
    pub fn raise_to(&mut self, other: &Self) {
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

/// Returns whether a pod has requests of its own, beside those of its containers.
pub fn has_pod_level_requests(pod: &Value) -> bool {
    !pod["spec"]["resources"]["requests"].is_empty()
}

/// Returns a pod with the requests that it holds on its node, if an in-place resize makes them differ from its spec.
///
/// It holds the largest of what it wants, what it was allocated and what it has. A resize that is infeasible does not count.
pub fn during_resize(pod: &Value) -> Option<Value> {
    let held = |wanted: &Value, status: &Value| {
        let wanted = &wanted["resources"]["requests"];
        let actual = &status["resources"]["requests"];
        let allocated = &status["allocatedResources"];
        if status["resources"].is_null() || (actual == wanted && (allocated.is_null() || allocated == wanted))
        {
            return None;
        }

        let is_infeasible = pod.condition("PodResizePending")["reason"] == "Infeasible";
        let mut held = if is_infeasible { Value::map() } else { wanted.clone() };
        let amount = |quantity: &Value| Quantity::of(quantity).unwrap_or_default();
        for (name, quantity) in actual.entries().chain(allocated.entries()) {
            if amount(quantity) > amount(&held[name.as_str()]) {
                held.set(&[name.as_str()], quantity);
            }
        }
        Some(held)
    };

    let mut resized: Option<Value> = None;
    for (list, statuses) in [("containers", "containerStatuses"), ("initContainers", "initContainerStatuses")]
    {
        for status in pod["status"][statuses].items().iter().filter(|status| !status["resources"].is_null()) {
            let containers = pod["spec"][list].items();
            let Some(at) = containers.iter().position(|container| container["name"] == status["name"]) else {
                continue;
            };

            let keeps_running = list == "containers" || containers[at]["restartPolicy"] == "Always";
            if let Some(held) = held(&containers[at], status).filter(|_| keeps_running) {
                let containers = resized.get_or_insert_with(|| pod.clone()).slot(&["spec", list]);
                containers.items_mut()?[at].set(&["resources", "requests"], held);
            }
        }
    }
    if has_pod_level_requests(pod)
        && let Some(held) = held(&pod["spec"], &pod["status"])
    {
        resized.get_or_insert_with(|| pod.clone()).set(&["spec", "resources", "requests"], held);
    }

    resized.filter(|resized| requests(resized) != requests(pod))
}

/// Like [`requests`], with `of` giving each container's requests. The result is the pod's overhead plus its
/// pod-level request, or else plus the larger of two values: the sum of all containers, and the largest init
/// container with the sidecars that start before it.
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
    total.0.extend(Resources::of(&pod["spec"]["resources"]["requests"]).0);
    total.add(&Resources::of(&pod["spec"]["overhead"]));
    total
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn pod_level_requests_replace_those_of_containers_and_the_overhead_is_added() {
        let pod = value!({"spec": {
            "containers": [{"resources": {"requests": {"cpu": "1", "memory": "100"}}}],
            "resources": {"requests": {"cpu": "3"}}, "overhead": {"cpu": "250m"},
        }});
        assert_eq!(requests(&pod), Resources::of(&value!({"cpu": "3250m", "memory": "100"})));
    }

    #[test]
    fn a_resized_pod_holds_the_larger_request_unless_the_resize_is_infeasible() {
        let cases = [
            ("1", "1", "", None),
            ("1", "2", "", Some(2000)),
            ("2", "1", "Deferred", None),
            ("9", "1", "Infeasible", Some(1000)),
        ];
        for (wanted, actual, reason, held) in cases {
            let pod = value!({
                "spec": {"containers": [{"name": "app", "resources": {"requests": {"cpu": wanted}}}]},
                "status": {
                    "conditions": [{"type": "PodResizePending", "reason": reason}],
                    "containerStatuses": [{"name": "app", "resources": {"requests": {"cpu": actual}}}],
                },
            });
            assert_eq!(during_resize(&pod).map(|pod| requests(&pod).get("cpu")), held, "{wanted} {actual}");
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
