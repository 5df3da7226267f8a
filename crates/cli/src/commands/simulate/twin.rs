//! `seaworthy simulate --twin`: simulated and real controllers side by side.

use crate::outcome::CommandOutput;
use crate::output::Format;
use explore::campaign_report::{describe_coverage, share_of_runs, twin_verdict};
use indicatif::ProgressBar;
use pipeline::failure::Failure;
use scenario::{Campaign, MODEL, ScenarioFile, TwinRuns};
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Runs each seed twice and reports the differences.
pub(super) fn run(
    campaign: &Campaign<'_>,
    format: Format,
    bar: &ProgressBar,
) -> Result<CommandOutput, Failure> {
    let file = campaign.file;
    let settings = &campaign.settings;
    let scenario = file.resolve(settings).map_err(|error| Failure::usage(error.to_string()))?;
    if scenario.topology.components.values().all(|what| what == MODEL) {
        return Err(Failure::usage(
            "--twin compares real controllers with simulated ones, but this run has no real controller",
        )
        .hint("to use real controllers, add --component controller-manager=guest:kubernetes@1.36.3"));
    }
    if !matches!(format, Format::Text | Format::Json) {
        return Err(Failure::usage("--twin supports only text and JSON output")
            .hint("use --format text or --format json"));
    }
    let all = campaign.twins(&|_| bar.inc(1)).map_err(|error| Failure::usage(error.to_string()));
    bar.finish_and_clear();
    let all = all?;

    let text = match format {
        Format::Json => {
            serde_json::to_string_pretty(&all).map_err(|error| Failure::internal(error.to_string()))? + "\n"
        }
        _ => {
            let coverage =
                describe_coverage(file, settings).map_err(|error| Failure::usage(error.to_string()))?;
            describe(file, &all, &coverage)
        }
    };
    Ok(CommandOutput::Rendered { text, verdict: twin_verdict(&all) })
}

fn describe(file: &ScenarioFile, all: &[TwinRuns], coverage: &[String]) -> String {
    let alike = all.iter().filter(|pair| pair.are_alike()).count();
    let mut out = format!("{}: simulated controllers compared with real controllers\n", file.name());
    // Writing to a string cannot fail.
    let _ = writeln!(
        out,
        "\nWrites per run (min..max over all seeds)\n{:68}{:>14}{:>14}",
        "", "simulated", "real"
    );
    let mut writes: BTreeMap<(&str, &str), [(u64, u64); 2]> = BTreeMap::new();
    for one in all.iter().flat_map(|pair| &pair.writes) {
        let none = [(u64::MAX, 0); 2];
        let ranges = writes.entry((&one.process, &one.resource)).or_insert(none);
        for (range, count) in ranges.iter_mut().zip([one.model, one.guest]) {
            *range = (range.0.min(count), range.1.max(count));
        }
    }
    for ((process, resource), ranges) in writes {
        let [model, guest] = ranges
            .map(|(least, most)| if least == most { least.to_string() } else { format!("{least}..{most}") });
        let _ = writeln!(out, "  {process:<30} {resource:<34} {model:>14}{guest:>14}");
    }
    for pair in all.iter().filter(|pair| !pair.are_alike()).take(3) {
        let _ = writeln!(out, "\nDifferences with seed {}", pair.seed);
        for line in pair.verdicts.iter().chain(&pair.differences) {
            let _ = writeln!(out, "  {line}");
        }
    }
    if !coverage.is_empty() {
        let _ = writeln!(out, "\n{}", coverage.join("\n"));
    }
    let _ = match all.len() - alike {
        0 => writeln!(out, "\nSimulated and real controllers agree in {}", share_of_runs(alike, alike)),
        differing => writeln!(
            out,
            "\nSimulated and real controllers differ in {}",
            share_of_runs(differing, all.len())
        ),
    };
    out
}
