//! `seaworthy trial` and `seaworthy demo`: the main job, on the user's cluster or on the demo cluster.

use super::change_args::ChangeArgs;
use super::fleet_args::{FleetArgs, GivenOptions, several_contexts};
use super::health_args::HealthArgs;
use super::upgrade_args::UpgradeArgs;
use crate::console::Console;
use crate::flags::{PipelineArgs, SELECT_A_CLUSTER};
use crate::help::EXIT_CODES;
use crate::outcome::CommandOutput;
use crate::output::{Format, Output, OutputArgs, parse_runbook_path};
use crate::short_help::{Brief, BriefShared};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use pipeline::change::Change;
use pipeline::change::base::Base;
use pipeline::check::Checks;
use pipeline::clusters::needs_one_cluster;
use pipeline::failure::Failure;
use pipeline::fixes::FixRequest;
use pipeline::trial::Trial;
use pipeline::upgrade::{AddOns, Rehearsal, Upgrade};
use pipeline::waivers::WaiverSources;
use pipeline::{Options, Pipeline};
use std::path::{Path, PathBuf};

const NO_CLUSTER: &str = "No cluster was read: this is the demo.\nTo test yours, add --current-cluster, --context NAME or -f DUMP.";

/// The flags that `trial` accepts when it runs the demo. Any other shows that a real cluster was meant.
const DEMO_FLAGS: [&str; 11] = [
    "all-namespaces",
    "format",
    "no-config-file",
    "output",
    "request-timeout",
    "runbook",
    "seed",
    "strict",
    "waive",
    "waivers",
    "without",
];

/// The further flags that `--base` accepts without a cluster.
const BASE_FLAGS: [&str; 23] = [
    "at",
    "base",
    "config-file",
    "controllers",
    "download",
    "environment",
    "exit-zero",
    "fixes",
    "from",
    "namespace",
    "notify-logs",
    "notify-on",
    "param",
    "push",
    "release",
    "require-go",
    "rules",
    "set",
    "severity",
    "slack",
    "values",
    "webhook",
    "with",
];

/// The IDs of the flags that read or write something about a single cluster.
const ONE_CLUSTER_FLAGS: [&str; 15] = [
    "base",
    "baseline",
    "binaries",
    "fixes",
    "load",
    "plan",
    "plan_only",
    "previous",
    "push",
    "query",
    "reports",
    "run",
    "runbook",
    "save_baseline",
    "workflow",
];

const DEFAULT_DIRECTORY: &str = "seaworthy-report";

const TRIAL_EXAMPLES: &str = "\
Examples:
  # Check a live cluster, and simulate failures and the next upgrade
  seaworthy trial --current-cluster

  # Test a pull request, with no cluster
  seaworthy trial --base origin/main

  # Write a runbook, compare with an earlier run, and post to Slack
  seaworthy trial --context prod --to 1.36 --runbook runbook.html \\
    --baseline known.json --slack env:SLACK_URL

  # In CI, succeed only if the decision is Go
  seaworthy trial --context prod --require-go

  # Find out which clusters can be upgraded
  seaworthy trial --context 'prod-*' --to 1.37

  # Write the upgrade plan, and test your edited version with 10 seeds
  seaworthy trial --context prod --to 1.37 --plan-only > plan.yaml
  seaworthy trial --context prod --plan plan.yaml --seeds 10

  # Write patches for the findings, and test them on the simulated copy
  seaworthy trial --context prod --fixes fixes

  # Use a dump instead of a cluster, and print the report as JSON
  seaworthy trial -f prod.tar.gz -o json

  # Also test whether new manifests would be admitted and become ready
  seaworthy trial --context prod --with new.yaml";

const DEMO_EXAMPLES: &str = "\
Examples:
  # Show the report of a broken cluster
  seaworthy demo

  # Show all findings, the injected faults and the self-test
  seaworthy demo -v

  # Use another demo cluster, without its memory leak
  seaworthy demo --seed 7 --without memory-leak";

/// Find what a lost node, an upgrade or a change would break
///
/// Seaworthy only reads the cluster that you select with --current-cluster, --context, --kubeconfig or -f. It runs the
/// checks of `seaworthy check`, and then tests failures, the upgrade and your change on a simulated copy. The decision is
/// Go, No-go or Undecided; -v and the HTML report have the evidence.
///
/// If --only, --layer, --stage or --without-secrets leaves something out, the decision is at best Undecided until
/// seaworthy.yaml accepts that. If you name objects, a drain that another workload blocks still counts.
///
/// Without --controllers, the real Kubernetes controllers are used only if they are already built.
///
/// If you select no cluster, --base or --merge, this command runs `seaworthy demo`.
#[derive(Args, Debug)]
#[command(after_help = format!("{TRIAL_EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(mut_arg("context", several_contexts))]
#[command(mut_arg("seeds", |seeds| seeds.conflicts_with("seed")))]
#[command(mut_arg("list", |list| list.conflicts_with_all(["plan_only", "require_go", "runbook", "fixes"])))]
#[command(brief_shared("current_cluster", "Use the current kubeconfig context"))]
#[command(brief_shared("manifests", "Read a dump, an archive or manifests"))]
#[command(brief_shared("with", "Test these manifests or this chart"))]
#[command(brief_shared("require_go", "Exit with code 3 if the decision is Undecided"))]
#[command(brief_shared("rbac", "Print the ClusterRole that the command needs"))]
pub(crate) struct TrialArgs {
    #[command(flatten)]
    pub shared: PipelineArgs,

