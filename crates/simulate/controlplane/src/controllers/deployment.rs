//! The Deployment controller (`pkg/controller/deployment`).

mod history;
mod progress;
mod rolling;
mod scale;

use super::start::ControllerRunner;
use super::{ControllerContext, RefManager};
use crate::constants::{DEPLOYMENT_RETRIES_MAX, WORKERS};
use crate::kinds::{DEPLOYMENTS, PODS, REPLICASETS};
use crate::machinery::{
    ApiError, Client, DeleteOptions, Lister, Notification, ObjectKey, WorkQueue, is_pod_terminal,
};
use object::{ObjectExt, OrderBy, Selector, Value};
use std::rc::Rc;

struct DeploymentController {
    context: ControllerContext,
    client: Rc<Client>,
    refs: RefManager,
    deployments: Lister,
    replicasets: Lister,
    pods: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let client = context.client("deployment-controller");
    let controller = Rc::new(DeploymentController {
        refs: RefManager::new(&client, &REPLICASETS, &DEPLOYMENTS, |_, _| {}),
        client,
        deployments: context.lister(&DEPLOYMENTS),
        replicasets: context.lister(&REPLICASETS),
        pods: context.lister(&PODS),
        queue: WorkQueue::new(&ctx, "deployment"),
        context,
    });
    ControllerRunner::of(&ctx, &controller)
        .on_event(&controller.deployments, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .on_related_event(&controller.replicasets, DeploymentController::replicaset_changed)
        .on_event(&controller.pods, |controller, notification| {
            if let Notification::Delete(pod) = notification {
                controller.pod_deleted(pod);
            }
        })
        .wait_for_caches([&controller.deployments, &controller.replicasets, &controller.pods])
        .await;
    for _ in 0..WORKERS {
        ctx.spawn("worker", controller.clone().work());
    }
    std::future::pending::<()>().await;
}

/// What one sync works on: the Deployment as this sync has changed it, and its ReplicaSets.
struct Rollout {
    deployment: Value,
    /// The ReplicaSet of the current template, if there is one.
    new: Option<Value>,
    /// All others.
    old: Vec<Value>,
}

impl Rollout {
    fn all(&self) -> impl Iterator<Item = &Value> {
        self.old.iter().chain(&self.new)
    }

    /// Replaces a ReplicaSet with its updated version.
    fn put(&mut self, fresh: Value) {
        let slot = self.old.iter_mut().chain(&mut self.new).find(|rs| rs.uid() == fresh.uid());
        if let Some(slot) = slot {
            *slot = fresh;
        }
    }
}

fn replicas(object: &Value) -> i64 {
    object["spec"]["replicas"].as_i64().unwrap_or(1)
}

/// Returns the ReplicaSets with more than zero desired replicas.
fn active<'a>(sets: impl IntoIterator<Item = &'a Value>) -> Vec<Value> {
    sets.into_iter().filter(|rs| replicas(rs) > 0).cloned().collect()
}

fn by_age(sets: &mut [Value]) {
    fn key(rs: &Value) -> (&str, &str) {
        (rs["metadata"]["creationTimestamp"].str(), rs.name())
    }
    sets.order_by(|a, b| key(a).cmp(&key(b)));
}

impl DeploymentController {
    async fn work(self: Rc<Self>) {
        loop {
            let key = self.queue.get().await;
            match self.sync(&key).await {
                Ok(()) => self.queue.forget(&key),
                // A terminating namespace rejects creates, so a retry is pointless.
                Err(error) if error.is_namespace_terminating() => self.queue.forget(&key),
                Err(error) if self.queue.requeues(&key) < DEPLOYMENT_RETRIES_MAX => {
                    self.context.sim().trace("sync-failed", "deployment", || format!("{key}: {error}"));
                    self.queue.add_rate_limited(key.clone());
                }
                Err(_) => self.queue.forget(&key),
            }
            self.queue.done(&key);
        }
    }

    // ----- handlers -----

