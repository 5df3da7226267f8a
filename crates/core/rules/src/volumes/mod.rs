//! Volume attachment: every PVC is bound and used by its pods, and every volume is attached to their node.
//!
//! PVCs and pods are matched by structure, never by similar names: through a pod's volumes, a StatefulSet's
//! claim template and ordinal, or an ephemeral volume.

mod attach;
mod class;
mod ordinal;
mod pending;
mod persistent;
mod resize;
mod unused;
mod users;

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, ObjectRef, Outcome, Rule};

use crate::check::{Check, Layer, Stage};
use crate::context::CheckContext;
use crate::format::{listed, plural};
use crate::workload::with_templates;
use crate::{Parameter, pods};
use users::ClaimUsers;

pub(crate) const CHECK: Check = Check {
    name: "volume-attachment",
    source: "concepts/storage/persistent-volumes",
    layer: Layer::Storage,
    stages: &[Stage::Provisioning, Stage::Dependency, Stage::PostUpgrade],
    description: "every claim is bound and used by whom it is for, and every volume reaches its pods",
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
    rules: &[
        Rule::new(Code::CLAIM_BEYOND_REPLICAS).see("concepts/workloads/controllers/statefulset").drift(),
        Rule::new(Code::CLAIM_CLASS_MISSING).see("concepts/storage/storage-classes"),
        Rule::new(Code::CLAIM_DELETED_IN_USE),
        Rule::new(Code::CLAIM_DELETION_STUCK),
        Rule::new(Code::CLAIM_DRIVER_MISSING).see("concepts/storage/storage-classes"),
        Rule::new(Code::CLAIM_LOST),
        Rule::new(Code::CLAIM_MISSING),
        Rule::new(Code::CLAIM_NO_CLASS).see("concepts/storage/storage-classes"),
        Rule::new(Code::CLAIM_NO_VOLUME),
        Rule::new(Code::CLAIM_PENDING),
        Rule::new(Code::CLAIM_REPLICA_MISSING).see("concepts/workloads/controllers/statefulset"),
        Rule::new(Code::CLAIM_RESIZE_FAILED).matters(
            "the pod runs out of disk, and every later change of the size waits behind this one",
            &[
                "kubectl -n {namespace} describe persistentvolumeclaim {name}",
                "ask for a size that the storage has",
            ],
        ),
        Rule::new(Code::CLAIM_RESIZE_STUCK).matters(
            "the pod runs out of disk",
            &[
                "kubectl -n {namespace} describe persistentvolumeclaim {name}",
                "restart its pod if the driver needs that",
            ],
        ),
        Rule::new(Code::CLAIM_UNUSED).drift(),
        Rule::new(Code::CLAIM_VOLUME_MISSING),
        Rule::new(Code::CLAIM_VOLUME_TAKEN),
        Rule::new(Code::CLAIM_WITHOUT_POD).drift(),
        Rule::new(Code::CLASS_DRIVER_MISSING).see("concepts/storage/storage-classes"),
        Rule::new(Code::CLASS_MANY_DEFAULTS).see("concepts/storage/storage-classes").drift().matters(
            "claims without a class get the newest of them, which may not be the one that is meant",
            &["kubectl get storageclasses", "take the annotation is-default-class from all but one"],
        ),
        Rule::new(Code::VOLUME_ATTACH_FAILED),
        Rule::new(Code::VOLUME_DETACH_FAILED),
        Rule::new(Code::VOLUME_FAILED),
        Rule::new(Code::VOLUME_MULTI_ATTACH),
        Rule::new(Code::VOLUME_NODE_GONE),
        Rule::new(Code::VOLUME_NOT_DELETED).drift(),
        Rule::new(Code::VOLUME_ON_LOST_NODE),
        Rule::new(Code::VOLUME_POLICY_DRIFTED).drift().matters(
            "whoever deletes the claim deletes the data",
            &["kubectl patch pv {name} -p '{\"spec\":{\"persistentVolumeReclaimPolicy\":\"Retain\"}}'"],
        ),
        Rule::new(Code::VOLUME_RELEASED).drift(),
    ],
    evaluate,
};

const PENDING_GRACE: Parameter =
    Parameter::duration("pending-grace", "5m", "how long a claim that should be bound may be pending");
const ATTACH_GRACE: Parameter =
    Parameter::duration("attach-grace", "2m", "how long an attachment may fail before it counts");
const DETACH_GRACE: Parameter =
    Parameter::duration("detach-grace", "10m", "how long a detachment may take before it warns");
const LOST_NODE_GRACE: Parameter =
    Parameter::duration("lost-node-grace", "6m", "how old an attachment to a node that is gone must be");
const UNUSED_WARN: Parameter =
    Parameter::duration("unused-warn", "1h", "how long a bound claim may be unused before it warns");
const UNUSED_FAIL: Parameter =
    Parameter::duration("unused-fail", "7d", "how long a bound claim may be unused before it fails");
const RESIZE_GRACE: Parameter =
    Parameter::duration("resize-grace", "10m", "how long a claim may be about to grow before it warns");
