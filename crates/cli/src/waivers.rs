//! `--waive` and `--waivers`, for every command that reports findings.

use clap::{ArgMatches, Args, FromArgMatches};
use pipeline::failure::Failure;
use pipeline::waivers::{Accepted, WaiverSources};
use std::path::PathBuf;

/// The commands whose finished report is waived. The commands of the pipeline declare the options themselves.
const COMMANDS: [&[&str]; 9] = [
    &["drift"],
    &["probe"],
    &["steps"],
    &["copy", "load"],
    &["copy", "diff"],
    &["workflow", "run"],
    &["workflow", "lint"],
    &["catalog", "run"],
    &["catalog", "verify"],
];

#[derive(Args, Debug)]
pub(crate) struct WaiverArgs {
    /// Report findings with this code, but ignore them for the exit code, as in NODE_CORDONED="planned maintenance".
    /// Can be repeated
    #[arg(long, value_name = "CODE=REASON", help_heading = "Checks")]
    waive: Vec<String>,

    /// A YAML file that lists known problems that you accept. Each entry has a finding code, a pattern that selects
    /// objects, a reason, an owner and an expiry date
    #[arg(long, value_name = "FILE", help_heading = "Checks")]
    waivers: Option<PathBuf>,
}

/// Adds the options to [`COMMANDS`].
pub(crate) fn add_options(root: clap::Command) -> clap::Command {
    let declared = WaiverArgs::augment_args(clap::Command::new(""));
    let options: Vec<_> =
        declared.get_arguments().map(|option| option.clone().help_heading("Waivers")).collect();

    COMMANDS.into_iter().fold(root, |root, path| crate::args::with_options(root, path, options.clone()))
}

/// Reads the waivers of one of [`COMMANDS`], if any were given.
pub(crate) fn for_report(matches: &ArgMatches) -> Result<Option<Accepted>, Failure> {
    let below =
        |path: &&[&str]| path.iter().try_fold(matches, |matches, name| matches.subcommand_matches(name));
    let Some(matches) = COMMANDS.iter().find_map(below) else { return Ok(None) };
    let args = WaiverArgs::from_arg_matches(matches).map_err(|error| Failure::internal(error.to_string()))?;
    (!args.waive.is_empty() || args.waivers.is_some())
        .then(|| args.sources().read_without_rules())
        .transpose()
}

impl WaiverArgs {
    pub(crate) fn sources(&self) -> WaiverSources {
        WaiverSources { waive: self.waive.clone(), waivers: self.waivers.clone() }
    }
}
