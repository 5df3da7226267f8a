//! The main job: validates a cluster, simulates failures and rehearses its next upgrade. Each function
//! returns chapters of one report.
//!
//! - [`validate()`] runs the checks.
//! - [`test_resilience`] simulates a stalled watch (kubernetes#129795), and calls [`test_losses`] to find the
//!   single points of failure.
//! - [`UpgradeTest`] rehearses an upgrade and its rollback.
//! - [`try_change`] applies manifests or a Helm release to a simulated copy, and [`rehearse_add_on`] also rolls them back.
//! - [`FixSearch`] proposes patches for the findings, and proves them on a simulated copy.
//!
//! Without a cluster, [`run_demo`] simulates an online shop with injected faults. Because the faults are
//! known, [`validate_demo`] can verify that the checks report all of them and nothing else.
//!
//! ```
//! let demo = trial::run_demo(7, &Default::default())?;
//! let chapter = trial::validate_demo(&demo);
//! assert_eq!(chapter.outcome, report::Outcome::Pass, "{}", chapter.headline);
//! # Ok::<(), trial::DemoError>(())
//! ```
//!
//! # Invariants
//!
//! - This crate does no I/O: it takes views and returns chapters.
//! - The module `demo` uses the others, and none of them uses it.
//! - Nothing writes a status into the demo cluster. Its problems result from requests, misbehaving containers
//!   and failed machines.
//! - Faults are independent: leaving one out removes exactly its findings. A test compares the identities of
//!   findings over 50 seeds.
//! - A lookalike that does not look broken is an error of the chapter, because it proves nothing. So is a
//!   route on which the check and the simulated data plane disagree.

pub mod codes;
mod demo;
mod fixes;
mod losses;
mod manifests;
mod new_manifests;
mod references;
mod resilience;
mod stalled_watch;
mod upgrade;
mod validate;

pub use demo::actions::ActionError;
pub use demo::run::{DemoCluster, DemoError, RouteResponse, run_demo};
pub use demo::self_test::{expect_demo_upgrade, self_test_summary, validate_demo};
pub use demo::{Defect, ExpectedFinding, Lookalike};
pub use fixes::{
    Destination, FixSearch, KUSTOMIZATION, NEEDS_DECISION, ObjectChange, PatchFile, Retrial, TrialRun,
};
pub use losses::{LossSelection, test_losses};
pub use manifests::validate_manifests;
pub use new_manifests::{
    AddOnRehearsal, Change, ChangeUnit, HelmRelease, InstalledRelease, KINDS_WITH_DATA, TestedChange, Tool,
    has_risks, installed_releases, is_installed, rehearse_add_on, report_new_risks, try_change,
    try_manifests,
};
pub use resilience::{reproduce_stalled_watch, test_resilience};
pub use upgrade::{UpgradeTest, merge_repeats};
pub use validate::{health, validate};
