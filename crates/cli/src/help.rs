//! The top-level help page, which groups the commands by job.

use clap::Command;
use clap::builder::StyledStr;
use std::fmt::Write;

/// Every visible command is in one group.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Find what is broken", &["check", "explain", "rules", "drift", "probe", "demo"]),
    ("Test upgrades and failures", &["rehearse", "trial", "copy"]),
    ("Run tests and schedules", &["workflow", "catalog", "steps", "serve"]),
    ("Simulate Kubernetes", &["up", "simulate", "explore", "replay", "corpus", "calibrate", "guest"]),
    ("Reference", &["codes", "help"]),
    ("Setup", &["completion", "version"]),
];

/// The summary of the `help` command, which clap adds only when it parses.
const HELP_SUMMARY: &str = "Print the help of a command";

const EXAMPLES: &str = "\
Examples:
  # Check the cluster of the current kubeconfig context
  seaworthy check

  # As in kubectl, connection flags can come before the command
  seaworthy --context prod -n shop check deploy/cart

  # Test the next Kubernetes upgrade on a simulated copy of the cluster
  seaworthy rehearse --context prod --to 1.37 --controllers model

  # See a report without a cluster
  seaworthy demo";

pub(crate) fn with_grouped_commands(root: Command) -> Command {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let mut template = StyledStr::from("{about}\n\n{usage-heading} {usage}\n");
    for (job, names) in GROUPS {
        // Writing to a string cannot fail.
        let _ = writeln!(template, "\n{header}{job}:{header:#}");
        for name in names {
            let summary = root.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string);
            // A command may be missing because of a Cargo feature.
            if let Some(summary) = summary.or((*name == "help").then(|| HELP_SUMMARY.to_owned())) {
                let _ = writeln!(template, "  {literal}{name:<10}{literal:#}  {summary}");
            }
        }
    }
    let _ = write!(template, "\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    root.help_template(template).after_help(format!("{EXAMPLES}\n\n{}", crate::args::EXIT_CODES))
}

#[cfg(test)]
mod tests {
    use super::GROUPS;

    #[test]
    fn every_visible_command_is_in_one_group() {
        for command in crate::args::command().get_subcommands().filter(|command| !command.is_hide_set()) {
            let groups = GROUPS.iter().filter(|(_, names)| names.contains(&command.get_name()));
            assert_eq!(groups.count(), 1, "{}", command.get_name());
        }
    }
}
