//! The worker of one pod: volumes, images, containers, probes and termination (`pkg/kubelet/pod_workers.go`).

use super::Kubelet;
use super::container::{Container, ContainerExit, ContainerState};
use super::eviction::EVICTED;
use crate::command::Script;
use crate::constants::EVICTION_GRACE;
use crate::dataplane::Socket;
use crate::kinds::PODS;
use crate::machinery::{DeleteOptions, EventType, ObjectKey, is_pod_terminal};
use crate::pod_programs::PlayedContainer;
use crate::scheduler::claim_names;
use object::{ObjectExt, Text, Time, Value, value};
use sim::Instant;
use sim::sync::Notify;
use std::cell::{Cell, OnceCell, RefCell};
use std::fmt::Display;
use std::rc::Rc;
use std::time::Duration;

/// From a container's creation to its start.
const START_MIN: Duration = Duration::from_millis(100);
const START_MAX: Duration = Duration::from_millis(600);
/// How often to poll for missing volumes.
const VOLUME_POLL: Duration = Duration::from_secs(1);
/// How long the unmounting of a pod's volumes takes.
const UNMOUNT_MIN: Duration = Duration::from_millis(100);
const UNMOUNT_MAX: Duration = Duration::from_secs(1);
/// A pod that had been in ContainerCreating for less than this when the dump was taken continues to start.
/// One that took longer is waiting for something that the dump does not show.
const MAKING_MAX: Duration = Duration::from_secs(120);
/// Delay before a status that could not be written is written again.
pub(super) const WRITE_PAUSE: Duration = Duration::from_secs(1);

/// Why a node rejects a pod.
pub(super) struct AdmissionRejection {
    pub(super) reason: String,
    pub(super) message: String,
}

