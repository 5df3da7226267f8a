//! `seaworthy explore`: searches for bugs within a time budget.

mod budget;
mod directory;
mod job;
mod target;

use super::programs;
use super::scenario_input::{Changes, ScenarioRules};
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::{Format, Output};
use crate::sources::{SourceArgs, parse_duration};
use budget::Budget;
use clap::Args;
use clap::builder::PossibleValuesParser;
use directory::SearchDirectory;
use explore::search::{
    FailedRun, STRATEGIES, SYSTEMATIC, Search, SearchOptions, SearchState, fault_names, generates_workloads,
};
use indicatif::ProgressBar;
use pipeline::failure::Failure;
use report::{Draft, Source};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The parent of the search directories if `--output` names none.
const DIRECTORY: &str = "seaworthy-explore";
/// The budget if neither `--budget` nor `--runs` is given.
const BUDGET: Duration = Duration::from_secs(60);
/// The same for an operator with generated workloads.
const OPERATOR_BUDGET: Duration = Duration::from_secs(600);
/// Runs share the work of their programs up to this simulated time, which no search reaches.
const SHARED_UNTIL: sim::Instant = sim::Instant::from_secs(365 * 24 * 3600);

const EXAMPLES: &str = "\
Examples:
  # Find a known ReplicaSet bug without the faults that its scenario lists
  seaworthy explore k8s-10147 --blind --stop-at-violation
  # Search for bugs in your Go operator, whose manifests are in ./config
  seaworthy explore guest:operator.wasm --config config --budget 10m
  # Search a simulated copy of a cluster (needs only read access)
  seaworthy explore --context staging";

/// Search for controller bugs by injecting random faults
///
/// Runs many simulations with random faults. Each run must satisfy the rules (properties) in the scenario file, and is
/// compared with the same run without faults. Seaworthy reduces each failing run to a minimal scenario, and writes a
/// directory that explains the bug. To continue a search, run the same command again.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct ExploreArgs {
    /// The scenario file or built-in scenario to test for bugs. To test your compiled operator, pass `guest:FILE.wasm`
    #[arg(value_name = "TARGET")]
    pub target: Option<String>,

    /// How long the whole command may take. If you pass neither --budget nor --runs, the search takes 1 minute, or 10
    /// minutes if Seaworthy generates the workloads of an operator
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    budget: Option<Duration>,

    /// Stop searching for bugs after this many simulated runs
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    runs: Option<u64>,

    /// The strategies for finding bugs, separated by commas. `systematic` runs first, and the others take turns
    /// [default: all; `systematic` only if you test an operator]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = PossibleValuesParser::new([SYSTEMATIC].into_iter().chain(STRATEGIES)))]
    strategy: Vec<String>,

    /// The kinds of failures to inject into the simulated cluster. The default is all kinds except `changeField`, which
    /// corrupts a field in etcd
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = PossibleValuesParser::new(fault_names()))]
    faults: Vec<String>,

    /// The simulated processes to inject failures into. The default is your operator, if you test one
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    process: Vec<String>,

    /// Ignore the failures that the scenario file lists, and let Seaworthy choose which failures to inject
    #[arg(long)]
    blind: bool,

    /// Stop the search when the first bug is found
    #[arg(long)]
    stop_at_violation: bool,

    /// Number of parallel runs [default: the number of CPU cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    operator: super::operator_args::OperatorArgs,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    changes: Changes,

    #[command(flatten)]
    rules: ScenarioRules,

    #[command(flatten)]
    job: job::JobArgs,

    /// Format of the printed report [default: text]
    #[arg(long, value_name = "FORMAT", help_heading = "Output")]
    format: Option<Format>,

    /// The directory to save the results in, or an output format such as `json` [default: seaworthy-explore/NAME]
    #[arg(long, short, value_name = "DIR|FORMAT", help_heading = "Output")]
    output: Option<PathBuf>,
}

impl ExploreArgs {
    pub(crate) fn output(&self) -> Output {
        self.output_in(Path::new(DIRECTORY)).on_terminal()
    }

    /// Returns the format and the directory that `--format` and `--output` select.
    fn output_in(&self, default: &Path) -> Output {
        Output::to_folder_or_format(self.format, self.output.as_deref().unwrap_or(default), default)
    }

    fn budget(&self, generates_workloads: bool) -> Option<Duration> {
        self.budget.or(self.runs.is_none().then_some(if generates_workloads {
            OPERATOR_BUDGET
        } else {
            BUDGET
        }))
    }
}

