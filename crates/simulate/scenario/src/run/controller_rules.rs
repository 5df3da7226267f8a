//! Evaluates the rules that need no faults to find a bug in a user's controller.

use super::health::UNANSWERED;
use super::{Problem, ProblemKind};
use crate::format::{Earlier, ObjectSelector, PropertySpec, Scenario};
use controlplane::World;
use object::{ObjectExt, Text};
use rules::faultless::{Deviation, Difference, Hides, Mask, Tally};
use rules::glob;
use rules::property::{Subject, Verdict, Violation};
use sim::{Control, Instant};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use store::Snapshot;

/// The objects at the times with which properties compare the end of the run.
pub(super) type EarlierStates = Rc<RefCell<BTreeMap<Duration, Tally>>>;

/// Records the objects at a time.
pub(super) fn remember(at: Duration, states: &EarlierStates, tally: &Rc<RefCell<Tally>>, control: &Control) {
    let states = states.clone();
    let tally = tally.clone();
    control.at(Instant::START + at, move |control| {
        let state = control.world::<World>().snapshot();
        states.borrow_mut().insert(at, tally.borrow().clone().finish(at, &state));
    });
}

/// Compares the final objects with earlier ones. A status is expected to change.
pub(super) fn same_as_before(
    name: &str,
    rule: &Earlier,
    (now, state): (&Tally, &Snapshot),
    before: &Tally,
) -> (Verdict, Vec<Difference>) {
    let always = [Mask::field("", "status"), Mask { hides: Hides::Counts, ..Mask::default() }];
    let mut differences = now.differences(before, &[&always, &*rule.masks].concat());

    let selects = |wanted: &ObjectSelector, [kind, namespace, name]: [&str; 3]| {
        glob::selects(&wanted.kind, kind)
            && glob::selects(&wanted.namespace, namespace)
            && glob::selects(&wanted.name, name)
    };
    let is_selected = |it: &Mask| {
        rule.objects.is_empty()
            || rule.objects.iter().any(|wanted| selects(wanted, [&it.kind, &it.namespace, &it.name]))
    };
    differences.retain(|it| is_selected(&it.mask) && !matches!(it.deviation, Deviation::NotUpdated(_)));

    // A misspelled entry would otherwise pass.
    let exists = |wanted| state.iter().any(|(_, it)| selects(wanted, [it.kind(), it.namespace(), it.name()]));
    if differences.is_empty() && !rule.objects.iter().all(exists) {
        return (Verdict::of_run(name, None), differences);
    }

    for difference in &mut differences {
        if matches!(difference.deviation, Deviation::Missing | Deviation::LeftOver) {
            [difference.observed, difference.faultless] = difference.counts.map(|it| match it.left {
                0 => "does not exist".to_owned(),
                1 => "exists".to_owned(),
                count => format!("exists {count} times"),
            });
        }
    }

    let mut verdict = now.verdict(name, &differences);
    if let Some(violation) = &mut verdict.violation {
        let then = report::duration::timestamp(rule.at);
        violation.allowed = format!("{} (as at {then})", differences[0].faultless);
        for line in &mut violation.evidence {
            *line = line.replace("; without faults: ", &format!("; at {then}: "));
        }
    }
    (verdict, differences)
}

/// Returns whether a problem's key is in a list, in which a final `*` matches any rest.
pub(super) fn is_listed(key: &str, list: &[String]) -> bool {
    list.iter().any(|it| it == key || it.strip_suffix('*').is_some_and(|start| key.starts_with(start)))
}

/// Requires that a run ends without the listed problems, or without any if none is listed.
pub(super) fn controller_healthy(
    property: &PropertySpec,
    listed: &[String],
    problems: &[Problem],
    (scenario, world, at): (&Scenario, &World, Duration),
) -> Verdict {
    let Some(process) = scenario.topology.places.keys().next() else {
        return Verdict::of_run(&property.name, None);
    };

    // An unanswered request may be a long poll, so it counts only if the list names that kind of problem.
    let named: Vec<String> = listed.iter().filter(|key| key.starts_with(UNANSWERED)).cloned().collect();
    let mut found = problems.iter().filter(|problem| match problem.kind {
        ProblemKind::Unanswered => is_listed(&problem.key, &named),
        _ => listed.is_empty() || is_listed(&problem.key, listed),
    });
    let violation = found.next().map(|first| {
        let [kind, namespace, name, uid, part] = ["controller", "", process, "", ""].map(Text::from);
        Violation {
            at,
            revision: world.snapshot().revision(),
            object: Subject { kind, namespace, name, uid, part },
            observed: first.message.clone(),
            allowed: "an error that ends".to_owned(),
            evidence: found.map(|problem| problem.message.clone()).collect(),
        }
    });
    Verdict::of_run(&property.name, Some(violation))
}
