//! `seaworthy replay`: repeats a run and verifies that it is identical.

use super::CommandOutput;
use super::programs;
use super::scenario_input::find_run;

use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Format, OutputArgs};
use clap::Args;
use explore::campaign_report;
use scenario::{CampaignResult, FindingKind, ReplayError, TraceFilter, replay};
use sim::TraceLevel;
use std::fmt::Write as _;

/// Run one run again, prove that it is the same, and show what happened.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES)]
pub(crate) struct ReplayArgs {
    /// The run's key, as simulate prints it, or the folder of a bug
    #[arg(value_name = "KEY")]
    key: String,

    /// The scenario's file, if it is not one that comes with Seaworthy
    #[arg(long, value_name = "FILE")]
    file: Option<String>,

    /// Print the trace
    #[arg(long, help_heading = "Trace")]
    trace: bool,

    /// Only of processes whose names begin like this
    #[arg(long, value_name = "PROCESS", requires = "trace", help_heading = "Trace")]
    process: Option<String>,

    /// Only what names this object
    #[arg(long, value_name = "OBJECT", requires = "trace", help_heading = "Trace")]
    object: Option<String>,

    /// Only entries of this kind, such as commit or send
    #[arg(long, value_name = "KIND", requires = "trace", help_heading = "Trace")]
    kind: Option<String>,

    #[command(flatten)]
    limit: super::time_limit::TimeLimit,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &ReplayArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let format = args.output.format();
    let (mut key, file) = find_run(&args.key, args.file.as_deref())?;
    programs::load(&file, &mut key.settings, console)?;
    let level = if args.trace { TraceLevel::Events } else { TraceLevel::Off };
    sim::quiet_panics();
    let bar = console.progress(file.name());
    args.limit.watch(&mut key.settings, &bar);
    let again = replay(&file, &key, level);
    bar.finish_and_clear();
    let again = again.map_err(|error| match error {
        // The same key must produce the same run, so this is a bug in Seaworthy.
        ReplayError::Diverged(_) => Failure::internal(error.to_string()),
        _ => Failure::usage(error.to_string()),
    })?;
    // A bug may also be a program that fails, or a step that never ends.
    let is_bug = std::path::Path::new(&args.key).exists();
    let fails = |it: &&scenario::Finding| {
        matches!(it.kind, FindingKind::BrokenOff | FindingKind::ProgramFailed)
            || (is_bug && it.kind == FindingKind::StepFailed)
    };
    let has_failed =
        again.result.is_timed_out() || (is_bug && again.result.findings.iter().any(|it| fails(&it)));
    let code = u8::from(again.result.is_violated() || has_failed);
    if format == Format::Json {
        let json =
            serde_json::to_string_pretty(&again.result).map_err(|e| Failure::internal(e.to_string()))?;
        return Ok(CommandOutput::Rendered { text: json + "\n", code });
    }
    if format != Format::Text {
        let scenario = file.name().to_owned();
        let findings = if has_failed { again.result.findings.clone() } else { Vec::new() };
        let one = CampaignResult { scenario, runs: vec![again.result], findings };
        let report = campaign_report::report("replay", &file, args.file.as_deref(), &key.settings, &one)?;
        return Ok(CommandOutput::Report(Box::new(report)));
    }
    let mut text = String::new();
    if args.trace {
        let filter = TraceFilter {
            process: args.process.clone(),
            object: args.object.clone(),
            kind: args.kind.clone(),
        };
        for entry in again.trace.entries().filter(|entry| filter.shows(entry)) {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{entry}");
        }
    }
    for finding in again.result.findings.iter().filter(fails) {
        let _ = writeln!(text, "{}: {}\n", finding.subject, finding.message);
    }
    if again.result.is_timed_out() {
        return Ok(CommandOutput::Rendered { text, code });
    }
    let proof = if key.trace_hash.is_some() { "as the key says" } else { "twice" };
    let _ = writeln!(
        text,
        "{}: the same run, trace hash {:016x} {proof}; {:.0} virtual seconds, {} events, {} commits",
        key.scenario,
        again.result.trace_hash,
        again.result.virtual_time.as_secs_f64(),
        again.result.events,
        again.result.commits
    );
    for verdict in &again.result.verdicts {
        let _ = writeln!(text, "  {:<28} {:?}", verdict.property, verdict.outcome);
        text.extend(
            verdict
                .violation
                .iter()
                .map(|it| format!("    {}: {}, allowed {}\n", it.object, it.observed, it.allowed)),
        );
    }
    for figure in &again.result.figures {
        let value = figure.value.map_or("nothing to measure".to_owned(), |value| value.to_string());
        let _ = writeln!(text, "  {:<28} {value}", figure.name);
    }
    Ok(CommandOutput::Rendered { text, code })
}
