//! Renders a Helm chart for a cluster, as the next revision of its release.

mod capabilities;
mod installed;
mod values;

pub(super) use capabilities::{api_versions, kube_version};
pub(super) use values::Comparison;

use super::ChangeOptions;
use crate::failure::Failure;
use crate::files;
use crate::frontend::Frontend;
use crate::input::Input;
use kubeclient::ClientConfig;
use object::{ObjectExt, Value, json};
use report::{Finding, Gap, GapKind, ObjectRef, Outcome};
use source::render::{self, ChartContents, ChartInput, ChartObject, HelmServer, RenderError, ValuesFile};
use source::repository::RenderedObject;
use source::{Origins, StoredRelease};
use std::path::Path;
use std::sync::OnceLock;
use trial::{ChangeUnit, HelmRelease, InstalledRelease, Tool};
use view::View;

const VALUES_BYTES_MAX: u64 = 16 << 20;

pub(super) struct Chart {
    /// The name in its `Chart.yaml`.
    pub(super) name: String,
    /// Whether earlier steps of a plan change the cluster, which Helm's dry run would not see.
    pub(super) follows_steps: bool,
    /// The path and the user's values.
    given: ChartInput,
    contents: ChartContents,
    /// The templates of its objects, once it has been rendered.
    origins: OnceLock<Origins>,
}

pub(super) fn is_chart(path: &Path) -> bool {
    path.join("Chart.yaml").is_file() || source::is_packaged_chart(path)
}

pub(super) fn not_rendered(path: &Path, error: &RenderError) -> Failure {
    let failure = Failure::usage(format!("cannot render {}: {error}", path.display()));
    match error {
        RenderError::NotInstalled(_) => failure.hint("install it, or pass rendered manifests to --with"),
        _ => failure,
    }
}

impl Chart {
    /// Reads the chart and the values, so that a mistake is reported before the cluster is read.
    pub(super) fn open(path: &Path, options: &ChangeOptions) -> Result<Self, Failure> {
        let mut given =
            ChartInput { chart: path.to_owned(), set: options.set.clone(), ..ChartInput::default() };
        for file in &options.values {
            let text = files::read(file, VALUES_BYTES_MAX)?;
            given.values.push(ValuesFile { name: file.display().to_string(), text });
        }
        given.learn_values();

        let metadata = render::chart_metadata(path).map_err(|error| not_rendered(path, &error))?;
        let contents = ChartContents::read(path)
            .map_err(|error| Failure::usage(format!("cannot read {}: {error}", path.display())))?;

        Ok(Self {
            name: metadata["name"].str().to_owned(),
            follows_steps: false,
            given,
            contents,
            origins: OnceLock::new(),
        })
    }

    pub(super) fn render(
        &self,
        view: &View,
        namespace: &str,
        name: &str,
        source: &Input,
        frontend: &dyn Frontend,
    ) -> Result<trial::Change, Failure> {
        let revisions =
            trial::installed_releases(view).filter(|it| it.namespace == namespace && it.name == name);
        let deployed = revisions.max_by_key(|release| release.revision);
        let stored = deployed.and_then(|release| installed::read(release.storage, source, frontend));

        let input = self.input(view, namespace, name);
        let mut next = NextRevision {
            chart: self,
            view,
            input,
            deployed,
            change: trial::Change::new(host::clock::now()),
        };
        let has_values = next.reuse_values(stored.as_ref())?;

        let cluster = source.live().filter(|_| !self.follows_steps);
        let offline = render::chart(&next.input);
        self.origins.get_or_init(|| self.locate(offline.as_deref().unwrap_or_default()));

        if let (Ok(objects), Some(deployed), Some(stored)) = (&offline, deployed, &stored) {
            let comparison = Comparison {
                input: &next.input,
                old: &stored.chart,
                new: &self.contents,
                old_objects: deployed.objects,
                new_objects: objects,
            };
            next.change.findings.extend(comparison.findings());
        }

        if !cluster.is_some_and(|config| next.ask_server(&config, offline.as_deref())) {
            match offline {
                Ok(objects) => next.accept_offline(objects),
                Err(error) if has_values && next.is_refused_offline(&error) => {
                    next.refuse(&error.to_string())
                }
                Err(error) => {
                    return Err(not_rendered(&self.given.chart, &error).hint(
                        "pass missing values with --values or --set, and download dependencies with `helm dependency \
                         build`; `lookup` works only on a live cluster whose Secrets you may read",
                    ));
                }
            }
        }

        // A certificate that the chart has just generated is valid only from now on.
        next.change.today = host::clock::now();
        Ok(next.change)
    }

