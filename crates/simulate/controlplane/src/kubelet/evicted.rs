//! The eviction side of a pod worker: container usage and requests, and forced termination.

use super::container::{Container, ContainerState};
use super::eviction::{EVICTED, Resource};
use super::worker::PodWorker;
use crate::machinery::EventType;
use object::{ObjectExt, Quantity, Text, Time, Value, value};
use sim::Instant;
use std::time::Duration;

/// The reason for a pod that exceeded `activeDeadlineSeconds`.
const OVERDUE: &str = "DeadlineExceeded";
const OVERDUE_MESSAGE: &str = "Pod was active on the node longer than the specified deadline";

impl PodWorker {
    /// Returns how many bytes of a resource its containers use.
    pub(super) fn used(&self, resource: Resource, now: Instant) -> i64 {
        self.containers.borrow().iter().map(|container| used(container, resource, now)).sum()
    }

    /// Returns its containers' requests of a resource, in bytes.
    pub(super) fn requested(&self, resource: Resource) -> i64 {
        self.containers.borrow().iter().filter(|c| !c.is_init).map(|c| requested(c, resource)).sum()
    }

    /// Returns the containers whose usage exceeds their request, with both in bytes.
    pub(super) fn excesses(&self, resource: Resource, now: Instant) -> Vec<(Text, i64, i64)> {
        let containers = self.containers.borrow();
        let amounts =
            containers.iter().map(|c| (c.name.clone(), used(c, resource, now), requested(c, resource)));
        amounts.filter(|(_, used, request)| used > request).collect()
    }

    /// Returns a container that exceeds its ephemeral storage limit, and the limit.
    pub(super) fn over_disk_limit(&self, now: Instant) -> Option<(Text, String)> {
        let containers = self.containers.borrow();
        let over = |container: &&Container| {
            let limit = Quantity::of(&container.spec["resources"]["limits"][Resource::Disk.name()]);
            let limit = limit.unwrap_or_default().value();
            limit > 0 && used(container, Resource::Disk, now) > limit
        };
        let container = containers.iter().find(over)?;
        let limit = container.spec["resources"]["limits"][Resource::Disk.name()].str().to_owned();
        Some((container.name.clone(), limit))
    }

    /// Returns whether the pod is running and not terminating.
    pub(super) fn may_be_evicted(&self) -> bool {
        let runs = self.containers.borrow().iter().any(|c| matches!(c.state, ContainerState::Running { .. }));
        runs && !self.is_over() && self.evicted.borrow().is_none()
    }

    /// Evicts the pod.
    pub(super) fn evict(&self, message: &str) {
        *self.evicted.borrow_mut() = Some((EVICTED, message.to_owned()));
        self.changed.notify_one();
    }

    /// Returns how long the pod may still be active, if that is limited (`pkg/kubelet/active_deadline.go`).
    pub(super) fn time_left(&self) -> Option<Duration> {
        let limit = self.pod.borrow()["spec"]["activeDeadlineSeconds"].as_i64()?;
        let passed = Time::from_nanos(self.kubelet.ctx.wall()).since(self.start_time);
        Some(Duration::from_secs(limit.unsigned_abs()).saturating_sub(passed))
    }

    /// Returns whether it was deleted, or has been active for too long.
    pub(super) fn is_ending(&self) -> bool {
        self.is_over() || self.time_left().is_some_and(|left| left.is_zero())
    }

    /// Ends the pod if it has been active for too long.
    pub(super) fn end_if_overdue(&self) {
        if self.evicted.borrow().is_none() && self.time_left().is_some_and(|left| left.is_zero()) {
            *self.evicted.borrow_mut() = Some((OVERDUE, OVERDUE_MESSAGE.to_owned()));
            self.kubelet.client.record(&self.pod(), "", EventType::Normal, OVERDUE, OVERDUE_MESSAGE);
        }
    }

    /// Returns whether no container runs or is about to.
    pub(super) fn has_stopped(&self) -> bool {
        !self.containers.borrow().iter().any(|c| matches!(c.state, ContainerState::Running { .. }))
    }
}

fn used(container: &Container, resource: Resource, now: Instant) -> i64 {
    container.used(
        |usage| match resource {
            Resource::Memory => usage.memory,
            Resource::Disk => usage.disk,
        },
        now,
    )
}

fn requested(container: &Container, resource: Resource) -> i64 {
    Quantity::of(&container.spec["resources"]["requests"][resource.name()]).unwrap_or_default().value()
}

/// Marks a pod's status as evicted (`pkg/kubelet/eviction/eviction_manager.go`, `evictPod`).
pub(super) fn evicted_status(
    mut status: Value,
    pod: &Value,
    (reason, message): (&str, &str),
    now: Time,
) -> Value {
    status.set(&["reason"], reason);
    status.set(&["message"], message);
    if reason != EVICTED {
        return status;
    }
    let before = pod.condition("DisruptionTarget");
    let since: Value =
        if before["status"] == "True" { before["lastTransitionTime"].clone() } else { now.into() };
    let others = status["conditions"].items().iter().filter(|c| c["type"] != "DisruptionTarget").cloned();
    let target = value!({
        "type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet", "message": message,
        "lastProbeTime": null, "lastTransitionTime": since, "observedGeneration": pod.generation(),
    });
    let conditions: Value = others.chain([target]).collect();
    status.set(&["conditions"], conditions);
    status
}
