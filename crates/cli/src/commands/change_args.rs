//! The flags of `trial` and `rehearse` that describe a change to test.

use crate::sources::SourceArgs;
use clap::{ArgGroup, Args};
use pipeline::change::ChangeOptions;
use std::path::PathBuf;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("change").multiple(true)))]
pub(super) struct ChangeArgs {
    /// Test this change: manifests, a Kustomize directory or a Helm chart. Can be repeated, except for a chart
    ///
    /// The change is applied to a simulated copy of the cluster, and the verdict is about the change: the problems that the
    /// cluster already has count only with --to or --plan. -n sets the namespace of objects that have none. Charts and
    /// Kustomize directories are rendered with your helm or kubectl.
    #[arg(long, value_name = "PATH", group = "change", help_heading = "Change")]
    with: Vec<PathBuf>,

    /// The Helm release that the change installs or upgrades. Its objects that the change lacks are pruned [default for a
    /// chart: its installed release, or the name of the chart]
    #[arg(long, value_name = "NAME", requires = "change", help_heading = "Change")]
    release: Option<String>,

    /// Render the chart with the values in this file. Can be repeated
    #[arg(long, value_name = "FILE", requires = "change", help_heading = "Change")]
    values: Vec<PathBuf>,

    /// Render the chart with this value, as with helm --set. Can be repeated
    #[arg(long, value_name = "KEY=VALUE", requires = "change", help_heading = "Change")]
    set: Vec<String>,

    /// Also send the change to the live cluster as a dry run, so that its admission webhooks judge it
    ///
    /// Nothing is stored, but you need the permission to create and patch the objects.
    #[arg(long, requires = "change", help_heading = "Change")]
    server_dry_run: bool,
}

impl ChangeArgs {
    pub(super) fn options(&self, source: &SourceArgs) -> ChangeOptions {
        ChangeOptions {
            paths: self.with.clone(),
            release: self.release.clone(),
            values: self.values.clone(),
            set: self.set.clone(),
            repository: source.input().repository,
            server_dry_run: self.server_dry_run,
        }
    }
}
