//! `seaworthy simulate`: a scenario over many seeds.

mod curves;
mod health;
pub(super) mod real;
mod summary;
mod twin;

use super::programs;
use super::scenario_input::{Changes, ScenarioRules, path_of, read_with_rules};
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::{Format, OutputArgs};
use crate::short_help::{Brief, BriefShared};
use crate::sources::parse_duration;
use pipeline::failure::Failure;

use clap::Args;
use explore::campaign_report::control::Control;
use explore::campaign_report::{self, WithCoverage};
use explore::limit::{LimitError, LimitSearch};
use scenario::{Campaign, CampaignResult, SharedPrefix, observed_files};
use serde::Serialize;
use std::num::NonZeroUsize;
use std::ops::Range;
use std::time::{Duration, Instant};

const EXAMPLES: &str = "\
Examples:
  # Reproduce kubernetes#129795 (seaworthy corpus lists all known bugs)
  seaworthy simulate k8s-129795 --seeds 3

  # Run the same scenario with its fix
  seaworthy simulate k8s-129795 --seeds 3 --fixed

  # Confirm the failure on real Kubernetes binaries
  seaworthy simulate k8s-129795 --control-plane real --binaries ~/k8s

  # Run your own scenario with 200 seeds and write an HTML report
  seaworthy simulate scenario.yaml --seeds 200 -o report.html

  # Find how far the load in two scrapes of /metrics can grow
  seaworthy simulate observed:before.txt,after.txt --find-limit scale

  # Find the cluster size at which an agent overloads the control plane
  seaworthy simulate overload-node-agent --find-limit nodes -o limit.html";

/// Run a fault scenario on a simulated cluster
///
/// A scenario file describes a simulated cluster, the faults to inject, and the rules (properties) that must hold. This
/// command runs the scenario once for each random seed, and reports which rules were violated. No real cluster is used.
/// The same scenario, seed and options give the same run on any machine.
///
/// If the scenario runs your own controller, the command first checks that the controller works in a run without faults.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(brief_shared("param", "Set a parameter of the scenario"))]
#[command(brief_shared("gate", "Set a Kubernetes feature gate"))]
#[command(brief_shared("fixed", "Run a known bug with its fix"))]
#[command(brief_shared("control_plane", "With real, confirm a failure on real binaries"))]
pub(crate) struct SimulateArgs {
    /// A scenario file, or the name of a built-in scenario such as k8s-129795. To simulate the load of your own cluster,
    /// pass observed:FILE,FILE with two saved scrapes of /metrics, or with an audit log
    #[arg(value_name = "SCENARIO")]
    #[arg(brief = "A scenario file, or a built-in scenario")]
    file: String,

    /// How many times to run the simulation, each time with a different random seed. 5..8 means the seeds 5 to 7
    /// [default: 20, or 2 with --find-limit or an observed load]
    #[arg(long, value_name = "N|A..B", value_parser = seeds)]
    #[arg(brief = "How many runs, each with another seed")]
    seeds: Option<Range<u64>>,

    #[command(flatten)]
    changes: Changes,

    #[command(flatten)]
    rules: ScenarioRules,

    /// Number of parallel runs [default: the number of CPU cores]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,

    /// Run each simulation with real and with simulated Kubernetes controllers, and compare the results
    #[arg(long, conflicts_with_all = ["stop_at_violation", "binaries"])]
    twin: bool,

    /// Keep all runs identical until this simulated time, such as `10m`. This saves time with real controllers
    #[arg(long, value_name = "TIME", value_parser = parse_duration, conflicts_with_all = ["twin"])]
    fork_at: Option<Duration>,

    /// Stop after the first simulated run that fails an assertion (property) of the scenario file
    #[arg(long)]
    stop_at_violation: bool,

    /// Send this many pod updates per second in the 30 seconds before `faultsStop`, which is raised to at least one
    /// minute. To plot several rates, separate them with commas
    #[arg(long, value_name = "N,N,…", value_delimiter = ',', conflicts_with_all = ["twin", "over", "binaries"], value_parser = clap::value_parser!(u32).range(0..=20_000))]
    load: Vec<u32>,

    /// Plot how one scenario parameter affects the results. For example, replicas=10,100,1000 repeats the simulation
    /// with `replicas` set to 10, 100 and 1000
    #[arg(long, value_name = "NAME=A,B,…", conflicts_with_all = ["twin", "binaries"])]
    #[arg(brief = "Plot the results over a parameter")]
    over: Option<String>,