    #[command(flatten)]
    health: HealthArgs,

    #[command(flatten)]
    fleet: FleetArgs,

    #[command(flatten)]
    upgrade: UpgradeArgs,

    /// Test what the working tree changes since this Git revision. No cluster is needed
    ///
    /// The manifests, overlays and charts of both versions are rendered, and those that differ are applied to a simulation of
    /// the revision, or to a copy of the cluster if you select one. --with limits the test to part of the repository. Node
    /// failures and the upgrade are simulated only with --to or --plan, and report files are written only with -o.
    #[arg(long, value_name = "REV", group = "change", help_heading = "Change")]
    #[arg(conflicts_with_all = ["plan_only", "list", "without", "runbook"])]
    #[arg(brief = "Test the working tree against a Git revision")]
    base: Option<String>,

    #[command(flatten)]
    change: ChangeArgs,

    /// Write patches for the findings to this directory, after testing them on the simulated copy
    ///
    /// The patches work with kubectl and Kustomize, and Seaworthy never applies them. Those that change intent, such as more
    /// replicas, go to DIR/needs-decision. The patches of an earlier run are deleted, and other files are kept.
    ///
    /// If -f, --with or --base reads your manifests, source.diff edits those files.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["binaries", "plan_only"], help_heading = "Output")]
    #[arg(brief = "Write tested patches to this directory")]
    fixes: Option<PathBuf>,

    #[command(flatten)]
    run: RunArgs,
}

/// Show a report for a broken demo cluster
///
/// Simulates an online shop, injects faults such as a memory leak and a lost node, and runs `seaworthy trial` on
/// it. No cluster and no network are needed.
///
/// The demo is also a self-test: it exits with 0 if every injected problem is found and nothing else is reported.
#[derive(Args, Debug)]
#[command(after_help = format!("{DEMO_EXAMPLES}\n\n{EXIT_CODES}"))]
#[command(brief_shared("seed", "The random seed of the demo cluster"))]
#[command(brief_shared("without", "Leave out one of the injected problems"))]
pub(crate) struct DemoArgs {
    /// Write the runbook for the demo cluster's upgrade to this .html or .md file. Can be repeated
    #[arg(long, value_name = "FILE", value_parser = parse_runbook_path, help_heading = "Output")]
    #[arg(brief = "Write the runbook to a .html or .md file")]
    runbook: Vec<PathBuf>,

    #[command(flatten)]
    run: RunArgs,
}

/// The options that `trial` and `demo` share.
#[derive(Args, Debug)]
struct RunArgs {
    /// The random seed of the simulation. The same seed and the same input give the same report
    #[arg(long, value_name = "N", default_value = "1", help_heading = "Simulation")]
    seed: u64,

    /// Leave out one of the deliberate problems (faults) of the demo cluster. `seaworthy demo -v` lists the fault
    /// names. Can be repeated
    #[arg(long, value_name = "FAULT", help_heading = "Simulation")]
    without: Vec<String>,

    /// Format of the report on stdout [default: text]
    #[arg(long, value_name = "FORMAT", help_heading = "Output")]
    format: Option<Format>,

    /// Print the report in a format (-o json), or write it to a file (-o report.html) or a directory. Can be repeated
    ///
    /// The file extension selects the format: .json, .yaml, .xml (JUnit), .html, .md, .sarif, .prom or .txt. Any other path is
    /// a directory for report.html, report.json and report.junit.xml. Without a path, that directory is seaworthy-report.
    #[arg(long, short, value_name = "FORMAT|PATH", help_heading = "Output")]
    #[arg(brief = "Print a format, or write a file or directory")]
    output: Vec<PathBuf>,
}

impl RunArgs {
    /// Returns the flags as `check` reads them, for output that is no report.
    fn without_directory(&self) -> OutputArgs {
        OutputArgs { format: self.format, output: self.output.clone() }
    }

    fn output(&self, runbooks: &[PathBuf], default_directory: Option<&str>) -> Output {
        Output::to_any(self.format, &self.output, default_directory.map(Path::new))
            .with_runbooks(runbooks)
            .summarized()
    }
}

impl TrialArgs {
    pub(crate) fn merges(&self) -> bool {
        self.fleet.merges()
    }