/// One pod on its node.
pub(super) struct PodWorker {
    pub(super) kubelet: Rc<Kubelet>,
    pub(super) pod: RefCell<Value>,
    pub(super) changed: Notify,
    key: ObjectKey,
    /// The pod's namespace and name, which key its random choices.
    full_name: String,
    pub(super) is_forgotten: Cell<bool>,
    /// Whether the pod is deleted.
    is_gone: Cell<bool>,
    pub(super) containers: RefCell<Vec<Container>>,
    /// The running containers that users' programs play.
    pub(super) played: RefCell<Vec<Rc<PlayedContainer>>>,
    pub(super) address: String,
    pub(super) start_time: Time,
    /// The address and the start time as they stand in the status.
    pub(super) constants: OnceCell<(Value, Value)>,
    /// Why the node refused the pod.
    refused: Option<AdmissionRejection>,
    /// The reason and message with which the node terminates the pod.
    pub(super) evicted: RefCell<Option<(&'static str, String)>>,
    /// Whether the pod existed before this kubelet started.
    pub(super) is_adopted: bool,
    /// The status at adoption, as long as the pod has not changed since.
    pub(super) found: RefCell<Option<Value>>,
    /// The last version of the pod that was found to show its true status.
    pub(super) agreed: RefCell<Option<Value>>,
    /// Whether it uses volumes that are not recorded yet.
    has_old_volumes: bool,
}

/// Returns the duration of the preStop hook, if it is trivial enough to interpret.
pub fn pre_stop_duration(container: &Value) -> Duration {
    let hook = &container["lifecycle"]["preStop"];
    let command: Vec<&str> = hook["exec"]["command"].items().iter().map(Value::str).collect();
    let scripted = Script::of(&command, Time::default()).and_then(|script| script.lasts);
    Duration::from_secs(hook["sleep"]["seconds"].int().unsigned_abs()) + scripted.unwrap_or_default()
}

/// Returns the containers of a pod as they are before any starts.
fn containers_of(pod: &Value) -> Vec<Container> {
    let specs = |field: &str, is_init: bool| {
        pod["spec"][field].items().iter().map(move |spec| Container::new(spec, is_init)).collect::<Vec<_>>()
    };
    let mut containers = specs("initContainers", true);
    let has_init = !containers.is_empty();
    containers.extend(specs("containers", false));
    containers.extend(pod["spec"]["ephemeralContainers"].items().iter().map(Container::ephemeral));
    if has_init {
        for container in &mut containers {
            container.state = ContainerState::Waiting { reason: "PodInitializing", due: None };
        }
    }
    containers
}

impl PodWorker {
    /// Creates the worker of a pod. The volumes of a pod that `was_steady` are already recorded.
    pub(super) fn new(kubelet: &Rc<Kubelet>, pod: &Value, was_steady: bool) -> Rc<Self> {
        let now = kubelet.ctx.now();
        let mut containers = containers_of(pod);
        let status = &pod["status"];
        let is_restart = kubelet.ctx.incarnation() > 1;
        let wall = Time::from_nanos(kubelet.ctx.wall());

        let has_begun = !status["startTime"].is_null();
        if has_begun {
            let policy = pod["spec"]["restartPolicy"].str();
            let lists = ["initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses"];
            for container_status in lists.iter().flat_map(|list| status[*list].items()) {
                if let Some(container) = containers.iter_mut().find(|c| container_status["name"] == *c.name) {
                    container.adopt(container_status, (now, wall), policy);
                    if is_restart {
                        let behaviour =
                            kubelet.world.behaviours.borrow().of(pod, &container.spec, container.is_init);
                        let entity = format!("{} {}", pod.full_name(), container.name);
                        container.resume(&kubelet.ctx, &entity, &behaviour);
                    }
                }
            }
        }

        let start_time = status["startTime"].as_time().unwrap_or(wall);
        // A restarted kubelet finishes starting its pods, and so does one that adopts a pod that was just
        // being created.
        let is_being_created =
            wall.since(start_time) < MAKING_MAX && containers.iter().all(Container::is_being_created);
        let is_adopted = has_begun && !(status["phase"] == "Pending" && (is_restart || is_being_created));
        if has_begun && !is_adopted && !is_restart {
            containers = containers_of(pod);
        }

        let address = status["podIP"].as_str().map_or_else(|| kubelet.address(), str::to_owned);
        let was_admitted = is_adopted || has_begun && !is_restart;
        let refused = if was_admitted { None } else { kubelet.admission_rejection(pod) };
        let has_old_volumes = is_adopted && !was_steady && !is_pod_terminal(pod);
        if has_old_volumes {
            kubelet.volumes.one_more_unknown();
        }

        Rc::new(Self {
            kubelet: kubelet.clone(),
            pod: RefCell::new(pod.clone()),
            changed: Notify::named("pod-worker"),
            key: ObjectKey::of(pod),
            full_name: pod.full_name(),
            is_forgotten: Cell::new(false),
            is_gone: Cell::new(false),
            containers: RefCell::new(containers),
            played: RefCell::default(),
            address,
            start_time,
            constants: OnceCell::new(),
            agreed: RefCell::default(),
            refused,
            evicted: RefCell::default(),
            is_adopted,
            found: RefCell::new((is_adopted && !is_restart).then(|| status.clone())),
            has_old_volumes,
        })
    }

    pub(super) fn update(&self, pod: &Value) {
        *self.pod.borrow_mut() = pod.clone();
        self.changed.notify_one();
    }

    pub(super) fn forget(&self) {
        self.is_forgotten.set(true);
        self.changed.notify_one();
    }

    /// Returns whether the node admitted the pod.
    pub(super) fn was_admitted(&self) -> bool {
        self.refused.is_none()
    }

    pub(super) fn pod(&self) -> Value {
        self.pod.borrow().clone()
    }

    /// Runs the pod until it is deleted.
    pub(super) async fn run(self: Rc<Self>) {
        if self.has_old_volumes {
            self.kubelet.ctx.spawn("pod-volumes", self.clone().take_over_volumes());
        }
        self.clone().live().await;
        self.close_sockets();
        self.is_gone.set(true);
        self.kubelet.volumes.release(self.pod().uid());
    }

    /// Finds the volumes of an adopted pod.
    async fn take_over_volumes(self: Rc<Self>) {
        while !self.is_gone.get() && !self.kubelet.take_over_volumes(&self.pod()).await {
            self.kubelet.ctx.sleep(VOLUME_POLL).await;
        }
        if self.is_gone.get() {
            self.kubelet.volumes.release(self.pod().uid());
        }
        self.kubelet.volumes.one_less_unknown();
    }