    /// Search for the value of a scenario parameter at which a property first fails, and for the value to which the load
    /// must then drop until the control plane recovers. Add a range, as in period=5m..10s, if a lower value is worse
    #[arg(long, value_name = "NAME[=A..B]", conflicts_with_all = ["twin", "over", "load", "fork_at", "binaries"])]
    #[arg(brief = "Find the value at which the scenario fails")]
    find_limit: Option<String>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    real: real::RealRunArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

/// Parses a number of seeds or a range.
pub(super) fn seeds(text: &str) -> Result<Range<u64>, String> {
    let number = |text: &str| text.trim().parse::<u64>().map_err(|_| format!("{text:?} is not a number"));
    let range = match text.split_once("..") {
        Some((from, to)) => number(from)?..number(to)?,
        None => 1..number(text)?.saturating_add(1),
    };
    if range.is_empty() {
        Err("the range contains no seeds; A..B means the seeds from A to B-1".to_owned())
    } else {
        Ok(range)
    }
}

pub(crate) fn run(args: &SimulateArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let format = args.output.format();
    let file = read_with_rules(&args.file, args.rules.read()?)?;
    let mut settings = args.changes.settings(&file)?;

    // Each run of a search or of a whole cluster's load is expensive.
    let is_expensive = args.find_limit.is_some() || observed_files(&args.file).is_some();
    let seeds = args.seeds.clone().unwrap_or(if is_expensive { 1..3 } else { 1..21 });
    settings.past = args.fork_at.map(|at| {
        let until = Duration::from_millis(u64::try_from(at.as_millis()).unwrap_or(u64::MAX));
        SharedPrefix { until, seed: seeds.start }
    });
    let real = args.real.prepare(&file, &settings)?;
    programs::load(&file, &mut settings, console)?;

    let jobs = match args.jobs {
        Some(jobs) => jobs,
        None => std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN),
    };
    let bar = console.progress(file.name());
    args.limit.watch(&mut settings, &bar);
    let campaign = Campaign {
        file: &file,
        settings,
        seeds: seeds.clone(),
        jobs,
        stop_at_violation: args.stop_at_violation,
    };
    bar.set_length(seeds.end - seeds.start);
    sim::quiet_panics();

    if args.twin {
        return twin::run(&campaign, format, &bar);
    }

    let path = path_of(&args.file);
    if let Some(parameter) = &args.find_limit {
        return find_limit(parameter, &campaign, path, console);
    }
    if !args.load.is_empty() || args.over.is_some() {
        return curves::run(args, &campaign, path, console, &bar);
    }

    let started = Instant::now();
    let result = health::run(&campaign, path, &bar)
        .map_err(|error| Failure::usage(error.to_string()).hint("see seaworthy simulate --help"))?;
    let elapsed = started.elapsed();
    let control = Control::of_campaign(&campaign, &result);
    bar.finish_and_clear();

    let output = render(&campaign, path, &result, control.as_ref(), format, elapsed)?;
    match real.zip(campaign_report::first_failing_run(&result).or(result.runs.first())) {
        Some((real, run)) => real::confirm(&real, &file, &run.key, (output, format), None, console),
        None => Ok(output),
    }
}

fn render(
    campaign: &Campaign<'_>,
    path: Option<&str>,
    result: &CampaignResult,
    control: Option<&Control>,
    format: Format,
    elapsed: Duration,
) -> Result<CommandOutput, Failure> {
    let verdict = campaign_report::verdict(result);
    match format {
        Format::Json => {
            let mut json = WithCoverage::new(result, campaign.file, &campaign.settings)?;
            json.control = control;
            Ok(CommandOutput::Rendered { text: versioned_json(&json)?, verdict })
        }
        Format::Text => {
            let text = summary::describe(campaign, path, result, control, elapsed)?;
            Ok(CommandOutput::Rendered { text, verdict })
        }
        _ => {
            let report = campaign_report::report(
                "simulate",
                campaign.file,
                path,
                &campaign.settings,
                result,
                control,
            )?;
            assert_eq!(
                report.verdict.exit_code,
                verdict.exit_code(),
                "the text and the report must have the same exit code"
            );
            Ok(CommandOutput::Report(Box::new(report)))
        }
    }
}

fn find_limit(
    text: &str,
    campaign: &Campaign<'_>,
    path: Option<&str>,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let refuse = |reason: &str| Failure::usage(format!("--find-limit {text}: {reason}"));
    let (parameter, range) = text.split_once('=').map_or((text, None), |(name, range)| (name, Some(range)));
    let range = range.map(|range| {
        range.split_once("..").ok_or_else(|| refuse("expected a range such as nodes=100..5000"))
    });
    let bar = console.progress("limit");
    let progress = |trial: &str| bar.set_message(trial.to_owned());
    let report =
        LimitSearch { campaign, parameter, range: range.transpose()?, path, progress: &progress }.run();
    bar.finish_and_clear();
    report.map(|report| CommandOutput::Report(Box::new(report))).map_err(|error| match error {
        LimitError::Inconclusive { .. } => Failure::unchecked(error.to_string()),
        _ => refuse(&error.to_string()),
    })
}

/// Formats a result as JSON, with `schema_version` before its own fields.
pub(super) fn versioned_json(result: &impl Serialize) -> Result<String, Failure> {
    #[derive(Serialize)]
    struct Versioned<'a, T> {
        schema_version: &'static str,
        #[serde(flatten)]
        result: &'a T,
    }
    let json = serde_json::to_string_pretty(&Versioned { schema_version: report::SCHEMA_VERSION, result });
    json.map(|json| json + "\n").map_err(|error| Failure::internal(error.to_string()))
}
