//! `--show-values`, for every command that reports the values of fields.

use clap::{Arg, ArgAction, ArgMatches};
use workflow::run::{JOB_RECORDS_VARIABLE, STEP_OUTPUTS_VARIABLE};

const FLAG: &str = "show-values";
const COMMANDS: [&[&str]; 5] = [&["check"], &["trial"], &["rehearse"], &["drift"], &["copy", "diff"]];

/// Adds the flag to [`COMMANDS`].
pub(crate) fn add_option(mut root: clap::Command) -> clap::Command {
    let flag = Arg::new(FLAG).long(FLAG).action(ArgAction::SetTrue).help_heading("Output").help(
        "Show the hidden values of variables, arguments and other free-form fields in the terminal and in report files. \
         Secrets stay masked, and so does everything that is sent or published",
    );

    for path in COMMANDS {
        // A live upgrade stores its findings for later runs.
        let conflicts = (path == ["rehearse"]).then_some("live");
        root = crate::args::with_options(root, path, vec![flag.clone().conflicts_with_all(conflicts)]);
    }
    root
}

/// Applies the flag. The output of a workflow's step or of a task of `serve` is not local, because it reaches notifications.
pub(crate) fn select(matches: &ArgMatches) {
    let is_given = matches!(crate::matches::leaf(matches).try_get_one::<bool>(FLAG), Ok(Some(true)));
    if !is_given {
        return;
    }

    if [JOB_RECORDS_VARIABLE, STEP_OUTPUTS_VARIABLE].iter().any(|name| std::env::var_os(name).is_some()) {
        crate::console::print_stderr("note: --show-values has no effect in a workflow or in a task of serve");
    } else {
        redact::show_values_locally();
    }
}
