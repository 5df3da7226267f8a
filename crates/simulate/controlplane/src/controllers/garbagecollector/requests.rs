//! The requests of the garbage collector (`pkg/controller/garbagecollector/operations.go`, `patch.go`).

use super::graph::{GraphNode, ObjectIdentity};
use super::{GarbageCollector, GcError};
use crate::constants::{RETRY_BACKOFF_FACTOR, RETRY_BACKOFF_PAUSE, RETRY_BACKOFF_TRIES};
use crate::controllers::discovery;
use crate::kinds::DEFINITIONS;
use crate::machinery::DeleteOptions;
use apiserver::{PatchType, Request};
use object::{GroupVersionResource, ObjectExt, Value, value};

impl GarbageCollector {
    /// Finds the resource of a kind, and whether it is namespaced.
    pub(super) fn resource_of(
        &self,
        api_version: &str,
        kind: &str,
    ) -> Result<(GroupVersionResource, bool), GcError> {
        discovery::mapping(self.context.schema, api_version, kind)
            .or_else(|| {
                let definitions = self.context.lister(&DEFINITIONS).list();
                discovery::defined_mapping(&definitions, api_version, kind)
            })
            .ok_or_else(|| GcError::Mapping { api_version: api_version.into(), kind: kind.into() })
    }

