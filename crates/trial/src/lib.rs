//! The main job: a trial of a cluster in chapters, each a [`report::Chapter`].
//!
//! - [`validate`]: what is wrong with it now.
//! - [`test_resilience`]: what a failure that nobody tests for does to it, played on its own objects in the simulator.
//! - [`try_manifests`]: what would become there of objects that are about to come.
//! - [`rehearse_next`]: what the next releases of Kubernetes would do to it.
//!
//! With no cluster at hand, [`run_demo`] makes one: a shop that runs in the simulator while faults make it sick the
//! way real clusters get sick. Because everything that went wrong was planned, [`validate_demo`] can say whether
//! the checks see all of it and nothing else.
//!
//! ```
//! let shakedown = trial::run_demo(7, &Default::default())?;
//! let chapter = trial::validate_shakedown(&shakedown);
//! assert_eq!(chapter.outcome, report::Outcome::Pass, "{}", chapter.headline);
//! # Ok::<(), trial::ShakedownError>(())
//! ```
//!
//! This crate must never open a source, write a file or know a terminal, nor write a status into a simulated cluster:
//! what is found there must have come about.

mod demo;
mod losses;
mod manifests;
mod new_manifests;
mod resilience;
mod upgrade;
mod validate;

pub use demo::actions::ActionError;
pub use demo::run::{DemoCluster, DemoError, RouteResponse, run_demo};
pub use demo::{Defect, ExpectedFinding, Lookalike};
pub use manifests::validate_manifests;
pub use new_manifests::try_manifests;
pub use resilience::{ClusterOrigin, test_resilience};
pub use upgrade::{merge_repeats, rehearse_demo, rehearse_next};
pub use validate::{validate, validate_demo};

pub use scenario::simulation::{
    RealControllerManager as RealManager, Release, initial_state as ground, run_idle as idle,
}; // TRANSITION
