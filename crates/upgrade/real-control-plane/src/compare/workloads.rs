//! What the controllers wrote after a swap, and which workloads they restarted.

use super::defaults::desired_state;
use super::objects::ObjectChanges;
use super::{Direction, EXAMPLES_MAX, Swap, counted, shown_values};
use crate::api::{Listing, ObjectKey};
use object::diff::changes;
use object::{CollectMap, ObjectExt, Value};
use report::{Evidence, Finding, Impact, ObjectRef, plural};
use std::collections::{BTreeMap, BTreeSet};

/// A workload with its running pods.
struct Workload<'a> {
    object: &'a Value,
    pods: Vec<&'a Value>,
    /// The ReplicaSet or ControllerRevision with the highest revision number.
    revision: Option<&'a Value>,
}

/// Returns whether an object changes with the time of day: a CronJob or one of its Jobs.
pub(super) fn is_routine(object: &Value) -> bool {
    object.kind() == "CronJob" || view::is_controlled_by(object, "CronJob")
}

fn revision_number(revision: &Value) -> i64 {
    let of_replica_set =
        revision.annotation("deployment.kubernetes.io/revision").and_then(|it| it.parse().ok());
    of_replica_set.unwrap_or_else(|| revision["revision"].int())
}

fn workloads(listing: &Listing) -> BTreeMap<ObjectKey, Workload<'_>> {
    let by_uid: BTreeMap<&str, &Value> = listing.objects.values().map(|it| (it.uid(), it)).collect_map();
    let owner_of = |object: &Value| by_uid.get(object.controller_of()?.uid).copied();
    let mut workloads = BTreeMap::new();
    for (key, object) in &listing.objects {
        let is_running_pod = key.kind.pair() == ("", "Pod") && !object.is_finished() && !object.is_deleting();
        let is_revision = matches!(key.kind.pair(), ("apps", "ControllerRevision" | "ReplicaSet"));
        let Some(owner) = owner_of(object).filter(|_| is_running_pod || is_revision) else { continue };
        let owner = owner_of(owner).filter(|_| owner.kind() == "ReplicaSet").unwrap_or(owner);
        let new = || Workload { object: owner, pods: Vec::new(), revision: None };
        let workload = workloads.entry(ObjectKey::of(owner)).or_insert_with(new);
        if is_running_pod {
            workload.pods.push(object);
        } else if workload.revision.is_none_or(|newest| revision_number(newest) < revision_number(object)) {
            workload.revision = Some(object);
        }
    }
    workloads
}

impl<'a> Workload<'a> {
    /// Returns the pods that no longer exist in `after`. `uids` has the UIDs of `after`.
    fn deleted_pods(&self, after: &Listing, uids: &BTreeSet<&str>) -> Vec<&'a Value> {
        let now = after.objects.get(&ObjectKey::of(self.object));
        // A Job's deadline passes with or without an upgrade.
        let has_expired =
            now.is_some_and(|job| job.conditions().iter().any(|it| it["reason"] == "DeadlineExceeded"));
        self.pods.iter().copied().filter(|pod| !has_expired && !uids.contains(pod.uid())).collect()
    }

    /// Returns the pods that a rollout will replace as soon as it can proceed.
    fn outdated_pods(&self) -> Vec<&'a Value> {
        let spec = &self.object["spec"];
        let revision = self.revision.map_or("", ObjectExt::name);
        let strategy = &spec["updateStrategy"];
        let is_manual = spec["paused"].bool() || strategy["type"] == "OnDelete";
        let partition = strategy["rollingUpdate"]["partition"].int();
        // The DaemonSet controller keeps a pod of the current template generation, whatever its hash.
        let generation = self.object.annotation("deprecated.daemonset.template.generation");
        let is_outdated = |pod: &&Value| {
            if generation.is_some() && pod.label("pod-template-generation") == generation {
                return false;
            }
            let hash = pod.label("controller-revision-hash").or_else(|| pod.label("pod-template-hash"));
            let ordinal = pod.name().rsplit('-').next().and_then(|it| it.parse::<i64>().ok()).unwrap_or(0);
            !is_manual && ordinal >= partition && hash.is_some_and(|hash| !revision.ends_with(hash))
        };
        self.pods.iter().copied().filter(is_outdated).collect()
    }
}

fn uids(listing: &Listing) -> BTreeSet<&str> {
    listing.objects.values().map(ObjectExt::uid).collect()
}

