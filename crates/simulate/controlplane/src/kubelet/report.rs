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

/// A status, with the version of the pod and the time for which it was computed.
struct Report {
    pod: Value,
    wall: Time,
    status: Value,
}

fn shows(pod: &Value, status: &Value) -> bool {
    status.entries().all(|(key, value)| pod["status"][key.as_str()] == *value)
}

fn has_same_spec(old: &Value, new: &Value) -> bool {
    old["spec"].same(&new["spec"]) && old.generation() == new.generation()
}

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
        while let Some(report) = self.unreported() {
            // Boxed, so that a worker that only waits is small.
            if Box::pin(self.write_status(report)).await {
                return;
            }
            self.kubelet.ctx.sleep(WRITE_PAUSE).await;
        }
    }

    /// Returns the true status, if the pod shows another.
    fn unreported(&self) -> Option<Report> {
        let pod = self.pod();
        let wall = self.wall();
        if self.agreed.borrow().as_ref().is_some_and(|agreed| self.has_same_status(agreed, &pod)) {
            return None;
        }
        let status = self.status_of(&pod, wall);
        if shows(&pod, &status) {
            self.agreed.replace(Some(pod));
            return None;
        }
        (!self.is_forgotten.get()).then_some(Report { pod, wall, status })
    }

    /// Returns whether the status that was last computed, for one version of the pod, holds for another.
    fn has_same_status(&self, old: &Value, new: &Value) -> bool {
        old["status"].same(&new["status"])
            && has_same_spec(old, new)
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
    async fn write_status(&self, Report { mut pod, wall, mut status }: Report) -> bool {
        let client = &self.kubelet.client;
        if !self.kubelet.is_current() {
            // The live object has the conditions that other components wrote in the meantime.
            let Ok(live) = client.get(&PODS, pod.namespace(), pod.name()).await else { return true };
            if live.uid() != pod.uid() {
                return true;
            }
            // Timestamps in a status have whole seconds. The phase of an adopted pod can follow the cached one.
            let now = self.wall();
            if now.unix_seconds() != wall.unix_seconds()
                || !self.has_same_status(&pod, &live)
                || self.is_adopted
            {
                status = self.status_of(&live, now);
            }
            pod = live;
        }
        let patch = value!({"metadata": {"uid": pod.uid()}, "status": &status});
        match client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await {
            Ok(updated) => {
                if !self.is_adopted && has_same_spec(&pod, &updated) && shows(&updated, &status) {
                    self.agreed.replace(Some(updated.clone()));
                }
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
