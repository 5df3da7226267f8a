//! Repeats the whole trial on patched copies of a cluster.

use super::{AppliedChange, FixRequest, Found, NOT_APPLIED, TRIALS_MAX};
use crate::failure::Failure;
use crate::frontend::show_stage;
use crate::stages::Cluster;
use crate::upgrade::Upgrade;
use indicatif::ProgressBar;
use rehearse::{Plan, PlanError};
use report::{Draft, Headline};
use scenario::InitialState;
use scenario::simulation::ControllerManagerLookup;
use std::cell::{Cell, RefCell};
use std::ops::Range;
use trial::{FixSearch, Retrial, TrialRun, UpgradeTest};
use view::View;

/// A trial that is repeated on other states of a cluster.
struct RepeatedTrial<'a> {
    cluster: &'a Cluster<'a>,
    /// `None` tests the next minor version.
    plan: Option<&'a Plan>,
    is_full: bool,
    seeds: &'a Range<u64>,
    managers: ControllerManagerLookup<'a>,
    bar: &'a ProgressBar,
}

impl RepeatedTrial<'_> {
    fn run(&self, view: &View, copy: &InitialState) -> Result<TrialRun, PlanError> {
        let Self { cluster, plan, is_full, seeds, managers, bar } = *self;
        let parameters = &cluster.pipeline.config.parameters;
        let seed = seeds.start;
        bar.unset_length();
        bar.set_position(0);

        let mut chapters = vec![
            trial::validate(view, parameters, None),
            trial::test_resilience(view, copy, parameters, seed, managers, is_full),
        ];

        let test = UpgradeTest {
            view,
            copy,
            seeds,
            context: None,
            managers,
            progress: &|stage| show_stage(bar, stage),
        };
        let (of_upgrade, runbook) = match plan {
            Some(plan) => {
                let (chapters, runbook) = test.run(plan)?;
                (chapters, Some(runbook))
            }
            None => test.next_version(parameters, is_full),
        };
        chapters.extend(of_upgrade);

        trial::merge_repeats(view, &mut chapters);

        let mut hidden = Vec::new();
        for chapter in &mut chapters {
            hidden.extend(cluster.review(chapter, view, host::clock::now()).0);
        }
        Ok(TrialRun { chapters, runbook, hidden })
    }
}

/// Searches for the patches that fix the findings of a draft.
pub(crate) fn search_in_cluster(
    request: &FixRequest,
    upgrade: &Upgrade,
    seed: u64,
    cluster: &Cluster<'_>,
    draft: &Draft,
) -> Result<Found, Failure> {
    let change = request.take_change();
    let (view, origins) = match &change {
        None => (&cluster.loaded.view, cluster.loaded.origins.clone()),
        Some(AppliedChange { view: Some(view), origins, .. }) => (view, origins.or(&cluster.loaded.origins)),
        Some(AppliedChange { view: None, .. }) => return Ok(Found::not_tested(NOT_APPLIED)),
    };

    let config = &cluster.pipeline.config;
    let plan = upgrade.is_chosen().then(|| upgrade.plan(view, config)).transpose()?;

    // The report already has the notes about the controllers.
    let notes = RefCell::new(Vec::new());
    let managers = &|release| upgrade.options.controllers.find(release, cluster.frontend, &notes);
    let bar = &cluster.frontend.progress("testing fixes");
    let is_full = upgrade.options.full_simulation;
    let seeds = &upgrade.options.seeds;
    let repeated = RepeatedTrial { cluster, plan: plan.as_ref(), is_full, seeds, managers, bar };

    let trials = Cell::new(0);
    let trial = |patched: &View, copy: &InitialState| {
        bar.set_prefix(match trials.replace(trials.get() + 1) {
            0 => "testing fixes, control run".to_owned(),
            number => format!("testing fixes, trial {number} of at most {TRIALS_MAX}"),
        });
        repeated.run(patched, copy)
    };

    // The report on a change has only what is new with it, whereas the patches are compared with a whole trial.
    let mut unpatched = draft.clone();
    if change.is_some() {
        match repeated.run(view, &scenario::simulation::import(view)) {
            Ok(run) => {
                unpatched.chapters = run.chapters;
                unpatched.runbook = run.runbook;
                unpatched.headline = Headline::default();
            }
            Err(error) => return Ok(Found::not_tested(&error.to_string())),
        }
    }

    let destination = request.destination(cluster.input);
    let search = FixSearch {
        view,
        draft: &unpatched,
        is_selected: &|object| cluster.scope.has_object(object),
        trial: Retrial::Cluster(&trial),
        trials_max: TRIALS_MAX,
        destination: Some(&destination),
        seed,
    };
    let (fixes, files) = search.run();
    bar.finish_and_clear();

    // Among manifests, some faults show only in the comparison with the state before the change.
    if change.is_some() && fixes.patches.is_empty() && fixes.unfixed.is_empty() && plan.is_none() {
        return request.search_in_change(change, cluster, None, seed, draft);
    }
    Ok(Found { fixes, files, origins })
}
