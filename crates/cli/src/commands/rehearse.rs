//! `seaworthy rehearse`: simulates an upgrade, or applies it to a live cluster.

use super::CommandOutput;
use super::programs::{self, Controllers};
use super::simulate::seeds;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::files;
use crate::output::{OutputArgs, print_stderr};
use crate::runtime::block_on;
use crate::sources::{SourceArgs, draft};
use clap::Args;
use redact::shell_word as word;
use rehearse::{Direction, LossyEviction, Plan};
use report::{Chapter, ProblemKind};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::ops::Range;
use std::path::{Path, PathBuf};
use view::View;

/// The maximum number of seeds.
const REHEARSALS_MAX: u64 = 1000;
const PLAN_BYTES_MAX: u64 = 4 << 20;

/// Rehearse an upgrade of Kubernetes on a copy of a cluster.
///
/// The cluster is only read. A copy of its objects runs in the simulator, first as it
/// is, then upgraded step by step, each minor release by itself: API servers,
/// controllers, a first node, the other nodes in waves. The way back is walked, too.
/// What happens that did not happen before is a finding, with the write that caused it.
///
/// With --live the same plan is carried out on the cluster itself, which should be a staging
/// cluster: nodes are emptied and opened again, and the commands of the plan upgrade them.
/// It stops as soon as something is wrong, and says how to go on or back.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct RehearseArgs {
    /// The release to upgrade to, such as 1.37 or 1.36.3
    #[arg(long, value_name = "RELEASE", required_unless_present = "plan", help_heading = "Upgrade")]
    to: Option<String>,

    /// The release that runs; by default what the cluster says of itself
    #[arg(long, value_name = "RELEASE", help_heading = "Upgrade")]
    from: Option<String>,

    /// A plan to go by, as --plan-only writes it
    #[arg(long, value_name = "FILE", conflicts_with_all = ["to", "from"], help_heading = "Upgrade")]
    plan: Option<PathBuf>,

    /// Write the plan as YAML, to be edited, and rehearse nothing
    #[arg(long, help_heading = "Upgrade")]
    plan_only: bool,

    /// Let new API servers serve the APIs of the old release until the last step (--emulated-version), so that the way back is open
    #[arg(long, conflicts_with = "plan", help_heading = "Upgrade")]
    emulate: bool,

    /// Have each step of the plan done by this command on a real cluster; it finds PART, NODE, RELEASE and EMULATE in its environment
    #[arg(long, value_name = "COMMAND", conflicts_with = "plan", help_heading = "Upgrade")]
    run: Option<String>,

    /// Upgrade the cluster itself, by the commands of the plan
    #[arg(long, requires_all = ["plan", "context"], conflicts_with = "seeds", help_heading = "On a real cluster")]
    live: bool,

    /// Do not ask before a drain destroys pods without a controller or emptyDir data
    #[arg(long, short, requires = "live", help_heading = "On a real cluster")]
    yes: bool,

    /// Begin with this step of the plan
    #[arg(long, value_name = "N", requires = "live", help_heading = "On a real cluster")]
    start_at: Option<usize>,

    /// Roll back: undo this step and all earlier ones
    #[arg(
        long,
        value_name = "N",
        requires = "live",
        conflicts_with = "start_at",
        help_heading = "On a real cluster"
    )]
    back_from: Option<usize>,

    /// How many seeds, or which: 50 is 1..51, and A..B is from A up to but without B
    #[arg(long, value_name = "N|A..B", default_value = "1", value_parser = seeds, help_heading = "Upgrade")]
    seeds: Range<u64>,

    /// Whose controllers run: Kubernetes's own, built first where Go is installed, or models
    #[arg(long, value_name = "WHOSE", default_value = "real", help_heading = "Upgrade")]
    controllers: Controllers,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &RehearseArgs, console: &Console) -> Result<CommandOutput, Failure> {
    sim::quiet_panics();
    if !args.source.is_given() {
        return Err(Failure::usage("there is no cluster to rehearse on")
            .hint("name one by --context, --kubeconfig or --manifests"));
    }
    if args.seeds.end - args.seeds.start > REHEARSALS_MAX {
        return Err(Failure::usage(format!("--seeds: at most {REHEARSALS_MAX} rehearsals at a time")));
    }
    let given = args.plan.as_deref().map(read).transpose()?;
    let loaded = args.source.load_with_releases(console, None)?;
    let reads: BTreeSet<&str> = rules::ALL.iter().flat_map(|check| check.reads.iter().copied()).collect();
    let reads: Vec<&str> = reads.into_iter().collect();
    let mut draft = draft("rehearse", &loaded, &args.source, &reads);
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // No input could be read, so the report has only those problems.
        draft.unread.clear();
        return Ok(CommandOutput::Report(Box::new(draft.conclude())));
    }
    let plan = match given {
        Some(plan) => plan,
        None => {
            let to = args.to.as_deref().unwrap_or_default();
            let plan = Plan::new(&loaded.view, args.from.as_deref(), to).map_err(refuse)?;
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
    if args.live {
        draft.chapters = vec![live(args, &plan, &loaded.view, &reads, console, &mut draft.next)?];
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
        draft
            .notes
            .push("--emulate applies from 1.31 on: kube-apiserver cannot emulate older versions".to_owned());
    }
    let notes = RefCell::new(Vec::new());
    let managers = |release| match args.controllers {
        Controllers::Real => programs::manager(release, console, &mut notes.borrow_mut()),
        Controllers::Model => None,
    };
    let bar = console.progress("rehearse");
    let progress = |what: &str| bar.set_message(what.to_owned());
    let chapters = rehearse::rehearse(&loaded.view, &plan, args.seeds.clone(), &managers, &progress);
    bar.finish_and_clear();
    draft.chapters = chapters.map_err(refuse)?;
    draft.notes.extend(notes.take());
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

fn refuse(error: rehearse::PlanError) -> Failure {
    let failure = Failure::usage(error.to_string());
    match error {
        rehearse::PlanError::UnknownVersion => failure.hint("name it with --from, or include the Nodes in the input"),
        rehearse::PlanError::Unsupported(runs) if runs.minor < schema::KubernetesVersion::LATEST.minor().into() => {
            failure.hint("seaworthy check --only upgrade-readiness finds removed APIs and kubelet skew for this version")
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
    console: &Console,
    next: &mut Vec<String>,
) -> Result<Chapter, Failure> {
    let first = args.start_at.or(args.back_from).unwrap_or(1);
    if let Some(option) = args.source.narrows() {
        return Err(Failure::usage(format!("{option}: an upgrade is about the whole cluster, as it is now")));
    }
    let runs = view.kubernetes_version().unwrap_or("nothing");
    plan.check(view).and_then(|()| plan.check_live(first, runs)).map_err(refuse)?;
    let access = args.source.live().ok_or_else(|| Failure::usage("--live needs a live cluster"))?;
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
    let upgraded = block_on(live_cluster::upgrade(&access, reads, plan, direction, &progress));
    bar.finish_and_clear();
    let upgraded = upgraded.map_err(|why| Failure {
        kind: ProblemKind::CouldNotLook,
        message: format!("the upgrade was not begun: {why}"),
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
        if args.back_from.is_none() {
            next.push(format!("{again} --start-at {step}      # this step again, and on"));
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
    Err(Failure::usage("the evictions were not confirmed; nothing was changed")
        .hint("--yes skips this question"))
}

fn read(path: &Path) -> Result<Plan, Failure> {
    let text = files::read(path, PLAN_BYTES_MAX)?;
    Plan::parse(&path.display().to_string(), &text).map_err(|error| Failure::usage(error.to_string()))
}
