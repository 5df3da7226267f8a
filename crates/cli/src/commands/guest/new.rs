//! `seaworthy guest new`: writes a scenario for an operator.

use crate::commands::{CommandOutput, scenario_input};
use crate::failure::Failure;
use crate::files;
use clap::Args;
use scaffold::{Options, ScaffoldError};
use std::path::{Path, PathBuf};

/// Write a scenario for an operator, from the manifests that deploy it
///
/// They are its definitions, roles, webhooks and its Deployment, as kubebuilder has them in config, or as one file for
/// kubectl apply. The scenario creates an object, has things go wrong, and says what must hold.
#[derive(Args, Debug)]
pub(super) struct NewArgs {
    /// The file or the folder with the manifests, or -; a kustomization in it or in its folder default is built
    #[arg(value_name = "PATH", default_value = "config")]
    manifests: PathBuf,

    /// The Deployment that is the operator, if there are several
    #[arg(long, value_name = "NAME")]
    deployment: Option<String>,

    /// A file with the objects to create; by default one of PATH/samples, or the least that a definition allows
    #[arg(long, value_name = "FILE")]
    sample: Option<PathBuf>,

    /// Keep the values of Secrets; by default they are replaced with "redacted"
    #[arg(long)]
    secrets: bool,

    /// The program, as guest build makes it
    #[arg(long, value_name = "FILE", default_value = "operator.wasm")]
    program: String,

    /// Where the scenario is written; what it takes from the manifests comes beside it
    #[arg(long, short, value_name = "FILE", default_value = "scenario.yaml")]
    out: PathBuf,
}

pub(super) fn run(args: &NewArgs) -> Result<CommandOutput, Failure> {
    let objects_path = args.out.with_extension("objects.yaml");
    if let Some(taken) = [&args.out, &objects_path].into_iter().find(|path| path.exists()) {
        let message = format!("{} is there already", taken.display());
        return Err(Failure::usage(message).hint("--out names another file"));
    }
    let options = Options {
        manifests: args.manifests.clone(),
        deployment: args.deployment.clone(),
        sample: args.sample.clone(),
        keep_secrets: args.secrets,
    };
    let objects_file = objects_path.file_name().unwrap_or_default().to_string_lossy();
    let relative = |path: &Path| files::relative(path, &args.out.with_file_name("."));
    let generated = scaffold::generate(&options, Path::new(&args.program), &objects_file, &relative)?;
    files::write_private(&objects_path, &generated.objects)?;
    files::write_private(&args.out, &generated.scenario)?;
    let out = args.out.to_string_lossy();
    scenario_input::read(&out).map_err(|failure| {
        let objects = objects_path.display();
        failure.hint(format!("{out} and {objects} are written, and do not run until that is mended"))
    })?;
    let notes: String = generated.notes.iter().map(|note| format!("note: {note}\n")).collect();
    Ok(CommandOutput::Text(format!(
        "{notes}{out} is written. Build the operator, then run it:\n  seaworthy guest build ./cmd -o {}\n  seaworthy simulate \
         {out} --seeds 20\n",
        args.program
    )))
}

impl From<ScaffoldError> for Failure {
    fn from(error: ScaffoldError) -> Self {
        let failure = Self::usage(error.to_string());
        let hint = match error {
            ScaffoldError::Source(error) => return Self::from(*error),
            ScaffoldError::Manifest(_) => return failure,
            ScaffoldError::HelmChart { .. } => {
                "helm template --include-crds --namespace NAME CHART | seaworthy guest new -"
            }
            ScaffoldError::TooManyFiles { .. } => "name the folder with the manifests",
            ScaffoldError::Kustomize { .. } => {
                "name a file with all manifests instead, such as dist/install.yaml of make build-installer"
            }
            ScaffoldError::NoDeployment { .. } => {
                "name the folder or the file by which the operator is deployed"
            }
            ScaffoldError::AmbiguousDeployment { .. } => {
                "--deployment names the one of these that is the operator"
            }
            ScaffoldError::NoCrd { .. } => "--sample names a file with what the operator works on",
        };
        failure.hint(hint)
    }
}
