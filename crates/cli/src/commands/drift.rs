//! `seaworthy drift`: compares declared objects with those in a cluster.

use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::short_help::{Brief, BriefShared};
use crate::sources::SourceArgs;
use clap::Args;
use pipeline::drift::DriftOptions;
use pipeline::failure::Failure;
use std::path::PathBuf;

const EXAMPLES: &str = "\
Examples:
  # Compare the current cluster with a directory of manifests
  seaworthy drift manifests/

  # Compare one namespace with a rendered Helm chart
  helm template web ./chart | seaworthy drift -n shop -

  # Compare with the cluster's Helm releases and last applied configurations
  seaworthy drift

  # Show what changed since an archive was saved
  seaworthy drift --since prod.tar.gz";

/// Differs from the other commands, because warnings count.
const EXIT_CODES: &str = "\
Exit codes:
  0  No drift was found.
  1  Drift was found, even if all findings are warnings.
  2  The command line or an input file is invalid.
  3  Something could not be compared, for example an unreachable cluster.
  4  Internal error: a bug in Seaworthy.
If several codes apply, the order of priority is 4, 2, 1, 3.";

/// Find objects that differ from their manifests
///
/// Reports each field that differs from the manifests, and the tool that changed the field. If you pass no manifests,
/// the cluster is compared with its Helm releases and with the last-applied-configuration annotations of kubectl apply.
///
/// These differences are not reported: default values, replicas that an HPA manages, injected CA bundles, and fields
/// that admission controllers add.
///
/// If any difference is found, the exit code is 1, even if all findings are warnings.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(brief_shared("namespace", "Compare only this namespace"))]
#[command(brief_shared("environment", "Read only this environment of a repository"))]
pub(crate) struct DriftArgs {
    /// The manifests to compare with the cluster: files, directories, archives, charts, overlays, or - for stdin
    #[arg(value_name = "DECLARED")]
    #[arg(brief = "The manifests to compare with the cluster")]
    declared: Vec<PathBuf>,

    /// Show what changed in the cluster since this archive was saved. To save one, run `seaworthy copy take`
    #[arg(long, value_name = "PATH", conflicts_with = "declared")]
    #[arg(brief = "Show what changed since this archive")]
    since: Option<PathBuf>,

    /// Exit with 0 if the cluster has no readable Helm release and no last applied configuration, as a scheduled run may need
    #[arg(long, conflicts_with_all = ["declared", "since"])]
    allow_empty: bool,

    /// With false, do not ask the API server for the defaults of each manifest, which needs the verb patch
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    server_dry_run: bool,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(crate) fn run(args: &DriftArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let options = DriftOptions {
        declared: &args.declared,
        since: args.since.as_deref(),
        allow_empty: args.allow_empty,
        server_dry_run: args.server_dry_run,
    };

    let report = pipeline::drift::run(&args.source.input(), options, console)?;
    Ok(CommandOutput::Report(Box::new(report)))
}