    /// Returns an object's resource, and its namespace if the resource is namespaced.
    fn location_of<'a>(
        &self,
        identity: &'a ObjectIdentity,
    ) -> Result<(GroupVersionResource, &'a str), GcError> {
        let (resource, namespaced) = self.resource_of(&identity.api_version, &identity.kind)?;
        Ok((resource, if namespaced { &*identity.namespace } else { "" }))
    }

    /// Reads the current object with this name, whatever its UID.
    pub(super) async fn get_object(&self, identity: &ObjectIdentity) -> Result<Value, GcError> {
        let (resource, namespaced) = self.resource_of(&identity.api_version, &identity.kind)?;
        if namespaced && identity.namespace.is_empty() {
            // A cluster-scoped object named this kind as its owner.
            return Err(GcError::NamespacedOwner);
        }
        let namespace = if namespaced { &*identity.namespace } else { "" };
        Ok(self.client.get(&resource, namespace, &identity.name).await?)
    }

    /// Deletes an object with preconditions on its UID and on the resourceVersion of `latest`. If it changed
    /// but its owners did not, it is deleted anyway.
    pub(super) async fn delete_object(
        &self,
        identity: &ObjectIdentity,
        latest: &Value,
        propagation: &'static str,
    ) -> Result<(), GcError> {
        let (resource, namespace) = self.location_of(identity)?;
        let mut options = DeleteOptions {
            uid: Some(identity.uid.clone()),
            resource_version: latest["metadata"]["resourceVersion"].as_text().cloned(),
            propagation: Some(propagation),
            ..DeleteOptions::default()
        };
        if self.context.has_bug("k8s-114603") {
            options.resource_version = None;
        }
        let refused = match self.client.delete(&resource, namespace, &identity.name, &options).await {
            Err(error) if error.is_conflict() && options.resource_version.is_some() => error,
            other => return Ok(other.map(|_| ())?),
        };
        match self.client.get(&resource, namespace, &identity.name).await {
            Err(error) if error.is_not_found() => return Err(error.into()),
            Ok(live)
                if live.uid() == &*identity.uid
                    && live.revision() != latest.revision()
                    && live["metadata"]["ownerReferences"] == latest["metadata"]["ownerReferences"] => {}
            _ => return Err(refused.into()),
        }
        // Frequent changes unrelated to owners must not block collection.
        options.resource_version = None;
        Ok(self.client.delete(&resource, namespace, &identity.name, &options).await.map(|_| ())?)
    }

    async fn patch_object(
        &self,
        identity: &ObjectIdentity,
        patch_type: PatchType,
        patch: Value,
    ) -> Result<Value, GcError> {
        let (resource, namespace) = self.location_of(identity)?;
        Ok(self
            .client
            .request(Request::patch(&resource, namespace, &identity.name, patch_type, patch))
            .await?)
    }

    /// Uses a strategic merge patch if the resource supports it, or else a merge patch computed from the
    /// cache.
    async fn patch(
        &self,
        node: &GraphNode,
        strategic: Value,
        owners: impl Fn(&Value) -> Vec<Value>,
    ) -> Result<(), GcError> {
        match self.patch_object(node.identity(), PatchType::StrategicMerge, strategic).await {
            Err(GcError::Api(error)) if error.code() == 415 => {}
            other => return other.map(|_| ()),
        }
        let present = self.metadata_of(node.identity()).await?;
        let patch = value!({"metadata": {
            "resourceVersion": &present["metadata"]["resourceVersion"], "ownerReferences": owners(&present),
        }});
        self.patch_object(node.identity(), PatchType::Merge, patch).await.map(|_| ())
    }

    /// Returns an object from the cache, or from the API server on a cache miss.
    async fn metadata_of(&self, identity: &ObjectIdentity) -> Result<Value, GcError> {
        let (resource, _) = self.resource_of(&identity.api_version, &identity.kind)?;
        match self.cached(&resource, identity) {
            Some(object) => Ok(object),
            None => Ok(self.client.get(&resource, &identity.namespace, &identity.name).await?),
        }
    }

    fn cached(&self, resource: &GroupVersionResource, identity: &ObjectIdentity) -> Option<Value> {
        let custom = self.custom_monitors.borrow();
        let monitor = self.monitors.get(resource).or_else(|| custom.get(resource))?;
        monitor.get(&identity.namespace, &identity.name)
    }

    /// Removes owner references from an object.
    pub(super) async fn remove_owners(&self, node: &GraphNode, uids: &[&str]) -> Result<(), GcError> {
        let removals: Vec<Value> = uids.iter().map(|uid| value!({"$patch": "delete", "uid": *uid})).collect();
        let strategic = value!({"metadata": {"uid": &node.identity().uid, "ownerReferences": removals}});
        let kept = |object: &Value| {
            let references = object["metadata"]["ownerReferences"].items().iter();
            references.filter(|reference| !uids.contains(&reference["uid"].str())).cloned().collect()
        };
        self.patch(node, strategic, kept).await
    }

    /// Clears `blockOwnerDeletion` on an object's owner references.
    pub(super) async fn unblock_owners(&self, node: &GraphNode) -> Result<(), GcError> {
        let owners = node.owners();
        let references = owners["metadata"]["ownerReferences"].items().to_vec();
        let unblocked = |reference: &Value| reference.clone().with(&["blockOwnerDeletion"], false);
        let blocking = references.iter().filter(|reference| reference["blockOwnerDeletion"].bool());
        let changed: Vec<Value> = blocking.map(unblocked).collect();
        let strategic = value!({"metadata": {"uid": &node.identity().uid, "ownerReferences": changed}});
        self.patch(node, strategic, |_| references.iter().map(unblocked).collect()).await
    }

    /// Removes a finalizer from an object, if both still exist.
    pub(super) async fn remove_finalizer(&self, node: &GraphNode, finalizer: &str) -> Result<(), GcError> {
        let mut pause = RETRY_BACKOFF_PAUSE;
        let mut tries = 0;
        loop {
            tries += 1;
            match self.try_to_remove_finalizer(node, finalizer).await {
                Err(GcError::Api(error)) if error.is_conflict() && tries < RETRY_BACKOFF_TRIES => {
                    self.context.sim().sleep(pause).await;
                    pause *= RETRY_BACKOFF_FACTOR;
                }
                other => return other,
            }
        }
    }

    async fn try_to_remove_finalizer(&self, node: &GraphNode, finalizer: &str) -> Result<(), GcError> {
        let object = match self.get_object(node.identity()).await {
            Err(GcError::Api(error)) if error.is_not_found() => return Ok(()),
            other => other?,
        };
        let present = object["metadata"]["finalizers"].items();
        if !present.iter().any(|one| *one == finalizer) {
            return Ok(());
        }
        let kept: Vec<Value> = present.iter().filter(|one| **one != finalizer).cloned().collect();
        let kept = if kept.is_empty() { Value::Null } else { kept.into() };
        let patch = value!({"metadata": {
            "resourceVersion": &object["metadata"]["resourceVersion"], "finalizers": kept,
        }});
        self.patch_object(node.identity(), PatchType::Merge, patch).await.map(|_| ())
    }
}