    pub(super) fn origins(&self) -> Origins {
        self.origins.get().cloned().unwrap_or_default()
    }

    fn locate(&self, objects: &[ChartObject]) -> Origins {
        let chart = &self.given.chart;
        let in_template = |rendered: &ChartObject| RenderedObject {
            object: rendered.object.clone(),
            file: rendered.file.as_ref().map(|file| chart.join(file)),
            ..RenderedObject::default()
        };

        let mut values = vec![chart.join("values.yaml")];
        values.extend(self.given.values.iter().map(|file| Path::new(&file.name).to_owned()));
        values.retain(|path| path.is_file());

        Origins::of_rendered(Path::new(""), &objects.iter().map(in_template).collect::<Vec<_>>(), values)
    }

    fn input(&self, view: &View, namespace: &str, name: &str) -> ChartInput {
        let is_upgrade = trial::is_installed(view, namespace, name);
        let latest = view::helm::latest(view, namespace, name).and_then(view::helm::revision);

        ChartInput {
            release: name.to_owned(),
            namespace: namespace.to_owned(),
            kube_version: Some(kube_version(view)),
            api_versions: api_versions(view).into_iter().collect(),
            is_upgrade,
            revision: latest.map(|number| i64::from(number) + 1).or((!is_upgrade).then_some(1)),
            ..self.given.clone()
        }
    }
}

/// The revision that the chart would become.
struct NextRevision<'a> {
    chart: &'a Chart,
    view: &'a View,
    input: ChartInput,
    deployed: Option<InstalledRelease<'a>>,
    /// It has no unit if Helm refuses the revision.
    change: trial::Change,
}

