//! `seaworthy replay`: repeats a run and verifies that it is identical.

use super::operator_commands::{self, CONTEXT, HEADING, OWN, OperatorCommands};
use super::programs;
use super::scenario_input::{ScenarioRules, find_run};
use super::simulate::{real, versioned_json};
use crate::console::Console;
use crate::help::EXIT_CODES;
use crate::matches::GivenOption;
use crate::outcome::CommandOutput;
use crate::output::{Format, OutputArgs};
use crate::short_help::Brief;
use clap::Args;
use explore::campaign_report::{self, ReplayOutcome};
use pipeline::failure::Failure;
use pipeline::search::external;
use report::Verdict;
use scenario::{
    CampaignResult, Key, ReplayError, RunResult, ScenarioFile, Settings, TraceFilter, describe_outcome,
    replay,
};
use sim::{Trace, TraceLevel};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

const EXAMPLES: &str = "\
Examples:
  # Repeat seed 1 of a built-in scenario
  seaworthy replay k8s-129795@1

  # Show every write to the ReplicaSet and its pods
  seaworthy replay k8s-129795@1 --trace --kind commit --object default/web

  # Repeat a bug that seaworthy explore -o results found
  seaworthy replay results/1-replicaset-pods-bounded-violated";

/// Repeat one simulated run and show its trace
///
/// The trace is the log of all events in a simulated run. Seaworthy compares the hashes of the traces to verify that
/// the repeated run is identical to the original run.
///
/// For a bug that `seaworthy explore --operator` found, it runs the shell commands that are saved in the directory.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct ReplayArgs {
    /// The ID of the simulated run to repeat, as printed by `seaworthy simulate`, or the directory of a bug
    #[arg(value_name = "KEY")]
    #[arg(brief = "The run key that simulate or explore printed")]
    key: String,

    /// The scenario file that the original run used. Not needed for a built-in scenario
    #[arg(long, value_name = "FILE")]
    #[arg(brief = "The scenario file of the run")]
    file: Option<String>,

    #[command(flatten)]
    rules: ScenarioRules,

    /// Print the trace, which is the log of all events in the simulated run
    #[arg(long, help_heading = "Trace")]
    #[arg(brief = "Print every event of the run")]
    trace: bool,

    /// In the output of --trace, show only the events of processes whose names start with this prefix
    #[arg(long, value_name = "PROCESS", requires = "trace", help_heading = "Trace")]
    #[arg(brief = "Trace only these processes")]
    process: Option<String>,

    /// In the output of --trace, show only the events that mention this object, such as default/web
    #[arg(long, value_name = "OBJECT", requires = "trace", help_heading = "Trace")]
    #[arg(brief = "Trace only this object")]
    object: Option<String>,

    /// In the output of --trace, show only the events of this kind, such as commit or send
    #[arg(long, value_name = "KIND", requires = "trace", help_heading = "Trace")]
    kind: Option<String>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    commands: OperatorCommands,

    /// The kubeconfig context of the test cluster that the commands change [default: a simulated cluster]
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    context: Option<String>,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", help_heading = HEADING)]
    kubeconfig: Option<PathBuf>,

    #[command(flatten)]
    real: real::RealRunArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(crate) fn run(
    args: &ReplayArgs,
    given: &[GivenOption],
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let directory = Path::new(&args.key);
    if external::is_bug_directory(directory) {
        let input =
            crate::sources::cluster(args.context.as_deref(), args.kubeconfig.as_deref(), REQUEST_TIMEOUT);
        let request = args.commands.request(given, input, args.real.directory()?)?;
        return Ok(CommandOutput::Report(Box::new(external::replay(&request, directory, console)?)));
    }

    let is_for_commands = |id: &str| OWN.contains(&id) || CONTEXT.contains(&id);
    operator_commands::reject(
        given,
        &is_for_commands,
        "needs the directory of a bug that explore --operator found",
    )?;
    replay_scenario(args, console)
}

fn replay_scenario(args: &ReplayArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let (mut key, file) = find_run(&args.key, args.file.as_deref(), args.rules.read()?)?;
    let real = args.real.prepare(&file, &key.settings)?;
    programs::load(&file, &mut key.settings, console)?;

    let output = repeat(args, &file, key.clone(), console)?;

    // With --file, the run may be of another scenario than the bug's.
    let summary = std::path::Path::new(&args.key).join(explore::bug_report::SUMMARY_FILE);
    let summary = Some(&*summary).filter(|path| args.file.is_none() && path.is_file());
    match real {
        Some(real) => real::confirm(&real, &file, &key, (output, args.output.format()), summary, console),
        None => Ok(output),
    }
}

