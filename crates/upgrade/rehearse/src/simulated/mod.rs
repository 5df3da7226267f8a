//! Rehearses an upgrade and its rollback on a simulated copy, one minor version at a time.
//!
//! The steps are compared with a control run of the same length, so a plan that changes no version produces
//! no findings.

mod claims;
mod durations;
mod estimate;
pub(crate) mod fargate;
mod minimize;
mod minor_upgrade;
mod placement;
pub(crate) mod plan_steps;
mod preflight;
pub(crate) mod progress;
mod rollback;
mod rollback_chapter;
mod rollback_limits;
pub(crate) mod runner;
pub(crate) mod sample;
mod surge;
pub(crate) mod unknown_version;
pub(crate) mod upgrade;
mod user_rules;

use crate::pod_times::WorkloadTimes;
use crate::{ClusterPart, Forecast, Plan, PlanError, Progress, Release, forecast};
use object::CollectMap;
use progress::ProgressCounter;
use report::claims::Event;
use report::runbook::Runbook;
use report::{Chapter, Evidence, Figure, Gap, GapKind, Outcome, plural};
use runner::{ClusterCopy, Runner};
use sample::{Sample, Sampler};
use scenario::simulation::{ControllerManagerLookup, RealControllerManager};
use scenario::{InitialState, SkippedObjects, simulation};
use schema::Schema;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use upgrade::Rehearsal;
use view::View;

/// The result of a simulated upgrade.
#[derive(Debug)]
pub struct RehearsalResult {
    /// Up to two chapters per minor version: the upgrade and the rollback.
    pub chapters: Vec<Chapter>,
    pub forecast: Forecast,
}

impl RehearsalResult {
    /// Builds the runbook, and brings the chapters in line with its coverage and its maintenance window.
    pub fn with_runbook(
        mut self,
        view: &View,
        plan: &Plan,
        context: Option<&str>,
    ) -> Result<(Vec<Chapter>, Runbook), PlanError> {
        let runbook = crate::runbook(view, plan, &self.chapters, &self.forecast, context)?;

        // Unlike other gaps, an incomplete plan is a mistake that the user can correct, so it is an error. A
        // plan without any node deliberately tests only the control plane.
        let unplanned =
            runbook.gaps.iter().find(|gap| gap.kind == GapKind::NotPlanned && plan.upgrades_nodes());
        if let (Some(gap), Some(first)) = (unplanned, self.chapters.first_mut()) {
            first.errors.push(gap.reason.clone());
            first.judge();
        }

        if self.chapters.first().is_some_and(|first| !first.errors.is_empty()) {
            for later in self.chapters.iter_mut().skip(1).filter(|chapter| chapter.outcome == Outcome::Pass) {
                later.skipped = Some("the upgrade before it was not fully tested".to_owned());
            }
        }

        let (shortest, longest) = runbook.window();
        if let Some(first) = self.chapters.first_mut().filter(|_| !runbook.steps.is_empty()) {
            for (bound, time) in
                [("at least", shortest), ("at most", longest), ("expected", runbook.expected_window())]
            {
                let minutes = time.as_secs().div_ceil(60) as f64;
                first.figures.push(Figure::new(format!("maintenance window, {bound}"), minutes, "min"));
            }
        }
        Ok((self.chapters, runbook))
    }
}

/// Rehearses an upgrade once per seed.
pub fn rehearse(
    view: &View,
    plan: &Plan,
    seeds: Range<u64>,
    managers: ControllerManagerLookup<'_>,
    progress: Progress<'_>,
) -> Result<RehearsalResult, PlanError> {
    rehearse_copy(view, &simulation::import(view), plan, seeds, managers, progress)
}

