//! Pods that need no worker, with fast paths: they were running or finished when the kubelet took over the node, and
//! have no timer.
//!
//! The worker of such a pod would only wait for a change, so it is created when that change comes.

use super::Kubelet;
use super::worker::PodWorker;
use crate::dataplane::{ListeningContainer, Socket};
use crate::indexes::text;
use crate::machinery::{Notification, ObjectKey, is_pod_terminal};
use object::{ObjectExt, OrderBy, Text, Value};
use sim::Instant;
use std::rc::Rc;
use store::Snapshot;

/// Returns the containers of a pod, each with its status and whether it is an init container.
fn containers(pod: &Value) -> impl Iterator<Item = (&Value, &Value, bool)> {
    let lists =
        [("initContainers", "initContainerStatuses", true), ("containers", "containerStatuses", false)];
    lists.into_iter().flat_map(move |(specs, statuses, is_init)| {
        pod["spec"][specs].items().iter().map(move |spec| {
            let statuses = &pod["status"][statuses];
            let at = statuses.items().iter().position(|status| status["name"] == spec["name"]);
            (spec, &statuses[at.unwrap_or(usize::MAX)], is_init)
        })
    })
}

/// Returns whether a pod has started, and is not being deleted.
pub(super) fn is_started(pod: &Value) -> bool {
    !pod.is_deleting() && !pod["status"]["startTime"].is_null()
}

/// Returns whether a pod runs, and none of its containers will start or stop by itself.
pub(super) fn is_running(pod: &Value) -> bool {
    let is_settled = |(spec, status, is_init): (&Value, &Value, bool)| match status["state"].get("terminated")
    {
        Some(ended) => is_init && spec["restartPolicy"] != "Always" && ended["exitCode"].int() == 0,
        None => status["state"].get("running").is_some(),
    };
    pod["spec"]["activeDeadlineSeconds"].is_null()
        && pod["spec"]["ephemeralContainers"].is_empty()
        && pod.phase() == "Running"
        && pod["status"]["podIP"].as_str().is_some()
        && containers(pod).all(is_settled)
}

/// Returns the address and the socket of a steady pod that runs. Its ready containers listen from `since`.
pub(crate) fn socket_of(pod: &Value, since: Instant) -> (&str, Socket) {
    let running = containers(pod).filter(|(_, status, _)| status["state"].get("terminated").is_none());
    let listeners = running
        .map(|(spec, status, _)| ListeningContainer::of(spec, status["ready"].bool().then_some(since)));
    let socket = Socket {
        pod: ObjectKey::of(pod),
        node: text(&pod["spec"]["nodeName"]),
        listeners: listeners.collect(),
    };
    (pod["status"]["podIP"].str(), socket)
}

impl Kubelet {
    /// Adopts the stored pods: the steady ones if `takes_over`, and the others if no watch will list them.
    pub(super) fn adopt_stored_pods(self: &Rc<Self>, state: &Snapshot, takes_over: bool, has_feed: bool) {
        let (steady, mut others): (Vec<&Value>, Vec<&Value>) =
            state.on_node(&self.config.name).partition(|pod| takes_over && self.adopt_if_steady(pod, state));
        let uid = |pod: &Value| pod["metadata"]["uid"].as_text().cloned().unwrap_or_default();
        self.steady.replace(steady.into_iter().map(|pod| (uid(pod), pod.clone())).collect());
        if has_feed {
            // A pod is admitted beside all those that have already started.
            others.order_by_key(|pod| pod["status"]["startTime"].is_null());
            for pod in others {
                self.pod_changed(&Notification::Add(pod.clone()));
            }
            self.volumes.listed();
        }
    }

    /// Records the socket and the volumes of a steady pod. Returns false, and does nothing, for any other pod.
    fn adopt_if_steady(&self, pod: &Value, state: &Snapshot) -> bool {
        if !is_started(pod) {
            return false;
        }
        if is_pod_terminal(pod) {
            return true;
        }
        let is_steady = is_running(pod) && self.take_over_stored_volumes(pod, state);
        if is_steady {
            let (address, socket) = socket_of(pod, self.ctx.now());
            self.world.data_plane.borrow_mut().sockets.put(address, socket);
        }
        is_steady
    }

    /// Returns whether a pod is steady in its new version too. If it has stopped being so, it gets its worker.
    pub(super) fn stays_steady(self: &Rc<Self>, pod: &Value) -> bool {
        let is_same = |found: &Value| found["status"] == pod["status"] && found["spec"] == pod["spec"];
        let Some(is_same) = self.steady.borrow().get(pod.uid()).map(is_same) else { return false };
        let stays = is_same && !pod.is_deleting();
        if !stays {
            self.start_worker_of_steady(pod.uid());
        }
        stays
    }

    /// Gives every steady pod its worker.
    pub(super) fn start_all_workers(self: &Rc<Self>) {
        let uids: Vec<Text> = self.steady.borrow().keys().cloned().collect();
        for uid in uids {
            self.start_worker_of_steady(&uid);
        }
    }

    fn start_worker_of_steady(self: &Rc<Self>, uid: &str) {
        let found = self.steady.borrow_mut().remove(uid).expect("the pod is steady");
        self.start_worker(PodWorker::new(self, &found, true));
    }

    /// Stops a deleted pod, if it was steady.
    pub(super) fn forget_steady(&self, uid: &str) {
        if let Some(pod) = self.steady.borrow_mut().remove(uid) {
            let address = pod["status"]["podIP"].str();
            self.world.data_plane.borrow_mut().sockets.remove(address, &ObjectKey::of(&pod));
            self.volumes.release(uid);
        }
    }
}
