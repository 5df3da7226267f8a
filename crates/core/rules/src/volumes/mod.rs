//! Volume attachment: every PVC is bound and used by its pods, and every volume is attached to their node.
//!
//! PVCs and pods are matched by structure, never by similar names: through a pod's volumes, a StatefulSet's
//! claim template and ordinal, or an ephemeral volume.

mod attach;
mod class;
mod ordinal;
mod pending;
mod persistent;
mod provisioning;
mod resize;
mod unused;
mod users;

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Evidence, Finding, ObjectRef, Outcome, count_of};

use crate::age::created_at;
use crate::check::{Check, Layer, Stage};
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::workload::with_templates;
use crate::{Parameter, pods};
use users::ClaimUsers;

pub(crate) const CHECK: Check = Check {
    name: "volume-attachment",
    source: "concepts/storage/persistent-volumes",
    layer: Layer::Storage,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every PVC is bound and in use, and every volume is attached to the node of its pods",
    parameters: &[
        PENDING_GRACE,
        ATTACH_GRACE,
        DETACH_GRACE,
        LOST_NODE_GRACE,
        UNUSED_WARN,
        UNUSED_FAIL,
        RELEASED_WARN,
        RESIZE_GRACE,
    ],
    reads: &with_templates![
        "persistentvolumeclaims",
        "persistentvolumes",
        "pods",
        "volumeattachments.storage.k8s.io",
        "storageclasses.storage.k8s.io",
        "csidrivers.storage.k8s.io",
        "csinodes.storage.k8s.io",
        "nodes",
        "events",
        "leases.coordination.k8s.io",
        "horizontalpodautoscalers.autoscaling",
        "scaledobjects.keda.sh",
    ],
    explains: pods::WAITS_FOR_VOLUME,
    rules: codes::volumes::RULES,
    evaluate,
};

const PENDING_GRACE: Parameter = Parameter::duration(
    "pending-grace",
    "5m",
    "how long a PVC may be Pending or Terminating, or a PV may wait for deletion, before it is reported",
);
const ATTACH_GRACE: Parameter = Parameter::duration(
    "attach-grace",
    "2m",
    "how long a pod may wait for a volume to attach, or for a missing PVC, before it is reported",
);
const DETACH_GRACE: Parameter =
    Parameter::duration("detach-grace", "10m", "how long a volume may take to detach before it is reported");
const LOST_NODE_GRACE: Parameter = Parameter::duration(
    "lost-node-grace",
    "6m",
    "how old a VolumeAttachment on a deleted node must be before it is reported",
);
const UNUSED_WARN: Parameter =
    Parameter::duration("unused-warn", "1h", "how long a Bound PVC may be unused before a warning");
const UNUSED_FAIL: Parameter = Parameter::duration(
    "unused-fail",
    "7d",
    "how long a Bound PVC may be unused before the warning becomes a failure",
);
const RESIZE_GRACE: Parameter =
    Parameter::duration("resize-grace", "10m", "how long a volume expansion may take before it is reported");
const RELEASED_WARN: Parameter = Parameter::duration(
    "released-warn",
    "7d",
    "how long a PV with reclaim policy Retain may be Released before it is reported",
);

