//! The lifecycle of one container: waiting, running, terminated and restarted.

use crate::behaviour::{Behaviour, ExitBehaviour, ResourceUsage};
use crate::constants::{CONTAINER_BACKOFF_MAX, CONTAINER_BACKOFF_MIN, CONTAINER_BACKOFF_RESET};
use crate::dataplane::ListeningContainer;
use object::{Quantity, Text, Time, Value, sha256, value};
use sim::{Ctx, Instant};
use std::cell::RefCell;
use std::time::Duration;

#[derive(Clone, Debug, PartialEq)]
pub(super) enum ContainerState {
    /// Waiting for its first start or a restart.
    Waiting {
        /// The reason in the container status.
        reason: &'static str,
        /// When it starts; `None` when it waits for something else.
        due: Option<Instant>,
    },
    Running {
        /// The start time.
        since: Time,
        /// The same on the monotonic clock.
        started: Instant,
        /// When it ends by itself, and how.
        end: Option<(Instant, ContainerExit)>,
        /// When its readiness probe first succeeds.
        ready_at: Option<Instant>,
    },
    /// Terminated and will not restart.
    Ended(Value),
    /// Keeps the status from a dump, until its restart if one is pending.
    Frozen(Value, Option<Instant>),
}

/// How a container ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ContainerExit {
    pub(super) code: i32,
    pub(super) reason: &'static str,
}

/// One container of a pod.
#[derive(Clone, Debug)]
pub(super) struct Container {
    pub(super) name: Text,
    pub(super) image: Text,
    pub(super) spec: Value,
    pub(super) is_init: bool,
    /// Whether it is an ephemeral debug container.
    pub(super) is_ephemeral: bool,
    pub(super) state: ContainerState,
    pub(super) last: Value,
    pub(super) restarts: i64,
    /// The container ID, once it has started.
    pub(super) id: Text,
    /// Its status when this kubelet adopted it, if it did.
    pub(super) found: Value,
    /// Its status as it was last computed.
    pub(super) shown: RefCell<Option<ShownStatus>>,
    usage: ResourceUsage,
    pause: Duration,
}

/// A container status, with the facts that determine it.
#[derive(Clone, Debug)]
pub(super) struct ShownStatus {
    pub(super) status: Value,
    pub(super) state: ContainerState,
    pub(super) restarts: i64,
    pub(super) is_ready: bool,
}

impl Container {
    pub(super) fn new(spec: &Value, is_init: bool) -> Self {
        Self {
            name: spec["name"].as_text().cloned().unwrap_or_default(),
            image: spec["image"].as_text().cloned().unwrap_or_default(),
            spec: spec.clone(),
            is_init,
            is_ephemeral: false,
            state: ContainerState::Waiting {
                reason: if is_init { "PodInitializing" } else { "ContainerCreating" },
                due: None,
            },
            last: Value::map(),
            restarts: 0,
            id: Text::default(),
            found: Value::Null,
            shown: RefCell::default(),
            usage: ResourceUsage::default(),
            pause: Duration::ZERO,
        }
    }

    /// Creates an ephemeral container.
    pub(super) fn ephemeral(spec: &Value) -> Self {
        Self { is_ephemeral: true, ..Self::new(spec, false) }
    }

    /// Adopts a container from its status. A running one keeps running, one in CrashLoopBackOff keeps
    /// waiting, and all others are frozen. `policy` is the pod's `restartPolicy`.
    pub(super) fn adopt(&mut self, status: &Value, (now, wall): (Instant, Time), policy: &str) {
        self.restarts = status["restartCount"].int();
        self.last = status["lastState"].clone();
        self.id = status["containerID"].as_text().cloned().unwrap_or_default();
        self.found = status.clone();
        let state = &status["state"];
        let until = |ended: &Value, pause: Duration| {
            let since = ended["finishedAt"].as_time().unwrap_or(wall);
            now + (since + pause).since(wall)
        };
        if let Some(terminated) = state.get("terminated") {
            if !self.starts_again(policy, terminated["exitCode"].int()) {
                self.state = ContainerState::Ended(terminated.clone());
                return;
            }
            // The kubelet had just observed the exit.
            self.restarts += 1;
            self.last = value!({"terminated": terminated});
            self.pause = back_off(self.restarts);
            self.state = ContainerState::Frozen(status.clone(), Some(until(terminated, self.pause)));
        } else if let Some(running) = state.get("running") {
            let since = running["startedAt"].as_time().unwrap_or(Time::UNIX_EPOCH);
            let ready_at = status["ready"].bool().then_some(now);
            self.state = ContainerState::Running { since, started: now, end: None, ready_at };
        } else if state["waiting"]["reason"] == "CrashLoopBackOff" {
            self.pause = back_off(self.restarts);
            self.state =
                ContainerState::Frozen(status.clone(), Some(until(&self.last["terminated"], self.pause)));
        } else if !state.is_empty() {
            self.state = ContainerState::Frozen(status.clone(), None);
        }
    }

