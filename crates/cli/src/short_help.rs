//! `-h`: one screen for each command. `--help` has everything.

use crate::help::GROUPS;
use clap::{Arg, Command};
use object::OrderBy;

const ROWS_MAX: usize = 24;
const COLUMNS: usize = 80;

/// The commands with too many flags to choose from automatically, and the flags that each shows.
const MAIN_COMMANDS: [(&str, &str); 3] = [
    ("check", "objects context manifests namespace logs probe active wait only baseline output verbose rbac"),
    (
        "trial",
        "current_cluster context manifests to with base fixes runbook require_go logs output verbose rbac",
    ),
    ("rehearse", "context to with plan_only run plan live start_at back_from controllers output verbose"),
];

/// A description of one line for each of those flags.
const MAIN_FLAGS: &[(&str, &str)] = &[
    ("objects", "Report only on these objects"),
    ("current_cluster", "Use the current kubeconfig context"),
    ("context", "Use this kubeconfig context"),
    ("manifests", "Read a dump or manifests instead of a cluster"),
    ("to", "Version to upgrade to [default: the next one]"),
    ("plan", "Test the steps of this upgrade plan"),
    ("runbook", "Write the runbook to a .html or .md file"),
    ("controllers", "Use real or simulated (model) controllers"),
    ("with", "Test these manifests or this chart"),
    ("base", "Test the working tree against a Git revision"),
    ("only", "Run only these checks"),
    ("baseline", "Count only what is new since this report"),
    ("logs", "Also read the logs of containers"),
    ("probe", "Test dependencies from temporary pods"),
    ("active", "Test DNS, network and storage with test pods"),
    ("fixes", "Write tested patches to this directory"),
    ("require_go", "Exit with code 3 if the decision is Undecided"),
    ("plan_only", "Print the upgrade plan and exit"),
    ("run", "The plan's command that upgrades a node"),
    ("live", "Drain and upgrade the real cluster"),
    ("start_at", "Resume the real upgrade at this step"),
    ("back_from", "Roll the real upgrade back from this step"),
    ("output", "Print a format, or write the report to a file"),
    ("verbose", "Show everything, with evidence"),
    ("rbac", "Print the ClusterRole that the command needs"),
    ("namespace", "Read only this namespace"),
    ("wait", "Wait for a rollout to succeed or fail"),
];

/// Replaces the help of a command and its subcommands with the short form.
pub(crate) fn apply(mut root: Command) -> Command {
    root.build();
    shorten(&mut root);
    root
}

fn shorten(command: &mut Command) {
    command.get_subcommands_mut().for_each(shorten);

    let usage = command.render_usage().to_string();
    let head = format!("{}\n\n{usage}\n\n", command.get_about().unwrap_or_default());
    let examples = command.get_after_help().unwrap_or_default().to_string();
    let tail = format!(
        "\n{}\n\nAdd --help to see all options and examples.\n",
        examples.split("\n\n").next().unwrap_or_default()
    );

    let (heading, rows) = if command.has_subcommands() {
        ("Commands", commands(command))
    } else {
        ("Options", flags(command, &examples))
    };
    let room = ROWS_MAX.saturating_sub(head.lines().count() + 1 + tail.lines().count());

    let page = format!("{head}{heading}:\n{}{tail}", table(&rows, room));
    *command = std::mem::take(command).override_help(page);
}

fn commands(parent: &Command) -> Vec<(String, String)> {
    if parent.get_name() != "seaworthy" {
        let listed = parent.get_subcommands().filter(|command| command.get_name() != "help");
        return listed
            .map(|command| {
                (command.get_name().to_owned(), command.get_about().unwrap_or_default().to_string())
            })
            .collect();
    }

    let row = |(job, names): (&str, &[&str])| {
        let names: Vec<&str> =
            names.iter().copied().filter(|name| parent.find_subcommand(name).is_some()).collect();
        (job.to_owned(), names.join(", "))
    };
    GROUPS.map(row).into()
}

/// Returns the flags with their descriptions, the most useful first.
fn flags(command: &Command, examples: &str) -> Vec<(String, String)> {
    if let Some((_, ids)) = MAIN_COMMANDS.iter().find(|(main, _)| *main == command.get_name()) {
        // The subcommands of `help` have the same names, but no flags.
        let row = |id: &str| {
            let flag = command.get_arguments().find(|flag| flag.get_id() == id)?;
            let (_, text) = MAIN_FLAGS.iter().find(|(known, _)| *known == id)?;
            Some((name(flag), (*text).to_owned()))
        };
        return ids.split(' ').filter_map(row).collect();
    }

    let is_in_example = |flag: &Arg| {
        let names = [
            flag.get_long().map(|long| format!("--{long}")),
            flag.get_short().map(|short| format!("-{short}")),
        ];
        examples.split([' ', '=', '\n']).any(|word| names.iter().flatten().any(|name| name == word))
    };
    let mut flags: Vec<&Arg> =
        command.get_arguments().filter(|flag| !flag.is_hide_set() && flag.get_id() != "help").collect();
    flags.order_by_key(|flag| (!flag.is_positional(), !flag.is_required_set(), !is_in_example(flag)));

    let first_sentence = |flag: &Arg| {
        flag.get_help().unwrap_or_default().to_string().split(". ").next().unwrap_or_default().to_owned()
    };
    flags.into_iter().map(|flag| (name(flag), first_sentence(flag))).collect()
}

fn name(flag: &Arg) -> String {
    flag.get_short().map_or_else(|| flag.to_string(), |short| format!("-{short}, {flag}"))
}

/// Formats as many rows as fit in `room` lines.
fn table(rows: &[(String, String)], room: usize) -> String {
    let format = |rows: &[(String, String)]| -> String {
        let width = rows.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
        let indent = " ".repeat(width + 4);

        let row = |(name, text): &(String, String)| {
            let lead = format!("  {name:<width$}  ");
            textwrap::fill(
                text,
                textwrap::Options::new(COLUMNS).initial_indent(&lead).subsequent_indent(&indent),
            ) + "\n"
        };
        rows.iter().map(row).collect()
    };

    let mut tables = (1..=rows.len().min(room)).rev().map(|count| format(&rows[..count]));
    tables.find(|table| table.lines().count() <= room).unwrap_or_default()
}
