//! Pending PVCs, and StorageClasses without a provisioner.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::{Code, Evidence, Finding, ObjectRef, Outcome};
use view::{Lookup, Unread};

use super::PENDING_GRACE;
use super::class::{self, Driver, Drivers};
use super::users::ClaimUsers;
use crate::age::created_at;
use crate::codes;
use crate::context::CheckContext;
use crate::events;
use crate::format::cause;

/// Why a PVC is not bound. PVCs with the same class and reason share one finding.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum PendingReason {
    DriverMissing,
    ClassMissing,
    NoClass,
    NoVolume,
    VolumeMissing,
    VolumeTaken,
    NotProvisioned,
    /// The pod sets `nodeName`, so the scheduler never selects a node for the volume.
    NoNodeChosen,
    /// The input files have the PVC but not its class.
    ClassNotGiven,
}

/// Checks pending PVCs, and then the remaining classes without a driver.
pub(super) fn judge<'a>(context: &mut CheckContext<'a>, claims: &[&'a Value], users: &ClaimUsers<'a>) {
    let mut drivers = Drivers::default();
    let mut waiting: BTreeMap<(PendingReason, String), Vec<&Value>> = BTreeMap::new();
    for claim in claims {
        let is_pending = claim.phase() == "Pending" && !claim.is_deleting();
        if is_pending && let Some(reason) = reason(context, claim, users, &mut drivers) {
            waiting.entry((reason.clone(), shared(claim, &reason))).or_default().push(claim);
        }
    }
    let reported: BTreeSet<&str> = waiting
        .iter()
        .filter(|((reason, _), _)| *reason == PendingReason::DriverMissing)
        .map(|((_, class), _)| class.as_str())
        .collect();
    let used_classes: BTreeSet<&str> = claims.iter().filter_map(|claim| class::of_claim(claim)).collect();
    let classes = context
        .list_cluster_scoped("storageclasses.storage.k8s.io", |_, class| used_classes.contains(class.name()));
    for class in classes.into_iter().filter(|class| !reported.contains(class.name())) {
        idle_class(context, class, &mut drivers);
    }
    for ((reason, _), claims) in &waiting {
        report(context, reason, claims, users);
    }
}

/// Returns the grouping key: the class, or the PVC itself if the reason is specific to it.
fn shared(claim: &Value, reason: &PendingReason) -> String {
    match reason {
        PendingReason::DriverMissing | PendingReason::ClassMissing => {
            class::of_claim(claim).unwrap_or_default().to_owned()
        }
        PendingReason::NoClass => String::new(),
        _ => claim.full_name(),
    }
}

fn reason(
    context: &mut CheckContext<'_>,
    claim: &Value,
    users: &ClaimUsers<'_>,
    drivers: &mut Drivers,
) -> Option<PendingReason> {
    if context.age(claim).is_within(context.duration(&PENDING_GRACE)) {
        return None;
    }
    let volume = claim["spec"]["volumeName"].str();
    if !volume.is_empty() {
        let consequence = || format!("cannot determine why PVC {} is not Bound", claim.full_name());
        return match context.get("persistentvolumes", "", volume, consequence) {
            Lookup::Absent => Some(PendingReason::VolumeMissing),
            Lookup::Found(volume) if is_taken(volume, claim) => Some(PendingReason::VolumeTaken),
            _ => Some(PendingReason::NotProvisioned),
        };
    }
    let consequence = || format!("cannot determine why PVC {} is Pending", claim.full_name());
    let name = match class::of_claim(claim) {
        Some("") => return Some(PendingReason::NoVolume),
        None if !context.knows(CLASSES, "", consequence) => return without_class(context, claim, users),
        None if class::has_default(context.view()) => return Some(PendingReason::NotProvisioned),
        None => return Some(PendingReason::NoClass),
        Some(name) => name,
    };
    match context.get(CLASSES, "", name, consequence) {
        Lookup::Unknown => without_class(context, claim, users),
        Lookup::Absent => Some(PendingReason::ClassMissing),
        Lookup::Found(class) => of_class(context, claim, class, users, drivers),
    }
}

