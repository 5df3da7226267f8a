//! `seaworthy rehearse`: simulates an upgrade, or applies it to a live cluster.

use super::change_args::ChangeArgs;
use super::upgrade_args::UpgradeArgs;
use crate::console::Console;
use crate::flags::{PipelineArgs, SELECT_A_CLUSTER};
use crate::help::EXIT_CODES;
use crate::image::{self, Image};
use crate::outcome::CommandOutput;
use crate::output::{Output, OutputArgs};
use crate::short_help::{Brief, BriefShared};
use clap::Args;
use pipeline::failure::Failure;
use pipeline::upgrade::{AddOns, LiveUpgrade, Rehearsal, Upgrade};
use pipeline::{Options, Pipeline};
use rehearse::Direction;

const EXAMPLES: &str = "\
Examples:
  # Upgrade the staging cluster with the commands of a plan
  seaworthy rehearse --context staging --plan plan.yaml --live

  # Write that plan, with your command that upgrades a node
  seaworthy rehearse --context staging --to 1.37 --run ./upgrade.sh \\
    --plan-only > plan.yaml

  # Only simulate the plan, with simulated controllers (no Go build)
  seaworthy rehearse --context staging --plan plan.yaml --controllers model

  # Simulate the upgrade of an add-on, and its rollback
  seaworthy rehearse --context staging --with ./traefik --values staging.yaml";

const WITH: &str = "Upgrade an add-on from manifests, a Kustomize directory or a Helm chart. Can be repeated, except for a chart";
const WITH_DETAILS: &str = "The add-on is upgraded and rolled back. With --to, Kubernetes is upgraded after it. -n sets the \
    namespace of objects that have none. Charts and Kustomize directories are rendered with your helm or kubectl.";

/// Run an upgrade on a staging cluster, or simulate its plan
///
/// To find out what an upgrade would break, start with `seaworthy trial`, which only reads the cluster.
///
/// With --live, the plan runs on the real cluster, which should be a staging cluster. Seaworthy drains and
/// uncordons the nodes, and your commands in the plan upgrade them. One replica of each workload is tried on the
/// canary node, and the plan's tests run after each step. The run stops at the first new failure and prints the
/// commands to resume or roll back.
///
/// Without --live, the cluster is only read, and the plan and its rollback run on a simulated copy. If Go is installed,
/// Seaworthy first builds the real Kubernetes controllers, which takes several minutes for each new version. Use
/// --controllers model to skip the build.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(mut_arg("controllers", |kind| kind.default_value("real")))]
#[command(mut_arg("with", |with| with.help(WITH).long_help(format!("{WITH}\n\n{WITH_DETAILS}"))))]
#[command(mut_arg("plan", |plan| plan.conflicts_with_all(["with", "release", "values", "set"])))]
#[command(brief_shared("with", "Upgrade an add-on from manifests or a chart"))]
#[command(brief_shared("plan_only", "Print the upgrade plan and exit"))]
#[command(brief_shared("run", "The plan's command that upgrades a node"))]
#[command(brief_shared("plan", "Use the steps of this upgrade plan"))]
#[command(brief_shared("controllers", "Use real or simulated (model) controllers"))]
pub(crate) struct RehearseArgs {
    #[command(flatten)]
    upgrade: UpgradeArgs,

    /// Upgrade the real cluster instead of a simulated copy, by running the commands in the plan file (--plan)
    #[arg(long, requires_all = ["plan", "context"], conflicts_with_all = ["seeds", "baseline", "save_baseline", "runbook", "exit_zero", "rbac", "binaries", "require_go"], help_heading = "On a real cluster")]
    #[arg(brief = "Drain and upgrade the real cluster")]
    live: bool,

    /// Do not ask for confirmation before a node drain deletes emptyDir data, or deletes pods that have no controller
    #[arg(long, short, requires = "live", help_heading = "On a real cluster")]
    yes: bool,

    /// Run a plan that was made for a staging copy on a cluster that is not one. NAME is that cluster's context, or the UID of its
    /// namespace kube-system
    #[arg(long, value_name = "NAME", requires = "live", help_heading = "On a real cluster")]
    allow_cluster: Option<String>,

    /// Resume a stopped upgrade of a real cluster at step N of the upgrade plan
    #[arg(long, value_name = "N", requires = "live", help_heading = "On a real cluster")]
    #[arg(brief = "Resume the real upgrade at this step")]
    start_at: Option<usize>,

    /// Roll back the upgrade of a real cluster: undo step N of the upgrade plan and all earlier steps
    #[arg(
        long,
        value_name = "N",
        requires = "live",
        conflicts_with = "start_at",
        help_heading = "On a real cluster"
    )]
    #[arg(brief = "Roll the real upgrade back from this step")]
    back_from: Option<usize>,

    /// The Seaworthy container image for the pods that probe the calls between workloads. The cluster's nodes must be
    /// able to pull the image [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME", requires = "live", help_heading = "On a real cluster")]
    image: Option<String>,

    #[command(flatten)]
    change: ChangeArgs,

    #[command(flatten)]
    pub shared: PipelineArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

impl RehearseArgs {
    pub(crate) fn output(&self) -> Output {
        let output = self.output.output().with_runbooks(&self.upgrade.runbook);
        // A live upgrade cannot be repeated with -v.
        if self.live { output } else { output.summarized() }
    }
}

pub(crate) fn run(args: &RehearseArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if args.shared.lacks_source() {
        return Err(Failure::usage("no cluster was selected for the upgrade test").hint(SELECT_A_CLUSTER));
    }

    let pipeline = Pipeline::new(Options { require_go: args.upgrade.require_go, ..args.shared.options() })?;
    let upgrade = Upgrade::read(args.upgrade.options()?, &pipeline.config)?;

    if args.live && !args.upgrade.plan_only {
        let direction = match args.back_from {
            Some(from) => Direction::Back { from },
            None => Direction::Forward { from: args.start_at.unwrap_or(1) },
        };

        let image = Image::select(args.image.as_deref());
        image.warn_if_unpublished(console);

        let live = LiveUpgrade {
            upgrade,
            direction,
            is_resumed: args.start_at.is_some(),
            is_confirmed: args.yes,
            allowed_cluster: args.allow_cluster.clone(),
            image: image.name,
            is_image_named: image.is_named,
            pull_secrets: image::pull_secrets(),
        };
        return args.shared.run(&pipeline, &live, console);
    }

    let rehearsal = Rehearsal {
        add_ons: AddOns::read(&args.change.options(&args.shared.source), &upgrade)?,
        upgrade,
        without_secrets: false,
    };
    if args.upgrade.plan_only {
        return rehearsal.plan_only(&pipeline, console).map(CommandOutput::Text);
    }
    args.shared.run(&pipeline, &rehearsal, console)
}
