//! The job of `trial`: the health checks, simulated failures, and an upgrade with its rollback.

mod events;

use crate::change::Change;
use crate::change::base::{self, Base};
use crate::check::Checks;
use crate::clusters::FleetSettings;
use crate::config::Config;
use crate::failure::Failure;
use crate::fixes::{self, FixRequest};
use crate::frontend::show_stage;
use crate::memory;
use crate::stages::{Cluster, Job, Needs};
use crate::upgrade::Upgrade;
use events::{Events, Subject};
use indicatif::ProgressBar;
use rehearse::Stage;
use report::{Chapter, Draft, Finding, Headline};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

pub struct Trial<'a> {
    pub checks: Checks<'a>,
    pub upgrade: Upgrade,
    pub change: Option<Change>,
    /// Takes the place of `change`.
    pub base: Option<Base>,
    pub fixes: Option<FixRequest>,
    /// The seed of the losses and the change, which is the first seed of the upgrade.
    pub seed: u64,
}

impl Trial<'_> {
    fn has_change(&self) -> bool {
        self.change.is_some() || self.base.is_some()
    }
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
        needs.all_namespaces |= self.base.is_some();
        needs
    }

    fn prepare(&self) -> Result<(), Failure> {
        self.fixes.iter().try_for_each(FixRequest::prepare)
    }

    fn fleet_settings(&self) -> Option<FleetSettings> {
        Some(FleetSettings { clusters_at_once: 2, keeps_chapters: false })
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
        let config = &cluster.pipeline.config;
        let real = upgrade.real_control_plane(view, self.has_change())?;
        let plan = upgrade.is_chosen().then(|| upgrade.plan(view, config)).transpose()?;

        let rendered = change.as_ref().map(|it| it.render(view, &cluster.target_input(), cluster.frontend));
        let mut rendered = rendered.transpose()?;
        let mut origins = change.as_ref().map(|change| change.origins()).unwrap_or_default();

        let mut not_simulated = None;
        if let Some(revision) = &self.base {
            match revision.for_cluster(cluster, draft)? {
                None => not_simulated = Some(revision.unchanged()),
                Some(changed) if changed.change.units.is_empty() => {
                    not_simulated = Some(base::without_units(&changed.change))
                }
                Some(changed) => {
                    rendered = Some(changed.change);
                    origins = changed.origins;
                }
            }
        }
        let change = rendered.map(crate::change::masked);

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
        let are_skipped = self.base.is_some() && plan.is_none();
        let events = Events { upgrade, config, seed: *seed, context, managers, progress, are_skipped };
        let original = Subject { view, copy: &copy, plan: plan.as_ref() };

        let simulated = match &change {
            None => {
                begin(2, "simulating failures and the upgrade");
                events.run(&original)?
            }
            Some(change) => {
                begin(2, "applying the change");
                let mut tested = trial::try_change(view, change, &config.parameters, *seed);

                begin(3, "simulating failures and the upgrade");
                let mut simulated = events.run_with(&mut tested, &original)?;
                origins.locate(std::slice::from_mut(&mut tested.chapter));
                if let Some(request) = &self.fixes {
                    request.follow(change, &tested, &origins);
                }
                simulated.chapters.push(tested.chapter);
                simulated
            }
        };
        draft.chapters.extend(simulated.chapters.into_iter().chain(not_simulated));
        draft.runbook = simulated.runbook;

        // The order in which the simulations asked for controllers is a matter of chance.
        let mut notes = notes.into_inner().unwrap_or_else(PoisonError::into_inner).take();
        notes.sort();
        notes.dedup();
        draft.notes.extend(plan.iter().flat_map(|plan| upgrade.notes(view, plan)).chain(notes));

        bar.finish_and_clear();

        trial::merge_repeats(view, &mut draft.chapters);
        draft.headline = Headline::default().passed("Trial found no failures");
        real.map_or(Ok(()), |real| real.run(view, cluster.frontend, draft))
    }

    fn finish(&self, cluster: &Cluster<'_>, draft: &mut Draft) {
        if self.has_change() {
            crate::change::conclude(cluster, draft, self.upgrade.is_chosen());
        }
    }

    fn follow_up(&self, cluster: &Cluster<'_>, draft: &mut Draft) -> Result<(), Failure> {
        let Some(request) = &self.fixes else { return Ok(()) };

        let found = if self.base.is_some() && !self.upgrade.is_chosen() {
            request.search_in_change(request.take_change(), cluster, None, self.seed, draft)?
        } else {
            fixes::search_in_cluster(request, &self.upgrade, self.seed, cluster, draft)?
        };
        request.write(found, BTreeSet::new(), draft);
        Ok(())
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
