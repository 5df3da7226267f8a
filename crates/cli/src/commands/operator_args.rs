//! The options that select an operator's manifests and samples, shared by `guest new` and `explore guest:…`.

use clap::Args;
use std::path::PathBuf;

/// `--namespace` belongs here too, but `explore` also uses it for clusters, so each command declares it.
#[derive(Args, Debug, Default, PartialEq)]
pub(super) struct OperatorArgs {
    /// The file, directory or Helm chart with the manifests that deploy the operator [default: a usual directory such as
    /// config or deploy, or a chart]
    #[arg(long, value_name = "PATH", help_heading = "Operator")]
    pub config: Option<PathBuf>,

    /// A file or directory with more objects that the operator needs, such as CRDs. Can be repeated
    #[arg(long, value_name = "PATH", help_heading = "Operator")]
    include: Vec<PathBuf>,

    /// The name of the Deployment that runs the operator. Needed if the manifests contain several Deployments
    #[arg(long, value_name = "NAME", help_heading = "Operator")]
    deployment: Option<String>,

    /// The kind of custom resource to test. Can be repeated [default: the operator's main kind]
    #[arg(long, value_name = "KIND", help_heading = "Operator")]
    kind: Vec<String>,

    /// A file with sample objects for your operator to reconcile. Can be repeated [default: a sample from
    /// config/samples, or from the examples in the repository]
    #[arg(long, value_name = "FILE", help_heading = "Operator")]
    sample: Vec<PathBuf>,

    /// A Go program, compiled by `seaworthy guest build`, that plays the containers with this name. Can be repeated
    #[arg(long, value_name = "CONTAINER=FILE", help_heading = "Operator")]
    pod: Vec<String>,

    /// Keep the values of the Secrets in the operator's manifests. By default, the values are replaced with "redacted"
    #[arg(long, help_heading = "Operator")]
    secrets: bool,
}

impl OperatorArgs {
    pub(super) fn is_given(&self) -> bool {
        *self != Self::default()
    }

    #[cfg(feature = "guest")]
    pub(super) fn options(
        &self,
        manifests: Option<&PathBuf>,
        namespace: Option<&str>,
    ) -> Result<scaffold::Options, pipeline::failure::Failure> {
        if let Some(name) = namespace.filter(|name| !object::names::dns1123_label_errors(name).is_empty()) {
            let message = format!("--namespace {name:?}: not a valid name of a namespace");
            return Err(pipeline::failure::Failure::usage(message)
                .hint("use at most 63 lowercase letters, digits and hyphens"));
        }

        let pod_program = |text: &String| {
            text.parse()
                .map_err(|error| pipeline::failure::Failure::usage(format!("--pod {text:?}: {error}")))
        };
        Ok(scaffold::Options {
            pod_programs: self.pod.iter().map(pod_program).collect::<Result<_, _>>()?,
            manifests: manifests.or(self.config.as_ref()).cloned().unwrap_or_else(scaffold::default_path),
            includes: self.include.clone(),
            deployment: self.deployment.clone(),
            namespace: namespace.map(str::to_owned),
            samples: self.sample.clone(),
            kinds: self.kind.clone(),
            keep_secrets: self.secrets,
        })
    }
}

#[cfg(feature = "guest")]
pub(super) fn scaffold_failure(error: scaffold::ScaffoldError) -> pipeline::failure::Failure {
    use pipeline::failure::Failure;
    use scaffold::ScaffoldError;

    let failure = Failure::usage(error.to_string());
    let hint = match error {
        ScaffoldError::Source(error) => return Failure::from(*error),
        ScaffoldError::Manifest(_) | ScaffoldError::NotServed { .. } => return failure,
        ScaffoldError::HelmChart { .. } => {
            "render it yourself: helm template --include-crds --namespace NAME CHART | seaworthy guest new -"
        }
        ScaffoldError::TooManyFiles { .. } => {
            "give the directory that contains only the operator's manifests"
        }
        ScaffoldError::Kustomize { .. } => {
            "give a single file with all manifests instead, such as dist/install.yaml from make build-installer"
        }
        ScaffoldError::NoDeployment { .. } => "correct or omit --deployment",
        ScaffoldError::UnknownKind { .. } => "correct --kind, or add the CRD with --include PATH",
        ScaffoldError::AmbiguousDeployment { .. } => {
            "select the operator's Deployment with --deployment NAME"
        }
        ScaffoldError::NoCrd { .. } => {
            "add the CRDs with --include PATH, or use --sample FILE to give the objects that the operator reconciles"
        }
    };
    failure.hint(hint)
}