pub(crate) fn run(args: &ExploreArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let started = Instant::now();
    sim::quiet_panics();
    let mut draft = Draft::new("explore", Source::default());

    let (file, has_made_up_steps) = target::read(args, &mut draft, console)?;
    let mut settings = args.changes.settings(&file)?;
    programs::load(&file, &mut settings, console)?;
    settings.programs = settings.programs.remembering(SHARED_UNTIL);

    let default = Path::new(DIRECTORY).join(file.name());
    let output = args.output_in(&default);
    let path = output.folder().unwrap_or(&default).to_owned();
    settings.edition = directory::stored_edition(&path, &args.job.merge);

    // With --job, the budget is that of each pod.
    let is_searching = !args.job.job && args.job.merge.is_empty();
    let generates = !settings.programs.is_empty()
        && generates_workloads(&file.flatten(&settings).map_err(scenario::RunError::from)?);
    // The short default would not cover the preparation of a large cluster, so it starts afterwards.
    let includes_preparation = args.budget.is_some() || generates;
    let mut budget =
        Budget::new(started, args.budget(generates).filter(|_| is_searching && includes_preparation));
    args.limit.watch_until(budget.deadline(), &mut settings, &ProgressBar::hidden());

    let options = SearchOptions {
        strategies: args.strategy.clone(),
        faults: args.faults.clone(),
        processes: args.process.clone(),
        is_blind: args.blind,
        only_properties: false,
        has_made_up_steps,
        shard: args.job.shard.map_or(0, |shard| shard + 1),
        share: args.job.share()?,
        jobs: args.jobs,
    };
    let bar = console.progress(file.name()).with_finish(indicatif::ProgressFinish::AndClear);
    bar.set_message("running without faults");
    let search = Search::new(&file, &settings, options);
    // This comes before the error of `search`, because the deadline aborts the runs that are in progress.
    if budget.is_search_over() {
        return Err(Failure::unchecked("the time of --budget was used up before the runs without faults had finished")
            .hint("increase --budget; the first runs of a new build are slow, because its code is compiled and cached"));
    }

    let search = search?;
    if !includes_preparation {
        budget = Budget::new(Instant::now(), args.budget(generates));
    }
    budget.end_preparation();
    // The runs that explain a bug must finish.
    args.limit.watch(&mut settings, &ProgressBar::hidden());

    let (directory, mut progress) = SearchDirectory::open(&path, &file, &settings, &search.written)?;
    if args.job.job {
        return job::write(args, &directory, &search.written).map(CommandOutput::Text);
    }

    if args.job.merge.is_empty() {
        spend(args, &search, &directory, &mut progress, &mut budget, &bar)?;
        draft.notes.push(budget.note());
    } else {
        directory::merge(&mut progress, &args.job.merge)?;
    }
    directory.save(&progress)?;
    bar.finish_and_clear();

    if args.job.shard.is_some() {
        return Ok(CommandOutput::Text(directory::line(&progress)?));
    }

    draft.gaps = scenario::simulation::ignored_input(
        &file.resolve(&settings).map_err(scenario::RunError::from)?,
        &settings,
    );
    let report = explore::search_report::report(&path, draft, &search, &progress);
    output.keep(&report, console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}

/// Searches until the budget is used up. The state is saved periodically, so that Ctrl-C loses little.
fn spend(
    args: &ExploreArgs,
    search: &Search,
    directory: &SearchDirectory,
    progress: &mut SearchState,
    budget: &mut Budget,
    bar: &ProgressBar,
) -> Result<(), Failure> {
    let before = progress.seconds;
    let known = progress.bugs.len();
    let end = args.runs.map_or(u64::MAX, |runs| progress.runs().saturating_add(runs));
    let mut saved = (Instant::now(), known);
    bar.set_length(budget.total.map_or(end, |total| total.as_secs()));
    while progress.runs() < end
        && !budget.is_search_over()
        && (!args.stop_at_violation || progress.bugs.len() == known)
    {
        bar.set_position(budget.total.map_or(progress.runs(), |_| budget.used().as_secs()));
        let unit = budget.total.map_or("runs".to_owned(), |_| format!("seconds; runs: {}", progress.runs()));
        bar.set_message(format!(
            "{unit}, states: {}, bugs: {}",
            progress.coverage.len(),
            progress.bugs.len()
        ));
        let mut hits = search.batch(progress, end - progress.runs(), &|| budget.is_search_over())?;
        if args.stop_at_violation && !hits.iter().any(FailedRun::needs_no_fault) {
            hits.truncate(1);
        }
        if !hits.is_empty() {
            bar.set_message(format!("{unit}, bugs: {}; shrinking the failing run", progress.bugs.len()));
        }
        let found = before + budget.used().as_secs_f64();
        budget.shrink(args.stop_at_violation, |is_over| search.file_bugs(progress, hits, found, is_over));
        progress.seconds = before + budget.used().as_secs_f64();
        if saved.0.elapsed() > Duration::from_secs(2) || saved.1 < progress.bugs.len() {
            directory.save(progress)?;
            saved = (Instant::now(), progress.bugs.len());
        }
    }
    Ok(())
}
