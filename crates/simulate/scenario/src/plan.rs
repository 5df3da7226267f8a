//! Turns fault plans into concrete faults. Random values come from keyed choices, so skipping one fault or
//! pinning one of its values leaves all others unchanged.

use crate::format::{Draw, FaultKind, FaultPlan, Plan, Triggers, fault};
use object::Value;
use std::collections::BTreeSet;
use std::time::Duration;

/// One fault of a run.
#[derive(Clone, Debug, PartialEq)]
pub struct PlannedFault {
    /// For a random fault, the name of its plan and its number.
    pub name: String,
    /// The name of its plan.
    pub plan: String,
    pub at: Duration,
    /// Equal to `at` for an instantaneous fault.
    pub until: Duration,
    pub kind: FaultKind,
    /// The duration of a fault that still waits for its step or event. Until then, `at` and `until` are both
    /// the time at which all faults stop.
    pub waits: Option<Duration>,
    pub triggers: Triggers,
    /// The fault's parameters in the syntax of scenario files, with all random values decided.
    pub details: Value,
}

/// Chooses a number below its last argument, keyed by call site and entity.
pub(crate) type Choose<'a> = &'a dyn Fn(&'static str, &str, u64) -> u64;

/// Returns the faults of a run in the order of their plans, except those that are skipped or would start
/// after faults stop. Skipping a plan skips all its faults.
pub(crate) fn draw(
    plans: &[FaultPlan],
    without: &BTreeSet<String>,
    faults_stop: Duration,
    choose: Choose<'_>,
) -> Vec<PlannedFault> {
    let mut faults = Vec::new();
    for plan in plans {
        match &plan.plan {
            Plan::Fixed { at, lasting, kind } => {
                let begins = at.unwrap_or(faults_stop);
                let end = lasting.map_or(faults_stop, |lasting| begins + lasting);
                let fault = fault(plan, plan.name.clone(), begins, end, kind.clone());
                let waits = at.is_none().then(|| lasting.unwrap_or(faults_stop));
                faults.push(PlannedFault { waits, ..fault });
            }
            Plan::Drawn(draw) => faults.extend(draw_faults(plan, draw, choose)),
        }
    }
    faults.retain(|fault| {
        (fault.at < faults_stop || fault.waits.is_some())
            && !without.contains(&fault.name)
            && !without.contains(&fault.plan)
    });
    for fault in &mut faults {
        fault.until = if fault.kind.is_momentary() { fault.at } else { fault.until.min(faults_stop) };
    }
    faults
}

fn fault(plan: &FaultPlan, name: String, at: Duration, until: Duration, kind: FaultKind) -> PlannedFault {
    let triggers = plan.triggers.clone();
    let details = plan.written[kind.name()].clone();
    PlannedFault { name, plan: plan.name.clone(), at, until, kind, waits: None, triggers, details }
}

fn draw_faults(plan: &FaultPlan, draw: &Draw, choose: Choose<'_>) -> Vec<PlannedFault> {
    let (least, most) = draw.count;
    let count = least + choose("fault-count", &plan.name, most - least + 1);
    let faults = (0..count).map(|number| {
        // Choices are keyed by this number, so a different count does not change earlier faults.
        let name = format!("{}/{number}", plan.name);
        let at = between("fault-at", &name, draw.between, choose);
        let lasting = between("fault-for", &name, draw.lasting, choose);
        let alternative = weighted(draw, choose("fault-kind", &name, total_weight(draw)));
        let mut pick = |path: &str, n: u64| choose("fault-value", &format!("{name} {path}"), n);
        let (kind, written) =
            fault::read_drawn(draw, alternative, &mut pick).expect("every value was tried when it was read");
        PlannedFault { details: written[kind.name()].clone(), ..fault(plan, name, at, at + lasting, kind) }
    });
    faults.collect()
}

/// Draws a duration in whole milliseconds.
fn between(
    site: &'static str,
    name: &str,
    (least, most): (Duration, Duration),
    choose: Choose<'_>,
) -> Duration {
    let span_ms = u64::try_from(most.saturating_sub(least).as_millis()).unwrap_or(u64::MAX - 1);
    least + Duration::from_millis(choose(site, name, span_ms + 1))
}

fn total_weight(draw: &Draw) -> u64 {
    draw.of.iter().map(|alternative| alternative.weight).sum()
}

fn weighted(draw: &Draw, mut at: u64) -> &crate::format::Alternative {
    for alternative in &draw.of {
        match at.checked_sub(alternative.weight) {
            Some(rest) => at = rest,
            None => return alternative,
        }
    }
    unreachable!("the choice lies below the sum of the weights")
}
