//! Syncs a PV (`syncVolume`).

use super::{Binder, SyncError};
use crate::kinds::CLAIMS;
use crate::machinery::{ApiError, ObjectKey};
use crate::volumes::{PROVISIONED_BY, is_released_or_failed};
use object::{ObjectExt, Value};
use std::rc::Rc;

impl Binder {
    pub(super) async fn sync_volume(self: &Rc<Self>, volume: Value) -> Result<(), SyncError> {
        let holder = &volume["spec"]["claimRef"];
        if holder["uid"].str().is_empty() {
            // Unbound, or pre-bound by a user to a PVC that has not claimed it yet.
            self.update_volume_phase(&volume, "Available", "").await?;
            return Ok(());
        }
        let Some(claim) = self.holder_of(&volume).await? else {
            return Ok(self.release_and_reclaim(volume).await?);
        };
        let bound = claim["spec"]["volumeName"].str();
        if bound.is_empty() {
            // The PVC worker completes the binding. Provisioners rely on that: they only create the PV.
            self.claim_queue.add(ObjectKey::of(&claim));
        } else if bound == volume.name() {
            self.update_volume_phase(&volume, "Bound", "").await?;
        } else if is_surplus(&volume) {
            self.release_and_reclaim(volume).await?;
        } else {
            self.unbind(&volume).await?;
        }
        Ok(())
    }

    /// Enqueues the PVC of a deleted PV.
    pub(super) fn volume_deleted(&self, volume: &Value) {
        let holder = &volume["spec"]["claimRef"];
        if !holder.is_null() {
            self.claim_queue.add(ObjectKey::new(holder["namespace"].str(), holder["name"].str()));
        }
    }

    /// Returns the PVC that a PV is bound to; `None` if it is deleted. A cache miss is confirmed with a live
    /// read, so that a PV is never reclaimed by mistake.
    async fn holder_of(&self, volume: &Value) -> Result<Option<Value>, ApiError> {
        let holder = &volume["spec"]["claimRef"];
        let namespace = holder["namespace"].str();
        let name = holder["name"].str();
        let is_holder = |claim: &Value| holder["uid"] == claim.uid();
        let mut claim = self.known_claims.get(namespace, name);
        if claim.is_none() && is_released_or_failed(volume) {
            return Ok(None);
        }
        if claim.is_none() {
            claim = self.claims.get(namespace, name);
        }
        if !claim.as_ref().is_some_and(is_holder) {
            claim = match self.client.get(&CLAIMS, namespace, name).await {
                Ok(live) => Some(live),
                Err(error) if error.is_not_found() => None,
                Err(error) => return Err(error),
            };
        }
        Ok(claim.filter(is_holder))
    }

    /// Marks a PV as Released and applies its reclaim policy.
    async fn release_and_reclaim(self: &Rc<Self>, volume: Value) -> Result<(), ApiError> {
        // A failure stays visible, although the reclaim is retried.
        let released = if is_released_or_failed(&volume) {
            volume
        } else {
            self.update_volume_phase(&volume, "Released", "").await?
        };
        self.reclaim(&released).await
    }
}

/// Returns whether a PV was provisioned for a PVC that has since bound to another one.
fn is_surplus(volume: &Value) -> bool {
    volume.annotation(PROVISIONED_BY).is_some() && volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete"
}
