//! `seaworthy canary`: the hidden command that the pods of `check --active` and `--probe` run, and the image of such pods.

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

/// Returns the image of `--image`, or else the one that the chart has set.
pub(super) fn image(flag: Option<&str>) -> String {
    let configured = std::env::var("SEAWORTHY_IMAGE").ok().filter(|image| !image.is_empty());

    flag.map(str::to_owned)
        .or(configured)
        .unwrap_or_else(|| concat!("seaworthy:", env!("CARGO_PKG_VERSION")).to_owned())
}

pub(super) fn pull_secrets() -> Vec<String> {
    let names = std::env::var("SEAWORTHY_IMAGE_PULL_SECRETS").unwrap_or_default();

    names.split(',').filter(|name| !name.is_empty()).map(str::to_owned).collect()
}