fn repeat(
    args: &ReplayArgs,
    file: &ScenarioFile,
    mut key: Key,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let format = args.output.format();
    let level = if args.trace { TraceLevel::Events } else { TraceLevel::Off };
    sim::quiet_panics();
    let bar = console.progress(file.name());
    args.limit.watch(&mut key.settings, &bar);
    let replayed = replay(file, &key, level);
    bar.finish_and_clear();
    let mut replayed = replayed.map_err(|error| match error {
        // The same key must produce the same run, so this is a bug in Seaworthy.
        ReplayError::Diverged(_) => Failure::internal(error.to_string()),
        ReplayError::Changed { .. } => Failure::usage(error.to_string())
            .hint("if the original run used --rules, pass the same rule files with --rules"),
        _ => Failure::usage(error.to_string()),
    })?;

    // The text shows no load.
    if format != Format::Text {
        replayed.result.name_feedback_loops(file)?;
    }

    let is_bug = std::path::Path::new(&args.key).exists();
    let ReplayOutcome { verdict, shown, reported } = ReplayOutcome::of(&replayed.result, is_bug);

    if format == Format::Json {
        let result = campaign_report::WithCoverage::new(&replayed.result, file, &key.settings)?;
        return Ok(CommandOutput::Rendered { text: versioned_json(&result)?, verdict });
    }
    if format != Format::Text {
        let scenario = file.name().to_owned();
        let campaign = CampaignResult { scenario, runs: vec![replayed.result], findings: reported };
        let report =
            campaign_report::report("replay", file, args.file.as_deref(), &key.settings, &campaign, None)?;
        return Ok(CommandOutput::Report(Box::new(report)));
    }

    let mut text = if args.trace { filtered_trace(args, &replayed.trace) } else { String::new() };
    for finding in &shown {
        let _ = writeln!(text, "{}: {}\n", finding.subject, finding.message);
    }
    if replayed.result.is_timed_out() {
        text.push_str("The run exceeded --time-limit\n");
        return Ok(CommandOutput::Rendered { text, verdict });
    }

    let proof = if key.trace_hash.is_some() { "matches the key" } else { "was the same in two runs" };
    let _ = writeln!(
        text,
        "{}: trace hash {:016x} {proof}\n{:.0}s of simulated time, {} events, {} commits\n",
        key.scenario,
        replayed.result.trace_hash,
        replayed.result.virtual_time.as_secs_f64(),
        replayed.result.events,
        replayed.result.commits
    );

    text += &properties_and_measurements(file, &key.settings, &replayed.result)?;
    let coverage = campaign_report::describe_coverage(file, &key.settings)?;
    if !coverage.is_empty() {
        let _ = writeln!(text, "\n{}", coverage.join("\n"));
    }

    let outcome = match verdict {
        Verdict::Findings => "the failure was reproduced",
        Verdict::CouldNotLook => "a rule could not be evaluated",
        _ => "no property was violated",
    };
    let _ = writeln!(text, "\nReplayed seed {}: {outcome}", replayed.result.seed);
    Ok(CommandOutput::Rendered { text, verdict })
}

/// Formats the events that `--process`, `--object` and `--kind` select.
fn filtered_trace(args: &ReplayArgs, trace: &Trace) -> String {
    let filter =
        TraceFilter { process: args.process.clone(), object: args.object.clone(), kind: args.kind.clone() };
    trace.entries().filter(|entry| filter.shows(entry)).map(|entry| format!("{entry}\n")).collect()
}

fn properties_and_measurements(
    file: &ScenarioFile,
    settings: &Settings,
    result: &RunResult,
) -> Result<String, Failure> {
    let mut text = String::new();
    for verdict in &result.verdicts {
        let _ = writeln!(text, "  {:<28} {}", verdict.property, describe_outcome(verdict.outcome));
        text.extend(
            verdict
                .violation
                .iter()
                .map(|it| format!("    {}: {} (allowed: {})\n", it.object, it.observed, it.allowed)),
        );
    }

    let scenario = file.resolve(settings).map_err(scenario::RunError::from)?;
    for figure in &result.figures {
        let value = figure.value.map_or("no value".to_owned(), |value| {
            campaign_report::format_figure(&scenario, &figure.name, value)
        });
        let _ = writeln!(text, "  {:<28} {value}", figure.name);
    }

    Ok(text)
}
