//! `seaworthy trial` and `seaworthy demo`: the main job, on the user's cluster or on the demo cluster.

use super::{CommandOutput, programs};
use crate::args::EXIT_CODES;
use crate::config::{Config, ConfigArgs};
use crate::console::{Console, show_stage};
use crate::failure::Failure;
use crate::output::{Format, Output};
use crate::sources::{SourceArgs, draft};
use crate::waivers::WaiverArgs;
use clap::Args;
use indicatif::ProgressBar;
use object::Value;
use report::{Draft, Headline, Source};
use rules::Parameters;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use trial::{ClusterOrigin, DemoError};

const DEFAULT_DIRECTORY: &str = "seaworthy-report";

const TRIAL_EXAMPLES: &str = "\
Examples:
  # Check a live cluster, simulate failures and rehearse the next upgrade
  seaworthy trial --context prod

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

/// Check a cluster, simulate failures, rehearse an upgrade
///
/// Seaworthy only reads the cluster that you select with --context, --kubeconfig or -f. The failures and the upgrade to
/// the next minor version are tested on a simulated copy of the cluster. This command compiles nothing: it uses the
/// real Kubernetes controllers only if they are already built.
///
/// Without --context, --kubeconfig or -f, this command runs `seaworthy demo`.
#[derive(Args, Debug)]
#[command(after_help = format!("{TRIAL_EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct TrialArgs {
    #[command(flatten)]
    pub source: SourceArgs,

    /// Apply these manifests to a simulated copy of the cluster, and report whether the objects are admitted and become
    /// ready. Can be repeated
    #[arg(long, value_name = "PATH", help_heading = "Simulation")]
    with: Vec<PathBuf>,

    /// Exit with code 1 for warnings as well as for failures
    #[arg(long, help_heading = "Simulation")]
    strict: bool,

    #[command(flatten)]
    config: ConfigArgs,

    #[command(flatten)]
    waivers: WaiverArgs,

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
pub(crate) struct DemoArgs {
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

    /// The directory for report.html, report.json and report.junit.xml. To print the report instead, pass a format
    /// name, as in -o json
    #[arg(long, short, value_name = "DIR|FORMAT", default_value = DEFAULT_DIRECTORY, help_heading = "Output")]
    output: PathBuf,
}

impl RunArgs {
    fn output(&self) -> Output {
        Output::to_folder_or_format(self.format, &self.output, Path::new(DEFAULT_DIRECTORY))
    }
}

impl TrialArgs {
    pub(crate) fn output(&self) -> Output {
        if self.source.is_given() { self.run.output() } else { self.run.output().summarized() }
    }
}

impl DemoArgs {
    pub(crate) fn output(&self) -> Output {
        self.run.output().summarized()
    }
}

pub(super) fn run(args: &TrialArgs, console: &Console) -> Result<CommandOutput, Failure> {
    if !args.source.is_given() {
        let given = [
            ("--with", !args.with.is_empty()),
            ("--rules", !args.config.rules.is_empty()),
            ("--config-file", args.config.config_file.is_some()),
        ];
        if let Some(option) = args
            .source
            .narrows()
            .or(given.into_iter().find_map(|(option, is_given)| is_given.then_some(option)))
        {
            return Err(Failure::usage(format!("{option} needs a cluster, and none was selected"))
                .hint("select a cluster with --context NAME or --kubeconfig FILE, or read exported objects with -f PATH"));
        }
        let waivers = args.waivers.read(&Config::default())?;
        return Ok(CommandOutput::Report(Box::new(waivers.conclude(of_demo("trial", &args.run, console)?))));
    }
    let config = args.config.load_for(&args.source)?;
    let waivers = args.waivers.read(&config)?;
    sim::quiet_panics();
    let mut draft = of_source(args, &config, console)?;
    draft.strict = args.strict;
    draft.headline = Headline::default().passed("Trial found no failures");
    Ok(CommandOutput::Report(Box::new(waivers.conclude(draft))))
}

pub(super) fn demo(args: &DemoArgs, console: &Console) -> Result<CommandOutput, Failure> {
    Ok(CommandOutput::Report(Box::new(of_demo("demo", &args.run, console)?.conclude())))
}

