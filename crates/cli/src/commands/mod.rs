//! The commands. Each module has an argument type and a `run` function that returns the output.
//!
//! To add a command, add its module, a variant of [`Command`], an arm in [`Command::run`] and [`Command::output`], and
//! its name to a group in [`crate::help`]. This module handles errors, panics, formats, colours and exit codes.

mod calibrate;
mod canary;
mod catalog;
mod check;
mod codes;
mod copy;
mod corpus;
mod drift;
mod explain;
mod explore;
#[cfg(feature = "guest")]
mod guest;
mod manual;
mod operator_args;
mod probe;
mod programs;
mod real_control_plane;
mod rehearse;
mod replay;
mod rules;
mod scenario_input;
mod serve;
mod simulate;
mod steps;
mod time_limit;
mod trial;
mod up;
mod workflow;

use crate::args::Cli;
use crate::baseline::BaselineArgs;
use crate::console::Console;
use crate::failure::Failure;
use crate::notify::{Notifier, NotifyArgs};
use crate::output::{Output, OutputArgs, print};
use crate::panics::guard;
use api::rbac::Role;
use clap::{ArgMatches, FromArgMatches, Subcommand};
use report::{Draft, Report, Source};
use std::process::ExitCode;

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Trial(trial::TrialArgs),
    Demo(trial::DemoArgs),
    Check(Box<check::CheckArgs>),
    Rules(rules::RulesArgs),
    Drift(drift::DriftArgs),
    Probe(Box<probe::ProbeArgs>),
    Rehearse(Box<rehearse::RehearseArgs>),
    Copy(copy::CopyArgs),
    Simulate(simulate::SimulateArgs),
    Calibrate(calibrate::CalibrateArgs),
    Explore(explore::ExploreArgs),
    Corpus(corpus::CorpusArgs),
    Replay(replay::ReplayArgs),
    Up(up::UpArgs),
    Workflow(workflow::WorkflowArgs),
    Steps(steps::StepsArgs),
    Catalog(catalog::CatalogArgs),
    Serve(serve::ServeArgs),
    #[cfg(feature = "guest")]
    Guest(guest::GuestArgs),
    Codes(codes::CodesArgs),
    Explain(explain::ExplainArgs),
    #[command(alias = "completions")]
    Completion(manual::CompletionArgs),
    Version(manual::VersionArgs),
    #[command(hide = true)]
    Man(manual::ManArgs),
    #[command(hide = true)]
    Canary(canary::CanaryArgs),
}

/// The result of a command.
pub(crate) enum CommandOutput {
    /// A report; its verdict determines the exit code.
    Report(Box<Report>),
    /// Plain output with exit code 0, such as a list of checks.
    Text(String),
    /// The output of `--rbac`, and the roles in it.
    Roles { text: String, roles: Vec<Role> },
    /// Output that is already in the requested format, with its exit code.
    Rendered { text: String, code: u8 },
}

impl Command {
    fn output(&self) -> Output {
        match self {
            Self::Trial(args) => args.output(),
            Self::Demo(args) => args.output(),
            Self::Check(args) => args.output.output(),
            Self::Drift(args) => args.output.output(),
            Self::Probe(args) => args.output.output(),
            Self::Rehearse(args) => args.output.output().with_runbooks(&args.runbook),
            Self::Copy(args) => args.output(),
            Self::Simulate(args) => args.output.output(),
            Self::Calibrate(args) => args.output.output(),
            Self::Replay(args) => args.output.output(),
            Self::Workflow(args) => args.output(),
            Self::Steps(args) => args.output.output(),
            Self::Catalog(args) => args.output(),
            Self::Explore(args) => args.output(),
            Self::Corpus(_)
            | Self::Rules(_)
            | Self::Up(_)
            | Self::Serve(_)
            | Self::Codes(_)
            | Self::Explain(_)
            | Self::Completion(_)
            | Self::Version(_)
            | Self::Man(_)
            | Self::Canary(_) => Output::terminal(),
            #[cfg(feature = "guest")]
            Self::Guest(_) => Output::terminal(),
        }
    }

    /// Returns the exit code, taking `--exit-zero` into account.
    fn exit_code(&self, report: &Report) -> u8 {
        let exit_zero = match self {
            Self::Check(args) => args.publish.exit_zero,
            Self::Rehearse(args) => args.exit_zero,
            _ => false,
        };
        match report.verdict.exit_code {
            1 if exit_zero && report.problems.is_empty() && report.verdict.counts.errors == 0 => 0,
            1 if exit_zero => report::Verdict::CouldNotLook.exit_code(),
            code => code,
        }
    }

    fn baseline(&self) -> Option<(&BaselineArgs, &OutputArgs)> {
        match self {
            Self::Check(args) => Some((&args.baseline, &args.output)),
            Self::Rehearse(args) => Some((&args.baseline, &args.output)),
            _ => None,
        }
    }

    fn notify(&self) -> Option<&NotifyArgs> {
        match self {
            Self::Check(args) => Some(&args.notify),
            Self::Rehearse(args) => Some(&args.notify),
            _ => None,
        }
    }

