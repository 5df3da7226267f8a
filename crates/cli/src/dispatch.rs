//! Runs the selected command, and handles its errors, panics, output and exit code.

use crate::args::{self, Cli, Command};
#[cfg(feature = "guest")]
use crate::commands::guest;
use crate::commands::{
    calibrate, canary, catalog, check, codes, copy, corpus, drift, explain, explore, manual, probe, rehearse,
    replay, rules, serve, simulate, steps, trial, up, workflow,
};
use crate::console::Console;
use crate::flags::PipelineArgs;
use crate::matches::given_options;
use crate::outcome::CommandOutput;
use crate::output::{Output, print};
use api::rbac::Role;
use clap::{ArgMatches, FromArgMatches};
use pipeline::failure::Failure;
use pipeline::notify::Notifier;
use pipeline::panics::guard;
use report::Verdict;
use std::process::ExitCode;

impl Command {
    fn output(&self) -> Output {
        match self {
            Self::Trial(args) => args.output(),
            Self::Demo(args) => args.output(),
            Self::Check(args) => args.output.output(),
            Self::Drift(args) => args.output.output(),
            Self::Probe(args) => args.output.output(),
            Self::Rehearse(args) => args.output(),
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

    fn pipeline(&self) -> Option<&PipelineArgs> {
        match self {
            Self::Check(args) => Some(&args.shared),
            Self::Rehearse(args) => Some(&args.shared),
            Self::Trial(args) => Some(&args.shared),
            _ => None,
        }
    }

    fn run(&self, matches: &ArgMatches, console: &Console) -> Result<CommandOutput, Failure> {
        let given = || given_options(&args::command(), matches);

        match self {
            Self::Trial(args) => trial::run(args, crate::matches::leaf(matches), &given, console),
            Self::Demo(args) => trial::demo(args, console),
            Self::Check(args) => check::run(args, &given, console),
            Self::Rules(args) => rules::run(args),
            Self::Drift(args) => drift::run(args, console),
            Self::Probe(args) => probe::run(args, console),
            Self::Rehearse(args) => rehearse::run(args, console),
            Self::Copy(args) => copy::run(args, console),
            Self::Simulate(args) => simulate::run(args, console),
            Self::Calibrate(args) => calibrate::run(args, console),
            Self::Replay(args) => replay::run(args, &given(), console),
            Self::Explore(args) => explore::run(args, &given(), console),
            Self::Corpus(args) => corpus::run(args, console),
            Self::Up(args) => up::run(args, console),
            Self::Workflow(args) => workflow::run(args, console),
            Self::Steps(args) => steps::run(args, console),
            Self::Catalog(args) => catalog::run(args, console, |argv| {
                required_roles(argv).map_err(|failure| failure.message.into())
            }),
            Self::Serve(args) => serve::run(args, args::command(), check_task),
            #[cfg(feature = "guest")]
            Self::Guest(args) => guest::run(args, console),
            Self::Codes(args) => codes::run(args),
            Self::Explain(args) => explain::run(args),
            Self::Completion(args) => manual::completion(args, args::command()),
            Self::Version(_) => Ok(manual::version(&args::command())),
            Self::Man(args) => manual::man(args, args::command()),
            Self::Canary(args) => canary::run(args),
        }
    }
}

/// Runs the command and writes its result. A failure is written as a report in the requested format.
pub(crate) fn run(cli: &Cli, matches: &ArgMatches) -> ExitCode {
    let command = &cli.command;
    let name = matches.subcommand_name().unwrap_or_default();
    crate::impersonation::select(matches);
    crate::show_values::select(matches);
    crate::inputs::keep_paths_readable(matches);

    let mut output = command.output();
    let may_write =
        crate::output::validate(matches).and_then(|()| crate::inputs::protect(matches, output.folder()));
    if may_write.is_err() {
        output = output.on_terminal();
    }

    let mut console = Console::new(cli.color, cli.quiet, cli.verbose);
    console.shows_progress &= output.allows_progress();
    if may_write.is_ok() {
        crate::output::warn_of_misspelled_format(matches, &console);
    }

    let mut notifier = Notifier::default();
    let ran = guard(|| {
        crate::logging::install(matches!(command, Command::Serve(_)))?;
        if let Some(shared) = command.pipeline() {
            notifier = shared.notifier()?;
        }
        may_write.and_then(|()| run_and_waive(command, matches, &console))
    });
    let has_failed = ran.is_err();
    let answer = ran.unwrap_or_else(|failure| {
        console.print_failure(&failure);
        CommandOutput::Report(Box::new(failure.report(name)))
    });

    let destinations = command.pipeline().map(PipelineArgs::destinations).unwrap_or_default();
    let mut failures = Vec::new();
    if let (Some(shared), CommandOutput::Report(report)) = (command.pipeline(), &answer) {
        let delivery = destinations.deliver(report, &notifier, &console);

        // With `-o` on the baseline's file, the report would replace it even if `--save-baseline` does not.
        if shared
            .baseline_file()
            .is_some_and(|old| output.writes_to(old) && !delivery.may_replace(report, old, &console))
        {
            output = output.on_terminal();
        }
        failures = delivery.failures;
    }

    let (written, verdict) = match &answer {
        CommandOutput::Text(text) | CommandOutput::Roles { text, .. } => (print(text), Verdict::Proven),
        CommandOutput::Rendered { text, verdict } => (guard(|| output.write_text(text, &console)), *verdict),
        CommandOutput::Demo { demo, preface } => {
            (guard(|| output.write_demo(demo, preface, &console)), demo.self_test.verdict.result)
        }
        // The error is already on stderr, so a text report would repeat it.
        CommandOutput::Report(report) if has_failed && output.is_for_people() => {
            (guard(|| output.keep(report, &console)), report.verdict.result)
        }
        CommandOutput::Report(report) => {
            (guard(|| output.write(report, &console)), destinations.exit_verdict(report))
        }
    };
    if let CommandOutput::Report(report) = &answer {
        workflow::report_to_step(report, verdict.exit_code());
    }

    failures.extend(written.err());
    for failure in &failures {
        console.print_failure(failure);
    }
    let of_failures = failures.iter().map(|failure| failure.report(name).verdict.result);
    ExitCode::from(of_failures.fold(verdict, Verdict::worse).exit_code())
}

/// Validates a task of `serve`, and returns whether it needs `--current-cluster`.
fn check_task(matches: &ArgMatches) -> Result<bool, Failure> {
    let cli = Cli::from_arg_matches(matches).map_err(|error| Failure::usage(error.to_string()))?;

    match (&cli.command, cli.command.pipeline()) {
        (Command::Check(args), _) => args.validate().map(|()| false),
        (Command::Trial(args), _) if args.merges() => Ok(false),
        (Command::Explore(args), _) if args.runs_commands() => {
            Err(Failure::usage("explore --operator runs shell commands, so it cannot be a task"))
        }
        (Command::Explore(args), _) => Ok(args.target.is_none() && !args.source.is_given()),
        (_, shared) => Ok(shared.is_some_and(|shared| !shared.source.is_given())),
    }
}

/// Returns the roles that a command line would print with `--rbac`.
fn required_roles(argv: &[String]) -> Result<Vec<Role>, Failure> {
    let matches = args::command().try_get_matches_from(argv.iter().map(String::as_str).chain(["--rbac"]));
    let parsed = matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)));
    let (cli, matches) = parsed.map_err(|error| Failure::usage(error.to_string().trim()))?;
    // After `--`, the flag would be a positional argument, and the command would really run.
    let has_flag = matches!(crate::matches::leaf(&matches).try_get_one::<bool>("rbac"), Ok(Some(true)));
    match has_flag
        .then(|| cli.command.run(&matches, &Console::new(cli.color, cli.quiet, cli.verbose)))
        .transpose()?
    {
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
    Ok(match (command.run(matches, console)?, waivers) {
        (CommandOutput::Report(report), Some(waivers)) => {
            CommandOutput::Report(Box::new(waivers.conclude(report.into_draft())))
        }
        (answer, _) => answer,
    })
}
