//! The Resilience chapter: what the [losses](crate::losses) and a [stalled watch](crate::stalled_watch) do to a cluster.

use crate::losses::{LossSelection, test_losses};
use crate::stalled_watch;
use rehearse::Bystanders;
use report::claims::Event;
use report::{Chapter, Examined, plural};
use scenario::simulation::{self, ControllerManagerLookup};
use scenario::{InitialState, SkippedObjects};
use std::collections::{BTreeMap, BTreeSet};
use view::View;

const ID: &str = "withstand";
const TITLE: &str = "Resilience";
/// The maximum number of omitted kinds, and of reasons, that the chapter lists.
const LEFT_OUT_MAX: usize = 5;

/// Simulates failures on a copy of a cluster. The stalled watch uses the real controller manager if it is
/// available.
pub fn test_resilience(
    view: &View,
    state: &InitialState,
    parameters: &rules::Parameters,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
    simulates_every_pod: bool,
) -> Chapter {
    let mut chapter = Chapter::of_claims(ID, TITLE, simulation::claims::list(Event::Loss, view));
    chapter.errors.extend(simulation::read_errors(view));
    let (version, substitution) = simulation::version_of(view);
    chapter.prose.extend(substitution);
    let count = state.stored().len();
    chapter.prose.push(format!(
        "Loaded {} into a simulated Kubernetes {version} control plane.",
        plural(count, "object")
    ));

    if simulation::needs_bring_up(state) {
        chapter.prose.push("No pod in the input is running, so the workloads were started first.".to_owned());
    }
    let state = match simulation::start_workloads(state.clone(), seed) {
        Ok(state) => state,
        Err(error) => {
            chapter.errors.push(format!("the workloads could not be started: {error}"));
            chapter.judge();
            return chapter;
        }
    };

    if !state.without_controllers().is_empty() {
        chapter.prose.push(format!(
            "The input lacks some owners, so these controllers did not run: {}.",
            state.without_controllers().join(", ")
        ));
    }
    report_left_out(&mut chapter, state.skipped());

    let whole = state.view();
    let bystanders =
        &if simulates_every_pod { Bystanders::default() } else { Bystanders::of(&state, &whole, parameters) };
    stalled_watch::test(&mut chapter, &state, bystanders, seed, managers);
    test_losses(&mut chapter, &state, bystanders, parameters, LossSelection::WithinBudget, seed);
    simulation::describe_stand_ins(&mut chapter, &state);

    chapter.judge();
    chapter
}

/// Returns the chapter of the demo's self-test, which reproduces the stalled watch on purpose.
pub fn reproduce_stalled_watch(
    state: &InitialState,
    seed: u64,
    managers: ControllerManagerLookup<'_>,
) -> Chapter {
    let mut chapter = Chapter::new(ID, TITLE, Examined::count(state.stored().len(), "object"));
    stalled_watch::reproduce(&mut chapter, state, seed, managers);

    chapter.judge();
    chapter
}

/// Adds one sentence for each reason why objects were not simulated.
fn report_left_out(chapter: &mut Chapter, left: &[SkippedObjects]) {
    let mut reasons: BTreeMap<&str, (usize, BTreeSet<&str>)> = BTreeMap::new();
    for left in left {
        let (count, kinds) = reasons.entry(&left.why).or_default();
        *count += left.count;
        kinds.insert(&left.what);
    }
    for (why, (count, kinds)) in reasons.iter().take(LEFT_OUT_MAX) {
        let named: Vec<&str> = kinds.iter().copied().take(LEFT_OUT_MAX).collect();
        let more = if kinds.len() > LEFT_OUT_MAX { " and others" } else { "" };
        let were = if *count == 1 { "object was" } else { "objects were" };
        chapter.prose.push(format!("{count} {were} not simulated ({}{more}): {why}.", named.join(", ")));
    }
    if reasons.len() > LEFT_OUT_MAX {
        chapter.prose.push(format!(
            "More objects were not simulated, for {}.",
            plural(reasons.len() - LEFT_OUT_MAX, "other reason")
        ));
    }
}
