//! Rolls a change back on the copy that has it: restores what was there before, and deletes what the change created.

use super::apply::{Comparison, Simulation};
use super::plan::Plan;
use super::requests::{CRD, essence};
use super::results::{Observations, Results};
use super::units::Unit;
use super::{TestedChange, claims, helm};
use object::{ObjectExt, Time};
use rehearse::WorkloadTimes;
use report::{Chapter, Finding, ObjectRef, Outcome};
use rules::Parameters;
use scenario::simulation::{self, SimulationError, abbreviate};
use std::collections::BTreeSet;

/// Deleting an object of these kinds deletes data, so the rollback of manifests keeps it.
pub const KINDS_WITH_DATA: [&str; 4] = [CRD, "Namespace", "PersistentVolume", "PersistentVolumeClaim"];

/// Simulates the rollback of a tested change, and fills in its chapter.
pub(super) fn test(
    forward: &Plan<'_>,
    tested: &TestedChange,
    today: Time,
    parameters: &Parameters,
    seed: u64,
    chapter: &mut Chapter,
) -> Result<(), SimulationError> {
    let Some(changed) = &tested.comparison else { return Ok(()) };
    let (plan, kept) = plan(forward, changed);
    if !kept.is_empty() {
        chapter.prose.push(format!("The rollback does not delete {}.", abbreviate(kept.iter())));
    }
    if plan.is_empty() {
        claims::settle(&plan, None, &Observations::default(), chapter);
        return Ok(());
    }

    let times = WorkloadTimes::of_cluster(forward.cluster);
    let mut results = Results::default();
    let simulation = Simulation::resume(&plan, &times, changed.changed.clone(), seed);
    let restored = super::evaluate(simulation, today, parameters, &mut results, chapter)?;
    let seen = results.report(chapter);

    // The chapter of the change has the same gaps and warnings.
    chapter.gaps.clear();
    let found = std::mem::take(&mut chapter.findings);

    let identities = |view| -> BTreeSet<String> {
        simulation::findings(view, parameters).into_iter().map(|finding| finding.identity).collect()
    };
    let existing = identities(&changed.control);
    let remaining = identities(&restored.after);
    let lasting = tested.chapter.findings.iter().filter(|finding| remaining.contains(&finding.identity));

    let mut reported = BTreeSet::new();
    let failures = found.into_iter().chain(lasting.cloned()).filter(|finding: &Finding| {
        finding.outcome == Outcome::Fail
            && !existing.contains(&finding.identity)
            && reported.insert(finding.identity.clone())
    });
    chapter.findings = failures.map(rehearse::in_rollback).collect();

    claims::settle(&plan, Some(&restored), &seen, chapter);
    Ok(())
}

/// Returns the plan that undoes a change, and the created objects that it keeps.
fn plan<'a>(forward: &Plan<'a>, changed: &'a Comparison) -> (Plan<'a>, Vec<ObjectRef>) {
    let units = forward.units.iter().map(|unit| Unit { release: None, ..unit.clone() });
    let mut plan = Plan::empty(&changed.after, forward.schema, units.collect());
    plan.owners = forward.owners.clone();
    plan.is_rollback = true;

    let mut kept = Vec::new();

    let items = forward.first.iter().chain(&forward.objects).chain(forward.pruned());
    for (at, item) in items.enumerate().filter(|(_, item)| changed.reached.contains(&item.name())) {
        let is_first = at < forward.first.len();

        match (item.find(&changed.before), item.find(&changed.after)) {
            (Some(old), new) if new.map(essence) != Some(essence(old)) => {
                let restored = item.with_object(essence(old));
                if old.kind() == CRD { plan.first.push(restored) } else { plan.objects.push(restored) }
            }
            (None, Some(new)) => {
                // Helm deletes whatever its templates have created, but nothing from crds/.
                let is_kept = match forward.unit_of(&item.name()).release {
                    Some(_) => is_first || helm::is_kept(new),
                    None => KINDS_WITH_DATA.contains(&new.kind()),
                };
                if is_kept {
                    kept.push(item.name())
                } else {
                    plan.deleted.push(item.with_object(new.clone()))
                }
            }
            _ => {}
        }
    }
    (plan, kept)
}
