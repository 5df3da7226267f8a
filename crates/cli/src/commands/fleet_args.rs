//! The flags of `check` and `trial` for several clusters.

use crate::console::Console;
use crate::matches::GivenOption;
use crate::outcome::CommandOutput;
use crate::sources::parse_duration;
use clap::builder::NonEmptyStringValueParser;
use clap::{Arg, ArgAction, Args};
use pipeline::Options;
use pipeline::clusters::MergeRequest;
use pipeline::failure::Failure;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

/// The IDs of the flags that `--merge` accepts. All others need the objects of a cluster.
const MERGE_FLAGS: [&str; 17] = [
    "at",
    "color",
    "exit_zero",
    "expect",
    "format",
    "max_age",
    "merge",
    "no_config_file",
    "notify_logs",
    "notify_on",
    "output",
    "quiet",
    "require_go",
    "slack",
    "strict",
    "verbose",
    "webhook",
];

/// Returns the options on the command line. Finding them takes time, which a run on one cluster need not spend.
pub(crate) type GivenOptions<'a> = &'a dyn Fn() -> Vec<GivenOption>;

#[derive(Args, Debug)]
pub(super) struct FleetArgs {
    /// How many contexts to examine at once [default: 8 for check, 2 for trial]
    #[arg(long, value_name = "N", requires = "context", help_heading = "Fleet")]
    #[arg(conflicts_with_all = ["manifests", "current_cluster"])]
    pub parallel: Option<NonZeroUsize>,

    /// Merge these JSON reports, or those in these directories, instead of reading a cluster
    ///
    /// A cluster is named after its file: eu-1.json and eu-1/report.json are both reports of eu-1.
    #[arg(long, value_name = "PATH", num_args = 1.., help_heading = "Fleet")]
    merge: Vec<PathBuf>,

    /// The clusters that must each have one report, separated by commas. Without it, a missing report goes unnoticed
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "merge", help_heading = "Fleet")]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    expect: Vec<String>,

    /// The age from which a merged report cannot pass
    #[arg(long, value_name = "DURATION", default_value = "24h", requires = "merge", help_heading = "Fleet")]
    #[arg(value_parser = parse_duration)]
    max_age: Duration,
}

impl FleetArgs {
    pub(super) fn merges(&self) -> bool {
        !self.merge.is_empty()
    }

    pub(super) fn merge(
        &self,
        command: &str,
        options: &Options,
        given: GivenOptions<'_>,
        console: &Console,
    ) -> Result<CommandOutput, Failure> {
        if let Some(flag) = given().iter().find(|flag| !MERGE_FLAGS.contains(&flag.id.as_str())) {
            return Err(Failure::usage(format!("{} cannot be used with --merge", flag.name))
                .hint("pass it to the runs that write the reports"));
        }

        let expected = self.expect.iter().map(|name| name.trim()).collect();
        let request = MergeRequest { command, paths: &self.merge, expected, age_max: self.max_age };
        Ok(CommandOutput::Report(Box::new(request.run(options, console)?)))
    }
}

/// Lets `--context` select several clusters.
pub(super) fn several_contexts(context: Arg) -> Arg {
    context.action(ArgAction::Append).long_help(
        "The kubeconfig context to use. For several clusters, repeat it or pass a pattern such as 'prod-*'",
    )
}
