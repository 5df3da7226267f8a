//! `seaworthy drift`: compares declared objects with those in a cluster.

use super::CommandOutput;
use crate::args::EXIT_CODES;
use crate::console::Console;
use crate::failure::Failure;
use crate::output::OutputArgs;
use crate::runtime::block_on;
use crate::sources::{SourceArgs, draft};
use ::drift::{
    Declaration, added_since, compare, declared_by_snapshot, declared_in_cluster, dry_run_requests,
    record_dry_runs,
};
use clap::Args;
use kubeclient::{Client, ClientConfig};
use report::{Chapter, Draft, Problem, ProblemKind};
use source::{Loaded, Options};
use std::path::{Path, PathBuf};

/// Say which fields are not as they were declared, and who changed them.
///
/// Declared is what the files hold that are named; without any, what the cluster
/// itself knows: the manifests of its Helm releases, and what kubectl apply sent
/// last. What controllers own is no drift: replicas that are scaled automatically,
/// certificate authorities that are filled in, what is added when an object is
/// admitted. Rights that were widened and policies that were weakened come first.
#[derive(Args, Debug)]
#[command(after_help = EXIT_CODES, verbatim_doc_comment)]
pub(crate) struct DriftArgs {
    /// What was declared: files, folders or archives, or - for the standard input, as in helm template … | seaworthy drift -
    #[arg(value_name = "DECLARED")]
    declared: Vec<PathBuf>,

    /// Compare with the cluster as it was: files that kubectl get -o yaml --show-managed-fields wrote
    #[arg(long, value_name = "PATH", conflicts_with = "declared")]
    since: Option<PathBuf>,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(super) fn run(args: &DriftArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let declared = read(&args.declared)?;
    let earlier = args.since.as_deref().map(|path| earlier(path, &args.source)).transpose()?;
    let running = args.source.load_with_releases(console, None)?;
    let mut draft = draft("drift", &running, &args.source, &[]);
    // Finding drift is the purpose of this command, so warnings fail it too.
    draft.strict = true;
    let mut declared = match &earlier {
        Some(earlier) => declared_by_snapshot(&earlier.view),
        None if args.declared.is_empty() => {
            let (declared, unreadable) = declared_in_cluster(&running.view);
            let problem = |what| Problem::new(ProblemKind::CouldNotLook, what);
            draft.problems.extend(unreadable.into_iter().map(problem));
            declared
        }
        None => declared,
    };
    if declared.is_empty() && draft.problems.is_empty() {
        let hint = "name the files that declare them, as in: seaworthy drift manifests/";
        let what =
            "the objects do not say how they were declared: no Helm release, nothing applied by kubectl";
        return Err(Failure::usage(what).hint(hint));
    }
    if let Some(access) = args.source.live() {
        merge(&access, &mut declared, &running, &mut draft)?;
    }
    let mut result = compare(&declared, &running.view);
    if let Some(earlier) = &earlier {
        result = result.with_findings(added_since(&earlier.view, &running.view));
    }
    draft.chapters.push(Chapter::of_checks("drift", "Declared and running", [result]));
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Reads the declared manifests. An unreadable file is an error, because skipping it would hide drift.
fn read(paths: &[PathBuf]) -> Result<Vec<Declaration>, Failure> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let given = source::read_objects(paths, None)?;
    if let Some(trouble) = given.troubles.first() {
        return Err(Failure::usage(trouble.to_string()).hint(
            "templates are no manifests yet: helm template … | seaworthy drift -, or kubectl kustomize",
        ));
    }
    let declare = |mut placed: source::PlacedObject| {
        source::redact::redact(&mut placed.object);
        Declaration::new(placed.object, placed.place)
    };
    Ok(given.objects.into_iter().map(declare).collect())
}

fn earlier(path: &Path, source: &SourceArgs) -> Result<Loaded, Failure> {
    let options = Options { namespace: source.namespace(), ..Options::default() };
    let loaded = source::read_path(path, &options)?;
    match loaded.troubles.first() {
        Some(trouble) => Err(Failure::usage(trouble.to_string())),
        None => Ok(loaded),
    }
}

/// Sends the declarations to the cluster as server-side dry-run applies. Failures become a note.
fn merge(
    config: &ClientConfig,
    declared: &mut [Declaration],
    running: &Loaded,
    draft: &mut Draft,
) -> Result<(), Failure> {
    let (indices, objects): (Vec<usize>, Vec<_>) = dry_run_requests(declared, &running.view)
        .into_iter()
        .map(|(at, resource, object)| (at, (resource, object)))
        .unzip();
    let client = block_on(Client::open(config))?;
    let responses = block_on(source::apply_dry(&client, &objects));
    draft.notes.extend(record_dry_runs(declared, indices.into_iter().zip(responses)));
    Ok(())
}
