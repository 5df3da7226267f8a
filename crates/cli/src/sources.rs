//! The source options that all commands share.

use crate::short_help::Brief;
use clap::{ArgAction, Args};
use object::Time;
use pipeline::input::Input;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Go's longest duration, about 292 years. Many more days would overflow a deadline.
const DURATION_MAX: Duration = Duration::from_nanos(i64::MAX as u64);

/// The options that say where objects come from.
///
/// `--context` and `--namespace` take one value. `check` lets both be repeated, and `trial` the first.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Source")]
pub(crate) struct SourceArgs {
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME", action = ArgAction::Set, conflicts_with = "manifests")]
    #[arg(brief = "Use this kubeconfig context")]
    context: Vec<String>,

    /// The kubeconfig file to use [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", conflicts_with = "manifests")]
    kubeconfig: Option<PathBuf>,

    /// Use the current kubeconfig context, or the in-cluster config when running in a pod
    #[arg(long, conflicts_with_all = ["manifests", "context"])]
    current_cluster: bool,

    /// Read Kubernetes objects from this file, directory or archive instead of a cluster. Charts and overlays are
    /// rendered. Can be repeated
    #[arg(long, short = 'f', visible_alias = "filename", value_name = "PATH")]
    manifests: Vec<PathBuf>,

    #[command(flatten)]
    repository: RepositoryArgs,

    /// Compute ages and timeouts as if it were this time, such as 2026-01-15T10:00:00Z
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<Time>,

    /// Limit the command to this namespace. Cluster-scoped objects are included if an object in the namespace uses them
    /// [default: all namespaces]
    #[arg(long, short, value_name = "NAME", action = ArgAction::Set, value_parser = parse_namespace)]
    namespace: Vec<String>,

    /// Use all namespaces, which is the default. As in kubectl, this flag overrides --namespace
    #[arg(long, short = 'A')]
    all_namespaces: bool,

    /// The timeout of each request to the API server
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

// The options for paths with charts, overlays, or the objects of Flux or Argo CD.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct RepositoryArgs {
    /// Read only this environment of a repository, such as clusters/prod or overlays/staging
    #[arg(long, value_name = "NAME")]
    environment: Option<String>,

    /// Let Helm and Kustomize download the remote charts and bases that a repository uses
    #[arg(long)]
    download: bool,
}

impl RepositoryArgs {
    pub(crate) fn options(&self) -> source::RepositoryOptions {
        // A shell completes the name of a directory with a slash.
        let environment = self.environment.as_deref().map(|name| name.trim_end_matches('/').to_owned());
        source::RepositoryOptions { download: self.download, environment }
    }
}

fn parse_namespace(text: &str) -> Result<String, String> {
    if text.contains(',') {
        return Err(
            "this command takes only one namespace; only `seaworthy check` accepts several namespaces"
                .to_owned(),
        );
    }
    Ok(text.trim().to_owned())
}

fn parse_time(text: &str) -> Result<Time, String> {
    Time::parse(text).map_err(|error| format!("{error}; expected a time such as 2026-01-31T09:30:00Z"))
}

pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    match rules::parse_duration(text).filter(|duration| *duration <= DURATION_MAX) {
        Some(Duration::ZERO) => Err("the duration must be greater than zero".to_owned()),
        Some(duration) => Ok(duration),
        None => Err("expected a positive duration such as 90s, 2m or 7d".to_owned()),
    }
}

/// Interprets a name as a path if it exists and contains a slash or a dot, and as a context otherwise.
pub(crate) fn named(name: &str, kubeconfig: Option<&Path>, request_timeout: Duration) -> Input {
    if name == "-" || name.contains(['/', '.']) && Path::new(name).exists() {
        return Input::files(Path::new(name));
    }
    cluster(Some(name), kubeconfig, request_timeout)
}

/// Selects a kubeconfig context, by default the current one.
pub(crate) fn cluster(name: Option<&str>, kubeconfig: Option<&Path>, request_timeout: Duration) -> Input {
    Input {
        context: name.map(str::to_owned).into_iter().collect(),
        kubeconfig: kubeconfig.map(Path::to_owned),
        request_timeout,
        impersonate: crate::impersonation::selected(),
        ..Input::default()
    }
}

impl SourceArgs {
    /// Returns whether a source was selected explicitly.
    pub(crate) fn is_given(&self) -> bool {
        self.current_cluster
            || !self.context.is_empty()
            || self.kubeconfig.is_some()
            || !self.manifests.is_empty()
    }

    pub(crate) fn input(&self) -> Input {
        Input {
            context: self.context.clone(),
            manifests: self.manifests.clone(),
            repository: self.repository.options(),
            at: self.at,
            namespace: if self.all_namespaces { Vec::new() } else { self.namespace.clone() },
            ..cluster(None, self.kubeconfig.as_deref(), self.request_timeout)
        }
    }
}
