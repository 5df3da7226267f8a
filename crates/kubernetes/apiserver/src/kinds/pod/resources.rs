//! Pod-level resources, resource claims and the QoS class.

use super::security::VISITED;
use crate::field_error::FieldError;
use crate::kinds::path::{ErrorList, PathRef};
use crate::kinds::resource_lists::{self, AllowedResources};
use crate::kinds::{go_format, rules};
use object::{Quantity, Value};
use std::collections::BTreeMap;

/// Validates `resourceClaims`.
pub fn claims(list: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let items = list.items();
    for (index, claim) in items.iter().enumerate() {
        let name = claim["name"].str();
        let at = at.index(index);
        let name_at = at.field("name");
        if name.is_empty() {
            name_at.required(errors, "");
        } else if items[..index].iter().any(|other| other["name"] == name) {
            name_at.duplicate(errors, name);
        } else {
            rules::label(name, &name_at, errors);
        }
        let direct = &claim["resourceClaimName"];
        let template = &claim["resourceClaimTemplateName"];
        let detail = match (direct.is_null(), template.is_null()) {
            (false, false) => {
                Some("at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified")
            }
            (true, true) => Some("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`"),
            _ => None,
        };
        if let Some(detail) = detail {
            let shown = go_format::shown("core.PodResourceClaim", claim);
            errors.push(FieldError::invalid_shown(&at, &shown, detail));
        }
        for field in ["resourceClaimName", "resourceClaimTemplateName"] {
            if !claim[field].is_null() {
                rules::subdomain(claim[field].str(), &at.field(field), errors);
            }
        }
    }
}

/// Aggregates the requests or limits of a pod's containers.
///
/// Init containers run one at a time, but sidecars run alongside all later containers. Upstream:
/// `AggregateContainerRequests` of `k8s.io/component-helpers/resource`.
fn sums(spec: &Value, list: &str) -> BTreeMap<String, Quantity> {
    let mut sums: BTreeMap<String, Quantity> = BTreeMap::new();
    let amounts = |item: &'_ Value| -> Vec<(String, Quantity)> {
        item["resources"][list]
            .entries()
            .map(|(name, value)| (name.to_string(), resource_lists::read(value)))
            .collect()
    };
    for (name, amount) in spec["containers"].items().iter().flat_map(amounts) {
        let sum = sums.entry(name).or_insert(Quantity::ZERO.in_format(amount.format()));
        *sum += amount;
    }
    let (mut staying, mut peaks): (BTreeMap<String, Quantity>, BTreeMap<String, Quantity>) =
        Default::default();
    for container in spec["initContainers"].items() {
        for (name, amount) in amounts(container) {
            let before = staying.get(&name).copied().unwrap_or(Quantity::ZERO.in_format(amount.format()));
            let there = before + amount;
            if container["restartPolicy"] == "Always" {
                staying.insert(name.clone(), there);
                let sum = sums.entry(name.clone()).or_insert(Quantity::ZERO.in_format(amount.format()));
                *sum += amount;
            }
            let peak = peaks.entry(name).or_insert(there);
            *peak = (*peak).max(there);
        }
    }
    for (name, peak) in peaks {
        let sum = sums.entry(name).or_insert(peak);
        *sum = (*sum).max(peak);
    }
    sums
}

/// Defaults pod-level requests from the pod's limits and containers.
pub fn default_pod(spec: &mut Value) {
    if spec["resources"]["limits"].is_empty() {
        return;
    }
    let mut requests: Vec<(String, String)> = Vec::new();
    let known = |name: &str, requests: &[(String, String)]| {
        !spec["resources"]["requests"][name].is_null() || requests.iter().any(|(other, _)| other == name)
    };
    for (name, sum) in sums(spec, "requests") {
        if !known(&name, &requests) && matches!(name.as_str(), "cpu" | "memory") {
            requests.push((name, sum.to_string()));
        }
    }
    for (name, limit) in spec["resources"]["limits"].entries() {
        if !known(name.as_str(), &requests) && is_for_pods(name.as_str()) {
            requests.push((name.to_string(), limit.str().to_owned()));
        }
    }
    for (name, amount) in requests {
        spec.set(&["resources", "requests", &name], amount);
    }
}

