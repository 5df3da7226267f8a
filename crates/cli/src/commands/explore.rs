//! `seaworthy explore`: searches for bugs within a time budget.

mod directory;
mod job;
mod target;

use super::scenario_input::Changes;
use super::{CommandOutput, programs};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Format, Output};
use crate::sources::{SourceArgs, parse_duration};
use clap::Args;
use clap::builder::PossibleValuesParser;
use directory::SearchDirectory;
use explore::search::{STRATEGIES, Search, SearchOptions, SearchState, fault_names};
use indicatif::ProgressBar;
use report::{Draft, Source};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The budget if neither `--budget` nor `--runs` is given.
const BUDGET: Duration = Duration::from_secs(60);
/// The maximum time for shrinking after the budget is used up.
const GRACE: Duration = Duration::from_secs(120);

/// Search for bugs, shrink them, and write a folder for each.
///
/// Faults are invented at the events of a run without any, which then judges
/// beside the scenario's properties. Called again with the same folder, it goes on.
///
/// Examples:
///   seaworthy explore k8s-134937 --blind --budget 30s
///   seaworthy explore guest:operator.wasm --config config --budget 10m
///   seaworthy explore --context staging
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct ExploreArgs {
    /// A scenario's file or name, or guest:OPERATOR.wasm; for a cluster give a source instead
    #[arg(value_name = "TARGET")]
    pub target: Option<String>,

    /// How long to search [default: 1m, unless --runs is given]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    budget: Option<Duration>,

    /// Make no more runs than this
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    runs: Option<u64>,

    /// The strategies that take turns [default: all]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = STRATEGIES)]
    strategy: Vec<String>,

    /// The kinds of faults to invent [default: all but changeField]
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = PossibleValuesParser::new(fault_names()))]
    faults: Vec<String>,

    /// Who gets them [default: your programs, or controller managers and schedulers]
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    process: Vec<String>,

    /// Leave out the scenario's own faults
    #[arg(long)]
    blind: bool,

    /// End with the first bug
    #[arg(long)]
    stop_at_violation: bool,

    /// How many runs at once [default: one on each core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    /// The manifests that the operator is deployed by, as for guest new [default: config]
    #[arg(long, value_name = "PATH", help_heading = "Operator")]
    config: Option<PathBuf>,

    /// What the operator works on, instead of one of config/samples
    #[arg(long, value_name = "FILE", help_heading = "Operator")]
    sample: Option<PathBuf>,

    /// Keep the values of the Secrets in the operator's manifests; by default they are replaced with "redacted"
    #[arg(long, help_heading = "Operator")]
    secrets: bool,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    changes: Changes,

    #[command(flatten)]
    job: job::JobArgs,

    /// The form of the summary that is printed
    #[arg(long, value_name = "FORMAT", default_value = "text", help_heading = "Output")]
    format: Format,

    /// The folder of the search [default: seaworthy-explore/NAME]
    #[arg(long, short, value_name = "DIR", help_heading = "Output")]
    output: Option<PathBuf>,
}

impl ExploreArgs {
    pub(crate) fn output(&self) -> Output {
        Output::terminal_as(self.format)
    }

    fn budget(&self) -> Option<Duration> {
        self.budget.or(self.runs.is_none().then_some(BUDGET))
    }
}

pub(super) fn run(args: &ExploreArgs, console: &Console) -> Result<CommandOutput, Failure> {
    sim::quiet_panics();
    let mut draft = Draft::new("explore", Source::default());
    let (file, has_made_up_steps) = target::read(args, &mut draft, console)?;
    let mut settings = args.changes.settings(&file)?;
    programs::load(&file, &mut settings, console)?;
    args.limit.watch(&mut settings, &ProgressBar::hidden());
    let options = SearchOptions {
        strategies: args.strategy.clone(),
        faults: args.faults.clone(),
        processes: args.process.clone(),
        is_blind: args.blind,
        only_properties: false,
        has_made_up_steps,
        shard: args.job.shard.map_or(0, |shard| shard + 1),
        jobs: args.jobs,
    };
    let bar = console.progress(file.name()).with_finish(indicatif::ProgressFinish::AndClear);
    bar.set_message("running it without faults");
    let search = Search::new(&file, &settings, options)?;
    let path = args.output.clone().unwrap_or_else(|| ["seaworthy-explore", file.name()].iter().collect());
    let (directory, mut progress) = SearchDirectory::open(&path, &file, &settings, &search.written)?;
    if args.job.job {
        return job::write(args, &directory, &search.written).map(CommandOutput::Text);
    }
    if args.job.merge.is_empty() {
        spend(args, &search, &directory, &mut progress, &bar)?;
    } else {
        directory::merge(&mut progress, &args.job.merge)?;
    }
    directory.save(&progress)?;
    bar.finish_and_clear();
    if args.job.shard.is_some() {
        return Ok(CommandOutput::Text(directory::line(&progress)?));
    }
    draft.notes.extend(search.notes);
    let report = explore::search_report::report(&path, draft, &progress);
    Output::to_folder(args.format, &path).keep(&report, console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}

/// Searches until the budget is used up. The state is saved periodically, so that Ctrl-C loses little.
fn spend(
    args: &ExploreArgs,
    search: &Search,
    directory: &SearchDirectory,
    progress: &mut SearchState,
    bar: &ProgressBar,
) -> Result<(), Failure> {
    let (began, before, known) = (Instant::now(), progress.seconds, progress.bugs.len());
    let end = args.runs.map_or(u64::MAX, |runs| progress.runs().saturating_add(runs));
    let is_over = || args.budget().is_some_and(|budget| began.elapsed() >= budget);
    let is_overdue = || args.budget().is_some_and(|budget| began.elapsed() >= budget + budget.min(GRACE));
    let mut saved = (began, known);
    bar.set_length(args.budget().map_or(end, |budget| budget.as_secs()));
    while progress.runs() < end && !is_over() && (!args.stop_at_violation || progress.bugs.len() == known) {
        bar.set_position(args.budget().map_or(progress.runs(), |_| began.elapsed().as_secs()));
        let unit = args.budget().map_or("runs".to_owned(), |_| format!("seconds; runs: {}", progress.runs()));
        bar.set_message(format!(
            "{unit}, states: {}, bugs: {}",
            progress.coverage.len(),
            progress.bugs.len()
        ));
        let mut hits = search.batch(progress, end - progress.runs(), &is_over)?;
        hits.truncate(if args.stop_at_violation { 1 } else { hits.len() });
        if !hits.is_empty() {
            bar.set_message(format!("{unit}, bugs: {}; shrinking what failed", progress.bugs.len()));
        }
        search.file_bugs(progress, hits, before + began.elapsed().as_secs_f64(), &is_overdue);
        progress.seconds = before + began.elapsed().as_secs_f64();
        if saved.0.elapsed() > Duration::from_secs(2) || saved.1 < progress.bugs.len() {
            directory.save(progress)?;
            saved = (Instant::now(), progress.bugs.len());
        }
    }
    Ok(())
}
