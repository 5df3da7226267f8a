//! Text fragments for campaign reports.

use rules::property::Kind;
use scenario::{PropertySpec, Settings};
use std::time::Duration;

/// Describes what a property requires, and when.
pub(super) fn describe_property(property: &PropertySpec) -> String {
    let of_run = scenario::RUN_RULES
        .iter()
        .find(|(name, _)| *name == property.rule)
        .map_or("", |(_, summary)| summary);
    let summary = rules::property::definition(&property.rule).map_or(of_run, |definition| definition.summary);
    let when = match property.kind {
        Kind::Always => "after every commit".to_owned(),
        Kind::Eventually { within } => format!("within {} after the faults stop", format_duration(within)),
        Kind::Sometimes => "at least once".to_owned(),
        Kind::Never => "after no commit".to_owned(),
    };
    format!("{when}: {summary}")
}

/// Describes each setting that overrides the scenario.
pub fn describe_settings(settings: &Settings) -> Vec<String> {
    let gates = settings.gates.iter().map(|(name, on)| format!("gate {name}={on}"));
    let parameters = settings.parameters.iter().map(|(name, value)| format!("{name}={value}"));
    let components = settings.components.iter().map(|(name, what)| format!("{name} is {what}"));
    let without = settings.without.iter().map(|name| format!("without fault {name}"));
    let past =
        settings.past.map(|past| format!("as seed {} up to {}", past.seed, format_duration(past.until)));
    let fixed = settings.fixed.then(|| "the fix".to_owned());
    let load = settings.load.map(|load| format!("{load} more requests a second"));
    gates.chain(parameters).chain(components).chain(without).chain(past).chain(fixed).chain(load).collect()
}

/// Formats a duration, with tenths of a second below one minute: `4.2 s`, `12 min 5 s`.
pub(super) fn format_duration(time: Duration) -> String {
    if time.as_secs() < 60 && time.subsec_millis() > 0 {
        format!("{:.1} s", time.as_secs_f64())
    } else {
        report::duration::minutes_and_seconds(time)
    }
}

/// Formats a share of the runs: `all 20 runs`, `3 of 20 runs`.
pub(super) fn share_of_runs(count: usize, runs: usize) -> String {
    match (count, runs) {
        (1, 1) => "the one run".to_owned(),
        (count, runs) if count == runs => format!("all {runs} runs"),
        (count, runs) => format!("{count} of {runs} runs"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_shares_read_well() {
        let said = [(0, 4200), (59, 0), (60, 0), (310, 9)]
            .map(|(s, ms)| format_duration(Duration::from_secs(s) + Duration::from_millis(ms)));
        assert_eq!(said, ["4.2 s", "59 s", "1 min", "5 min 10 s"]);
        assert_eq!(
            [share_of_runs(1, 1), share_of_runs(3, 3), share_of_runs(1, 20)],
            ["the one run", "all 3 runs", "1 of 20 runs"]
        );
    }
}
