//! Changes of the default roles and bindings, which the API server reconciles when it starts.

use super::objects::is_managed_by_api_server;
use super::{Swap, examples};
use crate::api::Listing;
use object::{ObjectExt, Selector, Value};
use report::{Evidence, Finding, ObjectRef, Outcome, Table};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const RBAC_GROUP: &str = "rbac.authorization.k8s.io";

/// One permission of a role, or one subject of a binding.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Grant {
    /// A verb, or the word `subject`.
    verb: String,
    /// A resource, a URL or a subject.
    target: String,
    /// The API group, if the target is a resource.
    group: Option<String>,
}

pub(super) fn grants(object: &Value) -> BTreeSet<Grant> {
    let mut grants = BTreeSet::new();
    for rule in object["rules"].items() {
        let texts =
            |field: &str| rule[field].items().iter().map(|item| item.str().to_owned()).collect::<Vec<_>>();
        let names = texts("resourceNames").join(", ");
        let names = if names.is_empty() { names } else { format!(" named {names}") };
        let mut targets: Vec<_> = texts("nonResourceURLs").into_iter().map(|url| (url, None)).collect();
        for group in texts("apiGroups") {
            let dot = if group.is_empty() { "" } else { "." };
            let target = |resource: String| (format!("{resource}{dot}{group}{names}"), Some(group.clone()));
            targets.extend(texts("resources").into_iter().map(target));
        }
        for verb in texts("verbs") {
            grants.extend(targets.iter().cloned().map(|(target, group)| Grant {
                verb: verb.clone(),
                target,
                group,
            }));
        }
    }
    grants.extend(object["subjects"].items().iter().map(|subject| Grant {
        verb: "subject".to_owned(),
        target: format!("{} {}", subject["kind"].str(), subject["name"].str()),
        group: None,
    }));
    grants
}

/// Formats grants as `get/list pods, nodes; create events`.
fn describe(grants: &[&Grant]) -> String {
    let mut verbs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for grant in grants {
        verbs.entry(&grant.target).or_default().push(&grant.verb);
    }
    let mut targets: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (target, verbs) in verbs {
        targets.entry(verbs.join("/")).or_default().push(target);
    }
    targets
        .iter()
        .map(|(verbs, targets)| format!("{verbs} {}", targets.join(", ")))
        .collect::<Vec<_>>()
        .join("; ")
}

/// Returns the bindings that give a ClusterRole to users or applications, directly or through aggregation.
fn user_bindings<'a>(listing: &'a Listing, role: &'a Value) -> Vec<&'a Value> {
    let mut roles = vec![role];
    let mut next = 0;
    while let Some(&included) = roles.get(next) {
        for other in listing.of_kind(RBAC_GROUP, "ClusterRole") {
            let mut selectors = other["aggregationRule"]["clusterRoleSelectors"].items().iter();
            let includes = selectors
                .any(|it| Selector::from_label_selector(it).is_ok_and(|it| it.matches(included.labels())));
            if includes && roles.iter().all(|known| known.name() != other.name()) {
                roles.push(other);
            }
        }
        next += 1;
    }
    let is_system = |subject: &Value| {
        subject["namespace"] == "kube-system"
            || ["system:", "eks:"].iter().any(|it| subject["name"].str().starts_with(it))
    };
    let bindings =
        listing.of_kind(RBAC_GROUP, "ClusterRoleBinding").chain(listing.of_kind(RBAC_GROUP, "RoleBinding"));
    bindings
        .filter(|binding| {
            !is_managed_by_api_server(binding) && !binding["subjects"].items().iter().all(is_system)
        })
        .filter(|binding| binding["roleRef"]["kind"] == role.kind())
        .filter(|binding| roles.iter().any(|role| binding["roleRef"]["name"] == role.name()))
        .collect()
}

impl Swap {
    pub(crate) fn compare_rbac(&mut self, before: &Listing, after: &Listing) {
        let mut table = Table::new("Changed RBAC", ["Object", "Change"]);
        for (key, new) in after.objects.iter().filter(|(key, _)| key.kind.group == RBAC_GROUP) {
            let Some(old) = before
                .objects
                .get(key)
                .filter(|old| old["rules"] != new["rules"] || old["subjects"] != new["subjects"])
            else {
                continue;
            };
            let old_grants = grants(old);
            let new_grants = grants(new);
            let gained: Vec<&Grant> = new_grants.difference(&old_grants).collect();
            let lost: Vec<&Grant> = old_grants.difference(&new_grants).collect();
            let parts =
                [("gains", &gained), ("loses", &lost)].into_iter().filter(|(_, grants)| !grants.is_empty());
            let change = parts
                .map(|(verb, grants)| format!("{verb} {}", describe(grants)))
                .collect::<Vec<_>>()
                .join("; ");
            if change.is_empty() {
                continue;
            }
            table.row([key.to_string(), change.clone()]);

            // Permissions for a new API group give no access to anything that the cluster has.
            let is_for_new_api = |grant: &&Grant| {
                grant.group.as_ref().is_some_and(|group| {
                    group != "*" && before.versions.keys().all(|kind| kind.group != *group)
                })
            };
            let is_harmless = lost.is_empty() && gained.iter().all(is_for_new_api);
            let bindings = user_bindings(after, new);
            if is_harmless || bindings.is_empty() {
                continue;
            }
            let names = examples(bindings.iter().map(|binding| ObjectRef::of(binding)));
            let title =
                format!("the upgrade to {} changes the permissions of the subjects of {names}", self.to);
            let finding = Finding::new(rehearse::codes::UPGRADE_RBAC_CHANGED, Outcome::Warn, ObjectRef::of(new), title)
                .affecting(bindings.into_iter().map(ObjectRef::of))
                .evidence(Evidence::new("rules", change))
                .because("the API server updates its default roles when it starts, and a rollback does not remove new permissions")
                .remedy("if the subjects must keep their current permissions, bind them to a role of your own");
            self.report(finding, &[&key.to_string()]);
        }
        self.add_table(table);
    }
}
