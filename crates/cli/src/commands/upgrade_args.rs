//! The flags of `trial` and `rehearse` that describe an upgrade to test.

use super::real_control_plane::RealControlPlaneArgs;
use super::simulate::seeds;
use crate::output::parse_runbook_path;
use crate::short_help::Brief;
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, ValueEnum};
use pipeline::failure::Failure;
use pipeline::upgrade::{Controllers, UpgradeOptions};
use rehearse::SmokeTest;
use std::ops::Range;
use std::path::PathBuf;

#[derive(Args, Debug)]
pub(super) struct UpgradeArgs {
    /// Kubernetes version to upgrade to, such as 1.37 or 1.36.3 [default: the next minor version]
    #[arg(long, value_name = "VERSION", help_heading = "Upgrade")]
    #[arg(brief = "Version to upgrade to [default: the next one]")]
    to: Option<String>,

    /// Kubernetes version to start from [default: the version of the cluster]
    #[arg(long, value_name = "VERSION", help_heading = "Upgrade")]
    from: Option<String>,

    /// How the nodes are upgraded: kubeadm, k3s, rke2, talos, kops, cluster-api, eks, eks-self-managed, fargate, karpenter, gke,
    /// aks, openshift, unknown, or a variant such as gke-autopilot [default: detected for each node]
    #[arg(long, value_name = "NAME", conflicts_with = "plan", help_heading = "Upgrade")]
    platform: Option<String>,

    /// Read the upgrade steps from this plan file. To create a plan file, use --plan-only
    #[arg(long, value_name = "FILE", conflicts_with_all = ["to", "from"], help_heading = "Upgrade")]
    plan: Option<PathBuf>,

    /// Keep serving the old Kubernetes APIs until the last upgrade step, so that a rollback loses no data
    #[arg(long, conflicts_with = "plan", help_heading = "Upgrade")]
    emulate: bool,

    /// Choose real or simulated Kubernetes controllers for the upgrade test. Real controllers need the Go compiler
    #[arg(
        long,
        value_name = "KIND",
        default_value_if("control_plane", "real", "model"),
        help_heading = "Upgrade"
    )]
    controllers: Option<ControllerKind>,

    /// Simulate every pod of a large cluster, instead of one of each group of interchangeable Deployments
    #[arg(long, help_heading = "Upgrade")]
    full_simulation: bool,

    /// Write a runbook for the maintenance window to this .html or .md file. Can be repeated
    ///
    /// The runbook has the decision, the blockers, the expected downtime, and each step with the commands of your
    /// platform, its checks and its rollback. HTML and Markdown reports (-o) also contain the runbook.
    #[arg(long, value_name = "FILE", value_parser = parse_runbook_path, help_heading = "Upgrade")]
    #[arg(brief = "Write the runbook to a .html or .md file")]
    pub runbook: Vec<PathBuf>,

    /// Print the upgrade plan as YAML and exit
    #[arg(long, conflicts_with_all = ["runbook", "rbac"], help_heading = "Upgrade")]
    pub plan_only: bool,

    /// The shell command that upgrades one node or control plane component. It is written to the plan, and only
    /// `rehearse --live` runs it
    #[arg(long, value_name = "COMMAND", conflicts_with = "plan", help_heading = "Upgrade")]
    run: Option<String>,

    /// Add a test to the plan: a shell command whose output must stay the same after each step. Can be repeated
    #[arg(long, value_name = "COMMAND", conflicts_with = "plan", help_heading = "Tests of a generated plan", value_parser = NonEmptyStringValueParser::new())]
    query: Vec<String>,

    /// Add a test to the plan: this URL must not become slower under 50 requests per second. Can be repeated
    #[arg(long, value_name = "URL", conflicts_with = "plan", help_heading = "Tests of a generated plan", value_parser = SmokeTest::load)]
    load: Vec<SmokeTest>,

    /// Add a test to the plan: the Test Workflows in this file or directory must pass. Can be repeated
    #[arg(long, value_name = "PATH", conflicts_with = "plan", help_heading = "Tests of a generated plan")]
    workflow: Vec<String>,

    /// How many times to simulate the upgrade, each time with a different random seed
    #[arg(long, value_name = "N|A..B", default_value = "1", value_parser = seeds, help_heading = "Upgrade")]
    seeds: Range<u64>,

    /// Exit with code 3 if the decision is Undecided, so that only Go exits with 0
    #[arg(long, conflicts_with_all = ["plan_only", "withdraw", "exit_zero"], help_heading = "Upgrade")]
    pub require_go: bool,

    #[command(flatten)]
    real_control_plane: RealControlPlaneArgs,
}

/// Which controllers run in a rehearsal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ControllerKind {
    /// The real Kubernetes controllers. Each version is compiled on first use, which requires Go and takes several
    /// minutes
    Real,
    /// Simulated controllers, which need no build
    Model,
}

impl UpgradeArgs {
    pub(super) fn options(&self) -> Result<UpgradeOptions, Failure> {
        Ok(UpgradeOptions {
            to: self.to.clone(),
            from: self.from.clone(),
            platform: self.platform.clone(),
            plan: self.plan.clone(),
            emulate: self.emulate,
            full_simulation: self.full_simulation,
            controllers: match self.controllers {
                Some(ControllerKind::Real) => Controllers::Real,
                Some(ControllerKind::Model) => Controllers::Model,
                None => Controllers::IfBuilt,
            },
            command: self.run.clone(),
            tests: self.tests(),
            seeds: self.seeds.clone(),
            binaries: self.real_control_plane.binaries()?,
            needs_runbook: !self.runbook.is_empty(),
        })
    }

    fn tests(&self) -> Vec<SmokeTest> {
        let queries = (1..).zip(&self.query).map(|(number, command)| SmokeTest::query(number, command));
        let workflows = self.workflow.iter().map(|path| SmokeTest::workflow(path));

        queries.chain(self.load.iter().cloned()).chain(workflows).collect()
    }
}
