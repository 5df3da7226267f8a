//! Chapter 5: a change. It is applied to a copy of the cluster as its tools would, and the result is compared with a
//! control run without it.

mod add_on;
mod apply;
mod calls;
mod change;
mod changed_input;
mod chart_crds;
mod claims;
mod crds;
mod edits;
mod effects;
mod findings;
mod helm;
mod hooks;
mod installed;
mod kinds;
mod later_effects;
mod limitations;
mod merge;
mod missing;
mod new_pods;
mod plan;
mod precedents;
mod previous;
mod pruning;
mod reactions;
mod references;
mod refused_fields;
mod removals;
mod requests;
mod results;
mod retries;
mod risks;
mod rollback;
mod rollouts;
mod templates;
mod units;

pub use add_on::{AddOnRehearsal, rehearse_add_on};
pub use change::{Change, ChangeUnit, Tool};
pub use helm::{HelmRelease, InstalledRelease, installed_releases, is_installed};
pub use risks::{has_risks, report_new_risks};
pub use rollback::KINDS_WITH_DATA;

use apply::{Comparison, Simulation};
use object::{Time, Value};
use plan::Plan;
use references::{References, Revisions};
use rehearse::{Downtime, WorkloadTimes};
use report::claims::Event;
use report::{Chapter, Examined, plural};
use results::Results;
use rules::Parameters;
use scenario::simulation::{self, SimulationError, version_of};
use schema::Schema;
use view::View;

const TITLE: &str = "Your change";

/// Like [`try_change`], for manifests that are no whole Helm release.
pub fn try_manifests(view: &View, new_manifests: &[Value], parameters: &Parameters, seed: u64) -> Chapter {
    let unit = ChangeUnit::new(new_manifests.to_vec(), view.namespace().unwrap_or("default"));
    let change = Change::of(unit, view.latest());

    try_change(view, &change, parameters, seed).chapter
}

/// Applies a change to a copy of a cluster, and reports whether it is admitted and rolls out, what restarts, and the downtime.
pub fn try_change(view: &View, change: &Change, parameters: &Parameters, seed: u64) -> TestedChange {
    let mut results = Results::default();
    let plan = Plan::new(view, Schema::for_version(version_of(view).0), change, &mut results);

    test(&plan, results, change.today, parameters, seed)
}

/// The result of a change.
pub struct TestedChange {
    pub chapter: Chapter,
    downtimes: Vec<Downtime>,
    /// `None` if nothing was simulated.
    comparison: Option<Comparison>,
    /// The input as it would be afterwards; `None` if nothing was simulated.
    pub changed: Option<View>,
}

fn test(
    plan: &Plan<'_>,
    mut results: Results,
    today: Time,
    parameters: &Parameters,
    seed: u64,
) -> TestedChange {
    let view = plan.cluster;
    let mut listed = simulation::claims::list(Event::Change, view);
    listed.remarks.extend(plan.manner());

    let mut chapter = Chapter::of_claims(report::change::CHAPTER, TITLE, listed);
    chapter.errors.extend(simulation::read_errors(view));
    chapter.prose.extend(version_of(view).1);

    let not_tried = results.unverified_count();
    let tried = plan.given.len().saturating_sub(not_tried);
    chapter.examined = Examined::count(tried, "object");

    // A commit may well change only what cannot be tested, which its gaps say.
    let has_failed = results.findings.iter().any(|finding| finding.outcome == report::Outcome::Fail);
    if tried == 0 && plan.is_empty() && !has_failed && !plan.has_base() && !plan.units.is_empty() {
        chapter
            .errors
            .push(format!("none of the manifests could be tested ({})", plural(not_tried, "object")));
    }

    let simulated = (!plan.is_empty()).then(|| {
        let times = WorkloadTimes::of_cluster(view);
        evaluate(Simulation::start(plan, &times, seed)?, today, parameters, &mut results, &mut chapter)
    });
    let comparison = simulated.transpose().unwrap_or_else(|error| {
        chapter.errors.push(error.to_string());
        None
    });

    if comparison.is_none() {
        let revisions = Revisions::of(plan, None, &results);
        References::of(plan, &revisions).check(&mut results);
    }

    let changed = comparison.as_ref().map(|comparison| changed_input::of(plan, comparison));
    if let Some(changed) = &changed {
        let mut known = rehearse::breaking_changes(view, changed, parameters);
        known.retain(|finding| !crds::is_reported(finding, &results));
        chapter.gaps.extend(rehearse::unchecked_add_ons(&known));
        results.findings.extend(known);
    }
    if let Some(comparison) = &comparison {
        simulation::describe_stand_ins(&mut chapter, &comparison.changed);
    }

    let downtimes = std::mem::take(&mut results.downtimes);
    let seen = results.report(&mut chapter);
    refused_fields::mark(plan, &mut chapter.findings);
    claims::settle(plan, comparison.as_ref(), &seen, &mut chapter);

    chapter.judge();
    TestedChange { chapter, downtimes, comparison, changed }
}

/// Runs a simulation, and compares it with a control run.
fn evaluate(
    mut simulation: Simulation<'_>,
    today: Time,
    parameters: &Parameters,
    results: &mut Results,
    chapter: &mut Chapter,
) -> Result<Comparison, SimulationError> {
    let Simulation { plan, times, seed, .. } = simulation;
    simulation.apply(results)?;

    let comparison = simulation.compare()?;
    let revisions = Revisions::of(plan, Some(&comparison), results);
    let references = References::of(plan, &revisions);

    findings::judge(plan, &comparison, today, parameters, results, chapter);
    references.check(results);
    calls::check(&comparison, &references, results);
    crds::check(plan, &comparison, results);
    removals::check(plan, &comparison, &references, results);
    new_pods::check_kubelets(plan, &comparison, results);
    rollouts::judge(plan, &comparison, results, chapter);
    new_pods::explain_stateful_sets(&comparison, seed, results)?;
    new_pods::check_admission(plan, &comparison, seed, results)?;
    new_pods::start_cron_jobs(plan, &comparison, seed, results)?;
    effects::describe(plan, &comparison, times, results, chapter);
    references::link_outages(&mut results.findings);
    Ok(comparison)
}
