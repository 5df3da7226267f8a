//! The top-level command line.

#[cfg(feature = "guest")]
use crate::commands::guest;
use crate::commands::{
    calibrate, canary, catalog, check, codes, copy, corpus, drift, explain, explore, manual, probe, rehearse,
    replay, rules, serve, simulate, steps, trial, up, workflow,
};
use crate::console::ColorChoice;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};
use pipeline::failure::Failure;
use std::ffi::{OsStr, OsString};
use std::path::Path;
use std::process::ExitCode;

/// kubectl's flags that may come before the command, and whether each takes a value.
const LEADING_FLAGS: [(&str, bool); 9] = [
    ("--context", true),
    ("--kubeconfig", true),
    ("--namespace", true),
    ("-n", true),
    ("--all-namespaces", false),
    ("-A", false),
    ("--as", true),
    ("--as-group", true),
    ("--request-timeout", true),
];

/// These commands ignore [`LEADING_FLAGS`], so that they work in a shell alias that sets a context.
const OFFLINE_COMMANDS: [&str; 5] = ["version", "completion", "explain", "codes", "rules"];

/// Find what is broken in a Kubernetes cluster, and test upgrades in simulation
#[derive(Debug, Parser)]
#[command(name = "seaworthy", version, max_term_width = 80)]
#[command(subcommand_required = true, arg_required_else_help = true)]
pub(crate) struct Cli {
    /// When to use colors in the output. With auto, the environment variable NO_COLOR turns colors off
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", help_heading = "Output")]
    pub color: ColorChoice,

    /// Hide progress messages. If the report is written to a file, print nothing
    #[arg(long, short, global = true, conflicts_with = "verbose", help_heading = "Output")]
    pub quiet: bool,

    /// Show more detail, such as the evidence of each finding
    #[arg(long, short, global = true, help_heading = "Output")]
    pub verbose: bool,

    #[command(subcommand)]
    pub command: Command,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Trial(Box<trial::TrialArgs>),
    Demo(trial::DemoArgs),
    Check(Box<check::CheckArgs>),
    Rules(rules::RulesArgs),
    Drift(drift::DriftArgs),
    Probe(Box<probe::ProbeArgs>),
    Rehearse(Box<rehearse::RehearseArgs>),
    Copy(copy::CopyArgs),
    Simulate(simulate::SimulateArgs),
    Calibrate(calibrate::CalibrateArgs),
    Explore(Box<explore::ExploreArgs>),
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

/// Returns the definition of the command line.
pub(crate) fn command() -> clap::Command {
    let command = crate::impersonation::add_options(crate::waivers::add_options(Cli::command()));
    crate::help::with_grouped_commands(crate::show_values::add_option(command))
}

/// Adds options to the subcommand at a path.
pub(crate) fn with_options(
    mut command: clap::Command,
    path: &[&str],
    options: Vec<clap::Arg>,
) -> clap::Command {
    let Some((name, rest)) = path.split_first() else { return command.args(options) };

    // `mut_subcommand` would move the command to the end of the help text.
    let inner = command.find_subcommand_mut(name).expect("the path names existing commands");
    *inner = with_options(std::mem::take(inner), rest, options);
    command
}

/// Parses the command line. For help, the version and usage errors it prints the text and returns the exit
/// code.
pub(crate) fn parse() -> Result<(Cli, ArgMatches), ExitCode> {
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let color = ColorChoice::from_arguments(&arguments);
    let mut command = command().color(match color {
        ColorChoice::Auto => clap::ColorChoice::Auto,
        ColorChoice::Always => clap::ColorChoice::Always,
        ColorChoice::Never => clap::ColorChoice::Never,
    });
    if arguments.first().and_then(|program| Path::new(program).file_stem())
        == Some(OsStr::new("kubectl-seaworthy"))
    {
        command = command.bin_name("kubectl seaworthy");
    }
    let refuse = |failure: Failure| {
        color.print_failure(&failure);
        ExitCode::from(report::Verdict::Usage.exit_code())
    };
    let arguments = move_leading_flags(&command, arguments).map_err(refuse)?;
    if arguments.iter().any(|word| word == "-h") {
        command = crate::short_help::apply(command);
    }

    let parsed = command.try_get_matches_from(arguments);
    parsed.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))).map_err(|error| {
        let code = match error.kind() {
            ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => ExitCode::SUCCESS,
            ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => report::Verdict::Usage.exit_code().into(),
            _ => return refuse(usage_error(error)),
        };
        // A closed pipe is not an error here.
        drop(error.print());
        code
    })
}

