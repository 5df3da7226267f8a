//! Decides whether to delete an object, and orphans the dependents of a deleted owner
//! (`pkg/controller/garbagecollector/garbagecollector.go`).

use super::graph::{GraphNode, ObjectIdentity};
use super::{FOREGROUND, GarbageCollector, GcError, ORPHAN};
use futures_util::future::join_all;
use object::{ObjectExt, OwnerReference, Value};

/// The owners of an object, classified by state.
#[derive(Default)]
struct Owners {
    /// The number of owners that exist.
    solid: usize,
    /// UIDs of owners that do not exist.
    dangling: Vec<String>,
    /// Uids of owners that wait for their dependents to be deleted.
    waiting: Vec<String>,
}

impl GarbageCollector {
    /// Processes a node that may need to be deleted (`attemptToDeleteWorker`).
    pub(super) async fn attempt_to_delete(&self, node: GraphNode) -> Result<(), GcError> {
        if !node.is_observed() {
            // The node may have been observed or removed since it was enqueued.
            let known = self.builder.graph.get(&node.identity().uid);
            if known.is_none_or(|known| known.is_observed()) {
                return Ok(());
            }
        }
        match self.attempt_to_delete_item(&node).await {
            // The graph builder continues from here.
            Err(GcError::Absent) => Ok(()),
            // A retry would change nothing.
            Err(GcError::NamespacedOwner) => Ok(()),
            // One that was created and deleted while the watch was broken would stay virtual forever
            // (kubernetes#56121).
            Ok(()) if !node.is_observed() => Err(GcError::NotObserved),
            other => other,
        }
    }

    /// Deletes an object if its UID still matches and none of its owners exists.
    async fn attempt_to_delete_item(&self, node: &GraphNode) -> Result<(), GcError> {
        if node.is_being_deleted() && !node.is_deleting_dependents() {
            return Ok(());
        }

        // The graph may be stale, so the decision is based on a live read.
        let latest = match self.get_object(node.identity()).await {
            Err(GcError::Api(error)) if error.is_not_found() => return self.found_absent(node),
            other => other?,
        };
        if latest.uid() != &*node.identity().uid {
            return self.found_absent(node);
        }

        if node.is_deleting_dependents() {
            return self.process_deleting_dependents(node).await;
        }
        if latest.owners().next().is_none() {
            return Ok(());
        }

        let owners = self.classify(node, &latest).await?;
        // One owner that still exists keeps the object; only the references to the others are removed.
        if owners.solid > 0 {
            let gone: Vec<&str> = owners.dangling.iter().chain(&owners.waiting).map(String::as_str).collect();
            return if gone.is_empty() { Ok(()) } else { self.remove_owners(node, &gone).await };
        }

        let propagation = if !owners.waiting.is_empty() && node.has_dependents() {
            // Two objects that each wait for the other would wait forever.
            if node.dependents().iter().any(GraphNode::is_deleting_dependents) {
                self.unblock_owners(node).await?;
            }
            "Foreground"
        } else if latest.has_finalizer(ORPHAN) {
            "Orphan"
        } else if latest.has_finalizer(FOREGROUND) {
            "Foreground"
        } else {
            "Background"
        };

        match self.delete_object(node.identity(), &latest, propagation).await {
            Err(GcError::Api(error)) if error.is_not_found() => self.found_absent(node),
            other => other,
        }
    }

    fn found_absent(&self, node: &GraphNode) -> Result<(), GcError> {
        self.builder.enqueue_virtual_delete(node.identity());
        Err(GcError::Absent)
    }

    async fn process_deleting_dependents(&self, node: &GraphNode) -> Result<(), GcError> {
        let blocking = node.blocking_dependents();
        if blocking.is_empty() {
            return self.remove_finalizer(node, FOREGROUND).await;
        }
        for dependent in blocking.into_iter().filter(|dependent| !dependent.is_deleting_dependents()) {
            self.builder.attempt_to_delete.add(dependent);
        }
        Ok(())
    }

    async fn classify(&self, node: &GraphNode, latest: &Value) -> Result<Owners, GcError> {
        let mut owners = Owners::default();
        for reference in latest.owners() {
            if self.context.is_elsewhere(reference.uid) {
                owners.solid += 1;
                continue;
            }
            match self.find_owner(&reference, node).await? {
                None => owners.dangling.push(reference.uid.to_owned()),
                Some(owner) if owner.is_deleting() && owner.has_finalizer(FOREGROUND) => {
                    owners.waiting.push(reference.uid.to_owned());
                }
                Some(_) => owners.solid += 1,
            }
        }
        Ok(owners)
    }

    /// Returns the owner that a reference names; `None` if no object has that UID (`isDangling`). It reads
    /// from the API because caches may be stale, and caches only absence.
    async fn find_owner(
        &self,
        reference: &OwnerReference<'_>,
        node: &GraphNode,
    ) -> Result<Option<Value>, GcError> {
        let namespace = &*node.identity().namespace;
        let absent = &self.builder.absent_owners;
        if absent.has(&ObjectIdentity::of_owner(reference, ""))
            || absent.has(&ObjectIdentity::of_owner(reference, namespace))
            || (self.builder.by_uid_alone && absent.has_uid(reference.uid))
        {
            return Ok(None);
        }
        let (resource, namespaced) = self.resource_of(reference.api_version, reference.kind)?;
        if namespace.is_empty() && namespaced {
            return Err(GcError::NamespacedOwner);
        }
        let namespace = if namespaced { namespace } else { "" };
        match self.client.get(&resource, namespace, reference.name).await {
            Ok(owner) if owner.uid() == reference.uid => Ok(Some(owner)),
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => {
                absent.add(ObjectIdentity::of_owner(reference, namespace));
                Ok(None)
            }
        }
    }

    /// Orphans the dependents of a deleted owner, then removes the owner's finalizer
    /// (`attemptToOrphanWorker`).
    pub(super) async fn attempt_to_orphan(&self, owner: GraphNode) -> Result<(), GcError> {
        let uid = owner.identity().uid.clone();
        let dependents = owner.dependents();
        let uids = [&*uid];
        let removals = dependents.iter().map(|dependent| self.remove_owners(dependent, &uids));
        let mut failed = None;
        for outcome in join_all(removals).await {
            match outcome {
                Err(GcError::Api(error)) if error.is_not_found() => {}
                Err(error) => failed = Some(error),
                Ok(()) => {}
            }
        }
        match failed {
            Some(error) => Err(error),
            None => self.remove_finalizer(&owner, ORPHAN).await,
        }
    }
}
