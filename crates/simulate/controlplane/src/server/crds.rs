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
