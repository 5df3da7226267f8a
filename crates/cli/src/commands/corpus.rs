//! `seaworthy corpus`: historical failures, each broken and fixed, and how soon a search finds them.

use super::{CommandOutput, programs};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::print;
use clap::Args;
use explore::campaign_report::describe_settings;
use explore::search::{STRATEGIES, Search, SearchOptions, SearchState};
use scenario::{FindingKind, RecordOptions, RunResult, ScenarioFile, Settings, for_each, library};
use std::ops::Range;
use std::time::{Duration, Instant};

/// List historical failures of Kubernetes, prove them, or search for them.
///
/// Each is a scenario: `seaworthy simulate NAME` fails, and holds with --fixed.
/// The table is Markdown.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct CorpusArgs {
    /// Only these
    #[arg(value_name = "NAME")]
    names: Vec<String>,

    /// Only those that need no real controllers
    #[arg(long)]
    models: bool,

    /// Run these seeds of each: broken it must fail, fixed it must hold
    #[arg(long, value_name = "N|A..B", value_parser = super::simulate::seeds)]
    seeds: Option<Range<u64>>,

    /// Drop its faults, and let each strategy search for so many runs; a find counts if the fix withstands it
    #[arg(long, value_name = "RUNS", value_parser = clap::value_parser!(u64).range(1..))]
    search: Option<u64>,

    /// How long one strategy may search for one failure
    #[arg(long, value_name = "DURATION", default_value = "15s", requires = "search", value_parser = crate::sources::parse_duration)]
    budget: Duration,
}

pub(super) fn run(args: &CorpusArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if let Some(wrong) = args.names.iter().find(|name| library::corpus().all(|known| known != *name)) {
        return Err(Failure::usage(format!("the corpus has no {wrong}")).hint("seaworthy corpus lists it"));
    }
    sim::quiet_panics();
    let is_run = args.seeds.is_some() || args.search.is_some();
    let mut head = if is_run { vec!["Scenario"] } else { vec!["Scenario", "Failure", "Runs", "Fixed by"] };
    head.extend(args.seeds.iter().flat_map(|_| ["Broken fails", "Fixed holds"]));
    head.extend(args.search.iter().flat_map(|_| STRATEGIES));
    let mut code = 0;
    print(&format!("| {} |\n{}|\n", head.join(" | "), "|---".repeat(head.len())))?;
    let names =
        library::corpus().filter(|name| args.names.is_empty() || args.names.iter().any(|it| it == name));
    for file in names.filter_map(library::scenario) {
        let scenario = file.resolve(&Settings::default()).map_err(scenario::RunError::from)?;
        let program = scenario.topology.components.values().next();
        if args.models && program.is_some() {
            continue;
        }
        let mut both = [Settings::default(), library::fix(&file)];
        let mut row = vec![file.name().to_owned()];
        if !is_run {
            let fix = both[1]
                .components
                .values()
                .next()
                .cloned()
                .unwrap_or_else(|| describe_settings(&both[1]).join(", "));
            let fix = if both[1].fixed { "a switch" } else { &fix };
            row[0] = format!("[{}]({})", file.name(), scenario.issue);
            row.extend([file.title(), program.map_or("models", String::as_str), fix].map(|it| {
                it.strip_prefix("guest:kubernetes@")
                    .and_then(|it| it.split(' ').next())
                    .unwrap_or(it)
                    .to_owned()
            }));
        } else if let Err(failure) =
            both.iter_mut().try_for_each(|settings| programs::load(&file, settings, console))
        {
            row.push(format!("unknown: {}; {}", failure.message, failure.hints.join("; ")));
            code = super::worse(code, 3);
        } else {
            let bar = console.progress(file.name());
            if let Some(seeds) = &args.seeds {
                let seeds: Vec<u64> = seeds.clone().take(100_000).collect();
                for (settings, is_right) in both.iter().zip([fails, holds]) {
                    let runs = for_each(&seeds, |seed| {
                        scenario::run(&file, settings, *seed, &RecordOptions::default())
                            .map(|run| usize::from(is_right(&run.result)))
                    });
                    let right = runs.into_iter().sum::<Result<usize, _>>()?;
                    code = super::worse(code, u8::from(right < seeds.len()));
                    row.push(format!("{right} of {}", seeds.len()));
                }
            }
            for found in args.search.iter().flat_map(|runs| {
                for_each(&STRATEGIES, |strategy| search(&file, &both, strategy, *runs, args.budget))
            }) {
                row.push(found?);
            }
            bar.finish_and_clear();
        }
        print(&format!("| {} |\n", row.join(" | ")))?;
    }
    Ok(CommandOutput::Rendered { text: String::new(), code })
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
    [broken, fixed]: &[Settings; 2],
    strategy: &str,
    runs: u64,
    budget: Duration,
) -> Result<String, Failure> {
    let (strategies, jobs) = (vec![strategy.to_owned()], Some(std::num::NonZeroUsize::MIN));
    let options =
        SearchOptions { strategies, jobs, is_blind: true, only_properties: true, ..SearchOptions::default() };
    let (broken, fixed) = (Search::new(file, broken, options.clone())?, Search::new(file, fixed, options)?);
    let (began, mut progress) = (Instant::now(), SearchState::default());
    // The first batch is only the run without faults.
    let mut most = 0;
    let is_over = || began.elapsed() > budget;
    while progress.runs() < runs && !is_over() {
        for hit in broken.batch(&mut progress, most, &is_over)? {
            if fixed.withstands(&hit)? {
                let seconds = began.elapsed().as_secs_f64();
                return Ok(if hit.attempt.faults.is_empty() {
                    "no fault".to_owned()
                } else {
                    format!("{}, {seconds:.1} s", hit.runs)
                });
            }
        }
        most = runs - progress.runs();
    }
    Ok(format!("not in {}", progress.runs()))
}
