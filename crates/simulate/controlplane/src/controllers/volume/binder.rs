//! The PersistentVolume binder (`pkg/controller/volume/persistentvolume`).
//!
//! It has one worker for PVCs and one for PVs. Besides the informer caches it keeps the newest version of
//! each object that it observed or wrote, so that it never acts on an older one. Failures are retried on the
//! next change or resync.

mod claims;
mod matching;
mod object_cache;
mod operations;
mod reclaim;
mod volumes;
mod writes;

use crate::constants::VOLUME_RESYNC;
use crate::controllers::ControllerContext;
use crate::kinds::{CLAIMS, STORAGECLASSES, VOLUMES};
use crate::machinery::{ApiError, Client, Lister, Notification, ObjectKey, WorkQueue};
use object::{ObjectExt, Value};
use object_cache::ObjectCache;
use operations::Operations;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

#[derive(Debug, thiserror::Error)]
enum SyncError {
    #[error(transparent)]
    Api(#[from] ApiError),
    /// The bind-completed annotation was removed.
    #[error("claim {claim} is bound to volume {volume}, which is claimed by {holder}")]
    Misbound { claim: String, volume: String, holder: String },
}

struct Binder {
    context: ControllerContext,
    client: Rc<Client>,
    claims: Lister,
    volumes: Lister,
    classes: Lister,
    known_claims: ObjectCache,
    known_volumes: ObjectCache,
    claim_queue: Rc<WorkQueue<ObjectKey>>,
    volume_queue: Rc<WorkQueue<ObjectKey>>,
    /// With fast paths, what the next resync covers: objects that are not Bound or failed to sync, and those
    /// whose other side has changed.
    due_claims: RefCell<BTreeSet<ObjectKey>>,
    due_volumes: RefCell<BTreeSet<ObjectKey>>,
    operations: Rc<Operations>,
}

pub(in crate::controllers) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    let binder = Rc::new(Binder {
        client: context.client("persistent-volume-binder"),
        claims: context.lister(&CLAIMS),
        volumes: context.lister(&VOLUMES),
        classes: context.lister(&STORAGECLASSES),
        known_claims: ObjectCache::default(),
        known_volumes: ObjectCache::default(),
        claim_queue: WorkQueue::new(&ctx, "claims"),
        volume_queue: WorkQueue::new(&ctx, "volumes"),
        due_claims: RefCell::default(),
        due_volumes: RefCell::default(),
        operations: Operations::new(&ctx),
        context,
    });
    let handler = binder.clone();
    binder.claims.informer().handle(move |n| handler.claim_changed(n));
    let handler = binder.clone();
    binder.volumes.informer().handle(move |n| handler.volume_changed(n));
    for lister in [&binder.claims, &binder.volumes, &binder.classes] {
        lister.informer().wait_for_sync().await;
    }
    binder.known_claims.fill(&binder.claims.list());
    binder.known_volumes.fill(&binder.volumes.list());
    // The handlers have queued every object.
    binder.due_claims.take();
    binder.due_volumes.take();
    ctx.spawn("volume-worker", binder.clone().work_on_volumes());
    ctx.spawn("claim-worker", binder.clone().work_on_claims());
    loop {
        binder.resync();
        binder.context.pause(VOLUME_RESYNC).await;
    }
}

/// Returns the object of a notification, before and after the change.
fn versions(notification: &Notification) -> impl Iterator<Item = &Value> {
    let old = if let Notification::Update(old, _) = notification { Some(old) } else { None };
    old.into_iter().chain([notification.object()])
}

impl Binder {
    fn claim_changed(&self, notification: &Notification) {
        self.claim_queue.add(ObjectKey::of(notification.object()));
        for claim in versions(notification) {
            self.resync_later(&self.due_volumes, "", claim["spec"]["volumeName"].str());
        }
    }

    fn volume_changed(&self, notification: &Notification) {
        self.volume_queue.add(ObjectKey::of(notification.object()));
        for holder in versions(notification).map(|volume| &volume["spec"]["claimRef"]) {
            self.resync_later(&self.due_claims, holder["namespace"].str(), holder["name"].str());
        }
    }

    fn resync_later(&self, due: &RefCell<BTreeSet<ObjectKey>>, namespace: &str, name: &str) {
        if self.context.world.has_fast_paths() && !name.is_empty() {
            due.borrow_mut().insert(ObjectKey::new(namespace, name));
        }
    }

    fn resync(&self) {
        if self.context.world.has_fast_paths() {
            self.due_claims.take().into_iter().for_each(|key| self.claim_queue.add(key));
            self.due_volumes.take().into_iter().for_each(|key| self.volume_queue.add(key));
            return;
        }
        for claim in self.claims.list() {
            self.claim_queue.add(ObjectKey::of(&claim));
        }
        for volume in self.volumes.list() {
            self.volume_queue.add(ObjectKey::of(&volume));
        }
    }

    async fn work_on_claims(self: Rc<Self>) {
        loop {
            let key = self.claim_queue.get().await;
            let outcome = self.process_claim(&key).await;
            if outcome.is_err() || self.claims.get_key(&key).is_some_and(|claim| claim.phase() != "Bound") {
                self.resync_later(&self.due_claims, &key.namespace, &key.name);
            }
            self.record_event(&key, outcome);
            self.claim_queue.done(&key);
        }
    }

    async fn work_on_volumes(self: Rc<Self>) {
        loop {
            let key = self.volume_queue.get().await;
            let outcome = self.process_volume(&key).await;
            if outcome.is_err() || self.volumes.get_key(&key).is_some_and(|volume| volume.phase() != "Bound")
            {
                self.resync_later(&self.due_volumes, "", &key.name);
            }
            self.record_event(&key, outcome);
            self.volume_queue.done(&key);
        }
    }

    fn record_event(&self, key: &ObjectKey, outcome: Result<(), SyncError>) {
        if let Err(error) = outcome {
            self.context.sim().trace("sync-failed", "persistentvolume-binder", || format!("{key}: {error}"));
        }
    }

    async fn process_claim(self: &Rc<Self>, key: &ObjectKey) -> Result<(), SyncError> {
        match self.claims.get_key(key) {
            Some(claim) if self.known_claims.put(&claim) => self.sync_claim(&claim).await,
            Some(_) => Ok(()),
            None => {
                if let Some(claim) = self.known_claims.remove(key) {
                    self.claim_deleted(&claim);
                }
                Ok(())
            }
        }
    }

    async fn process_volume(self: &Rc<Self>, key: &ObjectKey) -> Result<(), SyncError> {
        match self.volumes.get_key(key) {
            Some(volume) if self.known_volumes.put(&volume) => self.sync_volume(volume).await,
            Some(_) => Ok(()),
            None => {
                if let Some(volume) = self.known_volumes.remove(key) {
                    self.volume_deleted(&volume);
                }
                Ok(())
            }
        }
    }
}
