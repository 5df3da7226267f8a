//! The source options that all commands share, and the description of the source in a report.

use crate::console::Console;
use crate::failure::{Failure, did_you_mean};
use clap::{ArgAction, Args};
use kubeclient::{Client, ClientConfig};
use object::{GoDuration, GroupResource, ObjectExt, Time};
use report::{CheckResult, Draft, Problem, ProblemKind, Unread};
use source::{Loaded, NowFrom, Options, Origin, Progress, SourceError};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;
use view::View;

/// The options that say where objects come from.
///
/// `--context` and `--namespace` take one value. `check` redefines them so that they can be repeated.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Source")]
pub(crate) struct SourceArgs {
    /// The kubeconfig context to use
    #[arg(long, value_name = "NAME", action = ArgAction::Set, conflicts_with = "manifests")]
    context: Vec<String>,

    /// The kubeconfig file to use [default: $KUBECONFIG, or ~/.kube/config]
    #[arg(long, value_name = "FILE", conflicts_with = "manifests")]
    kubeconfig: Option<PathBuf>,

    /// Use the current kubeconfig context, or the in-cluster config when running in a pod
    #[arg(long, conflicts_with_all = ["manifests", "context"])]
    current_cluster: bool,

    /// Read Kubernetes objects from this file, directory or archive instead of a cluster. Can be repeated
    #[arg(long, short = 'f', visible_alias = "filename", value_name = "PATH")]
    manifests: Vec<PathBuf>,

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
    let duration =
        GoDuration::parse(text).map_err(|error| format!("{error}; expected a duration such as 90s or 2m"))?;
    let duration = Some(duration).filter(|duration| duration.as_nanos() > 0).map(GoDuration::to_std);
    duration.ok_or_else(|| "the duration must be greater than zero".to_owned())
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
        let (context, kubeconfig) =
            (name.map(str::to_owned).into_iter().collect(), kubeconfig.map(Path::to_owned));
        Self { context, kubeconfig, request_timeout, ..Self::default() }
    }

    /// Selects a file, directory or archive.
    pub(crate) fn files(path: &Path) -> Self {
        Self { manifests: vec![path.to_owned()], ..Self::default() }
    }

    /// Returns the same options for one context.
    pub(crate) fn in_context(&self, context: &str) -> Self {
        Self { context: vec![context.to_owned()], ..self.clone() }
    }

    /// Returns the same options for one namespace, or for all of them.
    pub(crate) fn in_namespace(&self, namespace: Option<&str>) -> Self {
        Self { namespace: namespace.map(str::to_owned).into_iter().collect(), ..self.clone() }
    }

    /// Returns whether a source was selected explicitly.
    pub(crate) fn is_given(&self) -> bool {
        self.current_cluster
            || !self.context.is_empty()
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

    /// Like [`Self::load`], but also reads the manifests of Helm releases and the requests to deprecated APIs.
    pub(crate) fn load_with_releases(
        &self,
        console: &Console,
        resources: Option<&[&str]>,
    ) -> Result<Loaded, Failure> {
        self.load_with(console, resources, true)
    }

    /// Reads all built-in resources, the Helm releases, and the custom resources that `reads` selects.
    pub(crate) fn load_for_simulation(&self, console: &Console, reads: &[&str]) -> Result<Loaded, Failure> {
        let mut loaded = self.load_with_releases(console, Some(&[&[source::BUILT_IN], reads].concat()))?;
        let lost = loaded.view.unread().iter().filter(|unread| !unread.is_not_given);
        let lost = lost.filter(|unread| is_optional(&unread.resource, reads, &loaded.view));
        let lost: Vec<String> = lost.map(|unread| unread.resource.to_string()).collect();
        if !lost.is_empty() {
            let names = sample(&distinct(&lost));
            loaded
                .notes
                .push(format!("the simulation lacks custom resources that could not be listed: {names}"));
        }
        Ok(loaded)
    }

    fn load_with(
        &self,
        console: &Console,
        resources: Option<&[&str]>,
        releases: bool,
    ) -> Result<Loaded, Failure> {
        self.read(console, &Options { resources, releases, deprecated_apis: releases, ..Options::default() })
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
        loaded.map_err(|error| {
            let hint = match &error {
                SourceError::NoSuchNamespace { namespace, .. } => self.suggest_namespace(namespace, console),
                _ => None,
            };
            Failure::from(error).with_hints(hint)
        })
    }

    /// Reads the source again without `--namespace`, to find the namespace that was meant.
    fn suggest_namespace(&self, misspelled: &str, console: &Console) -> Option<String> {
        // A pipe cannot be read twice.
        let is_stored = |path: &PathBuf| path.is_file() || path.is_dir();
        if !self.manifests.iter().all(is_stored) {
            return None;
        }
        let all = self.in_namespace(None).load(console, Some(&["namespaces"])).ok()?;
        namespace_hint(misspelled, &all.view)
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
            context: self.context.first().cloned(),
            in_cluster: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
            request_timeout: self.request_timeout,
            impersonate: crate::impersonation::selected(),
        }
    }

    /// Returns the selected namespace, if there is exactly one.
    pub(crate) fn namespace(&self) -> Option<&str> {
        match self.namespaces()[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Returns the selected namespaces, or nothing for all namespaces.
    pub(crate) fn namespaces(&self) -> Vec<&str> {
        let mut namespaces = distinct(&self.namespace);
        // An unset workflow parameter yields an empty value.
        namespaces.retain(|namespace| !namespace.is_empty() && !self.all_namespaces);
        namespaces
    }

    /// Returns the values of `--context`.
    pub(crate) fn contexts(&self) -> Vec<&str> {
        distinct(&self.context)
    }
}

fn distinct(names: &[String]) -> Vec<&str> {
    let mut seen = BTreeSet::new();
    names.iter().map(String::as_str).filter(|name| seen.insert(*name)).collect()
}

/// Returns the namespaces that a view has as objects or in which it has objects.
pub(crate) fn namespaces_of(view: &View) -> BTreeSet<&str> {
    let used = view.snapshot().iter().map(|(_, object)| object.namespace()).filter(|name| !name.is_empty());
    used.chain(view.list("namespaces").map(ObjectExt::name)).collect()
}

/// Suggests the closest namespace of a view, or lists some of them.
pub(crate) fn namespace_hint(misspelled: &str, view: &View) -> Option<String> {
    let known: Vec<&str> = namespaces_of(view).into_iter().collect();
    let all = || (!known.is_empty()).then(|| format!("existing namespaces: {}", sample(&known)));
    did_you_mean(misspelled, known.iter().copied()).or_else(all)
}

/// Joins the first names with commas, and counts the rest.
pub(crate) fn sample(names: &[&str]) -> String {
    const SHOWN_MAX: usize = 10;
    let (shown, rest) = names.split_at(names.len().min(SHOWN_MAX));
    if rest.is_empty() { shown.join(", ") } else { format!("{} and {} more", shown.join(", "), rest.len()) }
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
        _ if now == latest => format!("ages are computed at {now} ({from})"),
        NowFrom::Renewals => format!(
            "the input was exported between {now} and {latest}, according to its Leases and node heartbeats"
        ),
        _ => format!(
            "the input was exported at an unknown time, not before {now}; pass --at TIME if you know when"
        ),
    });
    let user = crate::impersonation::selected().user.filter(|_| args.manifests.is_empty());
    draft.notes.extend(user.map(|user| format!("the cluster was read as user {user:?} (--as)")));
    draft.notes.extend(loaded.notes.iter().cloned());
    for unread in loaded.view.unread() {
        let resource = unread.resource.to_string();
        let entry = Unread::new(resource.as_str(), &*unread.reason);
        let entry = match unread.namespace.as_deref() {
            Some(namespace) => entry.namespace(namespace),
            None => entry,
        };
        if !unread.is_not_given {
            draft.unread.extend(Some(entry).filter(|_| !is_optional(&unread.resource, reads, &loaded.view)));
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

/// Returns whether `reads` selects a resource only through [`source::CUSTOM`]. If such resources cannot be listed,
/// `operator-health` reports them together in one warning.
fn is_optional(resource: &GroupResource, reads: &[&str], view: &View) -> bool {
    let names_it = |entry: &&str| match entry.split_once('.') {
        Some((kind, group)) if *group == *resource.group && view.resource_of(group, kind) == *resource => {
            true
        }
        _ => source::is_named(entry, resource, ""),
    };
    let is_custom = &*resource.group != "*" && source::is_custom_group(&resource.group);
    is_custom && reads.contains(&source::CUSTOM) && !reads.iter().any(names_it)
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
    match &args.namespaces()[..] {
        [] => {}
        [namespace] => name.push_str(&format!(", namespace {namespace}")),
        several => name.push_str(&format!(", namespaces {}", several.join(", "))),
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
