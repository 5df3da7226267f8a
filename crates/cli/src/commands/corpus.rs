//! `seaworthy corpus`: historical failures, each broken and fixed, and how soon a search finds them.

use super::programs;
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::{CommandOutput, worse};
use crate::output::print;
use clap::Args;
use explore::campaign_report::describe_fix;
use explore::search::{STRATEGIES, Search, SearchOptions, SearchState};
use pipeline::failure::Failure;
use report::plural;
use scenario::{FindingKind, RecordOptions, RunResult, ScenarioFile, Settings, for_each, library};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, Instant};

const EXAMPLES: &str = "\
Examples:
  # List the known bugs that can be reproduced
  seaworthy corpus
  # Verify that one bug is reproduced and that its fix works
  seaworthy corpus k8s-69376 --seeds 2
  # Measure how quickly each search strategy finds that bug
  seaworthy corpus k8s-69376 --search 200";

/// The table cell of a bug without a fix.
const NO_FIX: &str = "no known fix";

/// List and verify reproductions of known Kubernetes bugs
///
/// Each known bug has a built-in scenario that reproduces it. `seaworthy simulate NAME` shows the bug, and `seaworthy
/// simulate NAME --fixed` passes, unless the bug has no fix. The output is a Markdown table, which also says whether each
/// bug was confirmed on real binaries, with real code in the simulation, or only with a model.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct CorpusArgs {
    /// The names of the built-in bug scenarios to list or run [default: all]
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Select only the bug scenarios that use simulated controllers. You do not need Go installed to run these
    /// scenarios
    #[arg(long)]
    models: bool,

    /// Check that each built-in bug appears without its fix and disappears with the fix. For example, `--seeds 20`
    /// repeats the check with 20 random seeds
    #[arg(long, value_name = "N|A..B", value_parser = super::simulate::seeds)]
    seeds: Option<Range<u64>>,

    /// Measure how quickly `seaworthy explore` finds the built-in bugs with each search strategy. RUNS is the maximum
    /// number of simulations per search
    #[arg(long, value_name = "RUNS", value_parser = clap::value_parser!(u64).range(1..))]
    search: Option<u64>,

    /// How long each search strategy may look for each known bug in the --search benchmark
    #[arg(long, value_name = "DURATION", default_value = "15s", requires = "search", value_parser = crate::sources::parse_duration)]
    budget: Duration,
}

pub(crate) fn run(args: &CorpusArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if let Some(unknown) = args.names.iter().find(|name| library::corpus().all(|known| known != *name)) {
        let mut failure = Failure::usage(format!("there is no built-in bug scenario named {unknown:?}"));
        let similar =
            library::similar(unknown).into_iter().filter(|name| library::corpus().any(|it| it == *name));
        failure.hints.extend(super::scenario_input::did_you_mean(&similar.collect::<Vec<_>>()));
        return Err(failure.hint("run seaworthy corpus to list the scenarios"));
    }

    sim::quiet_panics();
    let is_run = args.seeds.is_some() || args.search.is_some();
    let mut header =
        if is_run { vec!["Scenario"] } else { vec!["Scenario", "Bug", "Controllers", "Fix", "Evidence"] };
    header.extend(args.seeds.iter().flat_map(|_| ["Fails without the fix", "Passes with the fix"]));
    header.extend(args.search.iter().flat_map(|_| STRATEGIES));

    let mut counts = BTreeMap::<u8, usize>::new();
    let mut kinds_of_evidence = BTreeMap::<&str, usize>::new();
    print(&format!("| {} |\n{}|\n", header.join(" | "), "|---".repeat(header.len())))?;
    let names =
        library::corpus().filter(|name| args.names.is_empty() || args.names.iter().any(|it| it == name));
    for file in names.filter_map(library::scenario) {
        let scenario = file.resolve(&Settings::default()).map_err(scenario::RunError::from)?;
        let program = scenario.topology.components.values().next();
        if args.models && program.is_some() {
            continue;
        }

        // The settings without the fix and, if there is one, with it.
        let is_open = library::is_open(file.name());
        let mut variants = vec![Settings::default()];
        variants.extend((!is_open).then(|| library::fix(&file)));

        let mut row = vec![file.name().to_owned()];
        let mut code = 0;
        if !is_run {
            row[0] = format!("[{}]({})", file.name(), scenario.issue);
            let controllers =
                program.and_then(|it| it.split(' ').next()).map_or("simulated".to_owned(), |it| {
                    format!("real, {}", it.trim_start_matches("guest:kubernetes@"))
                });
            let fix = describe_fix(&file).unwrap_or_else(|| NO_FIX.to_owned());
            let evidence = library::evidence(&scenario);
            *kinds_of_evidence.entry(evidence.kind()).or_default() += 1;
            row.extend([file.title().to_owned(), controllers, fix, evidence.to_string()]);
        } else if let Err(failure) =
            variants.iter_mut().try_for_each(|settings| programs::load(&file, settings, console))
        {
            row.push(format!("not run: {}; {}", failure.message, failure.hints.join("; ")));
            code = worse(code, 3);
        } else {
            let bar = console.progress(file.name());
            if let Some(seeds) = &args.seeds {
                let seeds: Vec<u64> = seeds.clone().take(100_000).collect();
                for (settings, is_expected) in variants.iter().zip([fails, holds]) {
                    let runs = for_each(&seeds, |seed| {
                        scenario::run(&file, settings, *seed, &RecordOptions::default())
                            .map(|run| usize::from(is_expected(&run.result)))
                    });
                    let as_expected = runs.into_iter().sum::<Result<usize, _>>()?;
                    code = worse(code, u8::from(as_expected < seeds.len()));
                    row.push(format!("{as_expected} of {}", seeds.len()));
                }
                row.extend(is_open.then(|| NO_FIX.to_owned()));
            }
            for found in args.search.iter().flat_map(|runs| {
                for_each(&STRATEGIES, |strategy| search(&file, &variants, strategy, *runs, args.budget))
            }) {
                row.push(found?);
            }
            bar.finish_and_clear();
        }

        print(&format!("| {} |\n", row.join(" | ")))?;
        *counts.entry(code).or_default() += 1;
    }

    let summary = if is_run { last_line(args, &counts) } else { count_evidence(&kinds_of_evidence) };
    let text = format!("\n{summary}\n");
    Ok(CommandOutput::Rendered { text, code: counts.into_keys().fold(0, worse) })
}

