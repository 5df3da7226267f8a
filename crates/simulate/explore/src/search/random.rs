//! Plans the runs of the random strategies.

use super::generate::{Rng, TriggerPoints};
use super::state::Fork;
use super::{Attempt, SHARD, Search, SearchState};
use object::Value;

impl Search {
    /// Returns the run with this number, which continues from `start`.
    pub(super) fn plan(
        &self,
        strategy: &str,
        number: u64,
        (written, start): (&Value, &Fork),
        moments: &TriggerPoints,
        progress: &mut SearchState,
    ) -> Attempt {
        let rng = &mut Rng::new(number);
        let mut attempt = Attempt {
            strategy: strategy.to_owned(),
            seed: start.seed,
            faults: start.faults.clone(),
            aims: Vec::new(),
            workload: start.workload.clone(),
            plan: None,
        };

        let scenario_faults =
            if self.options.is_blind || !start.faults.is_empty() { &[] } else { written["faults"].items() };
        let is_first = number.is_multiple_of(SHARD);
        if !scenario_faults.is_empty() && (is_first || rng.below(4) == 0) {
            // Random choices are keyed by the name.
            let is_open = |fault: &Value| {
                !fault["draw"].is_null()
                    && scenario_faults.iter().all(|it| it["when"]["after"] != fault["name"])
            };
            let renamed =
                |fault: &Value| fault.clone().with(&["name"], format!("{}-{number}", fault["name"].str()));
            attempt.faults.extend(
                scenario_faults
                    .iter()
                    .map(|fault| if is_open(fault) { renamed(fault) } else { fault.clone() }),
            );
            if is_first {
                return attempt;
            }
        }

        let is_allowed = |name: &str| self.options.faults.iter().any(|it| it == name);
        let is_ordered = match strategy {
            "fork" => self.options.faults.len() == 1 && attempt.faults.is_empty(),
            "random" => self.options.faults.len() == 1 || rng.below(8) == 0,
            _ => true,
        };
        let order = (is_ordered && is_allowed("reorder"))
            .then(|| moments.order(strategy, &format!("order-{number}"), rng));
        attempt.faults.extend(order.flatten());

        // An attempt that has no new fault yet gets at least one.
        let required = u64::from(attempt.faults.len() == start.faults.len());
        let extra = if is_allowed("changeField") { 0 } else { u64::from(rng.below(3) > required) };
        for count in 0..required + extra {
            // Of a few candidates, take the one that has least often failed to add coverage.
            let name = format!("fault-{number}-{count}");
            let drawn = (0..64).filter_map(|_| moments.invent(&self.options.faults, &name, rng)).take(4);
            if let Some((aim, faults)) =
                drawn.min_by_key(|(aim, _)| progress.barren.get(aim).copied().unwrap_or_default())
            {
                *progress.barren.entry(aim.clone()).or_default() += 1;
                attempt.aims.push(aim);
                attempt.faults.extend(faults);
            }
        }

        attempt
    }
}