const CLASSES: &str = "storageclasses.storage.k8s.io";
const SELECTED_NODE: &str = "volume.kubernetes.io/selected-node";
/// The message of the scheduler's `volumebinding` plugin about a PVC that does not wait for its consumer.
const UNBOUND_IMMEDIATE: &str = "unbound immediate PersistentVolumeClaims";

/// Checks a PVC by its Events and pods when the input files or the role lack its class. Otherwise, unread classes are
/// already an error.
fn without_class(context: &CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) -> Option<PendingReason> {
    if context.view().readable(CLASSES).is_err_and(|unread| !unread.is_not_given) {
        return None;
    }

    let consumers = users.of_claim(claim);
    let has_waited = |pod: &&Value| !context.age(pod).is_within(context.duration(&PENDING_GRACE));
    let is_placed =
        claim.annotation(SELECTED_NODE).is_some() || consumers.iter().any(|pod| !pod.node_name().is_empty());
    let is_immediate = consumers.iter().any(|pod| {
        pod["status"]["conditions"]
            .items()
            .iter()
            .any(|condition| condition["message"].str().contains(UNBOUND_IMMEDIATE))
    });

    // The scheduler's message does not name the PVC, so another one of the pod may be meant.
    let has_event =
        |reason| events::most_informative(context, claim, |event| event["reason"] == reason).is_some();
    let waits_for_consumer = has_event("WaitForFirstConsumer");
    if is_placed && consumers.iter().any(has_waited) || is_immediate && !waits_for_consumer {
        return Some(PendingReason::NotProvisioned);
    }
    if waits_for_consumer {
        return None;
    }

    let has_failed = events::most_informative(context, claim, events::is_warning).is_some();
    Some(if has_failed { PendingReason::NotProvisioned } else { PendingReason::ClassNotGiven })
}

/// Returns whether a PV is reserved for another PVC, including an earlier one with the same name.
fn is_taken(volume: &Value, claim: &Value) -> bool {
    let claim_ref = &volume["spec"]["claimRef"];
    let is_other_name = claim_ref["namespace"] != claim.namespace() || claim_ref["name"] != claim.name();
    let is_other_uid = !claim_ref["uid"].str().is_empty() && claim_ref["uid"] != claim.uid();
    !claim_ref.is_null() && (is_other_name || is_other_uid)
}

fn of_class(
    context: &mut CheckContext<'_>,
    claim: &Value,
    class: &Value,
    users: &ClaimUsers<'_>,
    drivers: &mut Drivers,
) -> Option<PendingReason> {
    let consumers = users.of_claim(claim);
    if class::waits_for_consumer(class) && consumers.is_empty() {
        context.note_on(
            claim,
            format!("PVC {} is Pending until a pod uses it (WaitForFirstConsumer)", claim.full_name()),
        );
        return None;
    }

    match drivers.of(context.view(), class) {
        Driver::Missing => return Some(PendingReason::DriverMissing),
        Driver::NotNeeded if !class::waits_for_consumer(class) => return Some(PendingReason::NoVolume),
        _ => {}
    }

    if class::waits_for_consumer(class) {
        let is_chosen = claim.annotation(SELECTED_NODE).is_some();
        let is_bound = consumers.iter().any(|pod| !pod.node_name().is_empty());
        let since = consumers.iter().filter_map(|pod| created_at(pod)).min();
        if !is_chosen && !is_bound || context.since(since).is_within(context.duration(&PENDING_GRACE)) {
            context.note_on(
                claim,
                format!(
                    "PVC {} is Pending until its pod is scheduled (WaitForFirstConsumer)",
                    claim.full_name()
                ),
            );
            return None;
        }

        // The scheduler binds a pod only after its PVCs (`volumebinding` plugin), so it has not seen this
        // pod.
        if !is_chosen {
            return Some(PendingReason::NoNodeChosen);
        }
    }

    Some(PendingReason::NotProvisioned)
}