/// Sums up how many scenarios have each kind of evidence.
fn count_evidence(kinds: &BTreeMap<&str, usize>) -> String {
    let total = plural(kinds.values().sum(), "known bug");
    let counts: Vec<String> = kinds.iter().map(|(kind, count)| format!("{count} {kind}")).collect();

    if counts.is_empty() { total } else { format!("{total}: {}", counts.join(", ")) }
}

/// Sums up how many scenarios had each exit code.
fn last_line(args: &CorpusArgs, counts: &BTreeMap<u8, usize>) -> String {
    let count = |code: u8| counts.get(&code).copied().unwrap_or(0);
    let verb = if args.seeds.is_some() { "Verified" } else { "Searched" };
    let mut line = format!("{verb} {} of {}", count(0), plural(counts.values().sum(), "scenario"));
    for (code, what) in [(1, "gave the wrong result"), (3, "could not be run")] {
        line.extend((count(code) > 0).then(|| format!("; {} {what}", count(code))));
    }
    line
}

fn fails(run: &RunResult) -> bool {
    run.is_violated() || run.findings_of(FindingKind::ProgramFailed).next().is_some()
}

fn holds(run: &RunResult) -> bool {
    !run.is_violated() && run.findings.is_empty()
}

/// Returns how many runs and seconds a strategy needs to find a failure on one core, as a table cell.
fn search(
    file: &ScenarioFile,
    variants: &[Settings],
    strategy: &str,
    runs: u64,
    budget: Duration,
) -> Result<String, Failure> {
    let strategies = vec![strategy.to_owned()];
    let jobs = Some(std::num::NonZeroUsize::MIN);
    let options =
        SearchOptions { strategies, jobs, is_blind: true, only_properties: true, ..SearchOptions::default() };
    let broken = Search::new(file, &variants[0], options.clone())?;
    let fixed = variants.get(1).map(|fixed| Search::new(file, fixed, options)).transpose()?;

    let began = Instant::now();
    let mut progress = SearchState::default();
    // The first batch is only the run without faults.
    let mut batch_size_max = 0;
    let is_over = || began.elapsed() > budget;
    while progress.runs() < runs && !is_over() {
        for hit in broken.batch(&mut progress, batch_size_max, &is_over)? {
            // Without a fix, any violation counts as the known bug.
            if fixed.as_ref().map_or(Ok(true), |fixed| fixed.withstands(&hit))? {
                let seconds = began.elapsed().as_secs_f64();
                return Ok(if hit.attempt.faults.is_empty() {
                    "found without faults".to_owned()
                } else {
                    format!("run {} ({seconds:.1}s)", hit.runs)
                });
            }
        }
        batch_size_max = runs - progress.runs();
    }
    Ok(format!("not found in {}", plural(progress.runs() as usize, "run")))
}