const RELEASED_WARN: Parameter =
    Parameter::duration("released-warn", "7d", "how long a retained volume may lie about");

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
        return context.skip_without("persistentvolumeclaims", "claims or volumes");
    }
    let bound = claims.iter().filter(|claim| claim.phase() == "Bound");
    if let Some(first) = bound.clone().next() {
        let so = || format!("the volumes of bound claims, as {}, were not judged", first.full_name());
        context.knows("persistentvolumes", "", so);
    }
    let without_status = claims.iter().filter(|claim| claim["status"]["phase"].is_null()).count();
    if without_status > 0 {
        let count = plural(without_status as u64, "claim");
        context.note(format!(
            "{count} without a status, as manifests are: whether they are bound was not judged"
        ));
    }
    if without_status == claims.len() && volumes.is_empty() && without_status > 0 {
        return context.skip("no claim has a status: these are manifests, not a cluster");
    }
    missing(context, &users);
    pending::judge(context, &claims, &users);
    for claim in &claims {
        one_claim(context, claim, &users);
        resize::judge(context, claim, &users);
    }
    resize::defaults(context);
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
                "its volume {volume} belongs to claim {}/{}",
                other["namespace"].str(),
                other["name"].str()
            )
        }
        None => format!("its volume {volume} is gone"),
    };
    let finding = Finding::new(Code::CLAIM_LOST, Outcome::Fail, ObjectRef::of(claim), title)
        .affecting(users.affected(claim))
        .evidence(Evidence::new("/status/phase", "Lost").expected("Bound"))
        .evidence(
            Evidence::new("/spec/volumeName", volume)
                .expected("a volume that exists and is bound to this claim"),
        )
        .because("pods that use the claim cannot start again; a new volume would be empty")
        .remedy("restore the volume from a backup or a snapshot under the same name, or make the claim anew");
    context.report(finding);
}

/// Reports a PVC that is being deleted while in use. It and its data disappear when the pods end.
fn deleting(context: &mut CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) {
    let using = users.of_claim(claim);
    let Some(asked) = claim["metadata"]["deletionTimestamp"].as_time() else { return };
    let waited = context.since(asked);
    if waited.is_within(context.duration(&PENDING_GRACE)) {
        return;
    }
    if using.is_empty() {
        return held(context, claim, asked);
    }
    let title = format!("was deleted {} and is only kept while pods use it", waited.ago());
    let finding = Finding::new(Code::CLAIM_DELETED_IN_USE, Outcome::Warn, ObjectRef::of(claim), title)
        .affecting(users.affected(claim))
        .since(asked.rfc3339())
        .evidence(Evidence::new("/metadata/deletionTimestamp", asked.rfc3339()).expected("absent"))
        .because(
            "the next restart of its last pod deletes the claim; with reclaim policy Delete the data too",
        )
        .remedy("copy the data, or set the volume's reclaim policy to Retain, before the pod ends");
    context.report(finding);
}

/// Reports an unused PVC that is stuck in Terminating.
fn held(context: &mut CheckContext<'_>, claim: &Value, asked: object::Time) {
    let so = || format!("what holds claim {}, which was deleted, is unknown", claim.full_name());
    if !context.knows("pods", claim.namespace(), so) {
        return;
    }
    let finalizers: Vec<&str> = claim["metadata"]["finalizers"].items().iter().map(Value::str).collect();
    let ago = context.since(asked).ago();
    let title = format!("was deleted {ago} and no pod uses it, yet it is held by {}", listed(&finalizers));
    let finding = Finding::new(Code::CLAIM_DELETION_STUCK, Outcome::Warn, ObjectRef::of(claim), title)
        .since(asked.rfc3339())
        .evidence(Evidence::new("/metadata/deletionTimestamp", asked.rfc3339()).expected("gone"))
        .evidence(Evidence::new("/metadata/finalizers", finalizers.join(", ")).expected("none"))
        .because("its volume is kept and paid for, its name is taken, and its namespace cannot be deleted")
        .remedy("see that the controllers that own these finalizers run");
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
        let so = || format!("whether claim {namespace}/{name} that pods use exists is unknown");
        let found = context.get("persistentvolumeclaims", namespace, name, so);
        let waited = pods.iter().filter_map(|pod| pod["metadata"]["creationTimestamp"].as_time()).min();
        let is_young = context.since(waited).is_within(context.duration(&ATTACH_GRACE));
        if !matches!(found, crate::context::Lookup::Absent) || is_young {
            continue;
        }
        let claim = ObjectRef::new("v1", "PersistentVolumeClaim", namespace, name);
        let Some(first) = pods.iter().find(|pod| users::is_waiting(pod)).or(pods.first()) else { continue };
        let (title, why) = if users::is_waiting(first) {
            (
                format!("waits for claim {name}, which does not exist"),
                "a pod is neither scheduled nor started before its claims exist",
            )
        } else {
            (
                format!(
                    "uses claim {name}, which does not exist any more; it runs only until it must start again"
                ),
                "the volume stays only as long as the pod; its replacement will not start",
            )
        };
        let mut finding = Finding::new(Code::CLAIM_MISSING, Outcome::Fail, ObjectRef::of(first), title)
            .about(["PersistentVolumeClaim", namespace, name])
            .owned_by(crate::workload::of_pod(context.view(), first))
            .affecting(pods.iter().map(|pod| ObjectRef::of(pod)))
            .evidence(Evidence::new("/spec/volumes", format!("claim {name}")))
            .evidence(Evidence::new("", "absent").expected("present").on(claim))
            .because(why)
            .remedy(format!("kubectl -n {} get persistentvolumeclaims", redact::shell_word(namespace)))
            .remedy("create the claim, or correct the name in the pod's template");
        if let Some(since) = waited {
            finding = finding.since(since.rfc3339());
        }
        context.report(finding);
    }
}
