//! Stalled rollouts, and workloads with too few Ready pods.

use object::{ObjectExt, Value};
use report::{Evidence, ObjectRef, count_of};
use view::Replicas;

use super::PROGRESS_GRACE;
use crate::age::created_at;
use crate::codes;
use crate::condition;
use crate::context::CheckContext;
use crate::format::kubectl;

pub(super) fn judge(context: &mut CheckContext<'_>) {
    let view = context.view();
    for deployment in view.list("deployments.apps").filter(|deployment| !deployment.is_deleting()) {
        self::deployment(context, deployment);
    }
    for set in view.list("statefulsets.apps").filter(|set| !set.is_deleting()) {
        stateful_set(context, set);
    }
    for set in view.list("daemonsets.apps").filter(|set| !set.is_deleting()) {
        daemon_set(context, set);
    }
}

/// Returns whether `observedGeneration` is current. Until then the status describes an older spec.
fn is_observed(object: &Value) -> bool {
    object["status"]["observedGeneration"].int() >= object.generation()
}

fn deployment(context: &mut CheckContext<'_>, deployment: &Value) {
    let spec = &deployment["spec"];
    let status = &deployment["status"];
    let Replicas { desired: wanted, updated, available, .. } = Replicas::of(deployment);
    if wanted == 0 || spec["paused"].bool() || status.is_empty() || !is_observed(deployment) {
        return;
    }

    let progressing = deployment.condition("Progressing");
    if progressing["status"] == "False" && progressing["reason"] == "ProgressDeadlineExceeded" {
        let lasted = context.since(condition::since(deployment, "Progressing"));
        let title = format!(
            "rollout has been stalled (ProgressDeadlineExceeded) {}: {updated}/{wanted} replicas \
             updated, {available} available",
            lasted.lasted()
        );
        let finding = context
            .finding(codes::WORKLOAD_ROLLOUT_STUCK, deployment, title)
            .evidence(condition::evidence(deployment, "Progressing", "reason", "NewReplicaSetAvailable"));
        return context.report(finding);
    }

    if deployment.condition("Available")["status"] != "False" {
        return;
    }
    let lasted = context.since(condition::since(deployment, "Available"));
    if lasted.is_within(context.duration(&PROGRESS_GRACE)) {
        return context.note_unsettled(
            deployment,
            format!(
                "Deployment {} has had too few available replicas {}, which is within the grace period",
                deployment.full_name(),
                lasted.lasted()
            ),
        );
    }

    let title =
        format!("Deployment has had too few available replicas ({available}/{wanted}) {}", lasted.lasted());
    let finding = context
        .finding(codes::WORKLOAD_UNAVAILABLE, deployment, title)
        .evidence(condition::evidence(deployment, "Available", "status", "True"));
    context.report(finding.remedy(kubectl("describe", &ObjectRef::of(deployment))));
}

/// A StatefulSet's status has no timestamps, so it is reported only if it is unchanged and has no Ready pod.
fn stateful_set(context: &mut CheckContext<'_>, set: &Value) {
    let status = &set["status"];
    let Replicas { desired: wanted, current, ready, .. } = Replicas::of(set);
    let is_rolling = status["currentRevision"] != status["updateRevision"];
    let is_quiet = is_observed(set) && !is_rolling && !status.is_empty();
    if wanted == 0 || ready > 0 || !is_quiet {
        return;
    }
    let youngest = context.view().list_in("pods", set.namespace());
    let youngest = youngest.filter(|pod| pod.controller_of().is_some_and(|owner| owner.uid == set.uid()));
    let youngest = youngest.filter_map(created_at).max();
    let lasted = context.since(youngest.max(created_at(set)));
    if lasted.is_within(context.duration(&PROGRESS_GRACE)) {
        return;
    }

    let title = format!(
        "StatefulSet has 0/{wanted} replicas ready ({} created)",
        count_of(current.unsigned_abs(), "pod")
    );
    let finding = context
        .finding(codes::WORKLOAD_UNAVAILABLE, set, title)
        .evidence(Evidence::new("/status/readyReplicas", "0").expected(wanted.to_string()));
    context.report(finding.remedy(kubectl("describe", &ObjectRef::of(set))));
}

fn daemon_set(context: &mut CheckContext<'_>, set: &Value) {
    let status = &set["status"];
    if status.is_empty() || !is_observed(set) {
        return;
    }

    // A pod on an unreachable node counts as misscheduled, because it does not tolerate that taint.
    let unready = context.view().list("nodes").filter(|node| !node.is_ready()).count();
    let misplaced = status["numberMisscheduled"].int().saturating_sub(unready as i64);
    if misplaced > 0 {
        let finding = context
            .finding(
                codes::DAEMON_MISPLACED,
                set,
                format!(
                    "DaemonSet has misscheduled pods on {} where it should not run",
                    count_of(misplaced.unsigned_abs(), "node")
                ),
            )
            .evidence(
                Evidence::new("/status/numberMisscheduled", status["numberMisscheduled"].int().to_string())
                    .expected("0"),
            );
        context.report(finding);
    }

    let Replicas { desired: wanted, current: scheduled, .. } = Replicas::of(set);
    // A node that has just joined has no pod yet.
    let newest = context.view().list("nodes").filter_map(created_at).max();
    let lasted = context.since(newest.max(created_at(set)));
    if scheduled >= wanted || lasted.is_within(context.duration(&PROGRESS_GRACE)) {
        return;
    }

    let finding = context
        .finding(
            codes::DAEMON_PODS_MISSING,
            set,
            format!("DaemonSet has pods on only {scheduled}/{wanted} eligible nodes"),
        )
        .evidence(
            Evidence::new("/status/currentNumberScheduled", scheduled.to_string())
                .expected(wanted.to_string()),
        );
    context.report(finding);
}
