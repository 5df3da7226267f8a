//! `seaworthy probe --from`: runs the probes from a pod in the cluster.

use crate::console::Console;
use crate::image::{self, Image};
use crate::runtime::block_on;
use crate::short_help::Brief;
use crate::sources::SourceArgs;
use active_checks::{FILES_DIRECTORY, Options};
use clap::Args;
use pipeline::failure::Failure;
use probe::EXPORT_FILE;
use report::{ProblemKind, Report};
use std::time::Duration;

/// The time allowed for scheduling the pod and pulling its image.
const START_MAX: Duration = Duration::from_mins(2);

#[derive(Args, Debug)]
#[command(next_help_heading = "From inside the cluster")]
pub(super) struct RemoteArgs {
    /// Run the probes from a temporary pod in this namespace, so that cluster DNS and NetworkPolicies apply
    #[arg(long, value_name = "NAMESPACE", conflicts_with_all = ["manifests", "against"])]
    #[arg(brief = "Probe from a temporary pod in this namespace")]
    from: Option<String>,

    /// Add labels, such as `app=checkout`, to the temporary pod that runs the probes. Requires --from
    #[arg(long, value_name = "KEY=VALUE", value_delimiter = ',', value_parser = parse_label, requires = "from")]
    labels: Vec<(String, String)>,

    /// The Seaworthy container image for the temporary pod that the option --from creates. The cluster's nodes must be
    /// able to pull the image [default: $SEAWORTHY_IMAGE, or see `seaworthy version`]
    #[arg(long, value_name = "NAME")]
    image: Option<String>,
}

fn parse_label(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.to_owned(), value.to_owned()))
}

impl RemoteArgs {
    /// Returns the namespace of `--from`.
    pub(super) fn namespace(&self) -> Option<&str> {
        self.from.as_deref()
    }

    /// Runs the probes in `files` from a pod, and returns its report.
    pub(super) fn run(
        &self,
        namespace: &str,
        files: &[(String, Vec<u8>)],
        options: Vec<String>,
        lasts: Duration,
        source: &SourceArgs,
        console: &Console,
    ) -> Result<Report, Failure> {
        let probes = format!("{FILES_DIRECTORY}/{EXPORT_FILE}");
        let arguments = ["probe", "--format", "json", "--targets-from", &probes].map(str::to_owned);
        let arguments = [&arguments[..], &options].concat();

        let image = Image::select(self.image.as_deref());
        image.warn_if_unpublished(console);

        let pull_secrets = image::pull_secrets();
        let options = Options {
            image: &image.name,
            pull_secrets: &pull_secrets,
            step_timeout: START_MAX.saturating_add(lasts),
        };
        let could_not =
            |reason: String| Failure { kind: ProblemKind::CouldNotLook, ..Failure::usage(reason) };
        let config = source.input().access();
        let job = active_checks::run_remote_job(&config, namespace, &self.labels, options, &arguments, files);
        let text = block_on(job).map_err(|error| could_not(error.to_string()))?;
        report::write::from_json(&text).map_err(|error| {
            let begin: String = text.chars().take(200).collect();
            could_not(format!("the probe pod in namespace {namespace} did not print a report ({error}); its log starts with: {begin}"))
        })
    }
}
