//! Which resources of a live cluster [`Options::resources`] selects.

use super::discovery::{Resource, is_custom_group};
use crate::Options;
use object::GroupResource;

/// The entry of [`Options::resources`] that selects all built-in resources.
pub const BUILT_IN: &str = "*";

/// The entry of [`Options::resources`] that selects the custom resources that may have a status to check.
///
/// They are read within [`CUSTOM_KIND_BYTES_MAX`](crate::CUSTOM_KIND_BYTES_MAX) and
/// [`CUSTOM_BYTES_MAX`](crate::CUSTOM_BYTES_MAX), without the details of `managedFields` and kubectl's last applied
/// configuration. A resource that cannot be read completely has no objects in the view.
pub const CUSTOM: &str = "*.*";

/// Why [`CUSTOM`] does not select a resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Omission {
    /// An aggregated API server computes the objects for each request, or derives them from other objects.
    Derived,
    /// The objects contain tokens or passwords.
    Credentials,
    /// The objects are numerous or large records, such as scan results, which no operator reconciles.
    Data,
}

/// API groups and their resources that [`CUSTOM`] omits. No resources means all of them.
const OMITTED: &[(&str, &[&str], Omission)] = &[
    ("aquasecurity.github.io", &[], Omission::Data),
    ("authorization.openshift.io", &[], Omission::Derived),
    ("cilium.io", &["ciliumendpoints", "ciliumendpointslices", "ciliumidentities"], Omission::Data),
    ("cluster.cattle.io", &["clusterauthtokens"], Omission::Credentials),
    ("controlplane.antrea.io", &[], Omission::Derived),
    ("crd.projectcalico.org", &["blockaffinities", "ipamblocks", "ipamhandles"], Omission::Data),
    ("custom.metrics.k8s.io", &[], Omission::Derived),
    ("dex.coreos.com", &[], Omission::Credentials),
    ("ext.cattle.io", &[], Omission::Credentials),
    ("external.metrics.k8s.io", &[], Omission::Derived),
    ("generators.external-secrets.io", &[], Omission::Credentials),
    ("image.openshift.io", &[], Omission::Data),
    ("internal.apiserver.k8s.io", &[], Omission::Derived),
    (
        "kyverno.io",
        &[
            "admissionreports",
            "backgroundscanreports",
            "clusteradmissionreports",
            "clusterbackgroundscanreports",
        ],
        Omission::Data,
    ),
    (
        "management.cattle.io",
        &["clusterregistrationtokens", "samltokens", "tokens", "users"],
        Omission::Credentials,
    ),
    ("metrics.k8s.io", &[], Omission::Derived),
    ("oauth.openshift.io", &[], Omission::Credentials),
    ("openreports.io", &[], Omission::Data),
    ("packages.operators.coreos.com", &[], Omission::Derived),
    ("project.openshift.io", &[], Omission::Derived),
    ("reports.kyverno.io", &[], Omission::Data),
    ("spdx.softwarecomposition.kubescape.io", &[], Omission::Data),
    ("template.openshift.io", &[], Omission::Data),
    ("user.openshift.io", &[], Omission::Data),
    ("wgpolicyk8s.io", &[], Omission::Data),
];

fn omission(resource: &GroupResource) -> Option<Omission> {
    let is_match = |(group, plurals, _): &&(&str, &[&str], Omission)| {
        **group == *resource.group && (plurals.is_empty() || plurals.contains(&&*resource.resource))
    };
    OMITTED.iter().find(is_match).map(|(.., reason)| *reason)
}

impl Resource {
    /// Returns why [`CUSTOM`] does not select this resource, if it does not.
    pub(super) fn omission(&self) -> Option<Omission> {
        if self.is_derived { Some(Omission::Derived) } else { omission(&self.name()) }
    }
}

/// Returns whether some resources of an API group are known to contain tokens or passwords.
pub fn has_credentials(group: &str) -> bool {
    OMITTED.iter().any(|(known, _, reason)| *known == group && *reason == Omission::Credentials)
}

/// Returns whether [`CUSTOM`] selects the resource of a CRD.
pub fn is_read_as_custom(resource: &GroupResource) -> bool {
    is_custom_group(&resource.group) && omission(resource).is_none()
}

/// Returns whether an entry of [`Options::resources`] other than [`CUSTOM`] selects a resource with this kind.
pub fn is_named(entry: &str, resource: &GroupResource, kind: &str) -> bool {
    match entry.split_once('.').unwrap_or((entry, "")) {
        ("*", "") => !is_custom_group(&resource.group),
        ("*", group) => {
            is_within(&resource.group, group)
                && omission(resource).is_none_or(|reason| reason == Omission::Data)
        }
        (name, group) => {
            *group == *resource.group
                && [&*resource.resource, kind].iter().any(|own| own.eq_ignore_ascii_case(name))
        }
    }
}

/// Returns whether an API group is `parent` or one of its subgroups.
fn is_within(group: &str, parent: &str) -> bool {
    group.strip_suffix(parent).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

impl Options<'_> {
    /// Returns whether a resource is requested completely. `kind` is empty if it is unknown.
    pub(super) fn names(&self, resource: &GroupResource, kind: &str) -> bool {
        self.resources.is_none_or(|entries| entries.iter().any(|entry| is_named(entry, resource, kind)))
    }

    /// Like [`Self::names`], but also accepts the singular and the short names.
    pub(super) fn names_served(&self, served: &Resource) -> bool {
        let resource = served.name();
        self.names(&resource, &served.kind) || served.aliases.iter().any(|alias| self.names(&resource, alias))
    }

    /// Returns whether [`CUSTOM`] is requested.
    pub(super) fn wants_custom(&self) -> bool {
        self.resources.is_some_and(|entries| entries.contains(&CUSTOM))
    }

    /// Returns whether any resource of an API group may be requested. `*` stands for all groups.
    pub(super) fn wants_group(&self, group: &str) -> bool {
        let whole = GroupResource::new(group, "*");
        let is_of_group = |entry: &&str| {
            let named = entry.split_once('.').map_or("", |(_, group)| group);
            named == group || group == "*" && is_custom_group(named) || is_named(entry, &whole, "")
        };
        self.wants_custom() && is_read_as_custom(&whole)
            || self.resources.is_none_or(|entries| entries.iter().any(is_of_group))
    }

    /// Returns the custom resources that are requested by their plural in an API group. `*` stands for all groups.
    pub(super) fn plurals_in(&self, group: &str) -> Vec<GroupResource> {
        let names = self.resources.unwrap_or_default().iter().filter_map(|entry| entry.split_once('.'));
        let is_meant = |(name, of): &(&str, &str)| {
            name.starts_with(|first: char| first.is_ascii_lowercase())
                && is_custom_group(of)
                && (group == "*" || group == *of)
        };
        names.filter(is_meant).map(|(plural, group)| GroupResource::new(group, plural)).collect()
    }
}