/// Converts an error of clap, so that it is redacted and has the same labels as other errors.
fn usage_error(mut error: clap::Error) -> Failure {
    if let Some(ContextValue::Strings(mut similar)) = error.remove(ContextKind::SuggestedSubcommand) {
        let root = command();
        similar.retain(|name| !is_hidden(&root, name));
        if !similar.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(similar));
        }
    }

    let is_upgrade = matches!(error.get(ContextKind::InvalidSubcommand), Some(ContextValue::String(name)) if name == "upgrade");
    if is_upgrade {
        // clap would suggest `up`, which starts a simulated cluster.
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::String("trial".to_owned()));
    }

    let owner = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(flag)) if error.kind() == ErrorKind::UnknownArgument => owner_hint(flag),
        _ => None,
    };
    if owner.is_some() {
        // The usage would repeat the suggestion.
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::Usage);
    }

    let usage = error.remove(ContextKind::Usage).map(|usage| usage.to_string());
    let text = error.render().to_string();
    let lines = text.trim_start_matches("error: ").lines().filter(|line| !line.is_empty());
    let mut message = Vec::new();
    let mut hints = Vec::from_iter(owner);
    for line in lines.filter(|line| !line.starts_with("For more information")) {
        match line.strip_prefix("  tip: ") {
            // clap suggests `--` for every unknown flag of a command that has positional arguments.
            Some(tip) if tip.starts_with("to pass ") => {}
            Some(tip) => hints.push(tip.to_owned()),
            None => message.push(line),
        }
    }
    if is_upgrade {
        hints.push(
            "to test an upgrade on a simulated copy, run `seaworthy trial --current-cluster --to VERSION`"
                .to_owned(),
        );
    }
    hints.extend(usage.map(|usage| usage.replacen("Usage:", "usage:", 1)));
    Failure::usage(message.join("\n")).with_hints(hints).hint("add --help to see all options and examples")
}

/// Names the command of a flag that changes a cluster, since `trial` has all the others of `check` and `rehearse`.
fn owner_hint(flag: &str) -> Option<String> {
    let owner = match flag {
        "--probe" | "--active" => "check",
        "--live" => "rehearse",
        _ => return None,
    };
    Some(format!("{flag} writes to the cluster, and only `seaworthy {owner}` has it"))
}

/// Returns whether a command with this name, at any depth, is internal.
fn is_hidden(parent: &clap::Command, name: &str) -> bool {
    parent
        .get_subcommands()
        .any(|inner| inner.is_hide_set() && inner.get_name() == name || is_hidden(inner, name))
}

