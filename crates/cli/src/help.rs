//! The top-level help page, which groups the commands by job.

use clap::Command;
use clap::builder::StyledStr;
use std::fmt::Write;

/// Ends the help of the top level and of `check`.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0  No failures. There may be warnings.
  1  At least one failure was found, or a warning with --strict.
  2  The command line or an input file is invalid.
  3  Something could not be checked, for example an unreachable cluster.
  4  Internal error: a bug in Seaworthy.
If several codes apply, the order of priority is 4, 2, 1, 3.";

/// Every visible command is in one group.
pub(crate) const GROUPS: [(&str, &[&str]); 6] = [
    ("Find what is broken", &["check", "explain", "rules", "drift", "probe", "demo"]),
    ("Test upgrades and failures", &["trial", "rehearse", "copy"]),
    ("Run tests and schedules", &["workflow", "catalog", "steps", "serve"]),
    ("Simulate Kubernetes", &["up", "simulate", "explore", "replay", "corpus", "calibrate", "guest"]),
    ("Reference", &["codes", "help"]),
    ("Setup", &["completion", "version"]),
];

/// The summary of the `help` command, which clap adds only when it parses.
const HELP_SUMMARY: &str = "Print the help of a command";

const EXAMPLES: &str = "\
Examples:
  # What is broken now?
  seaworthy check

  # What would a lost node or the next upgrade break?
  seaworthy trial --current-cluster

  # As in kubectl, connection flags can come before the command
  seaworthy --context prod -n shop check deploy/cart

  # See a report without a cluster
  seaworthy demo";

pub(crate) fn with_grouped_commands(root: Command) -> Command {
    let header = root.get_styles().get_header();
    let template = format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n{}\n{header}Options:{header:#}\n{{options}}{{after-help}}",
        grouped_commands(&root).ansi()
    );

    root.help_template(template).after_help(format!("{EXAMPLES}\n\n{EXIT_CODES}"))
}

/// Lists the commands with their summaries. Each group starts with an empty line.
pub(crate) fn grouped_commands(root: &Command) -> StyledStr {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();

    let mut list = StyledStr::new();
    for (job, names) in GROUPS {
        // Writing to a string cannot fail.
        let _ = writeln!(list, "\n{header}{job}:{header:#}");
        for name in names {
            let summary = match root.find_subcommand(name) {
                _ if *name == "help" => HELP_SUMMARY.to_owned(),
                Some(command) => command.get_about().unwrap_or_default().to_string(),
                // A command may be missing because of a Cargo feature.
                None => continue,
            };
            let _ = writeln!(list, "  {literal}{name:<10}{literal:#}  {summary}");
        }
    }
    list
}