/// Like [`rehearse()`], for a cluster that is already imported.
pub fn rehearse_copy(
    view: &View,
    imported: &InitialState,
    plan: &Plan,
    seeds: Range<u64>,
    managers: ControllerManagerLookup<'_>,
    progress: Progress<'_>,
) -> Result<RehearsalResult, PlanError> {
    let copy = match simulation::start_workloads(imported.clone(), seeds.start) {
        Ok(copy) => copy,
        Err(error) => {
            let mut chapter =
                Chapter::of_claims("rehearse", "Upgrade", claims::list(Event::Upgrade, view, &[]));
            chapter.errors.push(error.to_string());
            chapter.judge();
            return Ok(RehearsalResult { chapters: vec![chapter], forecast: Forecast::default() });
        }
    };
    plan.check(&copy.view())?;

    let releases = plan.steps.iter().filter(|step| step.part == ClusterPart::Controllers).map(|step| step.to);
    let mut releases: BTreeSet<Release> = releases.chain([plan.from]).collect();

    // Real controllers take long to build, and show nothing unless the simulator knows both versions of an upgrade.
    let count = releases.len();
    releases.retain(|release| release.minor.is_known());
    if releases.len() == 1 && count > 1 {
        releases.clear();
    }

    let managers: BTreeMap<Release, RealControllerManager> =
        releases.into_iter().filter_map(|release| Some((release, managers(release)?))).collect_map();

    let platforms = &plan.platforms(view)?;
    let assumed_zones = surge::assumed_zones(&copy, view, plan, platforms);
    let (copy, unverified_surge) = surge::add_nodes(copy, view, plan, platforms);

    let times = &WorkloadTimes::of_cluster(view);
    let copy = copy.with_start_times(times.shortest_starts());

    let seeds: Vec<u64> = seeds.collect();
    let settle = runner::SETTLE + times.slowest_start() + times.long_preparation(&copy, runner::SETTLE);
    let parts = seeds.len() * plan_steps::parts(view, plan, platforms.control_plane().facts.restores_etcd);

    let rehearse_all = |sample: Option<&Sample<'_>>| {
        let (state, _) = sample.map_or(&copy, |sample| &sample.state).at(plan.from.api());
        let start = ClusterCopy { state, apis: plan.from, components: plan.from };
        let progress = &ProgressCounter::new(progress, parts);

        scenario::for_each(&seeds, |seed| {
            let runner = Runner {
                plan,
                platforms,
                managers: &managers,
                times,
                input: view,
                whole: &copy,
                sample,
                seed: *seed,
                settle,
                may_use_all_cores: seeds.len() == 1,
            };
            Rehearsal::new(view, runner, progress).run(start.clone())
        })
    };

    let whole = copy.view();
    let (runs, note) = if plan.simulates_every_pod || !Sample::suits(&whole) {
        (rehearse_all(None), None)
    } else {
        let has_real_controllers = !managers.is_empty();
        let sampler =
            Sampler { copy: &copy, whole: &whole, input: view, plan, platforms, times, has_real_controllers };

        let (runs, note) = sampler.rehearse(&rehearse_all);
        (runs, Some(note))
    };

    let (chapters, forecasts): (Vec<_>, Vec<_>) = runs.into_iter().unzip();
    let mut chapters = merge(chapters);
    let forecast = forecasts.into_iter().reduce(Forecast::merge).unwrap_or_default();
    add_forecast(&mut chapters, plan, &forecast);

    if let Some(first) = chapters.first_mut() {
        first.prose.extend(note);
        simulation::describe_stand_ins(first, &copy);
        first.gaps.extend(left_out(imported));
        first.gaps.extend(unverified_surge);
        if let Some(claims) = &mut first.claims {
            claims.assumptions.extend(assumed_zones);
        }
        first.gaps.extend(placement::gaps(&copy, plan));
        first.errors.extend(simulation::read_errors(view));
        first.judge();
    }
    claims::pass_on_gaps(&mut chapters);
    claims::report_gone(&mut chapters);

    Ok(RehearsalResult { chapters, forecast })
}

