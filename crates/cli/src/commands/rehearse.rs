//! `seaworthy rehearse`: simulates an upgrade, or applies it to a live cluster.

use super::CommandOutput;
use super::programs::{self, Controllers};
use super::real_control_plane::RealControlPlaneArgs;
use super::simulate::seeds;
use crate::args::EXIT_CODES;
use crate::baseline::BaselineArgs;
use crate::config::{Config, ConfigArgs, namespace_of};
use crate::console::{Console, show_stage};
use crate::failure::Failure;
use crate::files;
use crate::notify::NotifyArgs;
use crate::output::{OutputArgs, parse_runbook_path, print_stderr};
use crate::runtime::block_on;
use crate::sources::{SourceArgs, draft};
use crate::waivers::WaiverArgs;
use clap::Args;
use redact::shell_word as word;
use rehearse::{ClusterPart, Direction, LossyEviction, Plan};
use report::{Chapter, Code, Draft, Finding, Headline, Outcome, Problem, ProblemKind};
use rules::baseline::Baseline;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::ops::Range;
use std::path::{Path, PathBuf};
use view::View;

/// The maximum number of seeds.
const REHEARSALS_MAX: u64 = 1000;
const PLAN_BYTES_MAX: u64 = 4 << 20;

const EXAMPLES: &str = "\
Examples:
  # Test the upgrade to 1.37 with simulated controllers (no Go build)
  seaworthy rehearse --to 1.37 --context prod --controllers model

  # Test a dump, and write an HTML report
  seaworthy rehearse --to 1.37 -f dump/ --controllers model -o upgrade.html

  # Write a runbook for the maintenance window
  seaworthy rehearse --to 1.37 --context prod --runbook runbook.html

  # Write the upgrade plan, to edit it
  seaworthy rehearse --to 1.37 --context prod --plan-only > plan.yaml

  # Test the edited plan with 10 seeds
  seaworthy rehearse --plan plan.yaml -f dump/ --controllers model --seeds 10";

/// Test a Kubernetes upgrade on a simulated copy
///
/// The cluster is only read. A simulated copy is upgraded one minor version at a time: API servers, controllers,
/// add-ons, a canary node, then the other nodes. The rollback is simulated too. The report shows removed APIs,
/// blocked drains, restarted pods and Services that lose their endpoints.
///
/// If Go is installed, Seaworthy first builds the real Kubernetes controllers. The build takes about 10 minutes, and is
/// needed only once for each version. Use --controllers model to skip the build.
///
/// With --live, the plan runs on the real cluster, which should be a staging cluster. Seaworthy drains and
/// uncordons the nodes, and your commands in the plan upgrade them. The run stops at the first new failure and
/// prints the commands to resume or roll back.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct RehearseArgs {
    /// Kubernetes version to upgrade to, such as 1.37 or 1.36.3
    #[arg(long, value_name = "VERSION", required_unless_present = "plan", help_heading = "Upgrade")]
    to: Option<String>,

    /// Kubernetes version to start from [default: the version of the cluster]
    #[arg(long, value_name = "VERSION", help_heading = "Upgrade")]
    from: Option<String>,

    /// How the nodes are upgraded: kubeadm, eks, fargate, gke, aks, karpenter or openshift [default: detected from the node labels]
    #[arg(long, value_name = "NAME", conflicts_with = "plan", help_heading = "Upgrade")]
    platform: Option<String>,
    /// Read the upgrade steps from this plan file. To create a plan file, use --plan-only
    #[arg(long, value_name = "FILE", conflicts_with_all = ["to", "from"], help_heading = "Upgrade")]
    plan: Option<PathBuf>,

    /// Print the upgrade plan as YAML and exit
    #[arg(long, help_heading = "Upgrade")]
    plan_only: bool,

    /// Keep serving the old Kubernetes APIs until the last upgrade step, so that a rollback loses no data
    #[arg(long, conflicts_with = "plan", help_heading = "Upgrade")]
    emulate: bool,

    /// The shell command that upgrades one node or control plane component. The command runs only with --live
    #[arg(long, value_name = "COMMAND", conflicts_with = "plan", help_heading = "Upgrade")]
    run: Option<String>,

    /// Upgrade the real cluster instead of a simulated copy, by running the commands in the plan file (--plan)
    #[arg(long, requires_all = ["plan", "context"], conflicts_with_all = ["seeds", "baseline", "save_baseline"], help_heading = "On a real cluster")]
    live: bool,

    /// Do not ask for confirmation before a node drain deletes emptyDir data, or deletes pods that have no controller
    #[arg(long, short, requires = "live", help_heading = "On a real cluster")]
    yes: bool,

    /// Resume a stopped upgrade of a real cluster at step N of the upgrade plan
    #[arg(long, value_name = "N", requires = "live", help_heading = "On a real cluster")]
    start_at: Option<usize>,

    /// Roll back the upgrade of a real cluster: undo step N of the upgrade plan and all earlier steps
    #[arg(
        long,
        value_name = "N",
        requires = "live",
        conflicts_with = "start_at",
        help_heading = "On a real cluster"
    )]
    back_from: Option<usize>,

    /// How many times to simulate the upgrade, each time with a different random seed
    #[arg(long, value_name = "N|A..B", default_value = "1", value_parser = seeds, help_heading = "Upgrade")]
    seeds: Range<u64>,

    /// Choose real or simulated Kubernetes controllers for the upgrade test. Real controllers need the Go compiler
    #[arg(long, value_name = "KIND", default_value = "real", help_heading = "Upgrade")]
    #[arg(default_value_if("control_plane", "real", "model"))]
    controllers: Controllers,

    #[command(flatten)]
    real_control_plane: RealControlPlaneArgs,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    config: ConfigArgs,

    #[command(flatten)]
    waivers: WaiverArgs,

    #[command(flatten)]
    pub baseline: BaselineArgs,

    #[command(flatten)]
    pub output: OutputArgs,

    /// Write a runbook for the maintenance window to this .html or .md file. Can be repeated
    ///
    /// The runbook has the go or no-go decision, the blockers, the expected downtime, and each step with the commands of your
    /// platform, its checks and its rollback. HTML and Markdown reports (-o) also contain the runbook.
    #[arg(long, value_name = "FILE", value_parser = parse_runbook_path, conflicts_with_all = ["live", "plan_only"], help_heading = "Output")]
    pub runbook: Vec<PathBuf>,

    /// Exit with code 0 even if the test finds problems that block the upgrade
    #[arg(long, conflicts_with = "live", help_heading = "Output")]
    pub exit_zero: bool,

    #[command(flatten)]
    pub notify: NotifyArgs,
}