/// Runs the trial on the user's cluster.
fn of_source(args: &TrialArgs, config: &Config, console: &Console) -> Result<Draft, Failure> {
    let seed = args.run.seed;
    if !args.run.without.is_empty() {
        return Err(Failure::usage("--without works only with Seaworthy's built-in demo cluster")
            .hint("remove --without to test your own cluster; to test the demo cluster, run `seaworthy demo --without FAULT`"));
    }
    let new_manifests = new_manifests(&args.with)?;
    let of_rules = config.rules().reads();
    let reads = rules::ALL.iter().flat_map(|check| check.reads.iter().copied());
    let reads: BTreeSet<&str> = reads.chain(of_rules.iter().map(String::as_str)).collect();
    let reads: Vec<&str> = reads.into_iter().collect();
    let loaded = args.source.load_for_simulation(console, &reads)?;
    let mut draft = draft("trial", &loaded, &args.source, &reads);
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // No input could be read, so the report has only those problems.
        draft.unread.clear();
        return Ok(draft);
    }
    crate::memory::warn_if_short(loaded.view.snapshot(), 1, console);
    let bar = console.progress("trial");
    let begin = parts(&bar, "trial", if new_manifests.is_empty() { 3 } else { 4 });
    begin(1, "running checks");
    draft.chapters.push(trial::validate(
        &loaded.view,
        &config.parameters,
        crate::sources::manifests(&loaded),
    ));
    begin(2, "simulating failures");
    let copy = scenario::simulation::import(&loaded.view);
    draft.chapters.push(trial::test_resilience(
        &loaded.view,
        &copy,
        ClusterOrigin::User,
        &config.parameters,
        seed,
        &programs::built_manager,
    ));
    begin(3, "rehearsing the upgrade");
    let progress = |stage: &rehearse::Stage<'_>| show_stage(&bar, stage);
    draft.chapters.extend(trial::rehearse_next(
        &loaded.view,
        &copy,
        &config.parameters,
        seed,
        &programs::built_manager,
        &progress,
    ));
    if !new_manifests.is_empty() {
        begin(4, "applying the new manifests");
        draft.chapters.push(trial::try_manifests(&loaded.view, &new_manifests, &config.parameters, seed));
    }
    trial::merge_repeats(&loaded.view, &mut draft.chapters);
    config.apply(&mut draft, &loaded.view);
    loaded.origins.locate(&mut draft.chapters);
    bar.finish_and_clear();
    Ok(draft)
}

/// Returns a function that shows which part of the command begins. The parts differ too much for one estimate of the
/// remaining time, so each has its own count.
fn parts(bar: &ProgressBar, command: &str, parts: usize) -> impl Fn(usize, &str) {
    move |part, what| {
        bar.unset_length();
        bar.set_position(0);
        bar.set_message("");
        bar.set_prefix(format!("{command}, part {part} of {parts}: {what}"));
    }
}

/// Reads the manifests of `--with`. An unreadable file is an error, because a partial result would mislead.
fn new_manifests(paths: &[PathBuf]) -> Result<Vec<Value>, Failure> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let given = source::read_objects(paths, None)?;
    if let Some(trouble) = given.troubles.first() {
        return Err(Failure::usage(trouble.to_string()).hint(
            "--with needs rendered manifests; render templates with helm template or kubectl kustomize",
        ));
    }
    let mut objects: Vec<Value> = given.objects.into_iter().map(|placed| placed.object).collect();
    objects.iter_mut().for_each(source::redact::mask);
    Ok(objects)
}

/// Runs the trial on the demo cluster.
fn of_demo(command: &str, args: &RunArgs, console: &Console) -> Result<Draft, Failure> {
    sim::quiet_panics();
    let bar = console.progress(command);
    let begin = parts(&bar, command, 4);
    begin(1, "simulating the demo cluster");
    let without: BTreeSet<String> = args.without.iter().cloned().collect();
    let demo = trial::run_demo(args.seed, &without).map_err(|error| match error {
        DemoError::UnknownFault { .. } => Failure::usage(format!("--without: {error}")),
        _ => Failure::internal(error.to_string()),
    })?;
    begin(2, "running checks");
    let mut source = Source::new("simulation", format!("demo cluster, seed {}", args.seed));
    source = source.objects(demo.view.snapshot().len());
    if let Some(version) = demo.view.kubernetes_version() {
        source = source.kubernetes_version(version);
    }
    let mut draft = Draft::new(command, source);
    draft.strict = true;
    draft.now = Some(demo.view.now().rfc3339());
    let health = trial::validate_demo(&demo);
    draft.headline = Headline::default()
        .passed(trial::self_test_summary(&demo, &health))
        .failed("Demo self-test failed: this is a bug in Seaworthy");
    draft.chapters.push(health);
    begin(3, "simulating a stalled watch");
    draft.chapters.push(trial::test_resilience(
        &demo.view,
        &scenario::simulation::import(&demo.view),
        ClusterOrigin::Demo,
        &Parameters::default(),
        args.seed,
        &programs::built_manager,
    ));
    begin(4, "rehearsing the upgrade");
    let progress = |stage: &rehearse::Stage<'_>| show_stage(&bar, stage);
    draft.chapters.extend(trial::rehearse_demo(&demo, args.seed, &programs::built_manager, &progress));
    bar.finish_and_clear();
    draft.next = [
        "seaworthy check                  # check your own cluster (read-only)",
        "seaworthy trial --context NAME   # also simulate failures and an upgrade",
    ]
    .map(str::to_owned)
    .to_vec();
    Ok(draft)
}