/// Returns the workloads that lost pods between two listings.
pub(super) fn restarted_workloads(before: &Listing, after: &Listing) -> Vec<ObjectKey> {
    let uids = uids(after);
    let restarted = workloads(before).into_iter().filter(|(_, it)| !it.deleted_pods(after, &uids).is_empty());
    restarted.map(|(key, _)| key).collect()
}

/// Returns how the pod templates of two revisions differ.
fn template_changes(old: &Value, new: &Value) -> Vec<Evidence> {
    let template = |revision: &Value| revision.get("data").unwrap_or(revision)["spec"]["template"].clone();
    let old = template(old);
    let new = template(new);
    let evidence = changes(&old, &new).into_iter().take(EXAMPLES_MAX).map(|change| {
        let [was, is] = shown_values(&change, &old, &new);
        Evidence::new(format!("spec.template.{}", change.place()), is).expected(was)
    });
    evidence.collect()
}

impl Swap {
    /// Compares the objects before and after the controllers ran.
    pub(crate) fn compare_workloads(&mut self, before: &Listing, after: &Listing) {
        let uids = uids(after);
        let now = workloads(after);
        let mut restarted = 0;

        for (key, workload) in workloads(before) {
            let now = now.get(&key);
            let revisions = workload.revision.zip(now.and_then(|it| it.revision));
            let revisions = revisions.filter(|(old, new)| old.name() != new.name());
            let mut pods = workload.deleted_pods(after, &uids);
            let waiting =
                now.filter(|_| revisions.is_some()).map(Workload::outdated_pods).unwrap_or_default();
            pods.extend(&waiting);
            if pods.is_empty() {
                continue;
            }

            let title = format!(
                "the {} to {} restarts {} of {}, although the spec is unchanged",
                self.direction.noun(),
                self.to,
                pods.len(),
                plural(workload.pods.len(), "pod")
            );
            let object = ObjectRef::of(workload.object);
            let mut finding = Finding::new(rehearse::codes::UPGRADE_RESTARTS_PODS, self.direction.outcome(), object, title)
                .affecting(pods.into_iter().map(ObjectRef::of))
                .because("the pods restart as soon as the controller manager is replaced, without a rollout or a drain that you started");

            if let Some((old, new)) = revisions {
                finding = finding.evidence(Evidence::new(new.kind(), new.name()).expected(old.name()));
                finding.evidence.extend(template_changes(old, new));
            }
            if !waiting.is_empty() {
                let count = plural(waiting.len(), "pod");
                finding = finding.evidence(Evidence::new(
                    "rollout",
                    format!("waits for unready pods before it replaces {count}"),
                ));
            }

            let newer = if self.direction == Direction::Upgrade { self.to } else { self.from };
            finding = finding
                .remedy(format!("test a patch version other than {newer}, and upgrade to one that does not restart the pods"))
                .remedy("or replace the control plane in a maintenance window");
            finding.impact = Some(Impact::Degraded);

            self.report(finding, &[&key.to_string()]);
            restarted += 1;
        }

        self.summary.insert(0, format!("{} restarted", counted(restarted, "workload")));
        self.list_writes(before, after);
    }

    fn list_writes(&mut self, before: &Listing, after: &Listing) {
        let listed = before.objects.values().chain(after.objects.values());
        let routine: BTreeSet<&str> = listed.filter(|it| is_routine(it)).map(ObjectExt::uid).collect();
        let counts = |(_, object): &(&ObjectKey, &Value)| {
            !routine.contains(object.uid())
                && object.controller_of().is_none_or(|it| !routine.contains(it.uid))
        };
        let mut written = ObjectChanges::default();
        for (key, new) in after.objects.iter().filter(counts) {
            match before.objects.get(key) {
                None => written.add(key, "created"),
                Some(old) if old.uid() != new.uid() => written.add(key, "recreated"),
                Some(old) if desired_state(old) != desired_state(new) => written.add(key, "updated"),
                Some(old) if old["status"] != new["status"] => written.add(key, "status updated"),
                Some(_) => {}
            }
        }
        for (key, _) in
            before.objects.iter().filter(counts).filter(|(key, _)| !after.objects.contains_key(key))
        {
            written.add(key, "deleted");
        }
        self.add_table(written.table(format!("Written by the controllers of {}", self.to)));
    }
}
