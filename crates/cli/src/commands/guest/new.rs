//! `seaworthy guest new`: writes a scenario for an operator.

use crate::commands::operator_args::{OperatorArgs, scaffold_failure};
use crate::commands::scenario_input;
use crate::outcome::CommandOutput;
use crate::short_help::{Brief, BriefShared};
use clap::Args;
use pipeline::failure::Failure;
use pipeline::files;
use std::path::{Path, PathBuf};

const EXAMPLES: &str = "\
Examples:
  # In a kubebuilder project, read ./config and write scenario.yaml
  seaworthy guest new

  # Read a single install file, and create the objects in sample.yaml
  seaworthy guest new dist/install.yaml --sample sample.yaml

  # Test two kinds, whose CRDs are not among the manifests
  seaworthy guest new deploy --include crds --kind Cluster --kind Backup

  # Read a Helm chart with other values than its defaults
  helm template --include-crds ./chart --set replicas=2 | seaworthy guest new -

  # Write the skeleton of a program that plays the container redis
  seaworthy guest new --skeleton redis:6379";

/// Generate a scenario from an operator's manifests
///
/// Reads the operator's CRDs, RBAC roles, webhooks and Deployment, and writes a scenario file for `seaworthy simulate`.
/// The scenario creates a custom resource, injects faults into the operator, and checks general rules (properties).
#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
#[command(brief_shared("sample", "Objects for the operator to reconcile"))]
pub(super) struct NewArgs {
    /// The file or directory with the operator's manifests, or `-` for stdin. The same as --config
    #[arg(value_name = "PATH", conflicts_with = "config")]
    #[arg(brief = "The operator's manifests")]
    manifests: Option<PathBuf>,

    /// Your operator, compiled to a WebAssembly file. To create the file, run `seaworthy guest build`
    #[arg(long, value_name = "FILE", default_value = "operator.wasm")]
    #[arg(brief = "The operator, compiled to WebAssembly")]
    program: String,

    /// The scenario file to write. Seaworthy saves a copy of the operator's manifests next to this file
    #[arg(long, short, value_name = "FILE", default_value = "scenario.yaml")]
    #[arg(brief = "The scenario file to write")]
    out: PathBuf,

    /// Instead of a scenario, write the skeleton of a Go program that plays a container to which the operator connects
    #[arg(long, value_name = "CONTAINER:PORT", conflicts_with_all = ["manifests", "program", "out", "OperatorArgs", "namespace"])]
    skeleton: Option<scaffold::Skeleton>,

    #[command(flatten)]
    operator: OperatorArgs,

    /// The namespace for the operator's manifests and samples that name none
    #[arg(long, short, value_name = "NAME", help_heading = "Operator")]
    namespace: Option<String>,
}

pub(super) fn run(args: &NewArgs) -> Result<CommandOutput, Failure> {
    if let Some(skeleton) = &args.skeleton {
        return write_skeleton(skeleton);
    }

    let objects_path = args.out.with_extension("objects.yaml");
    if let Some(taken) = [&args.out, &objects_path].into_iter().find(|path| path.exists()) {
        let message = format!("{} already exists", taken.display());
        return Err(
            Failure::usage(message).hint("remove the existing file, or choose another file with --out")
        );
    }
    let options = args.operator.options(args.manifests.as_ref(), args.namespace.as_deref())?;
    let objects_file = objects_path.file_name().unwrap_or_default().to_string_lossy();
    let relative = |path: &Path| files::relative(path, &args.out.with_file_name("."));
    let generated = scaffold::generate(&options, Path::new(&args.program), &objects_file, &relative)
        .map_err(scaffold_failure)?;
    files::write_private(&objects_path, &generated.objects)?;
    files::write_private(&args.out, &generated.scenario)?;
    let out = args.out.to_string_lossy();
    scenario_input::read(&out).map_err(|failure| {
        let objects = objects_path.display();
        failure.hint(format!(
            "the generated files {out} and {objects} contain an error; correct the error before you run the scenario"
        ))
    })?;
    let notes: String = generated.notes.iter().map(|note| format!("note: {note}\n")).collect();
    Ok(CommandOutput::Text(format!(
        "{notes}Wrote {out}. Build the operator, then run it:\n  seaworthy guest build ./cmd -o {}\n  seaworthy simulate \
         {out} --seeds 20\n",
        args.program
    )))
}

fn write_skeleton(skeleton: &scaffold::Skeleton) -> Result<CommandOutput, Failure> {
    let directory = skeleton.directory();
    std::fs::create_dir(&directory)
        .map_err(|error| Failure::usage(format!("cannot create directory {directory}: {error}")))?;
    for (name, text) in skeleton.files() {
        files::write_private(&Path::new(&directory).join(name), &text)?;
    }

    let container = &skeleton.container;
    Ok(CommandOutput::Text(format!(
        "Wrote {directory}/main.go. Make it answer the operator, then build and use it:
  (cd {directory} && seaworthy guest build -o pod.wasm)
  seaworthy explore guest:operator.wasm --pod {container}={directory}/pod.wasm
In a scenario file, add it to topology.components:
  {directory}: {{program: \"guest:{directory}/pod.wasm\", pods: {{container: {container}}}}}
"
    )))
}
