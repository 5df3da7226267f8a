//! The job of `trial`: the health checks, simulated failures, and an upgrade with its rollback.

use crate::change::Change;
use crate::check::Checks;
use crate::config::Config;
use crate::failure::Failure;
use crate::fixes::{self, FixDirectory};
use crate::frontend::show_stage;
use crate::memory;
use crate::stages::{Cluster, Job, Needs};
use crate::upgrade::{Upgrade, refuse};
use indicatif::ProgressBar;
use rehearse::Stage;
use report::{Chapter, Draft, Finding, Headline};
use std::cell::RefCell;
use std::sync::{Mutex, PoisonError};
use trial::{ClusterOrigin, UpgradeTest};

pub struct Trial<'a> {
    pub checks: Checks<'a>,
    pub upgrade: Upgrade,
    pub change: Option<Change>,
    pub fixes: Option<FixDirectory>,
    /// The seed of the losses and the change, which is the first seed of the upgrade.
    pub seed: u64,
}

impl Job for Trial<'_> {
    fn command(&self) -> &'static str {
        "trial"
    }

    fn needs(&self, config: &Config) -> Needs {
        let mut needs = self.checks.needs_with_simulation(config);
        if let Some(change) = &self.change {
            change.add_needs(&mut needs);
        }
        needs
    }

    fn prepare(&self) -> Result<(), Failure> {
        self.fixes.iter().try_for_each(FixDirectory::clear)
    }

    fn checks(&self) -> Option<&[&str]> {
        self.checks.checks()
    }

    fn could_find(&self, chapters: &[Chapter], earlier: &Finding) -> bool {
        !self.checks.leaves_out(&earlier.code) && Upgrade::could_find(chapters, earlier)
    }

    fn run(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let Self { upgrade, change, seed, .. } = self;
        let view = &cluster.loaded.view;
        let parameters = &cluster.pipeline.config.parameters;
        let real = upgrade.real_control_plane(view, change.is_some())?;
        let plan = upgrade.is_chosen().then(|| upgrade.plan(view, &cluster.pipeline.config)).transpose()?;

        let rendered = change.as_ref().map(|it| it.render(view, &cluster.target_input(), cluster.frontend));
        let change = rendered.transpose()?.map(crate::change::masked);

        // The upgrade is simulated without the change, but one that was asked for must still serve its API versions.
        let manifests = change.iter().filter(|_| plan.is_some()).flat_map(|change| &change.manifests);
        let to_upgrade = trial::with_api_versions(view.clone(), manifests);

        sim::quiet_panics();
        memory::warn_if_short(view.snapshot(), upgrade.parallel_runs(), cluster.frontend);
        let bar = cluster.frontend.progress("trial");
        let begin = parts(&bar, "trial", if change.is_none() { 2 } else { 3 });

        begin(1, "running checks");
        let (health, copy) =
            in_parallel(|| self.checks.health(cluster, draft), || scenario::simulation::import(view));
        draft.chapters.push(health?);

        // The lock also keeps the two simulations from building the same controllers at once.
        let notes = Mutex::new(RefCell::new(Vec::new()));
        let frontend = cluster.frontend;
        let managers = &|release| {
            let notes = notes.lock().unwrap_or_else(PoisonError::into_inner);
            upgrade.options.controllers.find(release, frontend, &notes)
        };

        let context = cluster.input.contexts().first().copied();
        let progress = &|stage: &Stage<'_>| show_stage(&bar, stage);
        let seeds = &upgrade.options.seeds;
        let test = UpgradeTest { view: &to_upgrade, copy: &copy, seeds, context, managers, progress };

        let is_full = upgrade.options.full_simulation;

        begin(2, "simulating failures and the upgrade");
        let (upgraded, resilience) = in_parallel(
            || match &plan {
                Some(plan) => test.run(plan).map(|(chapters, runbook)| (chapters, Some(runbook))),
                None => Ok(test.next_version(parameters, is_full)),
            },
            || trial::test_resilience(view, &copy, ClusterOrigin::User, parameters, *seed, managers, is_full),
        );

        let (chapters, runbook) = upgraded.map_err(refuse)?;
        draft.chapters.push(resilience);
        draft.chapters.extend(chapters);
        draft.runbook = runbook;

        // The order in which the simulations asked for controllers is a matter of chance.
        let mut notes = notes.into_inner().unwrap_or_else(PoisonError::into_inner).take();
        notes.sort();
        draft.notes.extend(plan.iter().flat_map(|plan| upgrade.notes(view, plan)).chain(notes));

        if let Some(change) = &change {
            begin(3, "applying the new manifests");
            crate::change::test(change, cluster, draft, *seed);
        }
        bar.finish_and_clear();

        trial::merge_repeats(view, &mut draft.chapters);
        draft.headline = Headline::default().passed("Trial found no failures");
        real.map_or(Ok(()), |real| real.run(view, cluster.frontend, draft))
    }

    fn finish(&self, cluster: &Cluster<'_>, draft: &mut Draft) {
        let is_selected = |workload: &object::Value| cluster.scope.has_object(workload);
        draft.gaps.extend(trial::unreported_outages(&cluster.loaded.view, &draft.chapters[0], &is_selected));

        if self.change.is_some() {
            crate::change::conclude(cluster, draft, self.upgrade.is_chosen());
        }
    }

    fn follow_up(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let Some(directory) = &self.fixes else { return Ok(()) };
        fixes::add(directory, &self.upgrade, self.seed, cluster, draft)
    }
}

/// Runs the first job on this thread, and the second on another.
fn in_parallel<A, B: Send>(first: impl FnOnce() -> A, second: impl FnOnce() -> B + Send) -> (A, B) {
    std::thread::scope(|scope| {
        let other = scope.spawn(second);
        let own = first();

        (own, other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Returns a function that shows which part of the command begins. The parts differ too much for one estimate of the
/// remaining time, so each has its own count.
pub(crate) fn parts(bar: &ProgressBar, command: &str, parts: usize) -> impl Fn(usize, &str) {
    move |part, what| {
        bar.unset_length();
        bar.set_position(0);
        bar.set_message("");
        bar.set_prefix(format!("{command}, part {part} of {parts}: {what}"));
    }
}
