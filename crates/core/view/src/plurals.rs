//! Maps kinds to resource names.

use object::{GroupResource, ObjectExt, Text, Value};
use std::collections::BTreeMap;

/// Kinds with an irregular resource name, by group.
///
/// `Endpoints` is already a plural. The metrics API uses `pods` and `nodes`
/// (`k8s.io/metrics/pkg/apis/metrics/v1beta1`).
const IRREGULAR: [(&str, &str, &str); 3] = [
    ("", "Endpoints", "endpoints"),
    ("metrics.k8s.io", "NodeMetrics", "nodes"),
    ("metrics.k8s.io", "PodMetrics", "pods"),
];

/// Kinds that moved out of the group `extensions` in Kubernetes 1.8 to 1.14, with their current group. The
/// old APIs were removed in 1.16 and 1.22.
const MOVED: [(&str, &str); 5] = [
    ("DaemonSet", "apps"),
    ("Deployment", "apps"),
    ("Ingress", "networking.k8s.io"),
    ("NetworkPolicy", "networking.k8s.io"),
    ("ReplicaSet", "apps"),
];

/// Returns the current API group of a kind.
pub fn group_of_today<'a>(group: &'a str, kind: &str) -> &'a str {
    let moved = MOVED.iter().find(|(known, _)| group == "extensions" && *known == kind);
    moved.map_or(group, |(_, today)| today)
}

/// The resource name of each kind.
///
/// An unknown kind gets its English plural, which is right for all built-in kinds. Unlike upstream's
/// `meta.UnsafeGuessKindToResource`, a `y` after a vowel stays: `gateways`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plurals {
    known: BTreeMap<(Text, Text), Text>,
}

impl Plurals {
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds one kind.
    #[must_use]
    pub fn with(mut self, group: &str, kind: &str, resource: &str) -> Self {
        self.known.insert((group.into(), kind.into()), resource.into());
        self
    }

    /// Adds the kind of a CRD, and ignores other objects.
    pub fn learn(&mut self, object: &Value) {
        if object.kind() != "CustomResourceDefinition" {
            return;
        }
        let spec = &object["spec"];
        let names = &spec["names"];
        if let (Some(group), Some(kind), Some(plural)) =
            (spec["group"].as_text(), names["kind"].as_text(), names["plural"].as_text())
        {
            self.known.insert((group.clone(), kind.clone()), plural.clone());
        }
    }

    /// Returns the resource of a kind, in its current group.
    pub fn resource(&self, group: &str, kind: &str) -> GroupResource {
        let group = group_of_today(group, kind);
        let known = self.known.get(&(Text::from(group), Text::from(kind)));
        match known {
            Some(resource) => GroupResource { group: group.into(), resource: resource.clone() },
            None => GroupResource::new(group, &guess(group, kind)),
        }
    }
}

/// Returns the lowercase plural of a kind.
fn guess(group: &str, kind: &str) -> String {
    let irregular = IRREGULAR.iter().find(|(of, singular, _)| *of == group && *singular == kind);
    if let Some((_, _, plural)) = irregular {
        return (*plural).to_owned();
    }
    let lower = kind.to_lowercase();
    if let Some(stem) = lower.strip_suffix('y').filter(|stem| !stem.ends_with(['a', 'e', 'i', 'o', 'u'])) {
        return format!("{stem}ies");
    }
    let ends_in_sibilant = ["s", "x", "z", "ch", "sh"].iter().any(|end| lower.ends_with(end));
    format!("{lower}{}", if ends_in_sibilant { "es" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn kinds_have_the_resources_kubernetes_serves_them_under() {
        let cases = [
            ("", "Pod", "pods"),
            ("", "Endpoints", "endpoints"),
            ("", "ComponentStatus", "componentstatuses"),
            ("networking.k8s.io", "NetworkPolicy", "networkpolicies"),
            ("networking.k8s.io", "Ingress", "ingresses"),
            ("networking.k8s.io", "IPAddress", "ipaddresses"),
            ("networking.k8s.io", "ServiceCIDR", "servicecidrs"),
            ("storage.k8s.io", "StorageClass", "storageclasses"),
            ("storage.k8s.io", "CSINode", "csinodes"),
            ("storage.k8s.io", "CSIStorageCapacity", "csistoragecapacities"),
            ("discovery.k8s.io", "EndpointSlice", "endpointslices"),
            ("gateway.networking.k8s.io", "Gateway", "gateways"),
            ("metrics.k8s.io", "PodMetrics", "pods"),
            ("kuma.io", "Mesh", "meshes"),
        ];
        for (group, kind, resource) in cases {
            assert_eq!(Plurals::new().resource(group, kind), GroupResource::new(group, resource));
        }
    }

    #[test]
    fn a_crd_overrides_the_guessed_plural() {
        let mut plurals = Plurals::new().with("sea.example.com", "Mouse", "mice");
        plurals.learn(&value!({
            "kind": "CustomResourceDefinition",
            "spec": {"group": "sea.example.com", "names": {"kind": "Fish", "plural": "fish"}},
        }));
        assert_eq!(plurals.resource("sea.example.com", "Fish").to_string(), "fish.sea.example.com");
        assert_eq!(plurals.resource("sea.example.com", "Mouse").to_string(), "mice.sea.example.com");
        assert_eq!(plurals.resource("land.example.com", "Fish").to_string(), "fishes.land.example.com");
    }
}
