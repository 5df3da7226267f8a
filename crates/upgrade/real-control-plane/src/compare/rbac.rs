//! Changes of the default roles and bindings, which the API server reconciles when it starts.

use super::objects::is_managed_by_api_server;
use super::{Swap, examples};
use crate::api::Listing;
use object::{ObjectExt, Selector, Value};
use report::{Code, Evidence, Finding, ObjectRef, Outcome, Table};
use std::collections::{BTreeMap, BTreeSet};

pub(super) const RBAC_GROUP: &str = "rbac.authorization.k8s.io";
const READ_VERBS: [&str; 3] = ["get", "list", "watch"];

/// A resource and a verb of a role, or a subject of a binding and the word `subject`.
type Grant = (String, String);

pub(super) fn grants(object: &Value) -> BTreeSet<Grant> {
    let mut grants = BTreeSet::new();
    for rule in object["rules"].items() {
        let texts =
            |field: &str| rule[field].items().iter().map(|item| item.str().to_owned()).collect::<Vec<_>>();
        let names = texts("resourceNames").join(", ");
        let names = if names.is_empty() { names } else { format!(" named {names}") };
        let mut targets = texts("nonResourceURLs");
        for group in texts("apiGroups") {
            let dot = if group.is_empty() { "" } else { "." };
            targets
                .extend(texts("resources").iter().map(|resource| format!("{resource}{dot}{group}{names}")));
        }
        for verb in texts("verbs") {
            grants.extend(targets.iter().map(|target| (target.clone(), verb.clone())));
        }
    }
    let subjects = object["subjects"].items().iter();
    grants.extend(
        subjects.map(|it| (format!("{} {}", it["kind"].str(), it["name"].str()), "subject".to_owned())),
    );
    grants
}

/// Formats grants as `get, list pods; create events`.
fn describe(grants: &[&Grant]) -> String {
    let mut verbs: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (target, verb) in grants {
        verbs.entry(target).or_default().push(verb);
    }
    verbs
        .iter()
        .map(|(target, verbs)| format!("{} {target}", verbs.join(", ")))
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
            let (old_grants, new_grants) = (grants(old), grants(new));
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

            let only_reads_more =
                lost.is_empty() && gained.iter().all(|(_, verb)| READ_VERBS.contains(&verb.as_str()));
            let bindings = user_bindings(after, new);
            if only_reads_more || bindings.is_empty() {
                continue;
            }
            let names = examples(bindings.iter().map(|binding| ObjectRef::of(binding)));
            let title =
                format!("the upgrade to {} changes the permissions of the subjects of {names}", self.to);
            let finding = Finding::new(Code::UPGRADE_RBAC_CHANGED, Outcome::Warn, ObjectRef::of(new), title)
                .affecting(bindings.into_iter().map(ObjectRef::of))
                .evidence(Evidence::new("rules", change))
                .because("the API server updates its default roles when it starts, and a rollback does not remove new permissions")
                .remedy("if the subjects must keep their current permissions, bind them to a role of your own");
            self.report(finding, &[&key.to_string()]);
        }
        self.add_table(table);
    }
}