pub(super) fn run(args: &RehearseArgs, console: &Console) -> Result<CommandOutput, Failure> {
    sim::quiet_panics();
    if !args.source.is_given() {
        return Err(Failure::usage("no cluster was selected for the upgrade test")
            .hint("select a cluster with --context NAME, --current-cluster or --kubeconfig FILE, or read exported objects with -f PATH"));
    }
    if args.seeds.end - args.seeds.start > REHEARSALS_MAX {
        return Err(Failure::usage(format!("--seeds: too many seeds; the limit is {REHEARSALS_MAX}")));
    }
    let config = args.config.load_for(&args.source)?;
    let waivers = args.waivers.read(&config)?;
    let baseline = args.baseline.read("rehearse")?;
    let given = args.plan.as_deref().map(|path| read(path, &config)).transpose()?;
    let of_rules = config.rules().reads();
    let reads = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let reads: BTreeSet<&str> = reads.chain(of_rules.iter().map(String::as_str)).collect();
    let reads: Vec<&str> = reads.into_iter().collect();
    let loaded = args.source.load_for_simulation(console, &reads)?;
    let mut draft = draft("rehearse", &loaded, &args.source, &reads);
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // No input could be read, so the report has only those problems.
        draft.unread.clear();
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }
    let review = |draft: &mut Draft| {
        config.apply(draft, &loaded.view);
        loaded.origins.locate(&mut draft.chapters);
        // As in `check`, the waivers come first, so that a waived finding is neither new nor unchanged.
        waivers.apply_to_all(draft);
        rehearse::set_basis(&mut draft.chapters);
        let Some(baseline) = &baseline else { return };
        let changes =
            comparable(baseline, &draft.chapters, &config).compare_all(&mut draft.chapters, &loaded.view);
        draft.chapters.push(changes);
    };
    let real = args.real_control_plane.prepare(
        &loaded.view,
        args.from.as_deref(),
        args.to.as_deref(),
        given.as_ref(),
    )?;
    if let Some(real) = real.as_ref().filter(|real| !real.has_simulation()) {
        if !args.runbook.is_empty() {
            return Err(Failure::usage(
                "--runbook needs a simulated upgrade, but the simulator does not know these Kubernetes versions",
            ));
        }
        real.run(&loaded.view, console, &mut draft)?;
        review(&mut draft);
        draft.headline = real.headline();
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }
    let plan = match given {
        Some(plan) => plan,
        None => {
            let to = args.to.as_deref().unwrap_or_default();
            let plan = Plan::new(&loaded.view, args.from.as_deref(), to).map_err(refuse)?;
            let mut parameters = config.parameters.clone();
            if let Some(platform) = &args.platform {
                parameters
                    .set(rehearse::PLATFORM_PARAMETER, platform)
                    .expect("the parameter exists, and is a text");
            }
            let plan = plan.with_parameters(&loaded.view, parameters).map_err(refuse)?;
            if args.emulate { plan.emulating() } else { plan }
        }
    };
    let plan = match &args.run {
        Some(command) => plan.run_by(command),
        None => plan,
    };
    if args.plan_only {
        let lossy = plan.lossy_evictions(&loaded.view, Direction::Forward { from: 1 });
        let comment: String =
            rehearse::lossy_eviction_notice(&lossy).lines().map(|line| format!("# {line}\n")).collect();
        return Ok(CommandOutput::Text(comment + &plan.to_yaml()));
    }
    let to = plan.steps.iter().map(|step| step.to).max().unwrap_or(plan.from);
    if args.live {
        let action =
            if args.back_from.is_some() { "Rollback".to_owned() } else { format!("Upgrade to {to}") };
        draft.headline = Headline::default().passed(format!("{action} completed"));
        let review_step = |chapter: &mut Chapter, view: &View| {
            config.review(chapter, view);
            waivers.mark(chapter, view.now());
        };
        draft.chapters =
            vec![live(args, &plan, &loaded.view, &reads, &review_step, console, &mut draft.next)?];
        let ended =
            if draft.next.is_empty() { "completed with failures" } else { "stopped before it was complete" };
        draft.headline = draft.headline.failed(format!("{action} {ended}"));
        review(&mut draft);
        let fails = |chapter: &Chapter| {
            let is_failure = |finding: &&Finding| finding.counts() && finding.outcome == Outcome::Fail;
            !chapter.errors.is_empty() || chapter.all_findings().iter().any(is_failure)
        };
        if !draft.next.is_empty() && !draft.chapters.iter().any(fails) {
            // A waiver can accept the finding about a failed step, but the remaining steps have not run.
            draft.problems.push(Problem::new(ProblemKind::CouldNotLook, format!("{action} {ended}")));
        }
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }
    if let Some(runs) = rules::cluster_version(&loaded.view).filter(|runs| runs.supported().is_none()) {
        // The user chose the plan's starting version, so the upgrade to that version is not covered.
        let from = plan.from;
        draft.notes.push(format!(
            "the cluster runs Kubernetes {runs} and was simulated as {from}: no upgrade from {runs} was rehearsed"
        ));
    }
    if args.emulate && plan.from.minor < schema::KubernetesVersion::V1_31 {
        draft.notes.push(
            "--emulate has no effect on versions before 1.31, because kube-apiserver cannot emulate those versions".to_owned(),
        );
    }
    let notes = RefCell::new(Vec::new());
    let managers = |release| match args.controllers {
        Controllers::Real => programs::manager(release, console, &mut notes.borrow_mut()),
        Controllers::Model => None,
    };
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get() as u64);
    crate::memory::warn_if_short(
        loaded.view.snapshot(),
        cores.min(args.seeds.end - args.seeds.start),
        console,
    );
    let bar = console.progress("rehearse");
    let progress = |stage: &rehearse::Stage<'_>| show_stage(&bar, stage);
    let rehearsed = rehearse::rehearse(&loaded.view, &plan, args.seeds.clone(), &managers, &progress);
    bar.finish_and_clear();
    let rehearse::RehearsalResult { chapters, forecast } = rehearsed.map_err(refuse)?;
    draft.chapters = chapters;
    if let Some(real) = &real {
        real.run(&loaded.view, console, &mut draft)?;
    }
    let context = args.source.contexts().first().copied();
    draft.runbook =
        Some(rehearse::runbook(&loaded.view, &plan, &draft.chapters, &forecast, context).map_err(refuse)?);
    review(&mut draft);
    draft.notes.extend(notes.take());
    draft.notes.extend(
        args.exit_zero.then(|| "--exit-zero is set, so findings do not affect the exit code".to_owned()),
    );
    let has_nodes = plan.steps.iter().any(|step| matches!(step.part, ClusterPart::Nodes(_)));
    let scope = if has_nodes { "Upgrade" } else { "Control plane upgrade" };
    draft.headline = Headline::default()
        .passed(format!("{scope} to {to} passed in simulation"))
        .blocked(format!("Upgrade to {to}"));
    draft.headline = real.map_or(draft.headline, |real| real.headline());
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Returns the findings of a baseline that this run can be compared with.
fn comparable(baseline: &Baseline, chapters: &[Chapter], config: &Config) -> Baseline {
    /// One finding with such a code covers all affected objects, so it must not accept further objects.
    const COLLECTIVE: [Code; 2] = [Code::UPGRADE_SERVICE_SILENT, Code::UPGRADE_DATA_LOST];
    let found = chapters.iter().flat_map(Chapter::all_findings);
    let found: BTreeMap<&str, &Finding> = found.map(|finding| (finding.identity.as_str(), finding)).collect();
    baseline.filtered(|earlier| match found.get(earlier.identity.as_str()) {
        Some(now) if COLLECTIVE.iter().any(|code| now.code == *code) => {
            now.affected.iter().all(|object| earlier.affected.contains(object))
        }
        Some(_) => true,
        None => {
            rehearse::could_find(chapters, earlier)
                && !config.excluded_namespaces.iter().any(|name| name == namespace_of(earlier))
        }
    })
}

