//! `seaworthy canary`: the hidden command that the pods of `check --active` run.

use super::CommandOutput;
use crate::failure::Failure;
use clap::Args;

#[derive(Args, Debug)]
pub(crate) struct CanaryArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

pub(super) fn run(args: &CanaryArgs) -> Result<CommandOutput, Failure> {
    let output = active_checks::canary::run(&args.words, crate::runtime::handle());
    output.map(CommandOutput::Text).map_err(|error| Failure::usage(error.to_string()))
}
