//! The change of `--with`: manifests, a Kustomize directory or a Helm chart.

pub mod base;
mod chart;
mod dry_run;
mod manifests;
mod units;
mod verdict;

pub(crate) use verdict::conclude;

use crate::failure::Failure;
use crate::frontend::Frontend;
use crate::input::Input;
use crate::stages::{Cluster, Needs};
use chart::Chart;
use manifests::Manifests;
use object::ObjectExt;
use source::Origins;
use std::path::PathBuf;
use view::View;

/// What the command line says about the change.
#[derive(Clone)]
pub struct ChangeOptions {
    pub paths: Vec<PathBuf>,
    pub release: Option<String>,
    /// Files for `helm --values`.
    pub values: Vec<PathBuf>,
    /// Arguments for `helm --set`.
    pub set: Vec<String>,
    pub repository: source::RepositoryOptions,
    /// Whether the objects are also sent to the live cluster as dry runs.
    pub server_dry_run: bool,
}

/// What to apply to the copy.
pub struct Change {
    content: Content,
    release: Option<String>,
    /// The namespace of a plan's step, which takes the place of `--namespace`.
    namespace: Option<String>,
    server_dry_run: bool,
}

enum Content {
    Manifests(Manifests),
    /// It is rendered later, because the result depends on the cluster.
    Chart(Box<Chart>),
}

impl Change {
    /// Reads the change, if there is one. An unreadable file is an error, because a partial result would mislead.
    pub fn read(options: &ChangeOptions) -> Result<Option<Self>, Failure> {
        let content = match &options.paths[..] {
            [] => return Ok(None),
            [path] if chart::is_chart(path) => Content::Chart(Box::new(Chart::open(path, options)?)),
            paths if paths.iter().any(|path| chart::is_chart(path)) => {
                return Err(Failure::usage("a Helm chart must be the only path of --with")
                    .hint("test each chart on its own, or render them with helm template --include-crds"));
            }
            _ if !options.values.is_empty() || !options.set.is_empty() => {
                return Err(Failure::usage("--values and --set need a Helm chart")
                    .hint("pass a directory with a Chart.yaml, or a packaged chart, to --with"));
            }
            _ => Content::Manifests(Manifests::read(options)?),
        };

        Ok(Some(Self {
            content,
            release: options.release.clone(),
            namespace: None,
            server_dry_run: options.server_dry_run,
        }))
    }

    /// Reads a change for a step of an upgrade, which is one command of Helm or kubectl.
    pub(crate) fn read_step(options: &ChangeOptions) -> Result<Option<Self>, Failure> {
        let mut change = Self::read(options)?;

        if let Some(Self { content: Content::Manifests(manifests), .. }) = &mut change {
            manifests.limit_to_kubectl()?;
        }
        Ok(change)
    }

    pub(crate) fn add_needs(&self, needs: &mut Needs) {
        needs.all_namespaces = true;

        // Custom resources keep their last applied configuration only if they are read by name.
        let Content::Manifests(manifests) = &self.content else { return };
        for manifest in manifests.objects() {
            let (group, kind) = match manifest.kind() {
                "CustomResourceDefinition" => {
                    (manifest["spec"]["group"].str(), manifest["spec"]["names"]["kind"].str())
                }
                kind => (schema::split_api_version(manifest.api_version()).0, kind),
            };
            if source::is_custom_group(group) && !source::has_credentials(group) {
                needs.resources.insert(format!("{kind}.{group}"));
            }
        }
    }

    /// Makes this the step of a plan at an index, with the namespace of the release and of the objects that name none.
    pub(crate) fn in_step(mut self, at: usize, namespace: Option<String>) -> Self {
        if let Content::Chart(chart) = &mut self.content {
            chart.follows_steps = at > 0;
        }
        Self { namespace, ..self }
    }

    /// Returns where the objects are written.
    pub(crate) fn origins(&self) -> Origins {
        match &self.content {
            Content::Manifests(manifests) => manifests.origins.clone(),
            Content::Chart(chart) => chart.origins(),
        }
    }

