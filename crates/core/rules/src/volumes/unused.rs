//! Bound PVCs that no pod uses: leftovers, or a replica that lost its pod.

use object::{ObjectExt, Time, Value};
use report::{Code, Evidence, Finding, Note, ObjectRef, Outcome};

use super::ordinal::{self, StatefulSetSlot};
use super::users::{ClaimUsers, claims_in_containers};
use super::{UNUSED_FAIL, UNUSED_WARN};
use crate::age::created_at;
use crate::codes;
use crate::context::CheckContext;
use crate::workload::{AUTOSCALERS, DesiredState, WITH_TEMPLATES, autoscaler};

pub(super) fn judge<'a>(context: &mut CheckContext<'a>, claim: &'a Value, users: &ClaimUsers<'a>) {
    let namespace = claim.namespace();
    let consequence = || format!("cannot check whether PVC {} is in use", claim.full_name());
    if !context.knows("pods", namespace, consequence)
        || !context.knows("statefulsets.apps", namespace, consequence)
    {
        return;
    }
    if let Some(place) = ordinal::place(context.view(), claim) {
        return of_set(context, claim, &place, users);
    }
    if is_excused(context, claim, users) {
        return;
    }
    // Report a PVC only if every resource that could explain it was read.
    if WITH_TEMPLATES.iter().any(|resource| !context.knows(resource, namespace, consequence)) {
        return;
    }
    let since = idle_since(context, claim, users);
    let former = users.formerly_mounted_by(claim);

    // No later pod of that workload will use the PVC, so there is nothing to wait for.
    let Some(mut outcome) = severity(context, since).or(former.map(|_| Outcome::Warn)) else { return };

    // The creation time is only a bound: a pod that no longer exists may have used the PVC a minute ago.
    let is_recorded = claim.is_condition_true("Unused");
    let since = since.filter(|since| is_recorded || Some(*since) != created_at(claim));
    let mut finding_title = match (former, since) {
        (Some(workload), _) => unmounted_title(workload),
        (None, Some(since)) => format!("is Bound, but no pod has used it {}", context.since(since).lasted()),
        (None, None) => {
            format!("is Bound, but no pod uses it (created {}, last use unknown)", context.age(claim).ago())
        }
    };

    if let Some(owner) = claim.controller_of() {
        finding_title = format!("{finding_title}; {} {} owns it and may need it", owner.kind, owner.name);
        outcome = Outcome::Warn;
    } else if claim.annotation("helm.sh/resource-policy") == Some("keep") {
        finding_title =
            format!("{finding_title}; Helm keeps it after an uninstall (helm.sh/resource-policy: keep)");
        outcome = Outcome::Warn;
    }

    let mut finding = unused(claim, codes::CLAIM_UNUSED, outcome, finding_title, since)
        .because("an unused volume costs money and uses storage quota");
    if let Some(workload) = former {
        finding = with_former_user(finding, workload);
    }

    let finding = finding
        .remedy(format!(
            "kubectl -n {} describe persistentvolumeclaim {}",
            redact::shell_word(namespace),
            redact::name_argument(claim.name())
        ))
        .remedy("find the owner of the data; if it is no longer needed, back it up and delete the PVC");
    context.report(finding);
}

/// Reports a PVC that is still a volume of its pods, although a rollout has removed the mount.
pub(super) fn judge_mounts(context: &mut CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) {
    let Some(workload) = users.formerly_mounted_by(claim) else { return };
    if users.of_claim(claim).iter().any(|pod| claims_in_containers(pod).contains(&claim.name())) {
        return;
    }

    let finding = unused(claim, codes::CLAIM_UNUSED, Outcome::Warn, unmounted_title(workload), None);
    context.report(with_former_user(finding, workload));
}

fn unmounted_title(workload: &ObjectRef) -> String {
    format!("is Bound, but {workload} no longer mounts it, although an earlier revision did")
}

fn with_former_user(finding: Finding, workload: &ObjectRef) -> Finding {
    finding
        .because("the workload cannot read this data, and what it writes instead may be lost with its pod")
        .remedy(format!("if {workload} still needs the data, restore the volume and its volumeMount"))
}