    fn run(&self, console: &Console) -> Result<CommandOutput, Failure> {
        match self {
            Self::Trial(args) => trial::run(args, console),
            Self::Demo(args) => trial::demo(args, console),
            Self::Check(args) => check::run(args, console),
            Self::Rules(args) => rules::run(args),
            Self::Drift(args) => drift::run(args, console),
            Self::Probe(args) => probe::run(args, console),
            Self::Rehearse(args) => rehearse::run(args, console),
            Self::Copy(args) => copy::run(args, console),
            Self::Simulate(args) => simulate::run(args, console),
            Self::Calibrate(args) => calibrate::run(args, console),
            Self::Replay(args) => replay::run(args, console),
            Self::Explore(args) => explore::run(args, console),
            Self::Corpus(args) => corpus::run(args, console),
            Self::Up(args) => up::run(args, console),
            Self::Workflow(args) => workflow::run(args, console),
            Self::Steps(args) => steps::run(args, console),
            Self::Catalog(args) => catalog::run(args, console),
            Self::Serve(args) => serve::run(args),
            #[cfg(feature = "guest")]
            Self::Guest(args) => guest::run(args, console),
            Self::Codes(args) => codes::run(args),
            Self::Explain(args) => explain::run(args),
            Self::Completion(args) => manual::completion(args),
            Self::Version(_) => Ok(manual::version()),
            Self::Man(args) => manual::man(args),
            Self::Canary(args) => canary::run(args),
        }
    }
}

/// Runs the command and writes its result. A failure is written as a report in the requested format.
pub(crate) fn run(cli: &Cli, matches: &ArgMatches) -> ExitCode {
    let (mut console, command) = (Console::new(cli), &cli.command);
    let name = matches.subcommand_name().unwrap_or_default();
    crate::impersonation::select(matches);
    let mut output = command.output();
    let may_write =
        crate::output::validate(matches).and_then(|()| crate::inputs::protect(matches, output.folder()));
    if may_write.is_err() {
        output = output.on_terminal();
    }
    console.shows_progress &= output.allows_progress();
    let mut notifier: Option<Notifier> = None;
    let ran = guard(|| {
        crate::logging::install(matches!(command, Command::Serve(_)))?;
        notifier = command.notify().map(NotifyArgs::prepare).transpose()?;
        may_write.and_then(|()| run_and_waive(command, matches, &console))
    });
    let (answer, said) = match ran {
        Ok(answer) => (answer, false),
        Err(failure) => {
            failure.print(console.colours_errors());
            (CommandOutput::Report(Box::new(failed(name, &failure))), true)
        }
    };
    // Prints the error of a step after the command, and returns its exit code.
    let code_of = |step: Result<(), Failure>| {
        step.err().map(|failure| {
            failure.print(console.colours_errors());
            failed(name, &failure).verdict.exit_code
        })
    };
    let undelivered = match (&notifier, &answer) {
        (Some(notifier), CommandOutput::Report(report)) => code_of(guard(|| notifier.send(report))),
        _ => None,
    };
    let mut unsaved = None;
    if let (Some((baseline, destinations)), CommandOutput::Report(report)) = (command.baseline(), &answer) {
        if !said {
            unsaved = code_of(guard(|| baseline.save(report, undelivered.is_none())));
        }
        if baseline.must_be_kept_at(destinations, report, undelivered.is_none()) {
            output = output.on_terminal();
        }
    }
    let (written, code) = match &answer {
        CommandOutput::Text(text) | CommandOutput::Roles { text, .. } => (print(text), 0),
        CommandOutput::Rendered { text, code } => (guard(|| output.write_text(text, &console)), *code),
        // The error is already on stderr, so a text report would repeat it.
        CommandOutput::Report(report) if said && output.is_for_people() => {
            (guard(|| output.keep(report, &console)), report.verdict.exit_code)
        }
        CommandOutput::Report(report) => {
            (guard(|| output.write(report, &console)), command.exit_code(report))
        }
    };
    if let CommandOutput::Report(report) = &answer {
        workflow::report_to_step(report, code);
    }
    ExitCode::from([undelivered, unsaved, code_of(written)].into_iter().flatten().fold(code, worse))
}

/// Returns the roles that a command line would print with `--rbac`.
fn required_roles(argv: &[String]) -> Result<Vec<Role>, Failure> {
    let matches =
        crate::args::command().try_get_matches_from(argv.iter().map(String::as_str).chain(["--rbac"]));
    let parsed = matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)));
    let (cli, matches) = parsed.map_err(|error| Failure::usage(error.to_string().trim()))?;
    // After `--`, the flag would be a positional argument, and the command would really run.
    let has_flag = matches!(crate::args::leaf(&matches).try_get_one::<bool>("rbac"), Ok(Some(true)));
    match has_flag.then(|| cli.command.run(&Console::new(&cli))).transpose()? {
        Some(CommandOutput::Roles { roles, .. }) => Ok(roles),
        _ => Err(Failure::usage(
            "this seaworthy command has no --rbac option, so its RBAC permissions cannot be listed",
        )),
    }
}

fn run_and_waive(
    command: &Command,
    matches: &ArgMatches,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let waivers = crate::waivers::for_report(matches)?;
    Ok(match (command.run(console)?, waivers) {
        (CommandOutput::Report(report), Some(waivers)) => {
            CommandOutput::Report(Box::new(waivers.conclude(report.into_draft())))
        }
        (answer, _) => answer,
    })
}

fn failed(command: &str, failure: &Failure) -> Report {
    let mut draft = Draft::new(command, Source::default());
    draft.problems.push(failure.problem());
    draft.conclude()
}

/// Returns the exit code that takes precedence.
fn worse(one: u8, other: u8) -> u8 {
    let by_precedence = report::Verdict::BY_PRECEDENCE.map(report::Verdict::exit_code);
    by_precedence.into_iter().find(|code| *code == one || *code == other).unwrap_or(one)
}
