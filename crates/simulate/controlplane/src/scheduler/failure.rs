//! Reports why a pod was not scheduled, and preempts other pods for it.

use super::{NAME, Scheduler, Unschedulable, nominated_node};
use crate::kinds::PODS;
use crate::machinery::{DeleteOptions, EventType, with_condition};
use object::{ObjectExt, Time, Value, value};
use std::rc::Rc;

pub(super) const NO_NODES: &str = "no nodes available to schedule pods";

/// What becomes of `status.nominatedNodeName` when a pod is not scheduled.
#[derive(Clone, Copy)]
pub(super) enum Nomination<'a> {
    Keep,
    Clear,
    Set(&'a str),
}

impl Scheduler {
    pub(super) async fn fail(self: &Rc<Self>, pod: &Value, failure: Unschedulable, moves: u64) {
        let total = self.cache.borrow().in_order().len();
        let mut message = if total == 0 {
            NO_NODES.to_owned()
        } else {
            format!("0/{total} nodes are available: {}.", failure.message)
        };
        let finds_no_victims =
            matches!(failure.preemption, Some(Err(_))) && pod["spec"]["preemptionPolicy"] != "Never";
        let mut nominated = None;
        match failure.preemption {
            Some(Ok(candidate)) => nominated = Some(candidate),
            _ if pod["spec"]["preemptionPolicy"] == "Never" => {
                message.push_str(" preemption: not eligible due to preemptionPolicy=Never.");
            }
            Some(Err(reasons)) if total > 0 => message.push_str(&format!(
                " no new claims to deallocate, preemption: 0/{total} nodes are available: {reasons}."
            )),
            _ => {}
        }
        if failure.awaits_detach {
            self.queue.back_off(pod.uid());
        } else {
            self.queue.park(pod.uid(), moves);
        }

        let nomination = match &nominated {
            Some(candidate) => Nomination::Set(&candidate.node),
            None if finds_no_victims && self.clears_nomination(pod) => Nomination::Clear,
            None => Nomination::Keep,
        };
        self.write_failure(pod, "Unschedulable", &message, nomination).await;
        if let Some(candidate) = nominated {
            for victim in &candidate.victims {
                self.evict(victim).await;
            }
            self.clear_lower_nominations(pod, &candidate.node).await;
        }
    }

    /// Clears the nomination of lower-priority pods on a node. They may no longer fit, and would block each
    /// other on every node (`getLowerPriorityNominatedPods`).
    async fn clear_lower_nominations(&self, pod: &Value, node: &str) {
        let priority = pod["spec"]["priority"].int();
        let nominated = self.pods.nominated().into_iter();
        let lower = nominated.filter(|other| {
            other["status"]["nominatedNodeName"] == node && other["spec"]["priority"].int() < priority
        });
        for other in lower.collect::<Vec<Value>>() {
            self.patch_status(&other, value!({"nominatedNodeName": null})).await;
            self.queue.retry(|waiting, _| waiting.uid() == other.uid());
        }
    }

    /// Returns whether preemption victims are still terminating on the pod's nominated node.
    pub(super) fn victims_are_leaving(&self, pod: &Value) -> bool {
        let nominated = pod["status"]["nominatedNodeName"].str();
        let cache = self.cache.borrow();
        let Some(node) = cache.node(nominated) else { return false };
        node.pods.iter().any(|info| info.priority < pod["spec"]["priority"].int() && info.pod().is_deleting())
    }

    pub(super) async fn write_failure(
        &self,
        pod: &Value,
        reason: &str,
        message: &str,
        nomination: Nomination<'_>,
    ) {
        self.client.record(pod, "", EventType::Warning, "FailedScheduling", message);
        let present = pod.condition("PodScheduled");
        let is_known = present["status"] == "False" && present["message"] == message;
        let keeps_node = match nomination {
            Nomination::Keep => true,
            Nomination::Clear => false,
            Nomination::Set(node) => nominated_node(pod) == node,
        };
        if is_known && keeps_node {
            return;
        }
        let now = Time::from_nanos(self.ctx.wall());
        let since =
            if present["status"] == "False" { present["lastTransitionTime"].clone() } else { now.into() };
        let condition = value!({
            "type": "PodScheduled", "observedGeneration": pod.generation(), "status": "False",
            "lastProbeTime": null, "lastTransitionTime": since, "reason": reason, "message": message,
        });
        let mut status = value!({"conditions": with_condition(&pod["status"]["conditions"], &condition)});
        match nomination {
            Nomination::Keep => {}
            Nomination::Clear => status.set(&["nominatedNodeName"], Value::Null),
            Nomination::Set(node) => status.set(&["nominatedNodeName"], node),
        }
        self.patch_status(pod, status).await;
    }

    async fn evict(&self, victim: &Value) {
        let now = Time::from_nanos(self.ctx.wall());
        let condition = value!({
            "type": "DisruptionTarget", "observedGeneration": victim.generation(), "status": "True",
            "lastProbeTime": null, "lastTransitionTime": now, "reason": "PreemptionByScheduler",
            "message": format!("{NAME}: preempting to accommodate a higher priority pod"),
        });
        self.patch_status(
            victim,
            value!({"conditions": with_condition(&victim["status"]["conditions"], &condition)}),
        )
        .await;
        let options = DeleteOptions { uid: Some(victim.uid().into()), ..DeleteOptions::default() };
        if let Err(error) = self.client.delete(&PODS, victim.namespace(), victim.name(), &options).await {
            self.ctx.trace("preemption-failed", &victim.full_name(), || error.to_string());
        }
    }

    async fn patch_status(&self, pod: &Value, status: Value) {
        let patch = value!({"metadata": {"uid": pod.uid()}, "status": status});
        if let Err(error) = self.client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await
        {
            self.ctx.trace("status-failed", &pod.full_name(), || error.to_string());
        }
    }
}