fn report(context: &mut CheckContext<'_>, reason: &PendingReason, claims: &[&Value], users: &ClaimUsers<'_>) {
    let Some(first) = claims.first() else { return };
    let lasted = context.age(first).lasted();
    let class_name = class::of_claim(first).unwrap_or_default();
    let class_ref = ObjectRef::new("storage.k8s.io/v1", "StorageClass", "", class_name);
    let affected: Vec<ObjectRef> = claims.iter().flat_map(|claim| users.affected(claim)).collect();

    let finding = |code: Code, title: String| {
        Finding::new(code, Outcome::Fail, ObjectRef::of(first), title)
            .affecting(affected)
            .since(first["metadata"]["creationTimestamp"].str())
            .evidence(Evidence::new("/status/phase", "Pending").expected("Bound"))
            .because("pods that use this PVC cannot start until it is Bound")
    };
    let class_evidence =
        Evidence::new("/spec/storageClassName", if class_name.is_empty() { "absent" } else { class_name });

    let finding = match reason {
        PendingReason::DriverMissing => driver_missing(context, first, class_ref, class_evidence, finding),
        PendingReason::ClassMissing => finding(
            codes::CLAIM_CLASS_MISSING,
            format!("Pending {lasted}: StorageClass {class_name:?} not found"),
        )
        .about(["StorageClass", class_name])
        .evidence(class_evidence)
        .evidence(Evidence::new("", "absent").expected("present").on(class_ref))
        .remedy("kubectl get storageclasses")
        .remedy(
            "create the StorageClass, or recreate the PVC with an existing one \
             in spec.storageClassName",
        ),
        PendingReason::NoClass => {
            let title = format!(
                "Pending {lasted}: spec.storageClassName is not set, and the cluster has no default \
                 StorageClass"
            );
            finding(codes::CLAIM_NO_CLASS, title)
                .about(["default StorageClass"])
                .evidence(class_evidence.expected("the name of a StorageClass, or a default StorageClass"))
                .remedy(
                    "set spec.storageClassName, or annotate a StorageClass with \
                     storageclass.kubernetes.io/is-default-class=true",
                )
        }
        PendingReason::NoVolume => {
            let title = format!(
                "Pending {lasted}: no existing PV matches, and the PVC does not \
                 use dynamic provisioning"
            );
            finding(codes::CLAIM_NO_VOLUME, title)
                .evidence(class_evidence)
                .remedy("kubectl get persistentvolumes")
                .remedy(
                    "create a PV with the storageClassName, capacity and accessModes \
                     that the PVC requests",
                )
        }
        PendingReason::VolumeMissing => {
            let volume = first["spec"]["volumeName"].str();
            finding(
                codes::CLAIM_VOLUME_MISSING,
                format!("Pending {lasted}: PV {volume:?} in spec.volumeName not found"),
            )
            .evidence(Evidence::new("/spec/volumeName", volume).expected("an existing PV"))
            .remedy("restore the PV, or recreate the PVC without spec.volumeName")
        }
        PendingReason::VolumeTaken => volume_taken(context, first, finding),
        PendingReason::ClassNotGiven => {
            let is_forbidden = context.view().readable(CLASSES).is_err_and(Unread::is_outside_role);
            let state = if is_forbidden { "could not be read" } else { "is not in the input" };
            let title = format!(
                "Pending {lasted}; this may be normal (WaitForFirstConsumer), but its StorageClass {state}"
            );
            let mut finding =
                finding(codes::CLAIM_PENDING, title).evidence(class_evidence).remedy(describe_command(first));
            finding.outcome = Outcome::Warn;
            finding
        }
        PendingReason::NoNodeChosen => no_node_chosen(context, first, users, class_evidence, finding),
        PendingReason::NotProvisioned => {
            let event = events::most_informative(context, first, events::is_warning);
            let detail = event.map_or(String::new(), |event| format!(": {}", cause(events::message(event))));
            let mut finding = finding(codes::CLAIM_PENDING, format!("has been Pending {lasted}{detail}"))
                .evidence(class_evidence)
                .remedy(describe_command(first))
                .remedy(
                    "check the log of the provisioner; common causes are an exceeded quota and a zone \
                     without free capacity",
                );
            finding.evidence.extend(event.map(events::evidence));
            finding
        }
    };
    context.report(finding);
}

fn describe_command(claim: &Value) -> String {
    let namespace = redact::shell_word(claim.namespace());
    format!("kubectl -n {namespace} describe persistentvolumeclaim {}", redact::name_argument(claim.name()))
}

