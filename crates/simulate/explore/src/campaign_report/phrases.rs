//! Text fragments for campaign reports.

use report::plural;
use rules::property::{Kind, Outcome};
use scenario::{
    CampaignResult, FigureKind, LoadFigure, PropertySpec, Scenario, ScenarioFile, Settings, library,
};
use std::collections::BTreeMap;
use std::time::Duration;

/// Describes what a property requires, and when.
pub(super) fn describe_property(scenario: &Scenario, property: &PropertySpec) -> String {
    let of_run = scenario::RUN_RULES
        .iter()
        .find(|(name, _)| *name == property.rule)
        .map_or("", |(_, summary)| summary);
    let summary = rules::property::definition(&property.rule).map_or(of_run, |definition| definition.summary);
    let when = match property.kind {
        Kind::Always => "after every write".to_owned(),
        Kind::Eventually { within } => format!("within {} after the faults stop", format_duration(within)),
        Kind::Sometimes => "at least once".to_owned(),
        Kind::Never => "never".to_owned(),
    };
    // The description of a user's rule says what is true when the rule passes, so it cannot follow `never`.
    match scenario.rules.rule(&property.rule) {
        Some(rule) if matches!(property.kind, Kind::Never | Kind::Sometimes) => {
            format!("{when}: an object violates the rule {}", rule.code)
        }
        Some(rule) => format!("{when}: no object violates the rule {}", rule.code),
        None => format!("{when}: {summary}"),
    }
}

/// Describes each setting that overrides the scenario. The words are part of finding identities and must not change.
pub(super) fn describe_settings(settings: &Settings) -> Vec<String> {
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

/// Says in one line what a campaign found.
pub fn headline(scenario: &Scenario, result: &CampaignResult) -> String {
    let is_violated = |property: &&PropertySpec| {
        let mut verdicts = result.runs.iter().filter_map(|run| run.verdict(&property.name));
        verdicts.any(|verdict| verdict.outcome == Outcome::Violated)
    };
    let violated: Vec<&PropertySpec> = scenario.properties.iter().filter(is_violated).collect();
    let runs = plural(result.runs.len(), "run");
    let share = share_of_runs(result.violated().count(), result.runs.len());
    let has_only_errors = result.findings.iter().all(|it| it.kind == scenario::FindingKind::RuleFailed);
    match (&violated[..], result.findings.len()) {
        ([], 0) => format!("No property was violated in {runs}"),
        ([], rules) if has_only_errors => format!("{} could not be evaluated", plural(rules, "rule")),
        ([], problems) => {
            format!("Found {} in {runs}; no property was violated", plural(problems, "problem"))
        }
        ([only], _) => format!("Property {} was violated in {share}", only.name),
        (several, _) => format!("{} properties were violated in {share}", several.len()),
    }
}

/// Lists feature gates with their values.
pub fn describe_gates(gates: &BTreeMap<String, bool>) -> String {
    gates.iter().map(|(name, on)| format!("{name}={on}")).collect::<Vec<_>>().join(", ")
}

/// Describes what `--fixed` changes; `None` if the scenario has no known fix.
pub fn describe_fix(file: &ScenarioFile) -> Option<String> {
    let fix = library::fix(file);
    file.resolve(&fix).ok()?;
    let gates = fix.gates.iter().map(|(name, on)| {
        let kep = library::kep_of(name).map_or(String::new(), |kep| format!(" ({kep})"));
        format!("feature gate {name}={on}{kep}")
    });
    let parameters = fix.parameters.iter().map(|(name, value)| format!("parameter {name}={value}"));
    let components = fix.components.iter().map(|(name, what)| {
        let program = what.split(' ').next().unwrap_or(what);
        format!("the real {name} of Kubernetes {}", program.trim_start_matches("guest:kubernetes@"))
    });
    let switch = fix.fixed.then(|| "simulated controllers without the bug".to_owned());
    Some(gates.chain(parameters).chain(components).chain(switch).collect::<Vec<_>>().join(", "))
}

/// Describes the known fix of a scenario, if the settings apply it.
pub fn applied_fix(file: &ScenarioFile, settings: &Settings) -> Option<String> {
    has_fix(file, settings).then(|| describe_fix(file))?
}

/// Returns whether the settings include the fix of a scenario.
pub(super) fn has_fix(file: &ScenarioFile, settings: &Settings) -> bool {
    let fix = library::fix(file);
    fix.gates.iter().all(|(name, on)| settings.gates.get(name) == Some(on))
        && fix.parameters.iter().all(|(name, value)| settings.parameters.get(name) == Some(value))
        && fix.components.iter().all(|(name, what)| settings.components.get(name) == Some(what))
        && (settings.fixed || !fix.fixed)
}

/// Returns the unit of a figure, which is empty for a count.
pub(super) fn unit_of(scenario: &Scenario, figure: &str) -> &'static str {
    match scenario.figures.iter().find(|spec| spec.name == figure).map(|spec| &spec.of) {
        Some(
            FigureKind::TimeToRecover(_)
            | FigureKind::ReactionTime(_)
            | FigureKind::Load(
                LoadFigure::Wait
                | LoadFigure::Recovery
                | LoadFigure::WatchLag
                | LoadFigure::LatencyP50(_)
                | LoadFigure::LatencyP99(_),
            ),
        ) => "s",
        Some(FigureKind::Load(LoadFigure::Memory | LoadFigure::EtcdSize)) => "GiB",
        Some(FigureKind::Load(LoadFigure::Rejected | LoadFigure::Cpu | LoadFigure::ObservedFailures)) => "%",
        _ => "",
    }
}

/// Formats the value of a figure with its unit: `9.7s`, `0.025s`, `300`, `1.33`.
pub fn format_figure(scenario: &Scenario, figure: &str, value: f64) -> String {
    report::quantity(value, unit_of(scenario, figure))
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
pub fn share_of_runs(count: usize, runs: usize) -> String {
    match (count, runs) {
        (1, 1) => "the only run".to_owned(),
        (count, runs) if count == runs => format!("all {runs} runs"),
        (count, runs) => format!("{count} of {runs} runs"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_and_shares_are_formatted() {
        let formatted = [(0, 4200), (59, 0), (60, 0), (310, 9)]
            .map(|(s, ms)| format_duration(Duration::from_secs(s) + Duration::from_millis(ms)));
        assert_eq!(formatted, ["4.2 s", "59 s", "1 min", "5 min 10 s"]);
        assert_eq!(
            [share_of_runs(1, 1), share_of_runs(3, 3), share_of_runs(1, 20)],
            ["the only run", "all 3 runs", "1 of 20 runs"]
        );
    }
}
