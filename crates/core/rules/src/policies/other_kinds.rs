//! The kinds of policies whose rules are not evaluated, and the pods that they may select.

use object::{ObjectExt, Value};

use super::cilium;
use super::labels::{Endpoint, Label};

pub(crate) const ADMIN: &str = "adminnetworkpolicies.policy.networking.k8s.io";
pub(crate) const CILIUM: [&str; 2] =
    ["ciliumnetworkpolicies.cilium.io", "ciliumclusterwidenetworkpolicies.cilium.io"];
pub(crate) const CALICO: [&str; 2] =
    ["globalnetworkpolicies.crd.projectcalico.org", "networkpolicies.crd.projectcalico.org"];
/// Users' files have this group, but Calico stores the same policies as [`CALICO`].
pub(crate) const CALICO_IN_FILES: [&str; 2] =
    ["globalnetworkpolicies.projectcalico.org", "networkpolicies.projectcalico.org"];
pub(super) const ISTIO: &str = "authorizationpolicies.security.istio.io";

/// Istio's default root namespace, whose policies apply to the whole mesh.
const ISTIO_ROOT: &str = "istio-system";

/// Returns the namespace of the pods that a policy can select, or "" for all namespaces.
pub(super) fn scope(policy: &Value) -> &str {
    if group(policy) == "security.istio.io" && policy.namespace() == ISTIO_ROOT {
        return "";
    }

    // A tool that renders manifests may also set a namespace on cluster-scoped kinds.
    let is_namespaced =
        matches!(policy.kind(), "NetworkPolicy" | "CiliumNetworkPolicy" | "AuthorizationPolicy");
    if is_namespaced { policy.namespace() } else { "" }
}

/// Returns a name such as "Calico NetworkPolicy shop/db".
pub(super) fn describe(policy: &Value) -> String {
    let project = match group(policy) {
        "crd.projectcalico.org" | "projectcalico.org" => "Calico ",
        "crd.antrea.io" => "Antrea ",
        "security.istio.io" => "Istio ",
        _ => "",
    };

    format!("{project}{} {}", policy.kind(), policy.full_name())
}

pub(crate) fn may_select(policy: &Value, pod: &Endpoint<'_>) -> bool {
    if !["", pod.namespace].contains(&scope(policy)) {
        return false;
    }

    let spec = &policy["spec"];
    match group(policy) {
        "policy.networking.k8s.io" => admin_peer_matches(&spec["subject"], pod),
        "cilium.io" => {
            cilium::specs(policy).any(|spec| cilium::selects(&spec["endpointSelector"], pod) != Some(false))
        }
        "crd.antrea.io" => antrea_may_select(spec, pod),
        "security.istio.io" => pod.may_match(&Value::Null, &spec["selector"]),
        _ => calico_may_select(spec, pod),
    }
}

fn group(policy: &Value) -> &str {
    policy.api_version().split('/').next().unwrap_or_default()
}

pub(crate) fn admin_peer_matches(peer: &Value, endpoint: &Endpoint<'_>) -> bool {
    let namespaces = &peer["namespaces"];
    let pods = &peer["pods"];
    !namespaces.is_null() && endpoint.may_match(namespaces, &Value::Null)
        || !pods.is_null() && endpoint.may_match(&pods["namespaceSelector"], &pods["podSelector"])
}

/// `appliedTo` is set on the policy or on each rule. An entry without selectors, such as a group, may select any pod.
fn antrea_may_select(spec: &Value, pod: &Endpoint<'_>) -> bool {
    let rules = spec["ingress"].items().iter().chain(spec["egress"].items());
    let targets = rules.chain([spec]).flat_map(|holder| holder["appliedTo"].items());

    targets
        .filter(|target| target["nodeSelector"].is_null())
        .any(|target| pod.may_match(&target["namespaceSelector"], &target["podSelector"]))
}

fn calico_may_select(spec: &Value, pod: &Endpoint<'_>) -> bool {
    let namespace_label = |key: &str| match key {
        "projectcalico.org/name" => Label::Is(pod.namespace),
        _ => pod.namespace_label(key),
    };
    let label = |key: &str| match key {
        "projectcalico.org/namespace" => Label::Is(pod.namespace),
        _ if key.starts_with("projectcalico.org/") => Label::Unknown,
        _ => pod.label(key),
    };

    calico_may_match(spec["selector"].str(), label)
        && calico_may_match(spec["namespaceSelector"].str(), namespace_label)
}

/// Evaluates the terms `key == 'value'` and `key != 'value'` of a conjunction. Any other selector may match.
fn calico_may_match<'a>(selector: &str, label: impl Fn(&str) -> Label<'a>) -> bool {
    let may_hold = |term: &str| {
        let Some((key, value)) = term.split_once("==").or_else(|| term.split_once("!=")) else { return true };
        match label(key.trim()) {
            Label::Is(found) => (found == value.trim().trim_matches(['\'', '"'])) == term.contains("=="),
            Label::Absent => !term.contains("=="),
            Label::Unknown => true,
        }
    };
    let is_conjunction = !selector.contains("||") && !selector.contains("!(") && !selector.contains("! (");
    !is_conjunction || selector.split("&&").all(|term| may_hold(term.trim().trim_matches(['(', ')'])))
}
