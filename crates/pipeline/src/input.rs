//! Loads a cluster or files, and describes that source in a report.

use crate::failure::{Failure, did_you_mean};
use crate::frontend::Frontend;
use crate::repository;
use kubeclient::{Client, ClientConfig, Impersonation};
use object::{GroupResource, ObjectExt, Time};
use report::{CheckResult, Draft, Gap, GapKind, Problem, ProblemKind, Unread};
use source::{Environment, Loaded, Options, Origin, Progress, RepositoryOptions, SourceError};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use view::View;

/// Where the objects come from: files if there are any, and otherwise a cluster.
#[derive(Clone, Debug, Default)]
pub struct Input {
    /// The kubeconfig contexts. Without any, it is the current one.
    pub context: Vec<String>,
    pub kubeconfig: Option<PathBuf>,
    /// Files, directories and archives.
    pub manifests: Vec<PathBuf>,
    pub repository: RepositoryOptions,
    /// The part of `manifests` to read, if they have been rendered already.
    pub environment: Option<Arc<Environment>>,
    /// The time for ages and timeouts, instead of the source's own.
    pub at: Option<Time>,
    /// The namespaces to read. Without any, all are read.
    pub namespace: Vec<String>,
    pub request_timeout: Duration,
    pub impersonate: Impersonation,
}

impl Input {
    /// Selects a file, directory or archive.
    pub fn files(path: &Path) -> Self {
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

    /// Returns `--at` or `--namespace` if one of them is set.
    pub fn narrows(&self) -> Option<&'static str> {
        let at = self.at.is_some().then_some("--at");
        at.or(self.namespace().is_some().then_some("--namespace"))
    }

    /// Reads the selected source, by default kubectl's current cluster. `resources` limits what is read from
    /// a cluster.
    pub fn load(&self, frontend: &dyn Frontend, resources: Option<&[&str]>) -> Result<Loaded, Failure> {
        self.load_with(frontend, resources, false)
    }

    /// Like [`Self::load`], but also reads the manifests of Helm releases and the requests to deprecated APIs.
    pub fn load_with_releases(
        &self,
        frontend: &dyn Frontend,
        resources: Option<&[&str]>,
    ) -> Result<Loaded, Failure> {
        self.load_with(frontend, resources, true)
    }

    fn load_with(
        &self,
        frontend: &dyn Frontend,
        resources: Option<&[&str]>,
        releases: bool,
    ) -> Result<Loaded, Failure> {
        self.read(frontend, &Options { resources, releases, deprecated_apis: releases, ..Options::default() })
    }

