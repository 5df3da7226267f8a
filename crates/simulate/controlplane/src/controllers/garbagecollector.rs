//! The garbage collector (`pkg/controller/garbagecollector`). It deletes objects whose owners are all gone.
//!
//! It builds an ownership graph from the informers of all resources. Before deleting an object it reads the
//! object and each owner from the API, and it deletes with preconditions, so that a stale cache cannot delete
//! an object whose owner was recreated or added.

mod builder;
mod collect;
mod graph;
mod requests;

use super::start::ControllerRunner;
use super::{ControllerContext, discovery};
use crate::constants::{
    GC_ABSENT_OWNERS_MAX, GC_QPS_FACTOR, GC_SYNC_TIMEOUT, GC_WORKERS, KCM_BURST, KCM_QPS,
};
use crate::kinds::DEFINITIONS;
use crate::machinery::{ApiError, Client, Lister, Notification, PENDING_MAX, WorkQueue};
use builder::{GraphBuilder, GraphEvent};
use futures_util::future::join_all;
use graph::{AbsentOwners, Graph};
use object::{GroupVersionResource, Text};
use schema::{Resource, Verb};
use sim::sync::{Receiver, UnboundedSender, unbounded};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The finalizer for orphaning dependents before the owner is deleted.
const ORPHAN: &str = "orphan";
/// The finalizer for deleting dependents before the owner is deleted.
const FOREGROUND: &str = "foregroundDeletion";

/// Why a graph node could not be processed.
#[derive(Debug, thiserror::Error)]
enum GcError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("unable to get REST mapping for {api_version}/{kind}")]
    Mapping { api_version: Text, kind: Text },
    #[error("cluster-scoped objects cannot refer to namespaced owners")]
    NamespacedOwner,
    #[error("enqueued virtual delete event")]
    Absent,
    #[error("item hasn't been observed via informer yet")]
    NotObserved,
}

struct GarbageCollector {
    context: ControllerContext,
    client: Rc<Client>,
    builder: GraphBuilder,
    monitors: BTreeMap<GroupVersionResource, Lister>,
    /// The informers of custom resources.
    custom_monitors: CustomMonitors,
}

type CustomMonitors = Rc<RefCell<BTreeMap<GroupVersionResource, Lister>>>;

pub(super) async fn run(context: ControllerContext) {
    let ctx = context.sim().clone();
    context.informers_started().await;
    let (changes, events) = unbounded("graph-changes", PENDING_MAX);
    let monitors = watch_everything(&context, &changes);
    let custom_monitors = watch_definitions(&context, &changes);
    let collector = Rc::new(GarbageCollector {
        client: context.client_with("generic-garbage-collector", KCM_QPS * GC_QPS_FACTOR, KCM_BURST),
        builder: GraphBuilder {
            graph: Graph::default(),
            attempt_to_delete: WorkQueue::new(&ctx, "garbage_collector_attempt_to_delete"),
            attempt_to_orphan: WorkQueue::new(&ctx, "garbage_collector_attempt_to_orphan"),
            by_uid_alone: context.has_bug("k8s-65200"),
            absent_owners: AbsentOwners::new(GC_ABSENT_OWNERS_MAX),
            changes,
        },
        monitors,
        custom_monitors,
        context,
    });
    ctx.spawn("graph-builder", collector.clone().build(events));
    let synced = join_all(collector.monitors.values().map(|monitor| monitor.informer().wait_for_sync()));
    // A resource that cannot be listed must not keep the others from being collected.
    let _ = ctx.timeout(GC_SYNC_TIMEOUT, synced).await;
    ControllerRunner::of(&ctx, &collector)
        .workers(&collector.builder.attempt_to_delete, GC_WORKERS, GarbageCollector::attempt_to_delete)
        .workers(&collector.builder.attempt_to_orphan, GC_WORKERS, GarbageCollector::attempt_to_orphan)
        .run_forever()
        .await;
}

/// Watches all deletable resources except Events (`GetDeletableResources`, `DefaultIgnoredResources`).
fn watch_everything(
    context: &ControllerContext,
    changes: &UnboundedSender<GraphEvent>,
) -> BTreeMap<GroupVersionResource, Lister> {
    let deletable = discovery::preferred(context.schema, &[Verb::Delete, Verb::List, Verb::Watch]);
    let mut monitors = BTreeMap::new();
    for resource in deletable.into_iter().filter(|resource| &*resource.plural != "events") {
        monitors.insert(resource.group_version_resource(), watch(context, resource, changes));
    }
    monitors
}

/// Starts watching each custom resource once its CRD is established.
fn watch_definitions(context: &ControllerContext, changes: &UnboundedSender<GraphEvent>) -> CustomMonitors {
    let monitors = CustomMonitors::default();
    let known = monitors.clone();
    let context = context.clone();
    let changes = changes.clone();
    context.clone().lister(&DEFINITIONS).informer().handle(move |notification| {
        let defined = discovery::defined(notification.object());
        if let (Notification::Add(_) | Notification::Update(..), Some(resource)) = (notification, defined) {
            let name = resource.group_version_resource();
            if !known.borrow().contains_key(&name) {
                let lister = watch(&context, &resource, &changes);
                known.borrow_mut().insert(name, lister);
            }
        }
    });
    monitors
}

/// Feeds the objects of a resource into the graph.
fn watch(context: &ControllerContext, resource: &Resource, changes: &UnboundedSender<GraphEvent>) -> Lister {
    let lister = context.lister(&resource.group_version_resource());
    let api_version = Text::from(resource.api_version());
    let kind = resource.kind.clone();
    let changes = changes.clone();
    let has_fast_paths = context.has_fast_paths();
    lister.informer().handle(move |notification| {
        if has_fast_paths && leaves_graph_unchanged(notification) {
            return;
        }
        let sent = changes.send(GraphEvent::of(&api_version, &kind, notification));
        assert!(sent.is_ok(), "the garbage collector's graph is too far behind");
    });
    lister
}

fn leaves_graph_unchanged(notification: &Notification) -> bool {
    let Notification::Update(old, new) = notification else { return false };
    let old = &old["metadata"];
    let new = &new["metadata"];
    ["uid", "ownerReferences", "deletionTimestamp", "finalizers"]
        .iter()
        .all(|field| old[*field] == new[*field])
}

impl GarbageCollector {
    async fn build(self: Rc<Self>, mut events: Receiver<GraphEvent>) {
        while let Some(event) = events.recv().await {
            self.builder.process(&event);
        }
    }
}
