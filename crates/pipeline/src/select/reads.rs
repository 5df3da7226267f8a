//! What must be read for a selection, and what need not be.

use super::{CRDS, Selection, Target, WORKLOADS, built_in};
use crate::stages::Needs;
use std::collections::BTreeSet;

/// No finding about these concerns an object of another type, and they can be large.
const UNRELATED: [&str; 8] = [
    CRDS,
    "certificatesigningrequests.certificates.k8s.io",
    "clusterrolebindings.rbac.authorization.k8s.io",
    "clusterroles.rbac.authorization.k8s.io",
    "ipaddresses.networking.k8s.io",
    "rolebindings.rbac.authorization.k8s.io",
    "roles.rbac.authorization.k8s.io",
    "servicecidrs.networking.k8s.io",
];

/// A Namespace covers everything in it, and Helm's Secrets are judged together.
const RELATED_TO_ALL: [&str; 2] = ["namespaces", "secrets"];

/// cert-manager makes an Ingress the owner of its Certificates.
const OWNED_BY_INGRESSES: &str = "*.cert-manager.io";

impl Selection {
    /// Returns the selected types, as entries of [`source::Options::resources`].
    pub(crate) fn types(&self) -> impl Iterator<Item = String> {
        let of_target = |target: &Target| {
            built_in(&target.type_name)
                .map_or_else(|| target.type_name.clone(), |resource| resource.to_string())
        };
        self.targets.iter().map(of_target)
    }

    /// Returns the resources that must be read to find the selected objects.
    pub(crate) fn reads(&self) -> Vec<String> {
        let of_target = |target: &Target| match built_in(&target.type_name) {
            Some(resource) => vec![resource.to_string()],
            None if target.type_name.contains('.') => {
                vec![source::CUSTOM.to_owned(), target.type_name.clone()]
            }
            None => vec![source::CUSTOM.to_owned(), CRDS.to_owned()],
        };
        let workloads = WORKLOADS.iter().filter(|_| self.names_objects()).map(|name| (*name).to_owned());
        workloads.chain(self.targets.iter().flat_map(of_target)).collect()
    }

    /// If only built-in types are selected, removes the resources that have nothing to do with them from `needs`. Returns
    /// what was removed.
    pub(crate) fn unrelated(&self, needs: &mut Needs) -> BTreeSet<String> {
        let is_built_in = self.targets.iter().all(|target| built_in(&target.type_name).is_some());
        let types: BTreeSet<String> = self.types().collect();
        let is_broad = UNRELATED.iter().chain(&RELATED_TO_ALL).any(|resource| types.contains(*resource));
        // A user's rule that reads Secrets may look for those of Helm.
        let needs_releases = needs.releases || needs.of_user_rules.contains("secrets");
        if self.targets.is_empty() || !is_built_in || is_broad || needs_releases {
            return BTreeSet::new();
        }

        let is_only_for_operators = |entry: &str| {
            let mut readers =
                rules::ALL.iter().filter(|check| !check.waits_to_be_named() && check.reads.contains(&entry));
            readers.next().is_some_and(|check| check.name == "operator-health") && readers.next().is_none()
        };
        let has_certificates = needs.operators && types.contains("ingresses.networking.k8s.io");
        let is_unrelated = |entry: &String| {
            let is_needed = needs.of_user_rules.contains(entry)
                || has_certificates && entry.ends_with(&OWNED_BY_INGRESSES[1..]);
            !is_needed
                && (entry == source::CUSTOM
                    || UNRELATED.contains(&entry.as_str())
                    || is_only_for_operators(entry))
        };

        let unrelated = needs.resources.extract_if(.., is_unrelated).collect();
        needs.resources.extend(has_certificates.then(|| OWNED_BY_INGRESSES.to_owned()));
        unrelated
    }
}
