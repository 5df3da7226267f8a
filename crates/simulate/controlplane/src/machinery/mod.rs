//! The equivalent of client-go: clients, reflectors, informers, work queues, expectations and leader
//! election.
//!
//! They behave like those of client-go and `pkg/controller`. They must never read state outside their
//! process: all they know arrived in a message.

mod client;
mod consistency;
mod contents;
mod election;
mod events;
mod expectations;
mod informer;
mod pods;
mod ratelimit;
mod reflector;
mod transport;
mod workqueue;

pub use apiserver::ApiError;
pub(crate) use client::ReadFrom;
pub use client::{Client, DeleteOptions, ListResponse, ListScope, WatchStream};
pub use consistency::{ConsistencyError, ConsistencyStore, ReadRevision};
pub(crate) use contents::StoreIndex;
pub use election::{Election, LeaderElector};
pub use events::EventType;
pub use expectations::Expectations;
pub(crate) use informer::selector_of;
pub use informer::{Informer, Lister, Notification, PENDING_MAX};
pub use pods::{
    by_deletion_order, is_pod_active, is_pod_available, is_pod_terminal, next_availability_check,
    pod_ready_since, slow_start, slow_start_within,
};
pub(crate) use pods::{is_pod_terminating, with_condition};
pub use ratelimit::{ExponentialBackoff, TokenBucket};
pub use transport::{PORT as SERVER_PORT, Transport};
pub(crate) use transport::{Purpose, TransportError, dial};
pub use workqueue::WorkQueue;
pub(crate) use workqueue::run_workers;

/// The namespace and name of an object, as work queues carry it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    /// The namespace; empty for cluster-scoped objects.
    pub namespace: object::Text,
    pub name: object::Text,
}

impl ObjectKey {
    pub fn new(namespace: &str, name: &str) -> Self {
        Self { namespace: namespace.into(), name: name.into() }
    }

    /// Returns the key of an object.
    pub fn of(object: &object::Value) -> Self {
        let metadata = &object["metadata"];
        let text = |field: &object::Value| field.as_text().cloned().unwrap_or_default();
        Self { namespace: text(&metadata["namespace"]), name: text(&metadata["name"]) }
    }
}

impl std::fmt::Display for ObjectKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.namespace.is_empty() {
            f.write_str(&self.name)
        } else {
            write!(f, "{}/{}", self.namespace, self.name)
        }
    }
}
