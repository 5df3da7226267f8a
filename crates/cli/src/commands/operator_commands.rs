//! The options of `explore --operator COMMAND --test COMMAND`, which `replay` shares.

use crate::matches::GivenOption;
use crate::sources::parse_duration;
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use pipeline::failure::Failure;
use pipeline::input::Input;
use pipeline::search::external::Request;
use std::path::PathBuf;
use std::time::Duration;

pub(super) const HEADING: &str = "Operator with its own test";

/// The IDs of [`OperatorCommands`].
pub(super) const OWN: [&str; 7] = ["operator", "test", "setup", "cleanup", "test_timeout", "settle", "mask"];
/// The IDs of the options that select the user's cluster, and of those that select real binaries.
pub(super) const CONTEXT: [&str; 5] = ["context", "kubeconfig", "as_user", "as_group", "request_timeout"];
pub(super) const REAL: [&str; 2] = ["control_plane", "binaries"];
const GENERAL: [&str; 10] =
    ["key", "budget", "runs", "faults", "stop_at_violation", "format", "output", "color", "quiet", "verbose"];

#[derive(Args, Debug)]
pub(super) struct OperatorCommands {
    /// The shell command that runs your operator. It must stay in the foreground, and use $KUBECONFIG
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new(), help_heading = HEADING)]
    pub operator: Option<String>,

    /// The shell command that tests it. It passes with exit code 0
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new(), help_heading = HEADING)]
    pub test: Option<String>,

    /// A shell command that prepares the cluster, for example by installing CRDs
    #[arg(long, value_name = "COMMAND", help_heading = HEADING)]
    setup: Option<String>,

    /// A shell command that runs after each run, to undo what deleting the created objects does not
    #[arg(long, value_name = "COMMAND", help_heading = HEADING)]
    cleanup: Option<String>,

    /// The time limit of the test, the setup, the cleanup and the operator's start [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, help_heading = HEADING)]
    test_timeout: Option<Duration>,

    /// How long a wrong state must last to be a bug. Choose more than the operator's retry interval [default: 65s]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, help_heading = HEADING)]
    settle: Option<Duration>,

    /// Leave a kind or one of its fields out of the comparison of states, as in Node:spec.taints. Can be repeated
    #[arg(long, value_name = "KIND[:FIELD]", value_parser = explore::external::parse_mask, help_heading = HEADING)]
    mask: Vec<String>,
}

impl OperatorCommands {
    /// Also rejects the options that apply only to scenarios.
    pub(super) fn request(
        &self,
        given: &[GivenOption],
        input: Input,
        binaries: Option<PathBuf>,
    ) -> Result<Request, Failure> {
        let allowed = [&OWN[..], &CONTEXT, &REAL, &GENERAL].concat();
        reject(
            given,
            &|id| !allowed.contains(&id),
            "cannot be used with an operator that runs as a command",
        )?;
        if input.context.is_empty() {
            let reason = "needs --context NAME, because an operator is never tested on the current context";
            reject(given, &|id| CONTEXT.contains(&id), reason)?;
        }

        Ok(Request {
            operator: self.operator.clone(),
            test: self.test.clone(),
            setup: self.setup.clone(),
            cleanup: self.cleanup.clone(),
            test_timeout: self.test_timeout,
            settle: self.settle,
            masks: self.mask.clone(),
            input,
            binaries,
        })
    }
}

/// Fails if the command line has an option whose ID is selected.
pub(super) fn reject(
    given: &[GivenOption],
    is_selected: &dyn Fn(&str) -> bool,
    reason: &str,
) -> Result<(), Failure> {
    match given.iter().find(|option| is_selected(&option.id)) {
        Some(option) => Err(Failure::usage(format!("{} {reason}", option.name))),
        None => Ok(()),
    }
}
