//! The source options that all commands share, and the description of the source in a report.

use crate::console::Console;
use crate::failure::Failure;
use clap::Args;
use kubeclient::{Client, ClientConfig};
use object::{GoDuration, Time};
use report::{CheckResult, Draft, Problem, ProblemKind, Unread};
use source::{Loaded, NowFrom, Options, Origin, Progress, SourceError};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The options that say where objects come from.
#[derive(Args, Debug)]
#[command(next_help_heading = "Source")]
pub(crate) struct SourceArgs {
    /// The kubeconfig context of a live cluster, instead of the current one
    #[arg(long, value_name = "NAME", conflicts_with = "manifests")]
    context: Option<String>,

    /// The kubeconfig, instead of KUBECONFIG and ~/.kube/config
    #[arg(long, value_name = "FILE", conflicts_with = "manifests")]
    kubeconfig: Option<PathBuf>,

    /// The cluster that kubectl would talk to, or in a pod its own: for commands that take none unless it is named
    #[arg(long, conflicts_with_all = ["manifests", "context"])]
    current_cluster: bool,

    /// A file, folder or archive, or - for the standard input, with manifests or what kubectl get -o json|yaml wrote; may
    /// be given several times
    #[arg(long, short = 'f', value_name = "PATH")]
    manifests: Vec<PathBuf>,

    /// Judge ages and waits as of this moment (RFC 3339), instead of the source's own
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<Time>,

    /// Look only at this namespace, and of what lies in none at what its objects use
    #[arg(long, short, value_name = "NAME")]
    namespace: Option<String>,

    /// How long one request to the API server may take
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = parse_duration)]
    request_timeout: Duration,
}

fn parse_time(text: &str) -> Result<Time, String> {
    Time::parse(text).map_err(|error| format!("{error}; write it as in 2026-01-31T09:30:00Z"))
}

pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let duration = GoDuration::parse(text).map_err(|error| format!("{error}; write it as in 90s or 2m"))?;
    let duration = Some(duration).filter(|duration| duration.as_nanos() > 0).map(GoDuration::to_std);
    duration.ok_or_else(|| "it must be longer than nothing".to_owned())
}

impl SourceArgs {
    /// Interprets a name as a path if it exists and contains a slash or a dot, and as a context otherwise.
    pub(crate) fn named(name: &str, kubeconfig: Option<&Path>, request_timeout: Duration) -> Self {
        if name == "-" || name.contains(['/', '.']) && Path::new(name).exists() {
            return Self::files(Path::new(name));
        }
        Self::context(name, kubeconfig, request_timeout)
    }

    /// Selects a kubeconfig context.
    pub(crate) fn context(name: &str, kubeconfig: Option<&Path>, request_timeout: Duration) -> Self {
        Self::cluster(Some(name), kubeconfig, request_timeout)
    }

    /// Selects a kubeconfig context, by default the current one.
    pub(crate) fn cluster(name: Option<&str>, kubeconfig: Option<&Path>, request_timeout: Duration) -> Self {
        let (context, kubeconfig) = (name.map(str::to_owned), kubeconfig.map(Path::to_owned));
        Self {
            context,
            kubeconfig,
            manifests: Vec::new(),
            current_cluster: false,
            at: None,
            namespace: None,
            request_timeout,
        }
    }

    /// Selects a file, directory or archive.
    pub(crate) fn files(path: &Path) -> Self {
        let (manifests, request_timeout) = (vec![path.to_owned()], Duration::ZERO);
        Self {
            context: None,
            kubeconfig: None,
            manifests,
            current_cluster: false,
            at: None,
            namespace: None,
            request_timeout,
        }
    }

    /// Returns whether a source was selected explicitly.
    pub(crate) fn is_given(&self) -> bool {
        self.current_cluster
            || self.context.is_some()
            || self.kubeconfig.is_some()
            || !self.manifests.is_empty()
    }