fn evaluate(context: &mut CheckContext<'_>) {
    let claims = context.subjects("persistentvolumeclaims");
    let volumes = context.list_cluster_scoped("persistentvolumes", |namespace, volume| {
        volume["spec"]["claimRef"]["namespace"] == namespace
    });
    let names: BTreeSet<&str> = volumes.iter().map(|volume| volume.name()).collect();
    let attachments = context.list_cluster_scoped("volumeattachments.storage.k8s.io", |_, attachment| {
        let volume = attachment["spec"]["source"]["persistentVolumeName"].str();
        names.contains(volume)
    });
    let pods = if claims.is_empty() { context.list_related("pods") } else { context.subjects("pods") };
    let users = ClaimUsers::of(context, &pods);

    let has_run = pods.iter().any(|pod| !pod["status"]["phase"].is_null());
    if claims.is_empty() && volumes.is_empty() && attachments.is_empty() && (users.is_empty() || !has_run) {
        provisioning::judge(context);
        if !context.has_found() {
            context.skip_without("persistentvolumeclaims", "PVCs or PVs");
        }
        return;
    }

    let bound = claims.iter().filter(|claim| claim.phase() == "Bound");
    if let Some(first) = bound.clone().next() {
        let consequence = || format!("cannot check the PVs of Bound PVCs, such as {}", first.full_name());
        context.knows("persistentvolumes", "", consequence);
    }

    let without_status = claims.iter().filter(|claim| claim["status"]["phase"].is_null()).count();
    if without_status > 0 {
        let count = count_of(without_status as u64, "PVC");
        context
            .note(format!("binding was not checked for {count} without a status (manifests have no status)"));
    }
    if without_status == claims.len() && volumes.is_empty() && without_status > 0 {
        return context.skip("no PVC has a status; the input contains manifests, not a cluster dump");
    }

    missing(context, &users);
    pending::judge(context, &claims, &users);
    for claim in &claims {
        one_claim(context, claim, &users);
        resize::judge(context, claim, &users);
    }
    resize::defaults(context);
    provisioning::judge(context);

    // A pod that is already reported for a failed attachment gets no Multi-Attach finding.
    let explained = attach::judge(context, &attachments, &users);
    for claim in &claims {
        attach::on_two_nodes(context, claim, &users, &explained);
    }

    persistent::judge(context, &volumes, &users);
}

fn one_claim<'a>(context: &mut CheckContext<'a>, claim: &'a Value, users: &ClaimUsers<'a>) {
    match claim.phase() {
        _ if claim.is_deleting() => deleting(context, claim, users),
        "Lost" => lost(context, claim, users),
        "Bound" if users.of_claim(claim).is_empty() => unused::judge(context, claim, users),
        "Bound" => unused::judge_mounts(context, claim, users),
        _ => {}
    }
}

fn lost(context: &mut CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) {
    let volume = claim["spec"]["volumeName"].str();
    // A PV that is bound to another PVC is also lost to this one.
    let title = match context.view().get("persistentvolumes", "", volume) {
        Some(other) => {
            let other = &other["spec"]["claimRef"];
            format!(
                "is Lost: its PV {volume:?} is bound to PVC {}/{}",
                other["namespace"].str(),
                other["name"].str()
            )
        }
        None => format!("is Lost: its PV {volume:?} no longer exists"),
    };
    let finding = Finding::new(codes::CLAIM_LOST, Outcome::Fail, ObjectRef::of(claim), title)
        .affecting(users.affected(claim))
        .evidence(Evidence::new("/status/phase", "Lost").expected("Bound"))
        .evidence(
            Evidence::new("/spec/volumeName", volume).expected("an existing PV that is bound to this PVC"),
        )
        .because("pods that use this PVC cannot restart, and a new volume would be empty")
        .remedy("restore the PV under the same name from a backup or snapshot, or recreate the PVC");
    context.report(finding);
}

/// Reports a PVC that is being deleted while in use. It and its data disappear when the pods end.
fn deleting(context: &mut CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) {
    let using = users.of_claim(claim);
    let Some(deleted_at) = claim["metadata"]["deletionTimestamp"].as_time() else { return };
    let waited = context.since(deleted_at);
    if waited.is_within(context.duration(&PENDING_GRACE)) {
        return;
    }
    if using.is_empty() {
        return held(context, claim, deleted_at);
    }
    let title = format!("was deleted {} and is Terminating, but pods still use it", waited.ago());
    let finding = Finding::new(codes::CLAIM_DELETED_IN_USE, Outcome::Warn, ObjectRef::of(claim), title)
        .affecting(users.affected(claim))
        .since(deleted_at.rfc3339())
        .evidence(Evidence::new("/metadata/deletionTimestamp", deleted_at.rfc3339()).expected("absent"))
        .because(
            "the PVC is removed when its last pod is deleted; with reclaim policy Delete, the data is \
             deleted too",
        )
        .remedy(
            "before the pod is deleted, back up the data or set persistentVolumeReclaimPolicy: Retain on \
             the PV",
        );
    context.report(finding);
}

