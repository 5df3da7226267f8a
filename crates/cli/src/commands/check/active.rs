//! `seaworthy check --active` and `--probe`: checks that create test resources in a live cluster.

use crate::short_help::Brief;
use crate::sources::parse_duration;
use active_checks::dependencies::Reach;
use active_checks::{CHECKS, Check};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use pipeline::failure::Failure;
use std::time::Duration;

#[derive(Args, Debug)]
#[command(next_help_heading = "Active checks")]
pub(super) struct ActiveArgs {
    /// Also test the cluster by creating temporary pods, volumes and NetworkPolicies. To run only some tests, name
    /// them: --active=network,volumes
    #[arg(
        long,
        value_name = "CHECK",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "all",
        value_delimiter = ',',
        conflicts_with_all = ["manifests", "watch", "list", "objects", "selector"]
    )]
    #[arg(brief = "Test DNS, network and storage with test pods")]
    active: Vec<String>,

    /// Also probe every route, and every server that a workload is configured to call. Calls are made from temporary pods
    /// with the workloads' credentials. With --probe=external, addresses outside the cluster are probed too
    #[arg(
        long,
        value_name = "REACH",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "cluster",
        value_parser = PossibleValuesParser::new(["cluster", "external"])
            .map(|reach| if reach == "external" { Reach::External } else { Reach::Cluster }),
        conflicts_with_all = ["watch", "list"]
    )]
    #[arg(brief = "Test dependencies from temporary pods")]
    pub probe: Option<Reach>,

    /// Create probe pods only in these namespaces, separated by commas [default: all namespaces]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', requires = "probe")]
    pub probe_namespaces: Vec<String>,

    /// List the probes of --probe instead of running them
    #[arg(long, requires = "probe", conflicts_with = "active")]
    pub dry_run: bool,

    /// The Seaworthy container image for the pods that --active and --probe create. The cluster's nodes must be able to
    /// pull the image [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME")]
    pub image: Option<String>,

    /// Timeout for each step of an active check, such as starting a pod, and for each pod of --probe
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_duration)]
    pub step_timeout: Duration,
}

impl ActiveArgs {
    /// Returns the checks that `--active` selects.
    pub(super) fn wanted(&self) -> Result<Vec<&'static Check>, Failure> {
        let names: Vec<&str> = CHECKS.iter().map(|check| check.name).collect();
        if let Some(unknown) =
            self.active.iter().find(|name| *name != "all" && !names.contains(&name.as_str()))
        {
            let known = format!("the active checks are {}", names.join(", "));
            return Err(Failure::usage(format!("unknown active check {unknown:?}")).hint(known));
        }
        let is_wanted =
            |check: &&&'static Check| self.active.iter().any(|name| name == "all" || name == check.name);
        Ok(CHECKS.iter().filter(is_wanted).copied().collect())
    }
}