    /// Returns whether it was still being created, without any error, when it was adopted.
    pub(super) fn is_being_created(&self) -> bool {
        let state = &self.found["state"];
        let is_usual = matches!(state["waiting"]["reason"].str(), "ContainerCreating" | "PodInitializing");
        self.restarts == 0 && (self.is_init || state.is_empty() || is_usual)
    }

    /// Returns whether the pod's `restartPolicy` restarts it after an exit.
    pub(super) fn starts_again(&self, policy: &str, code: i64) -> bool {
        match (self.is_init, self.is_sidecar()) {
            _ if self.is_ephemeral => false,
            (_, true) => true,
            (true, false) => code != 0 && policy != "Never",
            (false, false) => policy == "Always" || (policy == "OnFailure" && code != 0),
        }
    }

    /// Resumes an adopted container after a kubelet restart. A running one follows its behaviour; one that
    /// waited for its turn or for a now forgotten backoff is started.
    pub(super) fn resume(&mut self, ctx: &Ctx, entity: &str, behaviour: &Behaviour) {
        self.pause = Duration::ZERO;
        match self.state.clone() {
            ContainerState::Running { since, ready_at: was_ready, .. } => {
                let id = self.id.clone();
                self.start(ctx, entity, behaviour);
                self.id = id;
                if let ContainerState::Running { since: now, ready_at, .. } = &mut self.state {
                    (*now, *ready_at) = (since, was_ready.or(*ready_at));
                }
            }
            ContainerState::Frozen(..) if self.restarts > 0 => {
                self.state = ContainerState::Waiting { reason: "CrashLoopBackOff", due: Some(ctx.now()) };
            }
            ContainerState::Frozen(..) => {
                let reason = if self.is_init { "PodInitializing" } else { "ContainerCreating" };
                self.state = ContainerState::Waiting { reason, due: None };
            }
            ContainerState::Waiting { .. } | ContainerState::Ended(_) => {}
        }
    }

    /// Returns whether it is a sidecar: an init container that keeps running.
    pub(super) fn is_sidecar(&self) -> bool {
        self.is_init && self.spec["restartPolicy"] == "Always"
    }

    /// Starts it.
    pub(super) fn start(&mut self, ctx: &Ctx, entity: &str, behaviour: &Behaviour) {
        let now = ctx.now();
        let draw = |site: &'static str, span: crate::behaviour::DurationRange| {
            ctx.choose_duration(site, entity, span.min, span.max)
        };

        let end = match behaviour.course {
            ExitBehaviour::Forever => None,
            ExitBehaviour::Exits { after, code } => {
                let reason = if code == 0 { "Completed" } else { "Error" };
                Some((now + draw("container-run", after), ContainerExit { code, reason }))
            }
            ExitBehaviour::OomKilled { after } => {
                Some((now + draw("container-run", after), ContainerExit { code: 137, reason: "OOMKilled" }))
            }
            ExitBehaviour::Hangs { after } => {
                // Only a liveness probe notices a hang, after failureThreshold periods.
                let probe = &self.spec["livenessProbe"];
                (!probe.is_null()).then(|| {
                    let period = probe["periodSeconds"].as_i64().unwrap_or(10).unsigned_abs();
                    let failures = probe["failureThreshold"].as_i64().unwrap_or(3).unsigned_abs();
                    let detection_time = Duration::from_secs(period * failures);
                    (
                        now + draw("container-run", after) + detection_time,
                        ContainerExit { code: 137, reason: "Error" },
                    )
                })
            }
        };

        // A container that reaches its memory limit is killed, unless it exits first.
        self.usage = behaviour.usage;
        let limit = Quantity::of(&self.spec["resources"]["limits"]["memory"]).unwrap_or_default().value();
        let killed = behaviour.usage.memory.reaches(limit).filter(|_| limit > 0);
        let killed = killed.map(|after| (now + after, ContainerExit { code: 137, reason: "OOMKilled" }));
        let end = end.into_iter().chain(killed).min_by_key(|(at, _)| *at);

        let probe = &self.spec["readinessProbe"];
        let ready_at = if probe.is_null() {
            Some(now)
        } else {
            behaviour.ready_after.map(|span| {
                let delay = Duration::from_secs(probe["initialDelaySeconds"].int().unsigned_abs());
                now + draw("container-ready", span).max(delay)
            })
        };

