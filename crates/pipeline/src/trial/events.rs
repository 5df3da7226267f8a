//! The losses and the upgrade of a trial, on the copy of a cluster or on that copy with a change.

use super::in_parallel;
use crate::config::Config;
use crate::failure::Failure;
use crate::upgrade::{Upgrade, refuse};
use rehearse::{Plan, Progress};
use report::Chapter;
use report::runbook::Runbook;
use scenario::InitialState;
use scenario::simulation::{self, RealControllerManager, Release};
use trial::{TestedChange, UpgradeTest};
use view::View;

pub(super) struct Events<'a> {
    pub(super) upgrade: &'a Upgrade,
    pub(super) config: &'a Config,
    pub(super) seed: u64,
    pub(super) context: Option<&'a str>,
    pub(super) managers: &'a (dyn Fn(Release) -> Option<RealControllerManager> + Sync),
    pub(super) progress: Progress<'a>,
    /// Whether to simulate none of them.
    pub(super) are_skipped: bool,
}

/// A cluster, its copy, and the upgrade that the user has chosen for it.
pub(super) struct Subject<'a> {
    pub(super) view: &'a View,
    pub(super) copy: &'a InitialState,
    pub(super) plan: Option<&'a Plan>,
}

/// Which events to simulate.
#[derive(Clone, Copy)]
struct Wanted {
    losses: bool,
    upgrade: bool,
}

pub(super) struct Simulated {
    /// The losses, and then the upgrades and rollbacks.
    pub(super) chapters: Vec<Chapter>,
    pub(super) runbook: Option<Runbook>,
}

impl Events<'_> {
    pub(super) fn run(&self, subject: &Subject<'_>) -> Result<Simulated, Failure> {
        self.run_some(subject, Wanted { losses: !self.are_skipped, upgrade: !self.are_skipped })
    }

    /// Simulates the events with a change, and reports against the change what the original does not have.
    pub(super) fn run_with(
        &self,
        change: &mut TestedChange,
        original: &Subject<'_>,
    ) -> Result<Simulated, Failure> {
        let Some(view) = change.changed.as_ref().filter(|_| !self.are_skipped) else {
            return self.run(original);
        };

        // An autoscaler may have added nodes for the change.
        let plan = original.plan.map(|_| self.upgrade.plan(view, self.config)).transpose()?;
        let mut with = self.run(&Subject { view, copy: &simulation::import(view), plan: plan.as_ref() })?;

        let (losses, upgrades) = with.chapters.split_first().expect("the losses have a chapter");
        let wanted =
            Wanted { losses: trial::has_risks(losses), upgrade: upgrades.iter().any(trial::has_risks) };
        let without = self.run_some(original, wanted)?;

        for chapter in &mut with.chapters {
            let original = without.chapters.iter().find(|other| other.id == chapter.id);
            trial::report_new_risks(&mut change.chapter, chapter, original, plan.is_some());
        }

        if let Some(runbook) = &mut with.runbook {
            runbook
                .assumptions
                .push("Your change is applied and rolled out before the first step.".to_owned());
        }
        Ok(with)
    }

    fn run_some(&self, subject: &Subject<'_>, wanted: Wanted) -> Result<Simulated, Failure> {
        let Self { upgrade, config, seed, context, managers, progress, .. } = *self;
        let Subject { view, copy, plan } = *subject;

        let parameters = &config.parameters;
        let is_full = upgrade.options.full_simulation;
        let test = UpgradeTest { view, copy, seeds: &upgrade.options.seeds, context, managers, progress };
        let test_losses = || trial::test_resilience(view, copy, parameters, seed, managers, is_full);

        let (upgraded, losses) = in_parallel(
            || match plan {
                _ if !wanted.upgrade => Ok((Vec::new(), None)),
                Some(plan) => test.run(plan).map(|(chapters, runbook)| (chapters, Some(runbook))),
                None => Ok(test.next_version(parameters, is_full)),
            },
            || wanted.losses.then(test_losses),
        );

        let (upgrades, runbook) = upgraded.map_err(refuse)?;
        Ok(Simulated { chapters: losses.into_iter().chain(upgrades).collect(), runbook })
    }
}
