//! `seaworthy canary`: the hidden command that the pods of `check --active` and `--probe` run.

use crate::outcome::CommandOutput;
use clap::Args;
use pipeline::failure::Failure;

#[derive(Args, Debug)]
pub(crate) struct CanaryArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

pub(crate) fn run(args: &CanaryArgs) -> Result<CommandOutput, Failure> {
    let output = active_checks::canary::run(&args.words, crate::runtime::handle());
    output.map(CommandOutput::Text).map_err(|error| Failure::usage(error.to_string()))
}