        let since = Time::from_nanos(ctx.wall());
        self.id = container_id(&format!("{entity} {}", since.as_nanos()));
        self.state = ContainerState::Running { since, started: now, end, ready_at };
    }

    /// Keeps a running container from becoming ready before `earliest`. Init containers are not delayed.
    pub(super) fn delay_readiness(&mut self, earliest: Instant) {
        if let (ContainerState::Running { ready_at: Some(at), .. }, false) = (&mut self.state, self.is_init) {
            *at = earliest.max(*at);
        }
    }

    /// Terminates it and schedules its restart, if any.
    pub(super) fn end(&mut self, ctx: &Ctx, end: ContainerExit, restarts: bool, pause_max: Duration) {
        let ContainerState::Running { since, started, .. } = &self.state else { return };
        let now = ctx.now();
        let ran = now.since(*started);
        let terminated = value!({
            "exitCode": end.code, "reason": end.reason, "startedAt": *since,
            "finishedAt": Time::from_nanos(ctx.wall()), "containerID": &self.id,
        });
        if !restarts {
            self.state = ContainerState::Ended(terminated);
            return;
        }
        // The first restart is immediate; later ones back off until it has run for a while.
        let pause = if ran >= CONTAINER_BACKOFF_RESET { Duration::ZERO } else { self.pause };
        self.pause = if pause.is_zero() { CONTAINER_BACKOFF_MIN } else { (pause * 2).min(pause_max) };
        self.last = value!({"terminated": terminated});
        self.restarts += 1;
        let reason = if pause.is_zero() { "ContainerCreating" } else { "CrashLoopBackOff" };
        self.state = ContainerState::Waiting { reason, due: Some(now + pause.min(pause_max)) };
    }

    /// Returns its current usage of a resource.
    pub(super) fn used(
        &self,
        of: impl Fn(&ResourceUsage) -> crate::behaviour::ByteUsage,
        now: Instant,
    ) -> i64 {
        match &self.state {
            ContainerState::Running { started, .. } => of(&self.usage).after(now.since(*started)),
            _ => 0,
        }
    }

    /// Returns whether it counts as ready.
    pub(super) fn is_ready(&self, now: Instant) -> bool {
        match &self.state {
            _ if self.is_ephemeral => false,
            ContainerState::Running { ready_at, .. } => ready_at.is_some_and(|at| at <= now),
            ContainerState::Ended(terminated) => self.is_init && terminated["exitCode"] == 0,
            ContainerState::Frozen(status, _) => status["ready"].bool(),
            ContainerState::Waiting { .. } => false,
        }
    }

    /// Returns its listening ports; `None` unless it is running.
    pub(super) fn listener(&self) -> Option<ListeningContainer> {
        if self.is_ephemeral {
            return None;
        }
        let ContainerState::Running { ready_at: from, .. } = self.state else { return None };
        Some(ListeningContainer::of(&self.spec, from))
    }

    /// Returns the status that was last computed, if it is still true.
    pub(super) fn shown_status(&self, now: Instant) -> Option<Value> {
        let shown = self.shown.borrow();
        let is_true = |shown: &&ShownStatus| {
            shown.state == self.state
                && shown.restarts == self.restarts
                && shown.is_ready == self.is_ready(now)
        };
        shown.as_ref().filter(is_true).map(|shown| shown.status.clone())
    }

    /// Returns whether it starts or becomes ready for the first time before `soon`.
    pub(super) fn comes_up_by(&self, now: Instant, soon: Instant) -> bool {
        let due = match self.state {
            ContainerState::Waiting { due, .. } => due,
            ContainerState::Running { ready_at, .. } => ready_at,
            ContainerState::Ended(_) | ContainerState::Frozen(..) => None,
        };
        self.restarts == 0 && due.is_some_and(|due| now < due && due <= soon)
    }

    /// Returns the time of its next scheduled state change.
    pub(super) fn next_due(&self, now: Instant) -> Option<Instant> {
        match &self.state {
            ContainerState::Waiting { due, .. } | ContainerState::Frozen(_, due) => *due,
            ContainerState::Running { end, ready_at, .. } => {
                let ready = ready_at.filter(|at| *at > now);
                end.map(|(at, _)| at).into_iter().chain(ready).min()
            }
            ContainerState::Ended(_) => None,
        }
    }
}

/// Returns the backoff after the given number of restarts.
fn back_off(restarts: i64) -> Duration {
    let doublings = u32::try_from(restarts - 1).unwrap_or(0).min(10);
    (CONTAINER_BACKOFF_MIN * (1 << doublings)).min(CONTAINER_BACKOFF_MAX)
}

/// Derives a container ID deterministically from a text.
fn container_id(text: &str) -> Text {
    format!("containerd://{}", sha256::sha256_hex(&sha256::sha256(text.as_bytes()))).into()
}