/// Returns the objects that the simulator could not load.
fn left_out(copy: &InitialState) -> Vec<Gap> {
    /// Nothing reacts to these.
    const RECORDS: [&str; 2] = ["ComponentStatus", "Event"];

    let schema = Schema::for_version(copy.version());
    let is_built_in = |objects: &&SkippedObjects| {
        let (group, _) = schema::split_api_version(&objects.api_version);
        schema.resources().iter().any(|resource| *resource.group == *group)
    };
    let (built_in, custom): (Vec<_>, Vec<_>) = copy.skipped().iter().partition(is_built_in);

    let mut gaps = Vec::new();
    for objects in built_in.into_iter().filter(|objects| !RECORDS.contains(&objects.kind.as_str())) {
        let gap = Gap::new(GapKind::NotSimulated, format!("objects of kind {}", objects.what), &objects.why);

        // `record_assumptions` marks the workloads that may depend on them.
        gaps.push(gap.remedy("correct the objects, or remove them from the input").affecting_no_claim());
    }
    if !custom.is_empty() {
        let subject = plural(custom.iter().map(|objects| objects.count).sum(), "custom resource");
        let kinds = simulation::abbreviate(custom.iter().map(|objects| &objects.kind));

        // Those that run pods have claims of their own.
        gaps.push(
            Gap::new(GapKind::NotSimulated, subject, format!("their operators do not run: {kinds}"))
                .affecting_no_claim(),
        );
    }
    gaps
}

/// Adds the estimates of each minor version to its chapter.
fn add_forecast(chapters: &mut [Chapter], plan: &Plan, forecast: &Forecast) {
    let mut estimates = &forecast.steps[..];
    let mut assumptions = Some(forecast.assumptions.join(" "));
    let upgrades = chapters.iter_mut().filter(|chapter| chapter.id.starts_with("rehearse-"));
    for (chapter, steps) in upgrades.zip(plan_steps::by_minor(plan)) {
        let Some((own, later)) = estimates.split_at_checked(steps.len()) else { return };
        estimates = later;
        if steps.iter().any(|step| step.to != plan.from || matches!(step.part, ClusterPart::Nodes(_))) {
            forecast::describe(chapter, own);
            chapter.prose.extend(assumptions.take());
        }
    }
}

/// Merges the rehearsals of several seeds into all their findings, each with the number of seeds that
/// produced it.
fn merge(rehearsals: Vec<Vec<Chapter>>) -> Vec<Chapter> {
    let count = rehearsals.len();
    let mut merged: Vec<Chapter> = Vec::new();
    let mut occurrences: BTreeMap<String, usize> = BTreeMap::new();

    for chapter in rehearsals.into_iter().flatten() {
        for finding in &chapter.findings {
            *occurrences.entry(finding.identity.clone()).or_default() += 1;
        }

        let Some(known) = merged.iter_mut().find(|known| known.id == chapter.id) else {
            merged.push(chapter);
            continue;
        };
        for finding in chapter.findings {
            if known.findings.iter().all(|other| other.identity != finding.identity) {
                known.findings.push(finding);
            }
        }
        if let (Some(known), Some(claims)) = (&mut known.claims, chapter.claims) {
            known.merge(claims);
        }
        known.skipped = known.skipped.take().or(chapter.skipped);
        known.gaps.extend(chapter.gaps);
        known.errors.extend(chapter.errors);
        known.errors.sort_unstable();
        known.errors.dedup();
    }

    if count < 2 {
        return merged;
    }

    for chapter in &mut merged {
        for finding in &mut chapter.findings {
            let seen = format!("{} of {count} rehearsals", occurrences[&finding.identity]);
            finding.evidence.push(Evidence::new("seeds", seen));
        }
        chapter
            .prose
            .push(format!("The upgrade was rehearsed {count} times, each time with a different seed."));

        chapter.judge();
        claims::remark(chapter, format!("the worst of {count} seeds"));
    }

    merged
}