    async fn live(self: Rc<Self>) {
        if let Some(refusal) = &self.refused {
            return Box::pin(self.refuse(refusal)).await;
        }
        if is_pod_terminal(&self.pod()) && !self.pod().is_deleting() {
            return self.wait_for_deletion().await;
        }

        if !self.is_adopted {
            // Rare paths are boxed, so that they do not enlarge the future of every pod.
            if let Some(misplacement) = Box::pin(self.kubelet.misplacement(&self.pod())).await {
                let (reason, message) = misplacement.describe();
                let refusal = AdmissionRejection { reason: reason.to_owned(), message };
                return Box::pin(self.refuse(&refusal)).await;
            }
            if !Box::pin(self.start()).await && self.is_over() {
                return Box::pin(self.finish()).await;
            }
        } else if self.kubelet.ctx.incarnation() > 1 {
            Box::pin(self.admit_again()).await;
        }

        loop {
            if self.is_forgotten.get() {
                return;
            }
            if self.pod().is_deleting() {
                return Box::pin(self.finish()).await;
            }

            self.end_if_overdue();
            let reason = self.evicted.borrow().as_ref().map(|(reason, _)| *reason);
            if let Some(reason) = reason {
                let grace_s = self.pod()["spec"]["terminationGracePeriodSeconds"].int().unsigned_abs();
                self.stop(if reason == EVICTED { EVICTION_GRACE } else { Duration::from_secs(grace_s) })
                    .await;
                self.close_sockets();
                self.unmount().await;
                self.report().await;
                return self.wait_for_deletion().await;
            }

            self.add_ephemeral();
            self.read_programs();
            self.step();
            self.start_programs();
            self.open_sockets();
            if !self.is_coming_up() || self.has_ended() {
                self.report().await;
                // A container may have become ready meanwhile. With a watch, the event of the write wakes us.
                if self.kubelet.is_current() && !self.shows_containers() {
                    continue;
                }
            }

            if self.has_ended() {
                self.close_sockets();
                self.unmount().await;
                return self.wait_for_deletion().await;
            }
            self.wait(None).await;
        }
    }

    /// Publishes the pod's running containers to the data plane.
    fn open_sockets(&self) {
        let containers = self.containers.borrow();
        let listeners = containers.iter().filter_map(Container::listener).collect();
        let socket = Socket { pod: self.key.clone(), node: self.kubelet.config.name.clone(), listeners };
        self.kubelet.world.data_plane.borrow_mut().sockets.put(&self.address, socket);
    }

    fn close_sockets(&self) {
        self.stop_programs();
        self.kubelet.world.data_plane.borrow_mut().sockets.remove(&self.address, &self.key);
    }

    fn has_ended(&self) -> bool {
        matches!(self.phase(), "Succeeded" | "Failed")
    }

    /// Waits for a pod update, the next scheduled state change, or `least`.
    pub(super) async fn wait(&self, least: Option<Duration>) {
        let ctx = &self.kubelet.ctx;
        let now = ctx.now();
        let due = self.containers.borrow().iter().filter_map(|c| c.next_due(now)).min();
        let due = due.into_iter().chain(least.or_else(|| self.time_left()).map(|d| now + d)).min();
        match due {
            // The caller handles whatever caused the wakeup.
            Some(due) => {
                let _ = ctx.timeout(due.since(now), self.changed.notified()).await;
            }
            None => self.changed.notified().await,
        }
    }

    // ----- starting -----

    /// Prepares the pod for starting its containers; false if it was deleted in the meantime.
    async fn start(&self) -> bool {
        // Only volumes can keep a pod waiting for long without another report.
        if !self.kubelet.is_brief() || !claim_names(&self.pod()).is_empty() {
            self.report().await;
        }
        while !self.kubelet.prepare_volumes(&self.pod()).await {
            self.wait(Some(VOLUME_POLL)).await;
            if self.is_ending() {
                return false;
            }
        }
        let containers = self.containers.borrow().clone();
        for (at, container) in containers.iter().enumerate() {
            if !self.pull(at, container).await {
                return false;
            }
        }
        true
    }

    pub(super) fn is_over(&self) -> bool {
        self.is_forgotten.get() || self.pod.borrow().is_deleting()
    }

    pub(super) fn draw(&self, site: &'static str, min: Duration, max: Duration) -> Duration {
        self.kubelet.ctx.choose_duration(site, &self.full_name, min, max)
    }

