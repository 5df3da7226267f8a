//! The StatefulSet controller (`pkg/controller/statefulset`).
//!
//! It has no expectations. Fixed pod names prevent duplicates, and the KEP-5647 gate keeps it from acting
//! before its cache shows its own writes.

mod claims;
mod history;
mod identity;
mod pods;
mod rollout;
mod status;

use super::start::{ControllerRunner, concerns_only_others};
use super::{ControllerContext, PodControl, RefManager};
use crate::constants::WORKERS;
use crate::kinds::{CLAIMS, PODS, REVISIONS, STATEFULSETS};
use crate::machinery::{
    ApiError, Client, ConsistencyError, ConsistencyStore, Lister, Notification, ObjectKey, WorkQueue,
    next_availability_check,
};
use object::{ObjectExt, Selector, Time, Value};
use status::Status;
use std::rc::Rc;
use std::time::Duration;

/// The attempts and the delay for a status update on conflicts (client-go `util/retry`).
const STATUS_TRIES: u32 = 5;
const STATUS_PAUSE: Duration = Duration::from_millis(10);

/// Why a sync failed. The key is requeued with backoff.
#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Stale(#[from] ConsistencyError),
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("claim {0} is being deleted")]
    ClaimDeleting(String),
}

struct StatefulSetController {
    context: ControllerContext,
    client: Rc<Client>,
    control: PodControl,
    refs: RefManager,
    sets: Lister,
    pods: Lister,
    claims: Lister,
    revisions: Lister,
    queue: Rc<WorkQueue<ObjectKey>>,
    consistency: Rc<ConsistencyStore>,
}

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let client = context.client("statefulset-controller");
    let sets = context.lister(&STATEFULSETS);
    let pods = context.lister(&PODS);
    let claims = context.lister(&CLAIMS);
    let revisions = context.lister(&REVISIONS);
    let consistency = context.consistency("StaleControllerConsistencyStatefulSet", &[&sets, &pods, &claims]);
    let controller = Rc::new(StatefulSetController {
        control: PodControl::new(&client, consistency.noting(&PODS)),
        refs: RefManager::new(&client, &PODS, &STATEFULSETS, consistency.noting(&PODS)),
        queue: WorkQueue::new(&ctx, "statefulset"),
        client,
        sets,
        pods,
        claims,
        revisions,
        consistency,
        context,
    });
    ControllerRunner::of(&ctx, &controller)
        .on_related_event(&controller.pods, StatefulSetController::pod_changed)
        .on_event(&controller.sets, |controller, n| controller.queue.add(ObjectKey::of(n.object())))
        .wait_for_caches([&controller.sets, &controller.pods, &controller.claims, &controller.revisions])
        .await
        .workers(&controller.queue, WORKERS, StatefulSetController::sync)
        .run_forever()
        .await;
}

impl StatefulSetController {
    // ----- handlers -----

    fn pod_changed(&self, notification: &Notification) {
        if self.sets.is_empty() || concerns_only_others(notification, "StatefulSet") {
            return;
        }
        match notification {
            Notification::Add(pod) if !pod.is_deleting() && pod.controller_of().is_none() => {
                self.enqueue_matching(pod);
            }
            Notification::Add(pod) | Notification::Delete(pod) => self.enqueue_owner(pod),
            Notification::Update(old, new) => self.pod_updated(old, new),
        }
    }

    fn pod_updated(&self, old: &Value, new: &Value) {
        if old.revision() == new.revision() {
            return;
        }
        let owner_changed = old.controller_of() != new.controller_of();
        if owner_changed {
            self.enqueue_owner(old);
        }
        if new.controller_of().is_none() {
            if owner_changed || old.labels() != new.labels() {
                self.enqueue_matching(new);
            }
            return;
        }
        let Some(set) = self.owner_of(new) else { return };
        let key = ObjectKey::of(&set);
        self.queue.add(key.clone());
        let wait_s = set["spec"]["minReadySeconds"].int().unsigned_abs();
        if !old.is_ready() && new.is_ready() && wait_s > 0 {
            self.queue.add_after(key, Duration::from_secs(wait_s));
        }
    }

    fn owner_of(&self, pod: &Value) -> Option<Value> {
        self.sets.controller_of(pod, "StatefulSet")
    }

    fn enqueue_owner(&self, pod: &Value) {
        if let Some(set) = self.owner_of(pod) {
            self.queue.add(ObjectKey::of(&set));
        }
    }

    fn enqueue_matching(&self, pod: &Value) {
        for key in self.sets.keys_selecting(pod) {
            self.queue.add(key);
        }
    }

    // ----- sync -----

    async fn sync(&self, key: ObjectKey) -> Result<(), SyncError> {
        if let Err(stale) = self.consistency.ensure_ready(&key) {
            self.context.count("statefulset_controller_stale_sync_skips_total");
            return Ok(self.context.defer_stale_sync(&self.queue, key, stale)?);
        }
        let Some(set) = self.sets.get_key(&key) else {
            self.consistency.clear(&key, "");
            return Ok(());
        };
        // A retry cannot fix an invalid selector.
        let Ok(selector) = Selector::from_label_selector(&set["spec"]["selector"]) else { return Ok(()) };
        self.adopt_revisions(&set, &selector).await?;
        let candidates = self.pods.claimable(&set, &selector);
        let is_member = |pod: &Value| selector.matches(pod.labels()) && identity::is_member(&set, pod);
        let pods = self.refs.claim_if(candidates, &set, is_member).await?;
        let now = self.context.now();
        let status = self.update(&set, &selector, &pods, now).await?;
        let min_ready_s = set["spec"]["minReadySeconds"].int();
        if min_ready_s > 0 && status.ready != status.available {
            let wait = next_availability_check(&pods, min_ready_s, now)
                .unwrap_or_else(|| Duration::from_secs(min_ready_s.unsigned_abs()));
            self.queue.add_after(key, wait);
        }
        Ok(())
    }

    /// Performs one step and updates the status. Old revisions are truncated even if that fails.
    async fn update(
        &self,
        set: &Value,
        selector: &Selector,
        pods: &[Value],
        now: Time,
    ) -> Result<Status, SyncError> {
        let known = self.revisions_of(set, selector);
        let found = self.find_revisions(set, &known).await;
        let result = match &found {
            Ok(found) => {
                let (mut status, done) = self.step(set, found, pods, now).await;
                let shown = self.update_status(set, &mut status).await;
                done.and(shown).map(|()| status)
            }
            Err(error) => Err(error.clone().into()),
        };
        let truncated = self.truncate_history(set, pods, &known, found.as_ref().ok()).await;
        let status = result?;
        truncated?;
        Ok(status)
    }

    async fn update_status(&self, set: &Value, status: &mut Status) -> Result<(), SyncError> {
        status.complete_update(set);
        if status.is_shown_by(set) {
            return Ok(());
        }
        let mut set = set.clone();
        let mut tries = 0;
        loop {
            set.set(&["status"], status.to_value());
            tries += 1;
            match self.client.update_status(&STATEFULSETS, &set).await {
                Ok(updated) => {
                    self.consistency.noting(&STATEFULSETS)(&updated, updated.revision());
                    return Ok(());
                }
                Err(error) if error.is_conflict() && tries < STATUS_TRIES => {
                    self.context.sim().sleep(STATUS_PAUSE).await;
                    set = self.sets.get(set.namespace(), set.name()).unwrap_or(set);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}
