//! The reporting side of a pod worker: the pod's phase, and when its status is written (`pkg/kubelet/status`).

use super::container::{Container, ContainerState};
use super::evicted::evicted_status;
use super::status::{StatusInputs, as_found, compute};
use super::worker::{PodWorker, WRITE_PAUSE};
use crate::kinds::PODS;
use object::{ObjectExt, Time, Value, value};
use std::time::Duration;

/// The longest time for which a brief kubelet leaves the status of a starting pod unreported.
const UNREPORTED_MAX: Duration = Duration::from_secs(2);

impl PodWorker {
    pub(super) fn phase(&self) -> &'static str {
        let containers = self.containers.borrow();
        if self.evicted.borrow().is_some() && self.has_stopped() {
            return "Failed";
        }
        let is_frozen = |c: &Container| matches!(c.state, ContainerState::Frozen(..));
        if self.found.borrow().is_some() || self.is_adopted && containers.iter().any(is_frozen) {
            return match self.pod.borrow().phase() {
                "Running" => "Running",
                "Succeeded" => "Succeeded",
                "Failed" => "Failed",
                _ => "Pending",
            };
        }
        let code = |c: &Container| {
            if let ContainerState::Ended(t) = &c.state { t["exitCode"].as_i64() } else { None }
        };
        if containers.iter().any(|c| c.is_init && code(c).is_some_and(|code| code != 0)) {
            return "Failed";
        }
        let main: Vec<&Container> = containers.iter().filter(|c| !c.is_init && !c.is_ephemeral).collect();
        if main.iter().all(|c| code(c).is_some()) {
            return if main.iter().all(|c| code(c) == Some(0)) { "Succeeded" } else { "Failed" };
        }
        let has_started = |c: &&Container| {
            matches!(c.state, ContainerState::Running { .. } | ContainerState::Ended(_)) || c.restarts > 0
        };
        let init_done =
            containers.iter().filter(|c| c.is_init && !c.is_sidecar()).all(|c| code(c) == Some(0));
        if init_done && main.iter().any(has_started) { "Running" } else { "Pending" }
    }

    /// Returns whether the pod is still starting, and its next status is so near that this one can be left out.
    pub(super) fn is_coming_up(&self) -> bool {
        let now = self.kubelet.ctx.now();
        self.kubelet.is_brief()
            && self.pod.borrow().phase() == "Pending"
            && self.containers.borrow().iter().any(|c| c.comes_up_by(now, now + UNREPORTED_MAX))
    }

    /// Writes the status if it differs from what the API server has.
    pub(super) async fn report(&self) {
        while let Some((pod, status)) = self.unreported() {
            // Boxed, so that a worker that only waits is small.
            if Box::pin(self.write_status(&pod, status)).await {
                return;
            }
            self.kubelet.ctx.sleep(WRITE_PAUSE).await;
        }
    }

    /// Returns the pod and its true status, if the pod shows another.
    fn unreported(&self) -> Option<(Value, Value)> {
        let (pod, wall) = (self.pod(), self.wall());
        if self.is_still_shown(&pod) {
            return None;
        }
        let status = self.status_of(&pod, wall);
        if status.entries().all(|(key, value)| pod["status"][key.as_str()] == *value) {
            self.agreed.replace(Some(pod));
            return None;
        }
        (!self.is_forgotten.get()).then_some((pod, status))
    }

    /// Returns whether nothing that determines the status has changed since the pod last showed the true one.
    fn is_still_shown(&self, pod: &Value) -> bool {
        let is_same = |agreed: &Value| {
            agreed["status"].same(&pod["status"])
                && agreed["spec"].same(&pod["spec"])
                && agreed.generation() == pod.generation()
        };
        self.agreed.borrow().as_ref().is_some_and(is_same)
            && self.evicted.borrow().is_none()
            && self.shows_containers()
    }

    /// Returns whether no container has changed since the status was last computed.
    pub(super) fn shows_containers(&self) -> bool {
        let now = self.kubelet.ctx.now();
        self.found.borrow().is_some()
            || self.containers.borrow().iter().all(|c| c.shown_status(now).is_some())
    }

    /// Tries to write the status once. Returns false if it must be tried again.
    async fn write_status(&self, pod: &Value, mut status: Value) -> bool {
        let client = &self.kubelet.client;
        if !self.kubelet.is_current() {
            // The live object has the conditions that other components wrote in the meantime.
            match client.get(&PODS, pod.namespace(), pod.name()).await {
                Ok(live) if live.uid() == pod.uid() => status = self.status_of(&live, self.wall()),
                _ => return true,
            }
        }
        let patch = value!({"metadata": {"uid": pod.uid()}, "status": status});
        match client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await {
            Ok(updated) => {
                if updated.revision() > self.pod.borrow().revision() {
                    *self.pod.borrow_mut() = updated;
                }
                true
            }
            Err(error) => error.is_not_found(),
        }
    }

    /// Marks the pod as changed, so that its status is computed from now on.
    pub(super) fn touch(&self) {
        self.found.take();
        self.agreed.take();
    }

    fn wall(&self) -> Time {
        Time::from_nanos(self.kubelet.ctx.wall())
    }

    fn status_of(&self, pod: &Value, wall: Time) -> Value {
        self.agreed.take();
        if let Some(found) = &*self.found.borrow() {
            return as_found(found, pod, wall);
        }
        let containers = self.containers.borrow();
        let has_started =
            containers.iter().any(|c| !matches!(c.state, ContainerState::Waiting { due: None, .. }));
        let (pod_ips, start_time) =
            self.constants.get_or_init(|| (value!([{"ip": self.address.as_str()}]), self.start_time.into()));
        let status = compute(&StatusInputs {
            pod,
            containers: &containers,
            phase: self.phase(),
            pod_ips,
            host_ips: self.kubelet.machine.host_ips(),
            start_time,
            sandbox: has_started,
            now: self.kubelet.ctx.now(),
            wall,
        });
        match &*self.evicted.borrow() {
            Some((reason, message)) => evicted_status(status, pod, (reason, message), self.wall()),
            None => status,
        }
    }
}