    /// Records an event about a container.
    pub(super) fn record_event(
        &self,
        container: &Container,
        severity: EventType,
        reason: &str,
        message: impl Display,
    ) {
        if !self.kubelet.world.records_events.get() {
            return;
        }
        let list = match container {
            Container { is_init: true, .. } => "initContainers",
            Container { is_ephemeral: true, .. } => "ephemeralContainers",
            _ => "containers",
        };
        let part = format!("spec.{list}{{{}}}", container.name);
        self.kubelet.client.record(&self.pod(), &part, severity, reason, message.to_string());
    }

    pub(super) fn set_waiting(&self, at: usize, reason: &'static str) {
        self.containers.borrow_mut()[at].state = ContainerState::Waiting { reason, due: None };
    }

    // ----- running -----

    /// Adds new ephemeral containers, as from `kubectl debug`.
    fn add_ephemeral(&self) {
        let pod = self.pod();
        for spec in pod["spec"]["ephemeralContainers"].items() {
            if self.containers.borrow().iter().any(|known| spec["name"] == *known.name) {
                continue;
            }
            self.touch();
            let mut container = Container::ephemeral(spec);
            if self.kubelet.world.behaviours.borrow().of(&pod, spec, false).image_missing {
                let message = format!("Failed to pull image {:?}: not found", container.image);
                self.record_event(&container, EventType::Warning, "Failed", &message);
                container.state = ContainerState::Waiting { reason: "ImagePullBackOff", due: None };
            }
            self.containers.borrow_mut().push(container);
        }
    }

    /// Performs the state changes that are due.
    fn step(&self) {
        let ctx = &self.kubelet.ctx;
        let now = ctx.now();
        let pod = self.pod();
        let policy = pod["spec"]["restartPolicy"].str();
        let mut containers = self.containers.borrow_mut();

        for container in containers.iter_mut() {
            match container.state.clone() {
                ContainerState::Waiting { due: Some(due), .. } | ContainerState::Frozen(_, Some(due))
                    if due <= now =>
                {
                    self.touch();
                    let behaviour =
                        self.kubelet.world.behaviours.borrow().of(&pod, &container.spec, container.is_init);
                    let entity = format!("{} {}", self.full_name, container.name);
                    container.start(ctx, &entity, &behaviour);
                    if let Some(time) = self.kubelet.world.stand_ins.get().and_then(|of| of.start_time(&pod))
                    {
                        container.delay_readiness(now + time);
                    }
                    self.record_event(container, EventType::Normal, "Created", "Container created");
                    self.record_event(container, EventType::Normal, "Started", "Container started");
                }
                ContainerState::Running { end: Some((at, end)), .. } if at <= now => {
                    self.touch();
                    let restarts = container.starts_again(policy, i64::from(end.code));
                    container.end(ctx, end, restarts, self.kubelet.config.restart_pause_max);
                    if matches!(container.state, ContainerState::Waiting { reason: "CrashLoopBackOff", .. }) {
                        let message = format!(
                            "Back-off restarting failed container {} in pod {}_{}({})",
                            container.name,
                            pod.name(),
                            pod.namespace(),
                            pod.uid()
                        );
                        self.record_event(container, EventType::Warning, "BackOff", &message);
                    }
                }
                _ => {}
            }
        }

        self.schedule_starts(&mut containers, now);
    }

    /// Sets the start time of the containers that may start next. An init container lets the next one start when
    /// it is done, or when it runs if it is a sidecar.
    fn schedule_starts(&self, containers: &mut [Container], now: Instant) {
        let mut may_start = true;
        let delay = self.draw("container-start", START_MIN, START_MAX);
        for container in containers {
            let is_unstarted = matches!(
                container.state,
                ContainerState::Waiting { due: None, reason: "PodInitializing" | "ContainerCreating" }
            );
            if may_start && is_unstarted {
                let reason = if container.is_init { "PodInitializing" } else { "ContainerCreating" };
                container.state = ContainerState::Waiting { reason, due: Some(now + delay) };
            }
            if container.is_init {
                may_start &= match &container.state {
                    ContainerState::Running { .. } => container.is_sidecar(),
                    ContainerState::Ended(terminated) => terminated["exitCode"] == 0,
                    _ => false,
                };
            }
        }
    }

