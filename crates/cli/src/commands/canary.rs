//! `seaworthy canary`: the hidden command that the pods of `check --active` run.

use super::Answer;
use crate::failure::Failure;
use clap::Args;

#[derive(Args, Debug)]
pub(crate) struct CanaryArgs {
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    words: Vec<String>,
}

pub(super) fn run(args: &CanaryArgs) -> Result<Answer, Failure> {
    let output = active_checks::canary::run(&args.words, crate::runtime::handle());
    output.map(Answer::Text).map_err(|error| Failure::usage(error.to_string()))
}