/// Moves [`LEADING_FLAGS`] from before the command to directly after it.
///
/// They are not global options of clap, because several commands define them differently or not at all.
fn move_leading_flags(root: &clap::Command, arguments: Vec<OsString>) -> Result<Vec<OsString>, Failure> {
    let mut rest = arguments.into_iter();
    let mut kept: Vec<OsString> = rest.next().into_iter().collect();
    let mut moved: Vec<OsString> = Vec::new();
    let mut command = root;

    while command.has_subcommands() {
        let Some(word) = rest.next() else { break };
        let text = word.to_string_lossy().into_owned();
        // A value may be attached to its flag, as in `--context=prod` and `-nshop`.
        let is_flag = |(flag, takes_value): &&(&str, bool)| {
            let value = text.strip_prefix(flag);
            value.is_some_and(|value| {
                value.is_empty() || *takes_value && (value.starts_with('=') || *flag == "-n")
            })
        };

        if let Some((flag, takes_value)) = LEADING_FLAGS.iter().find(is_flag) {
            moved.push(word);
            if *takes_value && text == *flag {
                moved.extend(rest.next());
            }
            continue;
        }

        kept.push(word);
        if let Some(inner) = command.find_subcommand(&text) {
            command = inner;
        } else if let Some(name) = text.strip_prefix("--") {
            // Skip the option's value, which could otherwise be mistaken for a command.
            let mut options = root.get_arguments().chain(command.get_arguments());
            if options.any(|option| option.get_long() == Some(name) && option.get_action().takes_values()) {
                kept.extend(rest.next());
            }
        } else if !text.starts_with('-') {
            break;
        }
    }

    if command.get_name() == "up" && !moved.is_empty() {
        // `up --kubeconfig FILE` would overwrite the kubeconfig of a real cluster.
        return Err(Failure::usage(
            "connection flags such as --context cannot come before `up`, because `up` starts its own simulated cluster",
        )
        .hint("to choose the kubeconfig file that `up` writes, run `seaworthy up --kubeconfig FILE`"));
    }

    if command.has_subcommands() || OFFLINE_COMMANDS.contains(&command.get_name()) {
        moved.clear();
    }
    Ok(kept.into_iter().chain(moved).chain(rest).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    /// Splits the `seaworthy` command of an example into words, up to a pipe or a redirection.
    fn words_of(example: &str) -> Vec<OsString> {
        let mut quote = None;
        let words = example.split(|character| {
            if ['\'', '"'].contains(&character) && quote.is_none_or(|open| open == character) {
                quote = quote.xor(Some(character));
            }
            quote.is_none() && character == ' '
        });
        let words =
            words.filter(|word| !word.is_empty()).take_while(|word| !word.starts_with(['|', '>', '<', '&']));
        words.map(|word| word.trim_end_matches(')').trim_matches(['\'', '"']).into()).collect()
    }

    #[test]
    fn every_visible_command_is_in_one_group() {
        for command in command().get_subcommands().filter(|command| !command.is_hide_set()) {
            let groups = crate::help::GROUPS.iter().filter(|(_, names)| names.contains(&command.get_name()));
            assert_eq!(groups.count(), 1, "{}", command.get_name());
        }
    }

    /// The flags of `check` and `rehearse` that `trial` lacks, after the reason.
    const NOT_ON_TRIAL: [(&str, &[&str]); 3] = [
        (
            "they create pods, or configure those",
            &["active", "probe", "probe_namespaces", "dry_run", "image", "step_timeout"],
        ),
        ("they upgrade a real cluster", &["live", "yes", "allow_cluster", "start_at", "back_from"]),
        ("they repeat the checks, and a trial reads the cluster once", &["watch", "wait", "stable_for"]),
    ];

    #[test]
    fn trial_takes_every_read_only_flag_of_check_and_rehearse() {
        let root = command();
        let flags = |name: &str| root.find_subcommand(name).unwrap().get_arguments();

        let mut missing = BTreeSet::new();
        for flag in flags("check").chain(flags("rehearse")) {
            if !flags("trial")
                .any(|own| own.get_long() == flag.get_long() && own.get_short() == flag.get_short())
            {
                missing.insert(flag.get_id().as_str());
            }
        }

        let exempt: BTreeSet<&str> = NOT_ON_TRIAL.iter().flat_map(|(_, ids)| ids.iter().copied()).collect();
        assert_eq!(
            missing, exempt,
            "declare the flag in HealthArgs or UpgradeArgs, or give a reason in NOT_ON_TRIAL"
        );
    }

    #[test]
    fn every_example_in_the_help_is_a_valid_command_line() {
        let root = command();
        let mut pending = vec![&root];
        while let Some(next) = pending.pop() {
            pending.extend(next.get_subcommands());
            let help = next.get_after_help().map(ToString::to_string).unwrap_or_default().replace("\\\n", "");
            let lines = help.lines().filter(|line| line.starts_with("  ") && !line.starts_with("  #"));
            for example in lines.filter_map(|line| Some(&line[line.find("seaworthy ")?..])) {
                let words = move_leading_flags(&root, words_of(example)).unwrap();
                let error = root.clone().try_get_matches_from(words).err().filter(clap::Error::use_stderr);
                assert!(error.is_none(), "{example}: {}", error.unwrap());
            }
        }
    }

    #[test]
    fn leading_flags_move_behind_the_innermost_command() {
        let root = command();
        for (typed, expected) in [
            ("--context a -n shop check deploy/cart", "check --context a -n shop deploy/cart"),
            ("--context=a -nshop -A -v check", "-v check --context=a -nshop -A"),
            ("--color never --context check check", "--color never check --context check"),
            (
                "--as jane copy --format json --context a take",
                "copy --format json take --as jane --context a",
            ),
            ("--context a version", "version"),
            ("--context a help check", "help check"),
            ("--context a chek -n shop", "chek -n shop"),
            ("check -- -n shop", "check -- -n shop"),
        ] {
            let words = ["seaworthy"].into_iter().chain(typed.split(' ')).map(OsString::from).collect();
            assert_eq!(move_leading_flags(&root, words).unwrap()[1..].join(OsStr::new(" ")), expected);
        }
    }
}