fn refuse(error: rehearse::PlanError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        rehearse::PlanError::UnknownVersion => failure.hint("set the cluster's current Kubernetes version with --from, or include the Nodes in the input"),
        rehearse::PlanError::Unsupported(runs) if runs.minor < schema::KubernetesVersion::LATEST.minor().into() => {
            failure.hint("`seaworthy check --only upgrade-readiness` needs no simulation, and reports removed APIs and kubelet version skew")
        }
        _ => failure,
    }
}

/// Upgrades or rolls back the live cluster. If it stops early, adds the commands that resume it to `next`.
fn live(
    args: &RehearseArgs,
    plan: &Plan,
    view: &View,
    reads: &[&str],
    review: rehearse::Review<'_>,
    console: &Console,
    next: &mut Vec<String>,
) -> Result<Chapter, Failure> {
    let first = args.start_at.or(args.back_from).unwrap_or(1);
    if let Some(option) = args.source.narrows() {
        return Err(Failure::usage(format!(
            "{option} cannot be used with --live: a real upgrade always starts from the current state of the whole cluster"
        )));
    }
    let runs = view.kubernetes_version().unwrap_or("no version");
    plan.check(view).and_then(|()| plan.check_live(first, runs)).map_err(refuse)?;
    let access = args.source.live().ok_or_else(|| {
        Failure::usage(
            "--live upgrades a real cluster and cannot use files; select the cluster with --context",
        )
    })?;
    let direction =
        args.back_from.map_or(Direction::Forward { from: first }, |from| Direction::Back { from });
    let lossy = plan.lossy_evictions(view, direction);
    if !lossy.is_empty() && lossy.iter().all(|eviction| eviction.forbidden_by(plan).is_none()) {
        confirm(&lossy, args.yes)?;
    }
    let bar = console.progress("upgrade");
    // An upgrade may take hours, so progress is logged if there is no terminal.
    let is_logged = bar.is_hidden() && !console.quiet;
    let progress = |what: &str| if is_logged { print_stderr(what) } else { bar.set_message(what.to_owned()) };
    let upgraded = block_on(live_cluster::upgrade(&access, reads, plan, direction, review, &progress));
    bar.finish_and_clear();
    let upgraded = upgraded.map_err(|why| Failure {
        kind: ProblemKind::CouldNotLook,
        message: format!("the upgrade was not started: {why}"),
        hints: Vec::new(),
    })?;
    if let Some(step) = upgraded.stopped {
        let plan = args.plan.as_deref().unwrap_or(Path::new("plan.yaml"));
        let (plan, context) =
            (word(&plan.to_string_lossy()), word(access.context.as_deref().unwrap_or_default()));
        let mut again = format!("seaworthy rehearse --live --plan {plan} --context {context}");
        if let (true, [kubeconfig]) = (access.all_must_exist, &access.kubeconfigs[..]) {
            again.push_str(&format!(" --kubeconfig {}", word(&kubeconfig.to_string_lossy())));
        }
        // The resumed run must check and accept the same findings.
        again.extend(
            args.config.command_line().chain(args.waivers.command_line()).map(|option| format!(" {option}")),
        );
        if args.back_from.is_none() {
            next.push(format!("{again} --start-at {step}      # retry this step and continue"));
        }
        let what = if args.back_from.is_some() { "resume the rollback" } else { "roll back" };
        next.push(format!("{again} --back-from {step}     # {what}"));
    }
    Ok(upgraded.chapter)
}

/// Announces the losses, even with `--quiet`, and asks on a terminal.
fn confirm(lossy: &[LossyEviction], is_confirmed: bool) -> Result<(), Failure> {
    print_stderr(&rehearse::lossy_eviction_notice(lossy));
    if is_confirmed || !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return Ok(());
    }
    print_stderr("Continue? [y/N]");
    let mut answer = String::new();
    if std::io::stdin().read_line(&mut answer).is_ok()
        && matches!(answer.trim().to_lowercase().as_str(), "y" | "yes")
    {
        return Ok(());
    }
    Err(Failure::usage("you did not confirm the pod evictions, so Seaworthy did not change the cluster")
        .hint("to evict the pods without a confirmation prompt, pass --yes"))
}

fn read(path: &Path, config: &Config) -> Result<Plan, Failure> {
    let text = files::read(path, PLAN_BYTES_MAX)?;
    Plan::parse_with(&path.display().to_string(), &text, config.parameters.clone())
        .map_err(|error| Failure::usage(error.to_string()))
}