    fn replicaset_changed(&self, notification: &Notification) {
        if let Notification::Update(old, new) = notification {
            if old.revision() == new.revision() {
                return;
            }
            let owner_changed = old.controller_of() != new.controller_of();
            if owner_changed {
                self.enqueue_owner(old);
            }
            if new.controller_of().is_some() {
                self.enqueue_owner(new);
            } else if owner_changed || old.labels() != new.labels() {
                self.enqueue_matching(new);
            }
            return;
        }
        let rs = notification.object();
        if rs.controller_of().is_some() {
            self.enqueue_owner(rs);
        } else if matches!(notification, Notification::Add(_)) {
            self.enqueue_matching(rs);
        }
    }

    fn owner_of(&self, rs: &Value) -> Option<Value> {
        self.deployments.controller_of(rs, "Deployment")
    }

    fn enqueue_owner(&self, rs: &Value) {
        if let Some(deployment) = self.owner_of(rs) {
            self.queue.add(ObjectKey::of(&deployment));
        }
    }

    fn enqueue_matching(&self, rs: &Value) {
        for key in self.deployments.keys_selecting(rs) {
            self.queue.add(key);
        }
    }

    /// A Recreate Deployment waits for the last of its old pods.
    fn pod_deleted(&self, pod: &Value) {
        let Some(owner) = pod.controller_of() else { return };
        let rs = self.replicasets.get(pod.namespace(), owner.name).filter(|rs| rs.uid() == owner.uid);
        let Some(deployment) = rs.and_then(|rs| self.owner_of(&rs)) else { return };
        if deployment["spec"]["strategy"]["type"] != "Recreate" {
            return;
        }
        let sets = self.replicasets.controlled_by(deployment.uid());
        if sets.iter().all(|rs| self.pods.controlled_by(rs.uid()).is_empty()) {
            self.queue.add(ObjectKey::of(&deployment));
        }
    }

    // ----- sync -----

    async fn sync(&self, key: &ObjectKey) -> Result<(), ApiError> {
        let Some(deployment) = self.deployments.get_key(key) else { return Ok(()) };
        let Ok(selector) = Selector::from_label_selector(&deployment["spec"]["selector"]) else {
            return Ok(());
        };
        if selector.is_everything() {
            return Ok(());
        }
        let candidates = self.replicasets.claimable(&deployment, &selector);
        let mut sets = self.refs.claim(candidates, &deployment, &selector).await?;
        by_age(&mut sets);
        if deployment.is_deleting() {
            let rollout = self.split(deployment, &sets, false).await?;
            return self.write_status(&rollout, progress::status(&rollout, self.context.now())).await;
        }
        let deployment = self.check_paused(deployment).await?;
        if deployment["spec"]["paused"].bool() {
            return self.sync_sizes(deployment, &sets).await;
        }
        let rollout = self.split(deployment, &sets, false).await?;
        if scale::is_scaling_event(&rollout) {
            return self.sync_sizes(rollout.deployment, &sets).await;
        }
        match rollout.deployment["spec"]["strategy"]["type"].str() {
            "Recreate" => self.recreate(rollout, &sets).await,
            _ => self.roll(rollout.deployment, &sets).await,
        }
    }

    /// Scales the ReplicaSets without progressing a rollout: when paused, or after a scaling event.
    async fn sync_sizes(&self, deployment: Value, sets: &[Value]) -> Result<(), ApiError> {
        let mut rollout = self.split(deployment, sets, false).await?;
        self.scale(&mut rollout).await?;
        if rollout.deployment["spec"]["paused"].bool() {
            self.clean_up(&rollout).await?;
        }
        let status = progress::status(&rollout, self.context.now());
        self.write_status(&rollout, status).await
    }

    async fn roll(&self, deployment: Value, sets: &[Value]) -> Result<(), ApiError> {
        let mut rollout = self.split(deployment, sets, true).await?;
        if self.grow_new(&mut rollout).await? || self.shrink_old(&mut rollout).await? {
            return self.sync_rollout_status(&rollout).await;
        }
        if progress::is_complete(&rollout.deployment, &rollout.deployment["status"]) {
            self.clean_up(&rollout).await?;
        }
        self.sync_rollout_status(&rollout).await
    }

