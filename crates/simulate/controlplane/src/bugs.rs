//! Historical Kubernetes bugs and deliberate mutations that can be enabled in the simulated components. All
//! are off by default; a scenario enables a bug by name.

use crate::world::World;
use sim::Ctx;
use std::time::Duration;

const MANAGER: &str = "kube-controller-manager";
const SCHEDULER: &str = "kube-scheduler";
/// The client machinery that all simulated components share.
const CLIENT: &str = "client-go";

/// Each bug's name, the affected component, and a description.
pub const BUGS: &[(&str, &str, &str)] = &[
    ("k8s-10147", MANAGER, "ReplicaSets are synced before the pods are listed."),
    ("k8s-24200", MANAGER, "Pods are evicted even when no node at all is ready."),
    ("k8s-37365", MANAGER, "Pods are deleted when their node is missing from the cache."),
    ("k8s-37957", MANAGER, "A deleted Job stays in its CronJob's active list."),
    ("k8s-38418", MANAGER, "A StatefulSet creates no pod while any other is not ready."),
    ("k8s-42649", MANAGER, "A CronJob that missed more than 100 schedules never runs again."),
    ("k8s-49314", SCHEDULER, "A pod whose binding failed is not queued again."),
    ("k8s-65094", CLIENT, "The renewal of a leader's lease has no timeout."),
    ("k8s-65200", MANAGER, "The garbage collector identifies owners only by their UID."),
    ("k8s-65240", MANAGER, "A DaemonSet replaces failed pods without a back-off."),
    ("k8s-67662", MANAGER, "A ReplicaSet counts a create that timed out as done."),
    ("k8s-69376", MANAGER, "A ReplicaSet inherits the expectations of one with its name."),
    ("k8s-71349", MANAGER, "A DaemonSet keeps unscheduled pods of deleted nodes."),
    ("k8s-72155", MANAGER, "A DaemonSet counts a create that timed out as done."),
    ("k8s-76703", MANAGER, "Only the cache is checked for pods that use a PVC."),
    ("k8s-80475", MANAGER, "The PVCs of a pod that an update replaces are not checked."),
    ("k8s-86015", CLIENT, "Handlers get no events for objects that a relist adds or changes."),
    ("k8s-91073", CLIENT, "A resourceVersion that is too large is requested again."),
    ("k8s-93374", MANAGER, "EndpointSlices are synced from a cache without the last write."),
    ("k8s-94086", MANAGER, "Services are synced before the EndpointSlices are listed."),
    ("k8s-108645", MANAGER, "The pods of a deleted Job are not checked for its finalizer."),
    ("k8s-109485", MANAGER, "A Job finishes before its pods are seen, and they keep its finalizer."),
    ("k8s-114603", MANAGER, "The garbage collector deletes without a resourceVersion."),
    ("k8s-120649", MANAGER, "A CronJob does not list a Job that exists already as active."),
    ("k8s-130103", MANAGER, "A finished Job is synced again from an older state."),
];

/// Deliberate defects in the simulated controllers, used to verify that tests detect them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mutants {
    /// Expectations never expire, so a controller that misses an event never acts again.
    pub expectations_never_expire: bool,
    /// A fault on one watch of a client delays all its watches, as if informers shared one stream.
    pub one_lag_for_all_informers: bool,
    /// The Job controller counts a finished pod immediately instead of after removing its finalizer.
    pub jobs_count_at_once: bool,
    /// The Deployment controller names ReplicaSets randomly instead of by template hash.
    pub deployments_name_at_random: bool,
    /// A sync that KEP-5647 skips is retried after this fixed delay, as in Cluster API, instead of with
    /// exponential backoff.
    pub stale_syncs_wait: Option<Duration>,
}

/// Returns whether a bug is enabled in this run.
pub(crate) fn has(ctx: &Ctx, name: &str) -> bool {
    assert!(BUGS.iter().any(|bug| bug.0 == name), "there is no bug {name}");
    ctx.world::<World>().bugs.borrow().contains(name)
}
