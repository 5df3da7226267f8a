//! A change as a step of an upgrade plan: with its rollback, its duration, and the cluster that the next step starts from.

use super::apply::Comparison;
use super::plan::Plan;
use super::results::Results;
use super::{Change, effects, rollback};
use object::Value;
use rehearse::{DurationRange, StepForecast, WorkloadTimes};
use report::claims::Event;
use report::{Chapter, Gap, GapKind};
use rules::Parameters;
use scenario::simulation::{claims, version_of};
use schema::Schema;
use view::View;

/// The simulated upgrade of an add-on.
pub struct AddOnRehearsal {
    pub upgrade: Chapter,
    pub rollback: Chapter,
    pub forecast: StepForecast,
    /// The input as it would be after the upgrade.
    pub changed: View,
}

/// Applies a change to a copy of a cluster as [`try_change`](super::try_change) does, and then rolls it back. `name` is that
/// of the add-on.
pub fn rehearse_add_on(
    view: &View,
    name: &str,
    change: &Change,
    parameters: &Parameters,
    seed: u64,
) -> AddOnRehearsal {
    let mut results = Results::default();
    let plan = Plan::new(view, Schema::for_version(version_of(view).0), change, &mut results);
    let mut tested = super::test(&plan, results, change.today, parameters, seed);
    tested.chapter.title = format!("Upgrade of {name}");

    let listed = claims::list(Event::Rollback, view);
    let mut back = Chapter::of_claims(
        &format!("{}-back", report::change::CHAPTER),
        &format!("Rollback of {name}"),
        listed,
    );
    if !tested.chapter.errors.is_empty() || tested.comparison.is_none() {
        let reason = "the upgrade before it was not fully tested";
        back.gaps.push(Gap::new(GapKind::NotSimulated, format!("the rollback of {name}"), reason));
        back.skipped = Some(reason.to_owned());
    } else if let Err(error) = rollback::test(&plan, &tested, change.today, parameters, seed, &mut back) {
        back.errors.push(error.to_string());
    }
    back.judge();

    let duration = tested.comparison.as_ref().map(|it| rollout_time(view, it)).unwrap_or_default();
    let forecast = StepForecast {
        name: format!("add-on {name}"),
        duration,
        expected: duration.middle(),
        downtimes: tested.downtimes,
        ..StepForecast::default()
    };
    let changed = tested.changed.unwrap_or_else(|| view.clone());
    AddOnRehearsal { upgrade: tested.chapter, rollback: back, forecast, changed }
}

/// Workloads roll out in parallel. Each restarts its pods all at once at best, and one by one at worst.
fn rollout_time(view: &View, comparison: &Comparison) -> DurationRange {
    let times = WorkloadTimes::of_cluster(view);
    let mut total = DurationRange::default();

    for (workload, pods) in effects::replaced_pods(comparison) {
        let one = times.restart(&workload, &Value::Null);
        total.shortest = total.shortest.max(one.shortest);
        total.longest =
            total.longest.max(one.longest.saturating_mul(u32::try_from(pods).unwrap_or(u32::MAX)));
    }
    total
}
