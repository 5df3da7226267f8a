//! `seaworthy drift`: compares declared objects with those in a cluster.

use crate::console::Console;
use crate::outcome::CommandOutput;
use crate::output::OutputArgs;
use crate::runtime::block_on;
use crate::sources::SourceArgs;
use ::drift::{
    Declaration, added_since, compare, declared_by_snapshot, declared_in_cluster, dry_run_requests,
    record_dry_runs, replaced_since,
};
use clap::Args;
use kubeclient::{Client, ClientConfig};
use pipeline::failure::Failure;
use pipeline::input::draft;
use report::{Chapter, Draft, Headline, Problem, ProblemKind};
use source::{Loaded, Options};
use std::path::{Path, PathBuf};

const EXAMPLES: &str = "\
Examples:
  # Compare the current cluster with a directory of manifests
  seaworthy drift manifests/

  # Compare one namespace with a rendered Helm chart
  helm template web ./chart | seaworthy drift -n shop -

  # Compare with the cluster's Helm releases and last applied configurations
  seaworthy drift

  # Show what changed since an earlier copy of the cluster
  seaworthy drift --since prod.tar.gz";

/// Differs from the other commands, because warnings count.
const EXIT_CODES: &str = "\
Exit codes:
  0  No drift was found.
  1  Drift was found, even if all findings are warnings.
  2  The command line or an input file is invalid.
  3  Something could not be compared, for example an unreachable cluster.
  4  Internal error: a bug in Seaworthy.
If several codes apply, the order of priority is 4, 2, 1, 3.";

/// Find objects that differ from their manifests
///
/// Reports each field that differs from the manifests, and the tool that changed the field. If you pass no manifests,
/// the cluster is compared with its Helm releases and with the last-applied-configuration annotations of kubectl apply.
///
/// These differences are not reported: default values, replicas that an HPA manages, injected CA bundles, and fields
/// that admission controllers add.
///
/// If any difference is found, the exit code is 1, even if all findings are warnings.
#[derive(Args, Debug)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"))]
pub(crate) struct DriftArgs {
    /// The manifests to compare with the cluster: files, directories, archives, or - for stdin
    #[arg(value_name = "DECLARED")]
    declared: Vec<PathBuf>,

    /// Show what changed in the cluster since this snapshot was saved. To save a snapshot, run `seaworthy copy take`
    #[arg(long, value_name = "PATH", conflicts_with = "declared")]
    since: Option<PathBuf>,

    #[command(flatten)]
    pub source: SourceArgs,

    #[command(flatten)]
    pub output: OutputArgs,
}

pub(crate) fn run(args: &DriftArgs, console: &Console) -> Result<CommandOutput, Failure> {
    let (declared, origins) = read(&args.declared)?;
    let earlier = args.since.as_deref().map(|path| earlier(path, &args.source)).transpose()?;
    let running = args.source.input().load_with_releases(console, None)?;
    let mut draft = draft("drift", &running, &args.source.input(), &[]);
    // Finding drift is the purpose of this command, so warnings fail it too.
    draft.strict = true;
    draft.headline = Headline::default().passed("No drift found").failed("Drift found");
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
        let hint = "pass the manifests to compare with, such as: seaworthy drift manifests/";
        let what =
            "nothing to compare with: found no Helm release and no last-applied-configuration annotation";
        return Err(Failure::usage(what).hint(hint));
    }
    if let Some(access) = args.source.input().live() {
        merge(&access, &mut declared, &running, &mut draft)?;
    }
    let mut result = compare(&declared, &running.view);
    if let Some(earlier) = &earlier {
        result = result.with_findings(added_since(&earlier.view, &running.view));
        draft.notes.extend(replaced_since(&earlier.view, &running.view));
    }
    draft.chapters.push(Chapter::of_checks("drift", "Drift", [result]));
    earlier.as_ref().map_or(&origins, |earlier| &earlier.origins).locate(&mut draft.chapters);
    Ok(CommandOutput::Report(Box::new(draft.conclude())))
}

/// Reads the declared manifests. An unreadable file is an error, because skipping it would hide drift.
fn read(paths: &[PathBuf]) -> Result<(Vec<Declaration>, source::Origins), Failure> {
    if paths.is_empty() {
        return Ok((Vec::new(), source::Origins::default()));
    }
    let given = source::read_objects(paths, None)?;
    if let Some(error) = given.problems.first() {
        return Err(Failure::usage(error.to_string()).hint(
            "if the files are templates, render them first, for example: helm template ./chart | seaworthy drift -",
        ));
    }
    let declare = |mut placed: source::PlacedObject| {
        source::redact::redact(&mut placed.object);
        Declaration::new(placed.object, placed.place)
    };
    Ok((given.objects.into_iter().map(declare).collect(), given.origins))
}

fn earlier(path: &Path, source: &SourceArgs) -> Result<Loaded, Failure> {
    let input = source.input();
    let options = Options { namespace: input.namespace(), ..Options::default() };
    let loaded = source::read_path(path, &options)?;
    match loaded.problems.first() {
        Some(error) => Err(Failure::usage(error.to_string())),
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