fn driver_missing(
    context: &CheckContext<'_>,
    claim: &Value,
    class_ref: ObjectRef,
    class_evidence: Evidence,
    finding: impl FnOnce(Code, String) -> Finding,
) -> Finding {
    let lasted = context.age(claim).lasted();
    let class_name = class::of_claim(claim).unwrap_or_default();
    let class = context.view().get("storageclasses.storage.k8s.io", "", class_name);
    let provisioner = class.map_or("", |class| class["provisioner"].str());

    let title = format!(
        "Pending {lasted}: StorageClass {class_name:?} uses provisioner {provisioner}, which is not installed"
    );
    finding(codes::CLAIM_DRIVER_MISSING, title)
        .about(["StorageClass", class_name])
        .owned_by(class_ref.clone())
        .affecting([class_ref.clone()])
        .evidence(class_evidence)
        .evidence(
            Evidence::new("/provisioner", provisioner).expected("an installed provisioner").on(class_ref),
        )
        .remedy("kubectl get csidrivers,csinodes")
        .remedy(format!(
            "install {provisioner}, or recreate the PVC with a StorageClass whose provisioner is installed"
        ))
}

fn no_node_chosen(
    context: &CheckContext<'_>,
    claim: &Value,
    users: &ClaimUsers<'_>,
    class_evidence: Evidence,
    finding: impl FnOnce(Code, String) -> Finding,
) -> Finding {
    let lasted = context.age(claim).lasted();
    let bound = users.of_claim(claim).iter().find(|pod| !pod.node_name().is_empty());
    let pod = bound.map_or("its pod".to_owned(), |pod| ObjectRef::of(pod).to_string());

    finding(
        codes::CLAIM_PENDING,
        format!(
            "Pending {lasted}: {pod} sets spec.nodeName, so the scheduler never selected a node for the \
             volume"
        ),
    )
    .evidence(class_evidence)
    .evidence(
        Evidence::new("/metadata/annotations/volume.kubernetes.io~1selected-node", "absent")
            .expected("the node of its pod"),
    )
    .remedy(
        "remove spec.nodeName from the pod, and select the node with a nodeSelector or node affinity on \
                 kubernetes.io/hostname",
    )
}

fn volume_taken(
    context: &CheckContext<'_>,
    claim: &Value,
    finding: impl FnOnce(Code, String) -> Finding,
) -> Finding {
    let name = claim["spec"]["volumeName"].str();
    let volume = context.view().get("persistentvolumes", "", name);
    let claim_ref = volume.map(|volume| &volume["spec"]["claimRef"]);
    let text = |field: &str| claim_ref.map_or("", |claim| claim[field].str());
    let other = format!("{}/{}", text("namespace"), text("name"));
    let uid = text("uid");
    let is_former = other == claim.full_name();
    let holder =
        if is_former { "an earlier PVC with the same name".to_owned() } else { format!("PVC {other}") };
    let lasted = context.age(claim).lasted();
    let title = format!("Pending {lasted}: PV {name:?} in spec.volumeName is reserved for {holder}");
    let volume = ObjectRef::new("v1", "PersistentVolume", "", name);
    let read = if is_former { ("/spec/claimRef/uid", uid) } else { ("/spec/claimRef/name", other.as_str()) };
    let wanted = if is_former { claim.uid().to_owned() } else { claim.full_name() };
    finding(codes::CLAIM_VOLUME_TAKEN, title)
        .evidence(Evidence::new("/spec/volumeName", name))
        .evidence(Evidence::new(read.0, read.1).expected(wanted).on(volume))
        .remedy(format!("kubectl get persistentvolume {} -o yaml", redact::name_argument(name)))
        .remedy(if is_former {
            "to reuse the data, remove spec.claimRef.uid from the PV; the PV then binds to this PVC"
        } else {
            "recreate the PVC with another spec.volumeName, or without one to provision a new volume"
        })
}

/// Reports a class without a driver, which would fail the first PVC that uses it.
fn idle_class(context: &mut CheckContext<'_>, class: &Value, drivers: &mut Drivers) {
    if drivers.of(context.view(), class) != Driver::Missing {
        return;
    }
    let title = format!("provisioner {} is not installed", class["provisioner"].str());
    context.report(super::provisioning::without_driver(class, Outcome::Warn, title));
}