    /// Returns `--at` or `--namespace` if one of them is set.
    pub(crate) fn narrows(&self) -> Option<&'static str> {
        let at = self.at.is_some().then_some("--at");
        at.or(self.namespace().is_some().then_some("--namespace"))
    }

    /// Reads the selected source, by default kubectl's current cluster. `resources` limits what is read from
    /// a cluster.
    pub(crate) fn load(&self, console: &Console, resources: Option<&[&str]>) -> Result<Loaded, Failure> {
        self.load_with(console, resources, false)
    }

    /// Like [`Self::load`], but also keeps the manifests of Helm releases.
    pub(crate) fn load_with_releases(
        &self,
        console: &Console,
        resources: Option<&[&str]>,
    ) -> Result<Loaded, Failure> {
        self.load_with(console, resources, true)
    }

    fn load_with(
        &self,
        console: &Console,
        resources: Option<&[&str]>,
        releases: bool,
    ) -> Result<Loaded, Failure> {
        self.read(console, &Options { resources, releases, ..Options::default() })
    }

    /// Reads the source. The command line overrides the time, namespace and progress callback of `options`.
    pub(crate) fn read(&self, console: &Console, options: &Options<'_>) -> Result<Loaded, Failure> {
        let read_cluster = |config: &ClientConfig, options: &Options<'_>| {
            crate::runtime::block_on(async {
                source::read_cluster(&Client::open(config).await?, options).await
            })
        };
        self.read_by(read_cluster, console, options)
    }

    /// Like [`Self::read`], with a custom function for reading a live cluster.
    pub(crate) fn read_by(
        &self,
        read_cluster: impl FnOnce(&ClientConfig, &Options<'_>) -> Result<Loaded, SourceError>,
        console: &Console,
        options: &Options<'_>,
    ) -> Result<Loaded, Failure> {
        let bar = console.progress("reading");
        let show = |progress: &Progress| {
            bar.set_length(progress.total as u64);
            bar.set_position(progress.done as u64);
            bar.set_message(format!("{} objects, {}", progress.objects, progress.last));
        };
        let (namespace, progress) = (self.namespace(), Some(&show as &dyn Fn(&Progress)));
        let options = Options { at: self.at, namespace, progress, ..*options };
        let loaded = match &self.manifests[..] {
            [] => read_cluster(&self.access(), &options),
            paths => source::read_paths(paths, &options),
        };
        bar.finish_and_clear();
        Ok(loaded?)
    }

    /// Returns the client configuration, unless the source is files.
    pub(crate) fn live(&self) -> Option<ClientConfig> {
        self.manifests.is_empty().then(|| self.access())
    }

    pub(crate) fn access(&self) -> ClientConfig {
        let kubeconfigs = match &self.kubeconfig {
            Some(path) => vec![path.clone()],
            None => kubeconfigs(std::env::var_os("KUBECONFIG"), home()),
        };
        ClientConfig {
            kubeconfigs,
            all_must_exist: self.kubeconfig.is_some(),
            context: self.context.clone(),
            in_cluster: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
            request_timeout: self.request_timeout,
        }
    }

    /// Returns the value of `--namespace`.
    pub(crate) fn namespace(&self) -> Option<&str> {
        // An unset workflow parameter yields an empty value.
        self.namespace.as_deref().filter(|namespace| !namespace.is_empty())
    }
}

/// Returns the kubeconfigs that kubectl would read.
fn kubeconfigs(variable: Option<OsString>, home: Option<PathBuf>) -> Vec<PathBuf> {
    let listed: Vec<PathBuf> =
        variable.iter().flat_map(std::env::split_paths).filter(|path| !path.as_os_str().is_empty()).collect();
    if listed.is_empty() { home.map(|home| home.join(".kube/config")).into_iter().collect() } else { listed }
}

fn home() -> Option<PathBuf> {
    let home = std::env::var_os("HOME").or_else(|| std::env::var_os("USERPROFILE"));
    home.filter(|home| !home.is_empty()).map(PathBuf::from)
}

/// Starts the report of a command that read a source. `reads` lists the resources that the command needs.
pub(crate) fn draft(command: &str, loaded: &Loaded, args: &SourceArgs, reads: &[&str]) -> Draft {
    let mut draft = Draft::new(command, describe(loaded, args));
    draft.now = Some(loaded.view.now().rfc3339());
    let (now, latest) = (loaded.view.now(), loaded.view.latest());
    let from = loaded.now_from;
    draft.notes.push(match from {
        _ if now == latest => format!("times are judged as of {now}: {from}"),
        NowFrom::Renewals => format!("these objects were read between {now} and {latest}: {from}"),
        _ => format!("it is not said when these objects were read: at {now}, {from}, or later"),
    });
    draft.notes.extend(loaded.notes.iter().cloned());
    for unread in loaded.view.unread() {
        let resource = unread.resource.to_string();
        let entry = Unread::new(resource.as_str(), &*unread.reason);
        let entry = match unread.namespace.as_deref() {
            Some(namespace) => entry.namespace(namespace),
            None => entry,
        };
        if !unread.is_not_given {
            draft.unread.push(entry);
        } else if reads.contains(&resource.as_str()) {
            // Files lack many kinds; report only those that the command needs.
            draft.unread.push(entry.not_given());
        }
    }
    for trouble in &loaded.troubles {
        draft.problems.push(Problem::new(ProblemKind::CouldNotLook, trouble.to_string()));
    }
    draft
}

/// Validates the loaded manifests. Returns `None` if there are none.
pub(crate) fn manifests(loaded: &Loaded) -> Option<CheckResult> {
    let manifests = loaded.manifests.iter().map(|placed| (&placed.object, placed.place.as_str()));
    trial::validate_manifests(manifests, &loaded.view)
}

fn describe(loaded: &Loaded, args: &SourceArgs) -> report::Source {
    let (kind, mut name) = match &loaded.origin {
        Origin::Cluster { context, server } => ("context", format!("{context} ({server})")),
        Origin::Manifests { path, .. } => ("manifests", path.clone()),
        other => ("source", format!("{other:?}")),
    };
    if let Some(namespace) = args.namespace() {
        name.push_str(&format!(", namespace {namespace}"));
    }
    let source = report::Source::new(kind, name).objects(loaded.objects);
    match loaded.view.kubernetes_version() {
        Some(version) => source.kubernetes_version(version),
        None => source,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn kubeconfigs_are_found_as_kubectl_finds_them() {
        let home = || Some(PathBuf::from("/users/me"));
        assert_eq!(kubeconfigs(None, home()), [Path::new("/users/me/.kube/config")]);
        assert_eq!(kubeconfigs(Some(OsString::new()), home()), [Path::new("/users/me/.kube/config")]);
        let listed = std::env::join_paths(["/a", "", "/b"]).unwrap();
        assert_eq!(kubeconfigs(Some(listed), home()), [Path::new("/a"), Path::new("/b")]);
        assert!(kubeconfigs(None, None).is_empty());
    }
}