    pub(crate) fn output(&self) -> Output {
        if self.health.list || self.upgrade.plan_only {
            return self.run.without_directory().output();
        }

        // The test of a checkout leaves no files in it.
        self.run.output(&self.upgrade.runbook, self.base.is_none().then_some(DEFAULT_DIRECTORY))
    }
}

impl DemoArgs {
    pub(crate) fn output(&self) -> Output {
        self.run.output(&self.runbook, Some(DEFAULT_DIRECTORY))
    }
}

pub(crate) fn run(
    args: &TrialArgs,
    matches: &ArgMatches,
    given: GivenOptions<'_>,
    console: &Console,
) -> Result<CommandOutput, Failure> {
    let options = Options {
        require_go: args.upgrade.require_go,
        parallel: args.fleet.parallel,
        ..args.health.options(&args.shared)
    };
    if args.merges() {
        return args.fleet.merge("trial", &options, given, console);
    }
    if options.input.is_fleet()
        && let Some(flag) = given().iter().find(|flag| ONE_CLUSTER_FLAGS.contains(&flag.id.as_str()))
    {
        return Err(needs_one_cluster(&flag.name));
    }

    let RunArgs { seed, without, .. } = &args.run;
    let change = args.change.options(&args.shared.source);
    let fixes = args.fixes.as_deref().map(FixRequest::new);

    if let Some(revision) = args.base.as_deref().filter(|_| args.shared.lacks_source()) {
        refuse_cluster_flags(matches, &[&DEMO_FLAGS[..], &BASE_FLAGS[..]].concat())?;

        let pipeline = Pipeline::new(options)?;
        let from = args.upgrade.options()?.from;
        let report =
            Base::open(revision, change)?.test(&pipeline, from.as_deref(), *seed, fixes.as_ref(), console)?;
        return Ok(CommandOutput::Report(Box::new(report)));
    }
    if args.shared.lacks_source() && !args.health.list {
        refuse_cluster_flags(matches, &DEMO_FLAGS)?;

        // On a slow machine, a line of progress would come before the notice that no cluster was read.
        let console = console.without_progress();
        let waivers = options.waivers.read_without_rules()?;
        let demo = pipeline::demo::run("trial", *seed, without, &waivers, &console)?;
        return Ok(CommandOutput::Demo { demo: Box::new(demo), preface: NO_CLUSTER });
    }
    if !without.is_empty() {
        return Err(Failure::usage("--without works only with Seaworthy's built-in demo cluster")
            .hint("remove --without to test your own cluster; to test the demo cluster, run `seaworthy demo --without FAULT`"));
    }

    let pipeline = Pipeline::new(options)?;
    let checks = Checks::select(args.health.checks(), &pipeline)?;
    if args.health.list {
        return super::check::list(&checks, args.run.without_directory().format());
    }

    let mut upgrade = args.upgrade.options()?;
    if matches.value_source("seed") == Some(ValueSource::CommandLine) {
        let end = seed.checked_add(1).ok_or_else(|| Failure::usage("--seed is too large"))?;
        upgrade.seeds = *seed..end;
    }
    let seed = upgrade.seeds.start;
    let upgrade = Upgrade::read(upgrade, &pipeline.config)?;

    if args.upgrade.plan_only {
        let add_ons = AddOns::read(&change, &upgrade)?;
        let rehearsal = Rehearsal { upgrade, add_ons, without_secrets: args.health.without_secrets };
        return rehearsal.plan_only(&pipeline, console).map(CommandOutput::Text);
    }

    let trial = Trial {
        checks,
        upgrade,
        change: if args.base.is_some() { None } else { Change::read(&change)? },
        base: args.base.as_deref().map(|revision| Base::open(revision, change)).transpose()?,
        fixes,
        seed,
    };
    args.shared.run(&pipeline, &trial, console)
}

pub(crate) fn demo(args: &DemoArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let waivers = WaiverSources::default().read_without_rules()?;
    let demo = pipeline::demo::run("demo", args.run.seed, &args.run.without, &waivers, console)?;
    Ok(CommandOutput::Demo { demo: Box::new(demo), preface: "" })
}

fn refuse_cluster_flags(matches: &ArgMatches, accepted: &[&str]) -> Result<(), Failure> {
    let definition = TrialArgs::augment_args(clap::Command::new("trial"));
    let mut given = definition
        .get_arguments()
        .filter(|flag| matches.value_source(flag.get_id().as_str()) == Some(ValueSource::CommandLine));

    let Some(flag) = given.find(|flag| flag.get_long().is_none_or(|name| !accepted.contains(&name))) else {
        return Ok(());
    };

    let name = flag.get_long().map_or_else(|| "selecting objects".to_owned(), |name| format!("--{name}"));
    Err(Failure::usage(format!("{name} needs a cluster, and none was selected")).hint(SELECT_A_CLUSTER))
}
