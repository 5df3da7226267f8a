//! Where a pod fits: the filters and scores of kube-scheduler's default profile.
//!
//! A [`SchedulerCache`] accounts for the pods on each node. From it, a [`PreFilter`] is computed for one pod, which then gives
//! the [`Rejection`] of each node. The simulated scheduler keeps its cache up to date from informers, and checks get theirs from
//! [`SchedulerCache::of_view`]. Other objects, such as PVCs, are looked up only if the pod needs them.

mod affinity;
mod cache;
mod features;
mod filter;
mod lookup;
mod node;
mod node_tree;
mod pending;
mod ports;
mod predicates;
mod profile;
mod rejection;
mod resources;
mod score;
mod spread;
mod topology;
mod volumes;

pub use cache::SchedulerCache;
pub use filter::PreFilter;
pub use lookup::{ObjectLookup, StorageCache, available_class};
pub use node::{NodeId, NodeInfo, PodInfo};
pub use pending::PendingPod;
pub use ports::ports_clash;
pub use predicates::{
    Resources, accepts, during_resize, has_pod_level_requests, matches_node, matches_selector, matches_term,
    repels, requests, requests_by, tolerated, tolerates,
};
pub use profile::{Behavior, BehaviorGate, Profile};
pub use rejection::{BindFailure, Reasons, Rejection};
pub use resources::{Amounts, Requests};
pub use score::scores;
pub use volumes::{BoundVolume, VolumeBinding, VolumeView, claim_names};
