//! `seaworthy check --active`: checks that create test resources in a live cluster.

use crate::console::Console;
use crate::failure::Failure;
use crate::output::print_stderr;
use crate::runtime::block_on;
use crate::sources::{SourceArgs, parse_duration};
use active_checks::{CHECKS, Check, Options};
use api::rbac::PolicyRule;
use clap::Args;
use report::Chapter;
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
        conflicts_with_all = ["manifests", "watch", "list"]
    )]
    active: Vec<String>,

    /// The Seaworthy container image for the test pods that --active creates. The cluster's nodes must be able to pull
    /// the image
    #[arg(long, value_name = "NAME", default_value = concat!("seaworthy:", env!("CARGO_PKG_VERSION")))]
    image: String,

    /// Timeout for each step of an active check, such as starting a pod
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = parse_duration)]
    step_timeout: Duration,
}

impl ActiveArgs {
    /// Returns the RBAC permissions that the selected checks need in addition to read access.
    pub(super) fn rbac_rules(&self) -> Vec<PolicyRule> {
        if self.active.is_empty() { Vec::new() } else { active_checks::rbac_rules() }
    }

    /// Runs the selected checks. Returns `None` if there are none.
    pub(super) fn run(
        &self,
        checks: &[&'static Check],
        source: &SourceArgs,
        console: &Console,
    ) -> Result<Option<Chapter>, Failure> {
        if checks.is_empty() {
            return Ok(None);
        }
        let progress = |text: &str| {
            if !console.quiet {
                print_stderr(text);
            }
        };
        let options = Options { image: &self.image, step_timeout: self.step_timeout };
        let chapter = block_on(active_checks::run(&source.access(), checks, options, &progress));
        chapter.map(Some).map_err(|error| {
            let failure = Failure::usage(format!("cannot start the active checks: {error}"));
            Failure { kind: report::ProblemKind::CouldNotLook, ..failure }
        })
    }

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
