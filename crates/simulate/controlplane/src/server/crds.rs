//! The API server's background work for CRDs.

use super::driver::RequestDriver;
use super::process::ApiServer;
use crate::kinds::DEFINITIONS;
use apiserver::Request;
use object::GroupResource;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;
use store::{Event, EventKind};

/// How often the real server rechecks whether the objects of a deleted CRD are gone.
const LOOK_AGAIN: Duration = Duration::from_secs(5);

/// Whether the CRD task is running, and whether it needs another pass.
#[derive(Debug, Default)]
pub(super) struct CrdTaskState {
    is_running: Cell<bool>,
    again: Cell<bool>,
}

/// Returns whether a resource is `customresourcedefinitions`.
pub(super) fn is_definition(resource: &GroupResource) -> bool {
    &*resource.group == "apiextensions.k8s.io" && &*resource.resource == "customresourcedefinitions"
}

impl ApiServer {
    /// Reconciles the CRDs after one was written, and stops watching the resources of deleted ones.
    pub(super) fn notice_definition(self: &Rc<Self>, event: &Event) {
        if event.kind == EventKind::Deleted
            && let Some((plural, group)) = event.name().split_once('.')
        {
            self.end_watches(&GroupResource::new(group, plural));
        }
        self.tending.again.set(true);
        if !self.tending.is_running.replace(true) {
            self.ctx.spawn("definitions", self.clone().reconcile_crds());
        }
    }

    async fn reconcile_crds(self: Rc<Self>) {
        let request = Request::list(&DEFINITIONS, "").by(&"kube-apiserver".into());
        let driver = RequestDriver::new(self.clone(), (*self.ctx.process_name()).into(), false, &request);
        while self.tending.again.replace(false) {
            if self.config.api.tend_definitions(&driver).await {
                self.ctx.sleep(LOOK_AGAIN).await;
                self.tending.again.set(true);
            }
        }
        self.tending.is_running.set(false);
    }
}

#[cfg(test)]
mod tests {
    use crate::kinds::DEFINITIONS;
    use crate::machinery::{DeleteOptions, ListScope, ReadFrom};
    use crate::{Cluster, ClusterConfig};
    use object::{GroupVersionResource, value};
    use schema::KubernetesVersion;
    use sim::Instant;
    use std::cell::Cell;
    use std::rc::Rc;
    use std::time::Duration;

    #[test]
    fn watches_end_when_their_crd_is_deleted() {
        let config = ClusterConfig::new(KubernetesVersion::V1_36, sim::Config::with_seed(1));
        let mut cluster = Cluster::new(config).expect("a cluster");
        let ended = Rc::new(Cell::new(None));
        let noted = ended.clone();
        cluster.user("watcher", move |ctx, client| {
            let noted = noted.clone();
            async move {
                let definition = value!({
                    "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
                    "metadata": {"name": "ships.sea.io"},
                    "spec": {"group": "sea.io", "scope": "Cluster", "names": {"plural": "ships", "kind": "Ship"},
                        "versions": [{"name": "v1", "served": true, "storage": true,
                            "schema": {"openAPIV3Schema": {"type": "object"}}}]},
                });
                client.create(&DEFINITIONS, &definition).await.expect("created");
                ctx.sleep(Duration::from_secs(5)).await;
                let ships = GroupVersionResource::new("sea.io", "v1", "ships");
                let an_hour = Duration::from_secs(3_600);
                let watch = client.watch(&ships, &ListScope::default(), ReadFrom::Newest, an_hour).await;
                client.delete(&DEFINITIONS, "", "ships.sea.io", &DeleteOptions::default()).await.expect("deleted");
                let watch = watch.expect("it is served");
                while watch.next().await.is_some() {}
                noted.set(Some(ctx.now()));
            }
        });
        cluster.sim.run_until(Instant::from_secs(60));
        assert!(ended.get().is_some_and(|ended| ended < Instant::from_secs(10)), "{:?}", ended.get());
    }
}