/// Reports an unused PVC that is stuck in Terminating.
fn held(context: &mut CheckContext<'_>, claim: &Value, deleted_at: object::Time) {
    let consequence = || format!("cannot determine why PVC {} is still Terminating", claim.full_name());
    if !context.knows("pods", claim.namespace(), consequence) {
        return;
    }
    let finalizers: Vec<&str> = claim["metadata"]["finalizers"].items().iter().map(Value::str).collect();
    let lasted = context.since(deleted_at).lasted();
    let title = format!(
        "has been stuck in Terminating {lasted}, although no pod uses it (finalizers: {})",
        listed(&finalizers)
    );
    let finding = Finding::new(codes::CLAIM_DELETION_STUCK, Outcome::Warn, ObjectRef::of(claim), title)
        .since(deleted_at.rfc3339())
        .evidence(Evidence::new("/metadata/deletionTimestamp", deleted_at.rfc3339()).expected("deleted"))
        .evidence(Evidence::new("/metadata/finalizers", finalizers.join(", ")).expected("none"))
        .because(
            "the volume still costs money, the name of the PVC cannot be reused, and the namespace cannot \
             be deleted",
        )
        .remedy("check that the controllers that own these finalizers are running");
    context.report(finding);
}

/// Reports each PVC that pods use and that does not exist.
fn missing(context: &mut CheckContext<'_>, users: &ClaimUsers<'_>) {
    for (namespace, name, pods) in users.claims() {
        // A manifest has no status, and a terminating pod no longer needs the PVC.
        let needs_it = |pod: &&Value| !pod["status"]["phase"].is_null() && !pod.is_deleting();
        let pods: Vec<&Value> = pods.iter().copied().filter(needs_it).collect();
        if pods.is_empty() {
            continue;
        }

        let consequence = || format!("cannot check that PVC {namespace}/{name} (used by pods) exists");
        let found = context.get("persistentvolumeclaims", namespace, name, consequence);
        let oldest_created = pods.iter().filter_map(|pod| created_at(pod)).min();
        let is_young = context.since(oldest_created).is_within(context.duration(&ATTACH_GRACE));
        if !matches!(found, view::Lookup::Absent) || is_young {
            continue;
        }

        let claim = ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name);
        let Some(first) = pods.iter().find(|pod| users::is_waiting(pod)).or(pods.first()) else { continue };
        let (title, why) = if users::is_waiting(first) {
            (
                format!("PVC {name:?} not found, so the pod is Pending"),
                "a pod cannot be scheduled or started until all of its PVCs exist",
            )
        } else {
            (
                format!("PVC {name:?} not found; the pod is running now, but its replacement will not start"),
                "the volume stays mounted only while this pod exists",
            )
        };

        let mut finding = Finding::new(codes::CLAIM_MISSING, Outcome::Fail, ObjectRef::of(first), title)
            .about(["PersistentVolumeClaim", namespace, name])
            .owned_by(crate::workload::of_pod(context.view(), first))
            .affecting(pods.iter().map(|pod| ObjectRef::of(pod)))
            .evidence(Evidence::new("/spec/volumes", format!("PVC {name}")))
            .evidence(Evidence::new("", "absent").expected("present").on(claim))
            .because(why)
            .remedy(format!("kubectl -n {} get persistentvolumeclaims", redact::shell_word(namespace)))
            .remedy("create the PVC, or correct claimName in the pod template");
        if let Some(since) = oldest_created {
            finding = finding.since(since.rfc3339());
        }
        context.report(finding);
    }
}