fn unused(claim: &Value, code: Code, outcome: Outcome, title: String, since: Option<Time>) -> Finding {
    let volume = claim["spec"]["volumeName"].str();
    let finding = Finding::new(code, outcome, ObjectRef::of(claim), title)
        .evidence(Evidence::new("/status/phase", "Bound"))
        .evidence(Evidence::new("/spec/volumeName", volume))
        .evidence(
            Evidence::new("", "no running or pending pod uses the PVC").expected("a pod that uses the PVC"),
        );
    match since {
        Some(since) => finding.since(since.rfc3339()),
        None => finding,
    }
}

fn severity(context: &CheckContext<'_>, since: Option<Time>) -> Option<Outcome> {
    let idle = context.since(since);
    if idle.has_reached(context.duration(&UNUSED_FAIL)) {
        Some(Outcome::Fail)
    } else {
        (!idle.is_within(context.duration(&UNUSED_WARN))).then_some(Outcome::Warn)
    }
}

/// Returns since when a PVC has been unused: from its condition (KEP-5541) or its creation, but not before a
/// previous view in which it was used.
fn idle_since(context: &CheckContext<'_>, claim: &Value, users: &ClaimUsers<'_>) -> Option<Time> {
    let condition = claim.condition("Unused");
    let unused_since = condition["lastTransitionTime"].as_time().filter(|_| condition["status"] == "True");
    let created = created_at(claim);
    let used_before = context.previous().filter(|_| users.was_used(claim));
    unused_since.or(created).max(used_before.map(|previous| previous.now()))
}

/// Returns whether there is a harmless reason why no pod uses the PVC, and notes it.
fn is_excused<'a>(context: &mut CheckContext<'a>, claim: &'a Value, users: &ClaimUsers<'a>) -> bool {
    if let Some(template) = users.template_using(claim) {
        let workload = ObjectRef::of(template.workload);
        if template.wants == DesiredState::Pods {
            without_pod(context, claim, &workload, users);
        } else {
            context.note(Note::about(
                [ObjectRef::of(claim), workload.clone()],
                format!("PVC {} is unused because {workload} {}", claim.full_name(), template.wants.words()),
            ));
        }
        return true;
    }
    let ended = users.ended_of(claim);
    let last = ended.iter().filter_map(|pod| ended_at(pod)).max();
    let is_recent = context.since(last).may_be_within(context.duration(&UNUSED_FAIL));
    if let Some(pod) = ended.first().filter(|_| is_recent) {
        context.note_on(
            claim,
            format!("PVC {} is unused because pod {} has terminated", claim.full_name(), pod.name()),
        );
        return true;
    }
    false
}

fn ended_at(pod: &Value) -> Option<Time> {
    let statuses = pod["status"]["containerStatuses"].items().iter();
    let finished = statuses.filter_map(|status| status["state"]["terminated"]["finishedAt"].as_time()).max();
    finished.or_else(|| pod.condition("Ready")["lastTransitionTime"].as_time())
}

/// A workload desires pods with this PVC and has none. The cause is in the workload, so this only warns.
fn without_pod(context: &mut CheckContext<'_>, claim: &Value, workload: &ObjectRef, users: &ClaimUsers<'_>) {
    let since = idle_since(context, claim, users);
    if severity(context, since).is_none() {
        return;
    }
    let title = format!("is Bound but unused because {workload} has no pods");
    let finding = unused(claim, codes::CLAIM_WITHOUT_POD, Outcome::Warn, title, since)
        .owned_by(workload.clone())
        .because("the workload that should use this PVC is not running")
        .remedy(format!(
            "kubectl -n {} describe {} {}",
            redact::shell_word(&workload.namespace),
            redact::shell_word(&workload.kind.to_lowercase()),
            redact::name_argument(&workload.name)
        ));
    context.report(finding);
}

fn of_set(
    context: &mut CheckContext<'_>,
    claim: &Value,
    place: &StatefulSetSlot<'_>,
    users: &ClaimUsers<'_>,
) {
    let set = ObjectRef::of(place.set);
    if place.replicas() == 0 {
        return context.note(Note::about(
            [ObjectRef::of(claim), set.clone()],
            format!("PVC {} is unused because {set} is scaled to zero", claim.full_name()),
        ));
    }
    if place.is_wanted() { lost_replica(context, claim, place) } else { beyond(context, claim, place, users) }
}

