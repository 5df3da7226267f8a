//! Pods that need no worker, with fast paths: they were running or finished when the kubelet took over the node, and
//! have no timer.
//!
//! The worker of such a pod would only wait for a change, so it is created when that change comes.

use super::Kubelet;
use super::worker::PodWorker;
use crate::dataplane::{ListeningContainer, Socket};
use crate::machinery::{Notification, ObjectKey, is_pod_terminal};
use object::{ObjectExt, Text, Value};
use sim::Instant;
use std::rc::Rc;
use store::Snapshot;

/// Returns the running containers of a pod; `None` if any other container may still start.
fn listeners(pod: &Value, now: Instant) -> Option<Vec<ListeningContainer>> {
    let mut running = Vec::new();
    let lists =
        [("initContainers", "initContainerStatuses", true), ("containers", "containerStatuses", false)];
    for (specs, statuses, is_init) in lists {
        let statuses = pod["status"][statuses].items();
        for spec in pod["spec"][specs].items() {
            let status = statuses.iter().find(|status| status["name"] == spec["name"])?;
            let state = &status["state"];
            match state.get("terminated") {
                Some(ended)
                    if is_init && spec["restartPolicy"] != "Always" && ended["exitCode"].int() == 0 => {}
                None if state.get("running").is_some() => {
                    running.push(ListeningContainer::of(spec, status["ready"].bool().then_some(now)));
                }
                _ => return None,
            }
        }
    }
    Some(running)
}

impl Kubelet {
    /// Adopts the stored pods: the steady ones if `takes_over`, and the others if no watch will list them.
    pub(super) fn adopt_stored_pods(self: &Rc<Self>, takes_over: bool, has_feed: bool) {
        let state = self.world.snapshot();
        let (steady, mut others): (Vec<&Value>, Vec<&Value>) =
            state.on_node(&self.config.name).partition(|pod| takes_over && self.adopt_if_steady(pod, &state));
        let uid = |pod: &Value| pod["metadata"]["uid"].as_text().cloned().unwrap_or_default();
        self.steady.replace(steady.into_iter().map(|pod| (uid(pod), pod.clone())).collect());
        if has_feed {
            // A pod is admitted beside all those that have already started.
            others.sort_by_key(|pod| pod["status"]["startTime"].is_null());
            for pod in others {
                self.pod_changed(&Notification::Add(pod.clone()));
            }
            self.volumes.listed();
        }
    }

    /// Records the socket and the volumes of a steady pod. Returns false, and does nothing, for any other pod.
    fn adopt_if_steady(&self, pod: &Value, state: &Snapshot) -> bool {
        let (spec, status) = (&pod["spec"], &pod["status"]);
        if pod.is_deleting() || status["startTime"].is_null() {
            return false;
        }
        if is_pod_terminal(pod) {
            return true;
        }
        let may_change = !spec["activeDeadlineSeconds"].is_null() || !spec["ephemeralContainers"].is_empty();
        if !may_change
            && status["phase"] == "Running"
            && let Some(address) = status["podIP"].as_str()
            && let Some(listeners) = listeners(pod, self.ctx.now())
            && self.take_over_stored_volumes(pod, state)
        {
            let socket = Socket { pod: ObjectKey::of(pod), node: self.config.name.clone(), listeners };
            self.world.data_plane.borrow_mut().sockets.put(address, socket);
            return true;
        }
        false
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