    // ----- ending -----

    async fn refuse(&self, refusal: &AdmissionRejection) {
        let pod = self.pod();
        let AdmissionRejection { reason, message } = refusal;
        let patch = value!({"metadata": {"uid": pod.uid()}, "status": {
            "phase": "Failed", "reason": reason.as_str(), "message": message.as_str(), "startTime": self.start_time,
            "observedGeneration": pod.generation(),
        }});
        if let Err(error) =
            self.kubelet.client.merge_patch(&PODS, pod.namespace(), pod.name(), "status", patch).await
        {
            self.kubelet.ctx.trace("refusal-failed", &pod.full_name(), || error.to_string());
        }
        self.wait_for_deletion().await;
    }

    async fn wait_for_deletion(&self) {
        while !self.is_forgotten.get() {
            if self.pod.borrow().is_deleting() {
                return Box::pin(self.finish()).await;
            }
            self.changed.notified().await;
        }
    }

    /// Stops the containers within a grace period.
    async fn stop(&self, grace: Duration) {
        self.touch();
        let ctx = &self.kubelet.ctx;
        let pod = self.pod();
        let now = ctx.now();
        for container in self.containers.borrow().iter() {
            if matches!(container.state, ContainerState::Running { .. }) {
                self.record_event(
                    container,
                    EventType::Normal,
                    "Killing",
                    format_args!("Stopping container {}", container.name),
                );
            }
        }
        let until = self.containers.borrow().iter().filter_map(|c| self.stop_at(&pod, c, now)).max();
        if let Some(until) = until {
            ctx.sleep_until(until.min(now + grace)).await;
        }
        let stopped = ctx.now();
        for container in self.containers.borrow_mut().iter_mut() {
            let code = if stopped >= now + grace && !grace.is_zero() { 137 } else { 0 };
            let reason = if code == 0 { "Completed" } else { "Error" };
            container.end(ctx, ContainerExit { code, reason }, false, Duration::ZERO);
        }
    }

    /// Stops the containers and removes the pod.
    async fn finish(&self) {
        let ctx = &self.kubelet.ctx;
        let pod = self.pod();
        let grace = pod["metadata"]["deletionGracePeriodSeconds"].int().unsigned_abs();
        self.stop(Duration::from_secs(grace)).await;
        self.close_sockets();
        self.unmount().await;
        if self.is_forgotten.get() {
            return;
        }
        // Without a finalizer the pod is gone a moment later, and a ReplicaSet has already replaced it.
        let mut is_unreported = self.kubelet.is_brief()
            && self.pod()["metadata"]["finalizers"].is_empty()
            && pod.controller_of().is_some_and(|owner| owner.kind == "ReplicaSet");
        if !is_unreported {
            self.report().await;
        }
        let options = DeleteOptions {
            grace_period_s: Some(0),
            uid: Some(Text::from(pod.uid())),
            ..DeleteOptions::default()
        };
        while !self.is_forgotten.get() {
            match self.kubelet.client.delete(&PODS, pod.namespace(), pod.name(), &options).await {
                Ok(_) => return,
                Err(error) if error.is_not_found() || error.is_conflict() => return,
                Err(_) if std::mem::take(&mut is_unreported) => self.report().await,
                Err(_) => ctx.sleep(WRITE_PAUSE).await,
            }
        }
    }

    /// Unmounts the volumes, after which the node's status no longer shows them as in use.
    async fn unmount(&self) {
        let uid = self.pod().uid().to_owned();
        if self.kubelet.volumes.are_used_by(&uid) {
            self.kubelet.ctx.sleep(self.draw("volume-unmount", UNMOUNT_MIN, UNMOUNT_MAX)).await;
            self.kubelet.volumes.release(&uid);
        }
    }

    fn stop_at(&self, pod: &Value, container: &Container, now: Instant) -> Option<Instant> {
        if !matches!(container.state, ContainerState::Running { .. }) {
            return None;
        }
        let stop = self.kubelet.world.behaviours.borrow().of(pod, &container.spec, container.is_init).stop;
        Some(now + pre_stop_duration(&container.spec) + self.draw("container-stop", stop.min, stop.max))
    }
}