    pub(crate) fn is_chart(&self) -> bool {
        matches!(self.content, Content::Chart(_))
    }

    /// Returns the manifests for a cluster. Their Secrets still have their values.
    pub(crate) fn render(
        &self,
        view: &View,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<trial::Change, Failure> {
        let (namespace, release) = self.target(view, input, frontend)?;

        let mut change = match (&self.content, release) {
            (Content::Chart(chart), Some(name)) => chart.render(view, &namespace, &name, input, frontend)?,
            (Content::Manifests(manifests), release) => manifests.change(&namespace, release),
            (Content::Chart(_), None) => unreachable!("a chart always has a release"),
        };

        if self.server_dry_run {
            dry_run::send(&mut change, view, input, frontend)?;
        }
        Ok(change)
    }

    /// Like [`Self::render`], for a change that is about to be applied or planned, so that a rejection is an error.
    pub(crate) fn render_accepted(
        &self,
        view: &View,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<trial::Change, Failure> {
        let change = self.render(view, input, frontend)?;

        match change.findings.iter().find(|finding| finding.outcome == report::Outcome::Fail) {
            Some(finding) => Err(Failure::usage(format!("{} {}", finding.object, finding.title))),
            None => Ok(change),
        }
    }

    /// Returns the target namespace and the name of the release. What the command line omits is taken from the one installed
    /// release that fits.
    pub(crate) fn target(
        &self,
        view: &View,
        input: &Input,
        frontend: &dyn Frontend,
    ) -> Result<(String, Option<String>), Failure> {
        let selected = self.namespace.as_deref().map_or_else(|| input.namespaces(), |name| vec![name]);
        let chart = match &self.content {
            Content::Chart(chart) => Some(chart.name.as_str()),
            Content::Manifests(_) => None,
        };

        let fitting = trial::installed_releases(view).filter(|release| {
            let is_named =
                self.release.as_deref().map_or(chart == Some(release.chart), |name| name == release.name);
            is_named && (selected.is_empty() || selected.contains(&release.namespace))
        });
        let mut fitting: Vec<(&str, &str)> =
            fitting.map(|release| (release.namespace, release.name)).collect();
        fitting.dedup();

        if let (Content::Chart(chart), None, true) = (&self.content, &self.release, fitting.is_empty()) {
            fitting = chart.annotated_releases(view, &selected);
        }

        match fitting[..] {
            [] => {
                let named = selected.first().copied().or(view.namespace()).map(str::to_owned);
                let namespace = named.unwrap_or_else(|| default_namespace(input, frontend));
                Ok((namespace, self.release.clone().or(chart.map(str::to_owned))))
            }
            [(namespace, name)] => Ok((namespace.to_owned(), Some(name.to_owned()))),
            _ => {
                let names = fitting.iter().map(|(namespace, name)| format!("{namespace}/{name}"));
                Err(Failure::usage(format!(
                    "the change fits several Helm releases: {}",
                    report::abbreviate(names, 10)
                ))
                .hint("select one with --release NAME and -n NAMESPACE"))
            }
        }
    }
}

impl Cluster<'_> {
    /// Returns the input with the context of this cluster and with `--namespace`, although all namespaces were read.
    pub(crate) fn target_input(&self) -> Input {
        Input { namespace: self.pipeline.options.input.namespace.clone(), ..self.input.clone() }
    }
}

/// Hides the values of Secrets, which a simulation must not get.
pub(crate) fn masked(mut change: trial::Change) -> trial::Change {
    for object in change.objects_mut() {
        source::repository::replace_encrypted(object);
        source::redact::mask(object);
    }
    change
}

/// Returns the namespace that kubectl and Helm would use.
fn default_namespace(input: &Input, frontend: &dyn Frontend) -> String {
    let client = input.live().and_then(|access| frontend.block_on(kubeclient::Client::open(&access)).ok());
    client.map_or_else(|| "default".to_owned(), |client| client.namespace().to_owned())
}