    /// Reads the source. The command line overrides the time, namespace and progress callback of `options`.
    pub fn read(&self, frontend: &dyn Frontend, options: &Options<'_>) -> Result<Loaded, Failure> {
        let read_cluster = |config: &ClientConfig, options: &Options<'_>| {
            frontend.block_on(async { source::read_cluster(&Client::open(config).await?, options).await })
        };
        self.read_by(read_cluster, frontend, options)
    }

    /// Like [`Self::read`], with a custom function for reading a live cluster.
    pub fn read_by(
        &self,
        read_cluster: impl FnOnce(&ClientConfig, &Options<'_>) -> Result<Loaded, SourceError>,
        frontend: &dyn Frontend,
        options: &Options<'_>,
    ) -> Result<Loaded, Failure> {
        let loaded = self.with_progress(frontend, options, |options| match &self.manifests[..] {
            [] => read_cluster(&self.access(), options),
            paths => match &self.environment {
                Some(environment) => environment.load(options),
                None => Environment::one(paths, &self.repository, self.namespace())?.load(options),
            },
        })?;
        show_traffic(&loaded, frontend);
        Ok(loaded)
    }

    /// Reads each selected namespace of a live cluster.
    pub(crate) fn read_namespaces(
        &self,
        frontend: &dyn Frontend,
        options: &Options<'_>,
    ) -> Result<Vec<Loaded>, Failure> {
        let all = self.with_progress(frontend, options, |options| {
            frontend.block_on(async {
                source::read_namespaces(&Client::open(&self.access()).await?, options, &self.namespaces())
                    .await
            })
        })?;
        all.last().into_iter().for_each(|loaded| show_traffic(loaded, frontend));
        Ok(all)
    }

    fn with_progress<T>(
        &self,
        frontend: &dyn Frontend,
        options: &Options<'_>,
        read: impl FnOnce(&Options<'_>) -> Result<T, SourceError>,
    ) -> Result<T, Failure> {
        let bar = frontend.progress("reading");
        let show = |progress: &Progress| {
            bar.set_length(progress.total as u64);
            bar.set_position(progress.done as u64);
            bar.set_message(format!("{} objects, {}", progress.objects, progress.last));
        };
        let namespace = self.namespace();
        let progress = Some(&show as &dyn Fn(&Progress));
        let loaded = read(&Options { at: self.at, namespace, progress, ..*options });
        bar.finish_and_clear();
        loaded.map_err(|error| {
            let hint = match &error {
                SourceError::NoSuchNamespace { namespace, .. } => self.suggest_namespace(namespace, frontend),
                SourceError::Discovery { source, .. }
                    if self.impersonate.user.is_some() && source.code() != Some(401) =>
                {
                    return Failure::unchecked(error.to_string()).hint(
                        "--as needs the RBAC verb `impersonate`; test it with `kubectl auth can-i \
                         impersonate users`",
                    );
                }
                _ => None,
            };
            Failure::from(error).with_hints(hint)
        })
    }

    /// Reads the source again without `--namespace`, to find the namespace that was meant.
    fn suggest_namespace(&self, misspelled: &str, frontend: &dyn Frontend) -> Option<String> {
        if self.has_pipe() {
            return None;
        }
        let all = self.in_namespace(None).load(frontend, Some(&["namespaces"])).ok()?;
        namespace_hint(misspelled, &all.view)
    }

    /// Returns whether one of the paths can be read only once.
    pub(crate) fn has_pipe(&self) -> bool {
        self.manifests
            .iter()
            .any(|path| path == Path::new("-") || path.exists() && !path.is_file() && !path.is_dir())
    }

    /// Returns the client configuration, unless the source is files.
    pub fn live(&self) -> Option<ClientConfig> {
        self.manifests.is_empty().then(|| self.access())
    }

    pub fn access(&self) -> ClientConfig {
        let kubeconfigs = match &self.kubeconfig {
            Some(path) => vec![path.clone()],
            None => kubeclient::default_kubeconfigs(),
        };
        ClientConfig {
            kubeconfigs,
            all_must_exist: self.kubeconfig.is_some(),
            context: self.context.first().cloned(),
            in_cluster: std::env::var_os("KUBERNETES_SERVICE_HOST").is_some(),
            request_timeout: self.request_timeout,
            impersonate: self.impersonate.clone(),
        }
    }

    /// Makes the commands in the remedies address the cluster that was read.
    pub(crate) fn target_commands(&self, loaded: &Loaded, draft: &mut report::Draft) {
        let Origin::Cluster { context, .. } = &loaded.origin else { return };

        let is_current = self.context.is_empty();
        let target = rules::CommandTarget {
            kubeconfig: self.kubeconfig.as_deref().and_then(Path::to_str),
            context: Some(context.as_str()).filter(|name| !is_current || *name != "in-cluster"),
            is_current,
        };
        for finding in draft.chapters.iter_mut().flat_map(report::Chapter::all_findings_mut) {
            target.apply(finding);
        }
    }

    /// Returns the selected namespace, if there is exactly one.
    pub fn namespace(&self) -> Option<&str> {
        match self.namespaces()[..] {
            [only] => Some(only),
            _ => None,
        }
    }

    /// Returns the selected namespaces, or nothing for all namespaces.
    pub fn namespaces(&self) -> Vec<&str> {
        let mut namespaces = distinct(&self.namespace);
        // An unset workflow parameter yields an empty value.
        namespaces.retain(|namespace| !namespace.is_empty());
        namespaces
    }

    /// Returns what follows the name of the source in a report.
    pub(crate) fn describe_namespaces(&self) -> String {
        match &self.namespaces()[..] {
            [] => String::new(),
            [namespace] => format!(", namespace {namespace}"),
            several => format!(", namespaces {}", several.join(", ")),
        }
    }

    /// Returns the gap for what `--namespace` leaves out.
    pub(crate) fn other_namespaces(&self) -> Option<Gap> {
        let namespaces = self.namespaces();
        let subject = format!("all namespaces but {}", sample(&namespaces));
        (!namespaces.is_empty()).then(|| Gap::new(GapKind::Excluded, subject, "set by --namespace"))
    }

    /// Returns the values of `--context`.
    pub fn contexts(&self) -> Vec<&str> {
        distinct(&self.context)
    }
}

pub(crate) fn show_traffic(loaded: &Loaded, frontend: &dyn Frontend) {
    if let (Some(traffic), Origin::Cluster { context, .. }) = (loaded.traffic, &loaded.origin) {
        let megabytes = traffic.bytes as f64 / 1e6;
        let requests = report::count_of(traffic.requests, "request");
        frontend.detail(&format!("read {megabytes:.2} MB from context {context} in {requests}"));
    }
}

/// Adds a note about the custom resources that a simulated copy lacks, although no check requires them.
pub(crate) fn note_lost_custom_resources(loaded: &mut Loaded, reads: &[&str]) {
    let lost = loaded.view.unread().iter().filter(|unread| !unread.is_not_given);
    let lost = lost.filter(|unread| is_optional(&unread.resource, reads, &loaded.view));
    let lost: Vec<String> = lost.map(|unread| unread.resource.to_string()).collect();

    if !lost.is_empty() {
        let names = sample(&distinct(&lost));
        loaded.notes.push(format!("the simulation lacks custom resources that could not be listed: {names}"));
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
    report::abbreviate(names, SHOWN_MAX)
}

/// Starts the report of a command that read a source. `reads` lists the resources that the command needs.
pub fn draft(command: &str, loaded: &Loaded, input: &Input, reads: &[&str]) -> Draft {
    let mut draft = Draft::new(command, describe(loaded, input));
    draft.now = Some(loaded.view.now().rfc3339());
    draft.notes.push(loaded.time_note());
    let user = input.impersonate.user.as_ref().filter(|_| input.manifests.is_empty());
    draft.notes.extend(user.map(|user| format!("the cluster was read as user {user:?} (--as)")));
    draft.notes.extend(loaded.notes.iter().cloned());
    for unread in loaded.view.unread() {
        let resource = unread.resource.to_string();
        let mut entry = Unread::new(resource.as_str(), &*unread.reason);
        entry.forbidden = unread.is_forbidden();
        let entry = match unread.namespace.as_deref() {
            Some(namespace) => entry.namespace(namespace),
            None => entry,
        };
        if !unread.is_not_given && is_optional(&unread.resource, reads, &loaded.view) {
            let kind = if entry.forbidden { GapKind::Forbidden } else { GapKind::Unreadable };
            // The record of accesses says whether a claim depends on it.
            draft.gaps.push(Gap::new(kind, resource, entry.reason).affecting_no_claim());
        } else if !unread.is_not_given {
            draft.unread.push(entry);
        } else if reads.contains(&resource.as_str()) {
            // Files lack many kinds; report only those that the command needs.
            draft.unread.push(entry.not_given());
        }
    }
    for problem in &loaded.problems {
        draft.problems.push(Problem::new(ProblemKind::CouldNotLook, problem.to_string()));
    }

    // A report on several environments names their units together.
    if input.environment.as_ref().is_none_or(|environment| environment.name.is_empty()) {
        repository::record_unrendered(&loaded.caveats, &mut draft);
    }
    draft.gaps.extend(loaded.caveats.gaps());
    draft
}

/// Returns whether `reads` selects a resource only through [`source::CUSTOM`]. If such resources cannot be listed,
/// `operator-health` reports them together in one warning.
fn is_optional(resource: &GroupResource, reads: &[&str], view: &View) -> bool {
    let is_custom = &*resource.group != "*" && source::is_custom_group(&resource.group);
    is_custom && reads.contains(&source::CUSTOM) && !names(reads, resource, view)
}

/// Returns whether one of these entries of [`Options::resources`] names a resource.
pub(crate) fn names(entries: &[&str], resource: &GroupResource, view: &View) -> bool {
    entries.iter().any(|entry| match entry.split_once('.') {
        Some((kind, group)) if *group == *resource.group && view.resource_of(group, kind) == *resource => {
            true
        }
        _ => source::is_named(entry, resource, ""),
    })
}

/// Validates the loaded manifests. Returns `None` if there are none.
pub(crate) fn manifests(loaded: &Loaded, input: &Input) -> Option<CheckResult> {
    let manifests = loaded.manifests.iter().map(|placed| (&placed.object, placed.place.as_str()));
    let validated = trial::validate_manifests(manifests, &loaded.view)?;
    Some(repository::complete_validation(validated, &loaded.caveats, &input.namespaces()))
}

fn describe(loaded: &Loaded, input: &Input) -> report::Source {
    let (kind, mut name) = match &loaded.origin {
        Origin::Cluster { context, server } => ("context", format!("{context} ({server})")),
        Origin::Manifests { path, .. } => ("manifests", path.clone()),
        other => ("source", format!("{other:?}")),
    };
    name += &input.describe_namespaces();
    let mut source = report::Source::new(kind, name).objects(loaded.objects);

    // A role that is confined to one namespace selects it without a flag.
    let mut selected = input.namespaces();
    selected.extend(loaded.view.namespace());
    source.narrowed = !selected.is_empty();

    // No result depends on this query, so it gets a record of its own.
    let view = loaded.view.recording();
    if let Some(system) = view.list("namespaces").find(|namespace| namespace.name() == "kube-system") {
        let created = system["metadata"]["creationTimestamp"].str();
        source.cluster_id = system["metadata"]["uid"].as_str().map(|uid| format!("{uid} {created}"));
    }

    if matches!(loaded.origin, Origin::Cluster { .. }) {
        let read = namespaces_of(&loaded.view).into_iter();
        source.namespaces =
            read.filter(|name| selected.is_empty() || selected.contains(name)).map(str::to_owned).collect();
    }

    match loaded.view.kubernetes_version() {
        Some(version) => source.kubernetes_version(version),
        None => source,
    }
}
