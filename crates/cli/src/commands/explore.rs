//! `seaworthy explore`: searches for bugs within a time budget.

mod job;
mod target;

use super::operator_commands::{self, HEADING, OWN, OperatorCommands, REAL};
use super::programs;
use super::real_control_plane::ControlPlane;
use super::scenario_input::{Changes, ScenarioRules};
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::matches::GivenOption;
use crate::outcome::CommandOutput;
use crate::output::{Format, Output};
use crate::short_help::{Brief, BriefShared};
use crate::sources::{SourceArgs, parse_duration};
use clap::Args;
use clap::builder::PossibleValuesParser;
use explore::search::{STRATEGIES, SYSTEMATIC, SearchOptions, fault_names};
use indicatif::ProgressBar;
use pipeline::failure::Failure;
use pipeline::search::{Limits, OpenSearch, SearchRequest, external};
use report::{Draft, Source};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The parent of the search directories if `--output` names none.
const DIRECTORY: &str = "seaworthy-explore";

const EXAMPLES: &str = "\
Examples:
  # Search for bugs in an operator in any language, with its own test
  seaworthy explore --operator 'kopf run op.py' --test 'sh test.sh'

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
///
/// With --operator and --test, your operator and its test run as ordinary processes, and a proxy injects one fault in each
/// run. They use a simulated cluster, unless --context names a test cluster, which they then change.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(brief_shared("operator", "The shell command that runs your operator"))]
#[command(brief_shared("test", "The shell command that tests it"))]
#[command(brief_shared("setup", "A shell command that prepares the cluster"))]
pub(crate) struct ExploreArgs {
    /// The scenario file or built-in scenario to test for bugs. To test your compiled operator, pass `guest:FILE.wasm`
    #[arg(value_name = "TARGET")]
    #[arg(brief = "The scenario or operator to test")]
    pub target: Option<String>,

    /// How long the whole command may take. If you pass neither --budget nor --runs, the search takes 1 minute, or 10
    /// minutes if Seaworthy generates the workloads of an operator. With --operator, the default is 10 minutes, and the
    /// current fault is completed
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    #[arg(brief = "How long to search")]
    budget: Option<Duration>,

    /// Stop searching for bugs after this many simulated runs. With --operator, the number of faults to try
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    #[arg(brief = "Stop after this many runs")]
    runs: Option<u64>,

    /// The strategies for finding bugs, separated by commas. `systematic` runs first, and the others take turns
    /// [default: all; `systematic` only if you test an operator]
    #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = PossibleValuesParser::new([SYSTEMATIC].into_iter().chain(STRATEGIES)))]
    strategy: Vec<String>,

    /// The kinds of failures to inject into the simulated cluster. The default is all kinds except `changeField`, which
    /// corrupts a field in etcd
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = PossibleValuesParser::new(fault_names()))]
    #[arg(brief = "Inject only these kinds of faults")]
    faults: Vec<String>,

    /// The simulated processes to inject failures into. The default is your operator, if you test one
    #[arg(long, value_name = "NAME", value_delimiter = ',')]
    process: Vec<String>,

    /// Ignore the failures that the scenario file lists, and let Seaworthy choose which failures to inject
    #[arg(long)]
    blind: bool,

    /// Stop the search when the first bug is found
    #[arg(long)]
    #[arg(brief = "Stop at the first bug")]
    stop_at_violation: bool,

    /// Number of parallel runs [default: the number of CPU cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    commands: OperatorCommands,

    /// With `real`, run --operator against etcd, kube-apiserver and kube-controller-manager on this machine
    #[arg(long, value_name = "KIND", default_value = "model", hide_possible_values = true, requires_if("real", "binaries"), help_heading = HEADING)]
    control_plane: ControlPlane,

    /// Directory that has those binaries, directly or in DIR/VERSION/. The newest version is used
    #[arg(long, value_name = "DIR", help_heading = HEADING)]
    binaries: Option<PathBuf>,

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
    #[arg(brief = "A directory for the results, or a format")]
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

    pub(crate) fn runs_commands(&self) -> bool {
        self.commands.operator.is_some() && self.commands.test.is_some()
    }

    fn limits(&self) -> Limits {
        Limits { time: self.budget, runs: self.runs, stops_at_bug: self.stop_at_violation }
    }
}

pub(crate) fn run(
    args: &ExploreArgs,
    given: &[GivenOption],
    console: &Console,
) -> Result<CommandOutput, Failure> {
    if args.runs_commands() {
        return search_with_commands(args, given, console);
    }

    let is_for_commands = |id: &str| OWN.contains(&id) || REAL.contains(&id);
    operator_commands::reject(given, &is_for_commands, "is for a search with both --operator and --test")?;
    search_scenario(args, console)
}

fn search_with_commands(
    args: &ExploreArgs,
    given: &[GivenOption],
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let binaries = args.control_plane.binaries(args.binaries.as_deref())?;
    let request = args.commands.request(given, args.source.input(), binaries)?;

    let default = Path::new(DIRECTORY).join("test");
    let output = args.output_in(&default);
    let report = external::explore(
        &request,
        output.folder().unwrap_or(&default),
        &args.faults,
        args.limits(),
        console,
    )?;

    output.keep(&report, console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}

fn search_scenario(args: &ExploreArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let started = Instant::now();
    sim::quiet_panics();
    let mut draft = Draft::new("explore", Source::default());

    let (file, has_made_up_steps) = target::read(args, &mut draft, console)?;
    let mut settings = args.changes.settings(&file)?;
    programs::load(&file, &mut settings, console)?;

    let default = Path::new(DIRECTORY).join(file.name());
    let output = args.output_in(&default);
    let path = output.folder().unwrap_or(&default).to_owned();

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
    let job = job::requested(args, &options, console);
    let request = SearchRequest {
        file: &file,
        directory: &path,
        options,
        limits: args.limits(),
        merged: &args.job.merge,
        is_for_job: args.job.job,
        started,
        set_deadline: &|deadline, settings| {
            args.limit.watch_until(deadline, settings, &ProgressBar::hidden())
        },
    };

    let mut search = OpenSearch::prepare(request, settings, console)?;
    if let Some(job) = job {
        return job.manifests(&search.directory, search.scenario()).map(CommandOutput::Text);
    }

    search.run(&mut draft)?;
    if args.job.shard.is_some() {
        return search.state_line().map(CommandOutput::Text);
    }

    let report = search.report(draft)?;
    output.keep(&report, console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}
