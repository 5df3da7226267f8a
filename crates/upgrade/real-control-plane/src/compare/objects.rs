//! Objects that a version rejects or cannot serve, and objects that the API server itself creates and deletes.

use super::defaults::desired_state;
use super::rbac::{self, RBAC_GROUP};
use super::workloads::is_routine;
use super::{Direction, Swap, examples};
use crate::api::{Kind, Listing, ObjectKey, Response};
use crate::dry_run::{DryRuns, Operation};
use object::{ObjectExt, Value};
use report::{Examined, Finding, ObjectRef, Table, plural};
use std::collections::{BTreeMap, BTreeSet};

/// Returns whether the API server reconciles an object when it starts.
pub(super) fn is_managed_by_api_server(object: &Value) -> bool {
    object.label("kubernetes.io/bootstrapping").is_some()
        || object.annotation("apf.kubernetes.io/autoupdate-spec") == Some("true")
        || object.kind() == "ConfigMap"
            && object.full_name() == "kube-system/extension-apiserver-authentication"
}

/// The names of objects, by what happened to them and their kind.
#[derive(Default)]
pub(super) struct ObjectChanges(BTreeMap<(String, String), Vec<String>>);

impl ObjectChanges {
    pub(super) fn add(&mut self, key: &ObjectKey, change: &str) {
        self.0.entry((key.kind.name.clone(), change.to_owned())).or_default().push(key.full_name.clone());
    }

    pub(super) fn table(self, title: String) -> Table {
        let mut table = Table::new(title, ["Change", "Objects"]);
        for ((kind, change), names) in self.0 {
            table.row([format!("{kind} {change}"), examples(names)]);
        }
        table
    }
}

impl Swap {
    /// Reports the objects that are not served after the swap. `copy` has the objects of the user's cluster.
    pub(crate) fn compare_served_objects(
        &mut self,
        before: &Listing,
        after: &Listing,
        copy: &BTreeSet<ObjectKey>,
    ) {
        self.chapter.examined = Examined::count(before.objects.len(), "object");

        let to = self.to;
        let mut written = ObjectChanges::default();
        let mut lost: BTreeMap<&Kind, Vec<ObjectRef>> = BTreeMap::new();

        for (key, old) in &before.objects {
            match after.objects.get(key) {
                Some(new) if is_managed_by_api_server(new) && desired_state(old) != desired_state(new) => {
                    written.add(key, "updated");
                }
                Some(_) => {}
                None if after.versions.contains_key(&key.kind) && is_managed_by_api_server(old) => {
                    written.add(key, "deleted");
                }
                None if copy.contains(key) || after.unreadable.contains_key(&key.kind) => {
                    lost.entry(&key.kind).or_default().push(ObjectRef::of(old));
                }
                None => {}
            }
        }
        for key in after.objects.keys().filter(|key| !before.objects.contains_key(key)) {
            written.add(key, "created");
        }

        // For a kind with lost objects, the finding below quotes the message.
        for (kind, message) in after.unreadable.iter().filter(|(kind, _)| !lost.contains_key(kind)) {
            self.chapter
                .errors
                .push(format!("Kubernetes {to} cannot list the kind {}: {message}", kind.name));
        }

        for (kind, objects) in lost {
            let reason = match after.unreadable.get(kind) {
                Some(message) => message,
                None if after.versions.contains_key(kind) => "the list no longer includes them",
                None => "the API server does not have this kind",
            };
            let (code, remedy) = match self.direction {
                Direction::Upgrade => (
                    rules::codes::UPGRADE_OBJECTS_LOST,
                    "export and delete the objects before the upgrade, or enable their API",
                ),
                Direction::Rollback => (
                    rehearse::codes::UPGRADE_NO_WAY_BACK,
                    "create these objects only when you no longer need a rollback",
                ),
            };

            let noun = self.direction.noun();
            let count = plural(objects.len(), &format!("{} object", kind.name));
            let title = format!("after the {noun}, Kubernetes {to} cannot serve {count}: {reason}");
            let finding = Finding::new(code, self.direction.outcome(), objects[0].clone(), title)
                .affecting(objects)
                .because("the objects stay in etcd, but no client or controller can read or delete them")
                .remedy(remedy);
            self.report(finding, &[&kind.name, &kind.group]);
        }

        if self.direction == Direction::Upgrade {
            self.add_table(written.table(format!("Written by kube-apiserver {to}")));
        }
    }

    /// Reports the dry runs that were accepted earlier and are rejected now.
    pub(crate) fn compare_dry_runs(&mut self, earlier: &DryRuns, now: &DryRuns, listing: &Listing) {
        let to = self.to;
        let mut count = 0;
        for (request @ (key, operation), response) in now {
            let (Some(Response::Accepted(_)), Response::Rejected { message, .. }) =
                (earlier.get(request), response)
            else {
                continue;
            };
            let (what, consequence) = match operation {
                Operation::Update => (
                    "an update of the object",
                    "kubectl apply, Helm and controllers can no longer update the object",
                ),
                Operation::CreatePod => {
                    ("a pod from the template", "pods that are evicted or deleted cannot be replaced")
                }
                Operation::RecreatePod => (
                    "a replacement of the running pod",
                    "pods that are evicted or deleted cannot be replaced",
                ),
            };
            let title =
                format!("after the {}, Kubernetes {to} rejects {what}: {message}", self.direction.noun());
            let finding = Finding::new(rehearse::codes::UPGRADE_REQUEST_REJECTED, self.direction.outcome(), ObjectRef::of(&listing.objects[key]), title)
                .because(consequence)
                .remedy("before the upgrade, correct the field that the message names, in the cluster and in your manifests");
            self.report(finding, &[&key.to_string(), what]);
            count += 1;
        }
        self.summary.push(format!("{count} of {} newly rejected", plural(now.len(), "dry run")));
    }

    /// Lists what differs between the state before the upgrade and the state after the rollback.
    pub(crate) fn compare_with_original(&mut self, original: &Listing, upgraded: &Listing, now: &Listing) {
        let mut remaining = ObjectChanges::default();
        for (key, object) in now.objects.iter().filter(|(_, it)| it.kind() != "Pod" && !is_routine(it)) {
            match original.objects.get(key) {
                None => remaining.add(key, "added"),
                Some(old) if key.kind.group == RBAC_GROUP && rbac::grants(old) != rbac::grants(object) => {
                    remaining.add(key, "with the new permissions");
                }
                Some(old) if key.kind.group != RBAC_GROUP && desired_state(old) != desired_state(object) => {
                    remaining.add(key, "changed");
                }
                Some(_) => {}
            }
        }
        for key in upgraded.objects.keys().filter(|key| !now.versions.contains_key(&key.kind)) {
            remaining.add(key, "in etcd, but not served");
        }
        self.add_table(remaining.table("Left after the rollback".to_owned()));
    }
}
