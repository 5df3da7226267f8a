//! `seaworthy check`: the health checks on any source.

mod active;
mod list;
mod watch;

use super::fleet_args::{FleetArgs, GivenOptions, several_contexts};
use super::health_args::HealthArgs;
use crate::console::Console;
use crate::flags::PipelineArgs;
use crate::help::EXIT_CODES;
use crate::image::{self, Image};
use crate::outcome::CommandOutput;
use crate::output::{Format, OutputArgs};
use crate::short_help::{Brief, BriefShared};
use crate::sources::parse_duration;
use clap::{ArgAction, Args};
use pipeline::check::wait::Wait;
use pipeline::check::{CheckOptions, Checks};
use pipeline::clusters::needs_one_cluster;
use pipeline::failure::Failure;
use pipeline::{Options, Pipeline};
use std::time::Duration;

const EXAMPLES: &str = "\
Examples:
  # Check the cluster of the current kubeconfig context
  seaworthy check

  # During an incident, also read logs
  seaworthy check -n shop --logs

  # After a deployment, wait until it is healthy or has failed
  seaworthy check deploy/cart -n shop --wait 5m

  # Also test that every workload can use its databases and other servers
  seaworthy check --probe --image registry.example.com/seaworthy:TAG

  # Check one Deployment, its pods, and the objects that they use
  seaworthy check deploy/cart -n shop

  # Check two clusters, and write an HTML report and a JUnit report
  seaworthy check --context prod --context staging -o report.html -o junit.xml

  # Check a dump, and print one line per finding
  kubectl get pods,services -A -o json | seaworthy check -f - -o compact";

/// Find what is broken in a cluster, a dump or manifests
///
/// By default, check reads the cluster of the current kubeconfig context, and needs only the RBAC verb list. If it cannot
/// read a resource, the checks that need that resource report an error, not a pass. With a role for one namespace,
/// such as view, the coverage line names what the role cannot see instead.
///
/// With -f, check reads files instead of a cluster. The files can contain any part of a cluster, even a single pod. The
/// report lists the kinds of objects that the checks needed but did not find in the files.
///
/// To find out what a lost node, an upgrade or a change would break, use `seaworthy trial`.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(mut_arg("context", several_contexts))]
#[command(mut_arg("namespace", |namespace| {
    namespace.action(ArgAction::Append).value_delimiter(',').help(
        "Check only this namespace and the cluster-scoped objects that it uses. Can be repeated, or separated by commas \
         [default: all namespaces]",
    )
}))]
#[command(brief_shared("manifests", "Read a dump, an archive or manifests"))]
#[command(brief_shared("namespace", "Read only this namespace"))]
#[command(brief_shared("only", "Run only these checks"))]
#[command(brief_shared("baseline", "Count only what is new since this report"))]
#[command(brief_shared("rbac", "Print the ClusterRole that the command needs"))]
pub(crate) struct CheckArgs {
    #[command(flatten)]
    pub shared: PipelineArgs,

    #[command(flatten)]
    health: HealthArgs,

    #[command(flatten)]
    fleet: FleetArgs,

    /// Repeat the checks at this interval, and print what changed [default: 30s]
    #[arg(
        long,
        value_name = "DURATION",
        num_args = 0..=1,
        default_missing_value = "30s",
        value_parser = parse_duration,
        conflicts_with_all = ["save_baseline", "list", "rbac", "receivers", "places"],
        help_heading = "Checks"
    )]
    #[arg(brief = "Repeat the checks, and print what changed")]
    watch: Option<Duration>,

    /// Wait at most this long until the selected workloads have rolled out and stayed healthy, or have failed
    #[arg(
        long,
        value_name = "DURATION",
        value_parser = parse_duration,
        conflicts_with_all = ["watch", "list", "at", "no_grace", "withdraw"],
        help_heading = "Checks"
    )]
    #[arg(brief = "Wait for a rollout to succeed or fail")]
    wait: Option<Duration>,

    /// How long the workloads must stay healthy for --wait [default: 20s, or half of --wait if that is less]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "wait", help_heading = "Checks")]
    stable_for: Option<Duration>,

    #[command(flatten)]
    active: active::ActiveArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

impl CheckArgs {
    /// Validates the names of checks, codes and parameters, for a run in another directory.
    pub(crate) fn validate(&self) -> Result<(), Failure> {
        let (options, checks) = self.options()?;
        match Pipeline::for_another_directory(options)? {
            Some(pipeline) => Checks::select(checks, &pipeline).map(drop),
            None => Ok(()),
        }
    }

    fn options(&self) -> Result<(Options, CheckOptions), Failure> {
        let options = Options { parallel: self.fleet.parallel, ..self.health.options(&self.shared) };
        let checks = CheckOptions {
            active: self.active.wanted()?,
            probe: self.active.probe,
            probe_namespaces: self.active.probe_namespaces.clone(),
            probe_changed: std::env::var_os("SEAWORTHY_PROBE_CHANGED").is_some_and(|value| value == "true"),
            previous_report: std::env::var_os("SEAWORTHY_PREVIOUS_REPORT")
                .filter(|path| !path.is_empty())
                .map(Into::into),
            dry_run: self.active.dry_run,
            image: Image::select(self.active.image.as_deref()).name,
            pull_secrets: image::pull_secrets(),
            step_timeout: self.active.step_timeout,
            ..self.health.checks()
        };

        let for_one_cluster = [
            self.watch.map(|_| "--watch"),
            self.wait.map(|_| "--wait"),
            checks.previous.as_ref().map(|_| "--previous"),
            (!checks.active.is_empty()).then_some("--active"),
            checks.probe.map(|_| "--probe"),
            options.destinations.flag(),
        ];
        match for_one_cluster.into_iter().flatten().next().filter(|_| options.input.is_fleet()) {
            Some(flag) => Err(needs_one_cluster(flag)),
            None => Ok((options, checks)),
        }
    }
}

pub(crate) fn run(
    args: &CheckArgs,
    given: GivenOptions<'_>,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let (options, checks) = args.options()?;
    if args.fleet.merges() {
        return args.fleet.merge("check", &options, given, console);
    }

    let creates_pods = !checks.active.is_empty() || checks.probe.is_some() && !checks.dry_run;
    let pipeline = Pipeline::new(options)?;
    let checks = Checks::select(checks, &pipeline)?;

    if args.health.list {
        return list(&checks, args.output.format());
    }
    if creates_pods && !args.shared.rbac {
        Image::select(args.active.image.as_deref()).warn_if_unpublished(console);
    }

    if let Some(timeout) = args.wait.filter(|_| !args.shared.rbac) {
        let report = Wait::new(timeout, args.stable_for)?.run(&pipeline, &checks, console)?;
        return Ok(CommandOutput::Report(Box::new(report)));
    }
    match args.watch {
        Some(every) => watch::run(&pipeline, &checks, every, &args.output.output(), console),
        None => args.shared.run(&pipeline, &checks, console),
    }
}

pub(super) fn list(checks: &Checks<'_>, format: Format) -> Result<CommandOutput, Failure> {
    let text = list::selected(&checks.built_in, &checks.user_rules, &checks.names, format)?;
    Ok(CommandOutput::Rendered { text, verdict: report::Verdict::Proven })
}
