//! Keeps a probe pod from taking the room that the next pod of an application needs in a ResourceQuota.

use object::{ObjectExt, Quantity, Value};
use view::View;
use view::placement::{Resources, requests_by};

pub(super) const RESOURCE: &str = "resourcequotas";

/// Returns the quotas that count a probe pod.
pub(super) fn counting<'a>(view: &'a View, namespace: &str) -> Vec<&'a Value> {
    // The pod has a deadline and requests, but no affinity. It may get a default PriorityClass.
    let is_outside =
        |scope: &Value| ["BestEffort", "CrossNamespacePodAffinity", "NotTerminating"].contains(&scope.str());

    let mut quotas = Vec::new();
    for quota in view.list_in(RESOURCE, namespace) {
        let selected =
            quota["spec"]["scopeSelector"]["matchExpressions"].items().iter().map(|term| &term["scopeName"]);
        if !selected.chain(quota["spec"]["scopes"].items()).any(is_outside) {
            quotas.push(quota);
        }
    }
    quotas
}

/// Returns a quota that has room for another pod of some application, but not together with `probe`.
///
/// A quota that has no room for the probe pod is left to the API server, which knows whether it applies.
pub(super) fn nearly_full<'a>(view: &'a View, probe: &Value) -> Option<&'a Value> {
    let namespace = probe.namespace();

    for quota in counting(view, namespace) {
        for (name, hard) in quota["status"]["hard"].entries() {
            let name = name.as_str();
            let free = amount(name, hard).saturating_sub(amount(name, &quota["status"]["used"][name]));
            let left = free.saturating_sub(charge(name, probe));

            let is_displaced = |pod: &Value| (left + 1..=free).contains(&charge(name, pod));
            if (0..free).contains(&left) && view.list_in("pods", namespace).any(is_displaced) {
                return Some(quota);
            }
        }
    }
    None
}

/// Returns a quantity in the unit of [`Resources`].
fn amount(name: &str, quantity: &Value) -> i64 {
    let quantity = Quantity::of(quantity).unwrap_or_default();
    if name.ends_with("cpu") { quantity.milli_value() } else { quantity.value() }
}

/// Returns how much a pod uses of an entry such as `limits.memory`.
fn charge(name: &str, pod: &Value) -> i64 {
    if ["pods", "count/pods"].contains(&name) {
        return 1;
    }

    let (field, resource) = name.split_once('.').unwrap_or(("requests", name));
    requests_by(pod, |container| Resources::of(&container["resources"][field])).get(resource)
}
