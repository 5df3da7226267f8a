//! Upgrade plans, rehearsed in the simulator or applied to a live cluster.
//!
//! A [`Plan`] is generated from two versions or parsed from YAML. [`rehearse()`] simulates it on a copy of
//! the cluster: the upgrade, the rollback, and the upgrade again. [`upgrade`] applies the same plan through a
//! [`LiveClient`], which the `live-cluster` crate implements. Both return report chapters.
//!
//! # Invariants
//!
//! - This crate is deterministic: it does no I/O and reads no clock.
//! - A simulated upgrade or rollback lists its workloads first, and only evidence settles their claims.
//! - An upgrade is only blamed for what does not also happen without it. A simulation is compared with a
//!   control run, and a live upgrade with the cluster before the first step.

mod addons;
mod basis;
mod blocked_drains;
pub mod codes;
mod findings;
mod forecast;
mod format;
mod live;
mod lossy;
mod next_pods;
mod outages;
mod plan;
mod plan_cluster;
mod plan_file;
mod platform;
mod pod_times;
mod pool_settings;
mod runbook;
mod simulated;
mod smoke_tests;
mod waves;

pub use addons::{breaking_changes, in_rollback, unchecked_add_ons};
pub use basis::{could_find, set_basis};
pub use forecast::{Downtime, DurationRange, Forecast, StepForecast};
pub use live::{
    Direction, Enforcement, LiveClient, Observers, Prober, Review, StateError, StateStore, UpgradeError,
    UpgradeResult, UpgradeState, clean_up, upgrade,
};
pub use lossy::{LossyEviction, lossy_eviction_notice};
pub use plan::{AddOnChange, ClusterPart, Plan, PlanError, PlanStep};
pub use plan_cluster::{ClusterRelation, NotACopy, PlanCluster};
pub use platform::PLATFORM_PARAMETER;
pub use pod_times::WorkloadTimes;
pub use pod_times::start_times;
pub use pool_settings::PoolSettings;
pub use runbook::runbook;
pub use scenario::simulation::{Minor, Release};
pub use simulated::progress::{Progress, Stage};
pub use simulated::sample::Bystanders;
pub use simulated::unknown_version::CONTROL_PLANE_UPGRADE;
pub use simulated::upgrade::NODE_DRAIN;
pub use simulated::{RehearsalResult, rehearse, rehearse_copy};
pub use smoke_tests::{LoadTest, NotHttp, SmokeTest, TestKind, VolumeTest};