    async fn recreate(&self, mut rollout: Rollout, sets: &[Value]) -> Result<(), ApiError> {
        let mut shrunk = false;
        for rs in active(&rollout.old) {
            shrunk |= self.resize(&mut rollout, &rs, 0).await?;
        }
        if shrunk || self.old_pods_run(&rollout) {
            return self.sync_rollout_status(&rollout).await;
        }
        if rollout.new.is_none() {
            rollout = self.split(rollout.deployment, sets, true).await?;
        }
        if let Some(new) = rollout.new.clone() {
            let wanted = replicas(&rollout.deployment);
            self.resize(&mut rollout, &new, wanted).await?;
        }
        if progress::is_complete(&rollout.deployment, &rollout.deployment["status"]) {
            self.clean_up(&rollout).await?;
        }
        self.sync_rollout_status(&rollout).await
    }

    fn old_pods_run(&self, rollout: &Rollout) -> bool {
        rollout.old.iter().any(|rs| {
            rs["status"]["replicas"].int() > 0
                || self.pods.controlled_by(rs.uid()).iter().any(|pod| !is_pod_terminal(pod))
        })
    }

    /// Deletes the oldest empty ReplicaSets beyond the history limit.
    async fn clean_up(&self, rollout: &Rollout) -> Result<(), ApiError> {
        let Some(limit) = rollout.deployment["spec"]["revisionHistoryLimit"].as_i64() else { return Ok(()) };
        let mut sets: Vec<&Value> = rollout.old.iter().filter(|rs| !rs.is_deleting()).collect();
        let surplus = sets.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
        if surplus > 0 {
            sets.order_by_key(|rs| history::revision_of(rs));
        }
        for rs in sets.iter().take(surplus) {
            let is_spent = rs["status"]["replicas"].int() == 0
                && replicas(rs) == 0
                && rs.generation() <= rs["status"]["observedGeneration"].int();
            if !is_spent {
                continue;
            }
            match self.client.delete(&REPLICASETS, rs.namespace(), rs.name(), &DeleteOptions::default()).await
            {
                Ok(_) => {}
                Err(error) if error.is_not_found() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    async fn sync_rollout_status(&self, rollout: &Rollout) -> Result<(), ApiError> {
        let now = self.context.now();
        let status = progress::rollout_status(rollout, now);
        if status == rollout.deployment["status"] {
            self.requeue_stuck(&rollout.deployment, &status, now);
            return Ok(());
        }
        self.write_status(rollout, status).await
    }

    fn requeue_stuck(&self, deployment: &Value, status: &Value, now: object::Time) {
        let key = ObjectKey::of(deployment);
        let is_copy = self.context.sim().world::<crate::World>().stand_ins().is_some();
        match progress::check_again_in(deployment, status, now) {
            // Upstream polls ten times a second here. In a copy of a cluster that only costs time.
            Some(wait) if wait.is_zero() && is_copy => {
                self.queue.add_after(key, std::time::Duration::from_secs(30))
            }
            Some(wait) if wait.is_zero() => self.queue.add_rate_limited(key),
            Some(wait) => self.queue.add_after(key, wait),
            None => {}
        }
    }

    async fn write_status(&self, rollout: &Rollout, status: Value) -> Result<(), ApiError> {
        if rollout.deployment["status"] == status {
            return Ok(());
        }
        let next = rollout.deployment.clone().with(&["status"], status);
        self.client.update_status(&DEPLOYMENTS, &next).await.map(|_| ())
    }

    /// Records a pause or resume in the conditions, so that paused time does not count towards the progress
    /// deadline.
    async fn check_paused(&self, deployment: Value) -> Result<Value, ApiError> {
        if !progress::has_deadline(&deployment) {
            return Ok(deployment);
        }
        let reason = deployment.condition("Progressing")["reason"].str();
        let is_paused = deployment["spec"]["paused"].bool();
        let (reason, message) = match (is_paused, reason) {
            (_, "ProgressDeadlineExceeded") => return Ok(deployment),
            (true, reason) if reason != "DeploymentPaused" => ("DeploymentPaused", "Deployment is paused"),
            (false, "DeploymentPaused") => ("DeploymentResumed", "Deployment is resumed"),
            _ => return Ok(deployment),
        };
        let condition = progress::condition("Progressing", "Unknown", reason, message, self.context.now());
        let mut next = deployment;
        progress::set_condition(next.slot(&["status"]), condition);
        self.client.update_status(&DEPLOYMENTS, &next).await
    }
}
