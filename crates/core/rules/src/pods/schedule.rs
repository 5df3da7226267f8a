//! Pods that are not scheduled.

use object::{ObjectExt, Value};
use report::{Code, Evidence, ObjectRef, Outcome};

use super::symptom::Symptom;
use super::{NOT_READY_GRACE, SCHEDULING_GRACE, condition_evidence, container};
use crate::context::CheckContext;
use crate::events;

pub(crate) const UNSCHEDULABLE: Code = Code::POD_UNSCHEDULABLE;
pub(crate) const NOT_SCHEDULED: Code = Code::POD_NOT_SCHEDULED;

pub(super) fn judge<'a>(
    context: &mut CheckContext<'a>,
    pod: &'a Value,
    owner: &ObjectRef,
) -> Option<Symptom<'a>> {
    let condition = pod.condition("PodScheduled");
    let reason = condition["reason"].str();
    if reason == "SchedulingGated" || !pod["spec"]["schedulingGates"].is_empty() {
        context.note(format!("Pod {}: held back by a scheduling gate", pod.full_name()));
        return None;
    }
    let since = condition["lastTransitionTime"].as_time().or_else(|| container::created(pod));
    let waited = context.since(since);
    if waited.is_within(context.duration(&SCHEDULING_GRACE)) {
        return None;
    }
    if pod["spec"]["priority"].int() < 0 {
        context
            .note(format!("Pod {}: a placeholder of negative priority that waits for room", pod.full_name()));
        return None;
    }
    let scaling = events::telling(context, pod, |event| event["reason"] == "TriggeredScaleUp");
    let nominated = pod["status"]["nominatedNodeName"].str();
    if (scaling.is_some() || !nominated.is_empty()) && waited.is_within(context.duration(&NOT_READY_GRACE)) {
        context.note(format!("Pod {}: room is being made for it", pod.full_name()));
        return None;
    }
    let why =
        "it does not run at all, and nothing changes until room, a node or the pod's own demands change";
    if reason == "Unschedulable" {
        let title = format!("no node fits, {}: {}", waited.lasted(), condition["message"].str());
        let mut symptom = Symptom::new(pod, UNSCHEDULABLE, Outcome::Fail, owner, title)
            .since(since)
            .because(why)
            .evidence(condition_evidence(pod, "PodScheduled", "reason", "a node"));
        let failed = events::telling(context, pod, |event| event["reason"] == "FailedScheduling");
        symptom.evidence.extend(failed.map(events::evidence));
        return Some(symptom.command("describe pod", "").remedy(
            "compare its requests, node selector, affinity and tolerations with what the nodes offer",
        ));
    }
    let scheduler = pod["spec"]["schedulerName"].as_str().unwrap_or("default-scheduler");
    if !reason.is_empty() {
        // `SchedulerError`: scheduling failed for a reason other than capacity.
        let title =
            format!("{scheduler} has failed at it {}: {}", waited.lasted(), condition["message"].str());
        return Some(
            Symptom::new(pod, NOT_SCHEDULED, Outcome::Fail, owner, title)
                .since(since)
                .because("it does not run at all; the scheduler tries again and meets the same")
                .evidence(condition_evidence(pod, "PodScheduled", "reason", "a node"))
                .command("describe pod", "")
                .remedy(format!("look into the log of {scheduler} and of the plugin or extender it names")),
        );
    }
    let title = format!("no scheduler has looked at it {}; it asks for {scheduler}", waited.lasted());
    Some(
        Symptom::new(pod, NOT_SCHEDULED, Outcome::Fail, owner, title)
            .since(since)
            .because("it does not run at all; the scheduler it names is not there or does not keep up")
            .evidence(Evidence::new("/spec/schedulerName", scheduler))
            .evidence(condition_evidence(pod, "PodScheduled", "status", "True"))
            .remedy(format!("see that a scheduler named {scheduler} runs and holds its lease"))
            .command("describe pod", ""),
    )
}