/// The StatefulSet desires the pod, but the pod is missing or does not use the PVC.
fn lost_replica(context: &mut CheckContext<'_>, claim: &Value, place: &StatefulSetSlot<'_>) {
    let set = ObjectRef::of(place.set);
    let pod_name = place.pod_name();
    let pod = context.view().get("pods", claim.namespace(), &pod_name);
    let status = &place.set["status"];
    let is_settling = status["observedGeneration"].int() < place.set.generation();
    if place.set.is_deleting() || is_settling {
        return context.note(Note::about(
            [ObjectRef::of(claim), set.clone()],
            format!("PVC {} is unused while {set} is being updated or deleted", claim.full_name()),
        ));
    }

    let (what, mut outcome) = match pod {
        Some(pod) if pod.is_finished() => (format!("pod {pod_name} has terminated"), Outcome::Fail),
        Some(_) => (format!("pod {pod_name} does not mount it"), Outcome::Fail),
        None => (format!("pod {pod_name} does not exist"), Outcome::Fail),
    };
    // During a rollout the pod is deleted before it is recreated, so its absence may be brief.
    let is_rolling = status["currentRevision"] != status["updateRevision"];
    if pod.is_none() && (is_rolling || place.is_held_back(context.view())) {
        outcome = Outcome::Warn;
    }

    let mut evidence = Evidence::new("/spec/replicas", place.replicas().to_string());
    evidence.object = Some(set.clone());
    let ordinal = place.ordinal.to_string();
    let title = format!("belongs to replica {ordinal} of {set}, but {what}");
    let finding = unused(claim, codes::CLAIM_REPLICA_MISSING, outcome, title, None)
        .owned_by(set)
        .evidence(evidence)
        .because("no replica of the StatefulSet serves the data on this volume")
        .remedy(format!(
            "kubectl -n {} describe statefulset {}",
            redact::shell_word(claim.namespace()),
            redact::name_argument(place.set.name())
        ))
        .remedy(format!(
            "kubectl -n {} describe pod {}",
            redact::shell_word(claim.namespace()),
            redact::name_argument(&pod_name)
        ));
    context.report(finding);
}

/// The StatefulSet was scaled down and retained the PVC.
fn beyond(
    context: &mut CheckContext<'_>,
    claim: &Value,
    place: &StatefulSetSlot<'_>,
    users: &ClaimUsers<'_>,
) {
    let set = ObjectRef::of(place.set);
    let since = idle_since(context, claim, users).max(place.scaled_at());
    let Some(mut outcome) = severity(context, since) else { return };
    let mut title = format!(
        "is unused: it belongs to ordinal {} of {set}, which is scaled to {}",
        place.ordinal,
        place.wanted()
    );
    let consequence = || format!("cannot check whether an HPA may need PVC {} again", claim.full_name());
    if let Some(scaler) = autoscaler(context.view(), place.set) {
        title = format!("{title}; {scaler} may scale up again");
        outcome = Outcome::Warn;
    } else if !context.knows(AUTOSCALERS[0], claim.namespace(), consequence) {
        title = format!("{title}; an HPA may scale up again");
        outcome = Outcome::Warn;
    }
    let policy =
        place.set["spec"]["persistentVolumeClaimRetentionPolicy"]["whenScaled"].as_str().unwrap_or("Retain");
    let pointer = "/spec/persistentVolumeClaimRetentionPolicy/whenScaled";
    let finding = unused(claim, codes::CLAIM_BEYOND_REPLICAS, outcome, title, since)
        .owned_by(set.clone())
        .evidence(Evidence::new("/spec/replicas", place.replicas().to_string()).on(set.clone()))
        .evidence(Evidence::new(pointer, policy).on(set))
        .because(
            "the volume costs money, and if the StatefulSet scales up again, the new replica starts with \
             this old data",
        )
        .remedy(
            "check that the data was moved to other replicas before the scale-down, then back up and delete \
             the PVC",
        );
    context.report(finding);
}