impl NextRevision<'_> {
    /// `helm upgrade` without values keeps those of the release. Returns whether the values are known.
    fn reuse_values(&mut self, stored: Option<&StoredRelease>) -> Result<bool, Failure> {
        if self.input.has_values() || !self.input.is_upgrade {
            return Ok(true);
        }

        let subject = format!("the values of release {}/{}", self.input.namespace, self.input.release);
        if let Some(values) = stored.and_then(|stored| stored.values.as_ref()) {
            self.input.values.push(ValuesFile { name: subject, text: json::to_string(values) });
            self.input.hides_all_values = true;
            return Ok(true);
        }

        let remedy = format!(
            "pass them with --values FILE; `helm get values {} -n {} -o yaml` prints them",
            redact::shell_word(&self.input.release),
            redact::shell_word(&self.input.namespace)
        );
        match self.deployed {
            Some(deployed) if deployed.has_values => {
                Err(Failure::usage(format!("cannot read {subject}")).hint(remedy))
            }
            Some(_) if stored.is_none() => Ok(true),
            _ => {
                let gap = Gap::new(GapKind::NotInInput, subject, "the chart was rendered with its defaults");
                self.change.gaps.push(gap.remedy(remedy));
                Ok(false)
            }
        }
    }

    /// Has Helm render the revision against the cluster, and returns whether that settles it.
    fn ask_server(&mut self, config: &ClientConfig, offline: Result<&[ChartObject], &RenderError>) -> bool {
        let latest = view::helm::latest(self.view, &self.input.namespace, &self.input.release);
        let driver = latest.map(|stored| stored.kind().to_lowercase());

        let error =
            match render::chart_on_server(&self.input, HelmServer { config, driver: driver.as_deref() }) {
                Ok(mut objects) => {
                    if let Ok(offline) = offline {
                        objects.retain(|object| !object.is_in_crds);
                        objects.extend(offline.iter().filter(|object| object.is_in_crds).cloned());
                    }

                    // Helm has read the values itself.
                    self.change.gaps.clear();
                    self.accept(objects);
                    return true;
                }
                Err(error) => error,
            };

        let message = error.to_string();
        let shown = self.without_cluster_data(&message, offline.err());

        let is_forbidden = message.contains(" is forbidden: ");
        let is_refused = is_about_chart(&message) || message.contains("current release manifest");
        if is_refused && !is_forbidden && (self.input.is_upgrade || offline.is_ok()) {
            self.refuse(&shown);
            return true;
        }

        // A dry run does not install crds/, so it cannot resolve their kinds. The simulation does.
        let is_expected = is_forbidden || message.contains("no matches for kind");
        let kind = if is_forbidden { GapKind::Forbidden } else { GapKind::NotVerified };
        let gap = Gap::new(kind, "the dry run of Helm", shown);
        self.change.gaps.push(if is_expected { gap.affecting_no_claim() } else { gap });
        false
    }

    /// A template's error may quote any Secret that Helm has read, unless the same error occurs without a cluster.
    fn without_cluster_data(&self, message: &str, offline: Option<&RenderError>) -> String {
        let message = message.replace("UPGRADE FAILED: ", "");
        let is_same = offline.is_some_and(|error| error.to_string() == message);

        match message.split([' ', '(', ')', '"']).find(|word| is_in_template(word)) {
            Some(place) if !is_same => format!(
                "helm failed at {}; its message may quote a Secret, so read it with `helm upgrade --dry-run=server`",
                place.trim_end_matches(':')
            ),
            _ => message,
        }
    }

    fn uses_lookup(&self) -> bool {
        self.chart.contents.uses_lookup(&self.input.merged_values())
    }

    /// A template may fail only because `lookup` finds nothing.
    fn is_refused_offline(&self, error: &RenderError) -> bool {
        let message = error.to_string();
        self.input.is_upgrade && is_about_chart(&message) && !(self.uses_lookup() && is_in_template(&message))
    }

    fn refuse(&mut self, error: &str) {
        let title = format!("would be rejected: {error}");
        let finding =
            Finding::new(trial::codes::ARRIVAL_REFUSED, Outcome::Fail, release_of(&self.input), title)
                .because("Helm would stop before it changes anything")
                .remedy("read the upgrade notes of the chart, and correct what the message names");
        self.change.findings.push(finding);
    }

    /// A field that the chart generates keeps its present value, because `lookup` may keep it too.
    fn accept_offline(&mut self, mut objects: Vec<ChartObject>) {
        for rendered in &mut objects {
            let Some(reason) = rendered.unknown_fields() else { continue };
            let Some(live) = self.live(&rendered.object).cloned() else { continue };

            for path in rendered.generated.iter().filter(|path| !path.get(&live).is_null()) {
                rendered.object = path.replace(&rendered.object, path.get(&live));
            }

            let name = ObjectRef::of(&live);
            let gap = Gap::new(GapKind::NotVerified, format!("the generated fields of {name}"), reason);
            self.change.gaps.push(gap.about(name).remedy("test the chart against the live cluster"));
        }

        if self.uses_lookup() {
            self.change.gaps.push(lookup_gap("the chart"));
        }
        self.accept(objects);
    }

    fn accept(&mut self, objects: Vec<ChartObject>) {
        let mut crds = Vec::new();
        let mut manifests = Vec::new();
        for ChartObject { object, is_in_crds, .. } in objects {
            if is_in_crds { crds.push(object) } else { manifests.push(object) }
        }

        self.change.units.push(ChangeUnit {
            tool: Tool::helm(render::helm_major()),
            release: Some(HelmRelease { name: self.input.release.clone(), crds: Some(crds) }),
            ..ChangeUnit::new(manifests, &self.input.namespace)
        });
    }

    fn live(&self, manifest: &Value) -> Option<&Value> {
        let group = schema::split_api_version(manifest.api_version()).0;
        let resource = self.view.resource_of(group, manifest.kind());

        let namespaces = [manifest.namespace(), self.input.namespace.as_str()];
        namespaces
            .into_iter()
            .find_map(|namespace| self.view.snapshot().get(&resource, namespace, manifest.name()))
    }
}

/// With what `lookup` finds, a chart may render any other objects, or refuse the upgrade.
pub(super) fn lookup_gap(chart: &str) -> Gap {
    Gap::new(GapKind::NotSimulated, format!("`lookup` in {chart}"), "it finds nothing without a cluster")
        .remedy("test the chart against the live cluster, with --with and without --base")
}

fn release_of(input: &ChartInput) -> ObjectRef {
    ObjectRef::new("helm.sh/v3", "Release", &input.namespace, &input.release)
}

/// Tells Helm's verdict on a chart and its values from its other errors, such as a missing dependency. It has only one
/// exit code for all of them.
fn is_about_chart(message: &str) -> bool {
    is_in_template(message)
        || message.contains("specifications of the schema")
        || message.contains("requires kubeVersion")
}

fn is_in_template(message: &str) -> bool {
    message.contains("/templates/")
}