fn is_for_pods(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

/// Validates pod-level requests and limits.
pub fn pod(spec: &Value, at: &PathRef<'_>, errors: &mut ErrorList) {
    let resources = &spec["resources"];
    let at = at.field("resources");
    if resources.is_null() {
        return;
    }
    if spec["os"]["name"] == "windows" {
        return at.forbidden(errors, "may not be set for a windows pod");
    }
    if !resources["claims"].is_null() {
        at.field("claims").forbidden(errors, "claims may not be set for Resources at pod-level");
    }
    resource_lists::requirements(resources, AllowedResources::Pod, &at, errors);
    let requests = at.field("requests");
    for (name, sum) in sums(spec, "requests") {
        let whole = &resources["requests"][name.as_str()];
        if !whole.is_null() && sum > resource_lists::read(whole) {
            let detail = format!("must be greater than or equal to aggregate container requests of {sum}");
            requests.key(&name).invalid(errors, &*resource_lists::read(whole).to_string(), &detail);
        }
    }
    let containers = at.field("containers");
    for (index, container) in spec["containers"].items().iter().enumerate() {
        let container_at = containers.index(index);
        for (name, limit) in container["resources"]["limits"].entries() {
            let whole = &resources["limits"][name.as_str()];
            let part = resource_lists::read(limit);
            let whole_amount = resource_lists::read(whole);
            if !whole.is_null() && part > whole_amount {
                let detail = format!("must be less than or equal to pod limits of {whole_amount}");
                let at = container_at.key(name.as_str());
                at.field("limits").invalid(errors, &*part.to_string(), &detail);
            }
        }
    }
}

/// Returns a pod's QoS class.
///
/// Upstream: `pkg/apis/core/helper/qos`.
pub fn quality(pod: &Value) -> &'static str {
    let spec = &pod["spec"];
    let whole = std::slice::from_ref(spec);
    let containers = || VISITED[..2].iter().flat_map(|list| spec[*list].items());
    let owners: Vec<&Value> =
        if spec["resources"].is_empty() { containers().collect() } else { whole.iter().collect() };
    let amount = |owner: &Value, list: &str, name: &str| {
        resource_lists::read(&owner["resources"][list][name]).nano_value()
    };
    let names = ["cpu", "memory"];
    let any = owners.iter().any(|owner| {
        ["limits", "requests"].iter().any(|list| names.iter().any(|name| amount(owner, list, name) > 0))
    });
    if !any {
        return "BestEffort";
    }
    let guaranteed = owners.iter().all(|owner| {
        names.iter().all(|name| {
            let limit = amount(owner, "limits", name);
            limit > 0 && limit == amount(owner, "requests", name)
        })
    });
    if guaranteed { "Guaranteed" } else { "Burstable" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check_quality(resources: Value, expected: &str) {
        let pod = value!({"spec": {"containers": [{"name": "c", "resources": resources}]}});
        assert_eq!(quality(&pod), expected, "{pod:?}");
    }

    #[test]
    fn qos_class_follows_requests_and_limits() {
        check_quality(value!({}), "BestEffort");
        check_quality(value!({"requests": {"cpu": "0"}}), "BestEffort");
        check_quality(value!({"requests": {"cpu": "1"}}), "Burstable");
        let both = value!({"cpu": "1", "memory": "1Gi"});
        check_quality(value!({"requests": &both, "limits": &both}), "Guaranteed");
        let other = value!({"cpu": "1000m", "memory": "1024Mi"});
        check_quality(value!({"requests": &both, "limits": other}), "Guaranteed");
        check_quality(value!({"requests": &both, "limits": {"cpu": "1"}}), "Burstable");
    }

    #[test]
    fn sidecar_requests_add_to_later_containers() {
        let container = |cpu: &str| value!({"resources": {"requests": {"cpu": cpu}}});
        let spec = value!({
            "containers": [container("1"), container("1")],
            "initContainers": [container("500m").with(&["restartPolicy"], "Always"), container("2")],
        });
        assert_eq!(sums(&spec, "requests")["cpu"].to_string(), "2500m");
    }
}
