//! The controllers of kube-controller-manager, written to read like the upstream ones.
//!
//! Each is an `async fn run(context)` that lives and dies with its process. It knows only its informer caches
//! and the responses to its requests.

mod backends;
mod clusterroleaggregation;
mod context;
mod cronjob;
mod daemonset;
mod deployment;
mod discovery;
mod disruption;
mod endpoints;
mod endpointslice;
mod garbagecollector;
mod hash;
mod job;
mod namespace;
mod node;
mod pod_control;
mod podautoscaler;
mod ref_manager;
mod replicaset;
mod resourcequota;
mod revisions;
mod serviceaccount;
mod start;
mod statefulset;
mod summaries;
mod ttlafterfinished;
mod volume;

pub use context::ControllerContext;
pub(crate) use daemonset::daemon_pod;
pub use pod_control::{PodControl, controller_reference, pod_from_template};
pub use ref_manager::RefManager;

pub(crate) use volume::MANAGED_ATTACH;

use pod_control::OnWrite;
use std::pin::Pin;

type Running = Pin<Box<dyn Future<Output = ()>>>;

/// One controller: its name as `--controllers` spells it, and how it is started.
pub struct Controller {
    pub name: &'static str,
    pub run: fn(ControllerContext) -> Running,
}

/// Returns all controllers, in the order in which they start.
///
/// A crate that used the constant would compile all the functions in it again, and so would the unit tests if it were a static.
#[inline(never)]
pub fn all() -> &'static [Controller] {
    CONTROLLERS
}

const CONTROLLERS: &[Controller] = &[
    Controller {
        name: "clusterrole-aggregation-controller",
        run: |context| Box::pin(clusterroleaggregation::run(context)),
    },
    Controller { name: "cronjob-controller", run: |context| Box::pin(cronjob::run(context)) },
    Controller { name: "daemonset-controller", run: |context| Box::pin(daemonset::run(context)) },
    Controller { name: "deployment-controller", run: |context| Box::pin(deployment::run(context)) },
    Controller { name: "endpoints-controller", run: |context| Box::pin(endpoints::run(context)) },
    Controller { name: "endpointslice-controller", run: |context| Box::pin(endpointslice::run(context)) },
    Controller { name: "disruption-controller", run: |context| Box::pin(disruption::run(context)) },
    Controller {
        name: "horizontal-pod-autoscaler-controller",
        run: |context| Box::pin(podautoscaler::run(context)),
    },
    Controller { name: "job-controller", run: |context| Box::pin(job::run(context)) },
    Controller { name: "namespace-controller", run: |context| Box::pin(namespace::run(context)) },
    Controller { name: "node-lifecycle-controller", run: |context| Box::pin(node::run_lifecycle(context)) },
    Controller {
        name: "persistentvolume-attach-detach-controller",
        run: |context| Box::pin(volume::run_attach_detach(context)),
    },
    Controller {
        name: "persistentvolume-binder-controller",
        run: |context| Box::pin(volume::run_binder(context)),
    },
    Controller {
        name: "persistentvolume-protection-controller",
        run: |context| Box::pin(volume::run_volume_protection(context)),
    },
    Controller {
        name: "persistentvolumeclaim-protection-controller",
        run: |context| Box::pin(volume::run_claim_protection(context)),
    },
    Controller {
        name: "pod-garbage-collector-controller",
        run: |context| Box::pin(node::run_pod_garbage(context)),
    },
    Controller {
        name: "taint-eviction-controller",
        run: |context| Box::pin(node::run_taint_eviction(context)),
    },
    Controller {
        name: "ttl-after-finished-controller",
        run: |context| Box::pin(ttlafterfinished::run(context)),
    },
    Controller { name: "ttl-controller", run: |context| Box::pin(node::run_ttl(context)) },
    Controller { name: "resourcequota-controller", run: |context| Box::pin(resourcequota::run(context)) },
    Controller {
        name: "root-ca-certificate-publisher-controller",
        run: |context| Box::pin(serviceaccount::run_root_ca(context)),
    },
    Controller { name: "serviceaccount-controller", run: |context| Box::pin(serviceaccount::run(context)) },
    Controller { name: "replicaset-controller", run: |context| Box::pin(replicaset::run(context)) },
    Controller { name: "statefulset-controller", run: |context| Box::pin(statefulset::run(context)) },
    Controller {
        name: "garbage-collector-controller",
        run: |context| Box::pin(garbagecollector::run(context)),
    },
    Controller { name: REPLICATION, run: |context| Box::pin(replicaset::run_replication(context)) },
];

/// The controller of ReplicationControllers, which few clusters still have.
pub const REPLICATION: &str = "replicationcontroller-controller";
