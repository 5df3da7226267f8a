//! Upgrade plans, rehearsed in the simulator or applied to a live cluster.

mod addons;
mod findings;
mod format;
mod live;
mod lossy;
mod plan;
mod simulated;
mod smoke_tests;

pub use live::{Direction, LiveClient, UpgradeError, UpgradeResult, upgrade};
pub use lossy::{LossyEviction, lossy_eviction_notice};
pub use plan::{ClusterPart, Plan, PlanError, PlanStep, SmokeTest};
pub use scenario::simulation::Release;
pub use simulated::rehearse;
pub use simulated::upgrade::{NODE_DRAIN, skipped_drain};

/// Is told what is done next.
pub type Progress<'a> = &'a (dyn Fn(&str) + Sync);
