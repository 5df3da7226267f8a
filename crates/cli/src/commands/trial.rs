//! `seaworthy trial`: the main job, on the user's cluster or on the demo cluster.

use super::{CommandOutput, programs};
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::{Format, Output};
use crate::sources::{SourceArgs, draft};
use clap::Args;
use object::Value;
use report::{Draft, Source};
use rules::Parameters;
use std::collections::BTreeSet;
use std::path::PathBuf;
use trial::{ClusterOrigin, DemoError};

/// Validate a cluster, see how it withstands a failure, and rehearse its next upgrade.
///
/// With --context, --kubeconfig or --manifests it tries that cluster: it is only read,
/// and what is tried on it is tried on a copy of its objects in the simulator. With
/// none of them it makes a cluster of its own there, lets faults make it sick the way
/// real clusters get sick, and proves that it sees all of that and nothing else.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct TrialArgs {
    #[command(flatten)]
    pub source: SourceArgs,

    /// The seed: the same seed, the same cluster, the same report
    #[arg(long, value_name = "N", default_value = "1", help_heading = "Trial")]
    seed: u64,

    /// Leave out a fault of the cluster that is made, by its name; may be given several times
    #[arg(long, value_name = "FAULT", help_heading = "Trial")]
    without: Vec<String>,

    /// What is about to come: manifests that are created in a copy of the cluster; may be given several times
    #[arg(long, value_name = "PATH", help_heading = "Trial")]
    with: Vec<PathBuf>,

    /// Warnings count as findings; of the cluster that is made they always do
    #[arg(long, help_heading = "Trial")]
    strict: bool,

    /// How to write the report to the terminal
    #[arg(long, value_name = "FORMAT", default_value = "text", help_heading = "Output")]
    format: Format,

    /// The folder for report.html, report.json and report.junit.xml
    #[arg(long, short, value_name = "DIR", default_value = "seaworthy-report", help_heading = "Output")]
    output: PathBuf,
}

impl TrialArgs {
    pub(crate) fn output(&self) -> Output {
        Output::to_folder(self.format, &self.output)
    }
}

pub(super) fn run(args: &TrialArgs, console: &Console) -> Result<CommandOutput, Failure> {
    sim::quiet_panics();
    let mut draft = if args.source.is_given() { of_source(args, console)? } else { of_demo(args, console)? };
    draft.strict |= args.strict;
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Runs the trial on the user's cluster.
fn of_source(args: &TrialArgs, console: &Console) -> Result<Draft, Failure> {
    if !args.without.is_empty() {
        return Err(Failure::usage("--without: nothing is planted in a cluster that is there")
            .hint("leave out --without, or the source"));
    }
    let new_manifests = new_manifests(&args.with)?;
    let loaded = args.source.load_with_releases(console, None)?;
    let reads: BTreeSet<&str> = rules::ALL.iter().flat_map(|check| check.reads.iter().copied()).collect();
    let reads: Vec<&str> = reads.into_iter().collect();
    let mut draft = draft("trial", &loaded, &args.source, &reads);
    if loaded.objects == 0 && !loaded.troubles.is_empty() {
        // No input could be read, so the report has only those problems.
        draft.unread.clear();
        return Ok(draft);
    }
    let bar = console.progress("trial");
    bar.set_length(if new_manifests.is_empty() { 3 } else { 4 });
    bar.set_message("validating");
    draft.chapters.push(trial::validate(
        &loaded.view,
        &Parameters::default(),
        crate::sources::manifests(&loaded),
    ));
    bar.inc(1);
    bar.set_message("simulating");
    draft.chapters.push(trial::test_resilience(
        &loaded.view,
        ClusterOrigin::User,
        args.seed,
        &programs::built_manager,
    ));
    bar.inc(1);
    let progress = |what: &str| bar.set_message(format!("rehearsing the next release: {what}"));
    draft.chapters.extend(trial::rehearse_next(&loaded.view, args.seed, &programs::built_manager, &progress));
    bar.inc(1);
    if !new_manifests.is_empty() {
        bar.set_message("simulating what comes");
        draft.chapters.push(trial::try_manifests(&loaded.view, &new_manifests, args.seed));
    }
    trial::merge_repeats(&loaded.view, &mut draft.chapters);
    bar.finish_and_clear();
    Ok(draft)
}

/// Reads the manifests of `--with`. An unreadable file is an error, because a partial result would mislead.
fn new_manifests(paths: &[PathBuf]) -> Result<Vec<Value>, Failure> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let given = source::read_objects(paths, None)?;
    if let Some(trouble) = given.troubles.first() {
        return Err(Failure::usage(trouble.to_string())
            .hint("templates are no manifests yet: helm template … > coming.yaml, or kubectl kustomize"));
    }
    let mut objects: Vec<Value> = given.objects.into_iter().map(|placed| placed.object).collect();
    objects.iter_mut().for_each(source::redact::mask);
    Ok(objects)
}

/// Runs the trial on the demo cluster.
fn of_demo(args: &TrialArgs, console: &Console) -> Result<Draft, Failure> {
    if let Some(option) = args.source.narrows().or((!args.with.is_empty()).then_some("--with")) {
        return Err(Failure::usage(format!("{option} is about a source, and none was given"))
            .hint("name one by --context, --kubeconfig or --manifests"));
    }
    let bar = console.progress("trial");
    bar.set_length(4);
    bar.set_message("running a shop in the simulator");
    let without: BTreeSet<String> = args.without.iter().cloned().collect();
    let demo = trial::run_demo(args.seed, &without).map_err(|error| match error {
        DemoError::UnknownFault { .. } => Failure::usage(format!("--without: {error}")),
        _ => Failure::internal(error.to_string()),
    })?;
    bar.inc(1);
    bar.set_message("validating");
    let mut source = Source::new("simulation", format!("shakedown, seed {}", args.seed));
    source = source.objects(demo.view.snapshot().len());
    if let Some(version) = demo.view.kubernetes_version() {
        source = source.kubernetes_version(version);
    }
    let mut draft = Draft::new("trial", source);
    draft.strict = true;
    draft.now = Some(demo.view.now().rfc3339());
    draft.chapters.push(trial::validate_demo(&demo));
    bar.inc(1);
    bar.set_message("simulating a failure");
    draft.chapters.push(trial::test_resilience(
        &demo.view,
        ClusterOrigin::Demo,
        args.seed,
        &programs::built_manager,
    ));
    bar.inc(1);
    let progress = |what: &str| bar.set_message(format!("rehearsing the next release: {what}"));
    draft.chapters.extend(trial::rehearse_demo(&demo, args.seed, &programs::built_manager, &progress));
    bar.finish_and_clear();
    draft.next = [
        "seaworthy trial --context NAME      # your cluster; it is only read",
        "seaworthy trial --manifests DIR     # or what kubectl get -A -o yaml wrote of it",
        "seaworthy simulate k8s-129795 --seeds 200",
    ]
    .map(str::to_owned)
    .to_vec();
    Ok(draft)
}
