//! Renders a chart with `helm template`, or with the dry run of `helm upgrade`.

use super::contents::merged;
use super::directory::ChartDirectory;
use super::output::{chart_objects, of_template};
use super::{ChartObject, OUTPUT_BYTES_MAX, RenderError, as_argument, generated, run};
use host::files::PipedFile;
use host::text::decode_base64;
use kubeclient::{ChildKubeconfig, ClientConfig};
use object::{FieldPath, ObjectExt, OrderBy, Value, json, value, yaml};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

/// A shorter value occurs in an error message by chance.
const HIDDEN_BYTES_MIN: usize = 4;

/// A chart, and what it is rendered with. It has no `Debug`, because values may be secret.
#[derive(Clone, Default)]
pub struct ChartInput {
    /// A directory or an archive.
    pub chart: PathBuf,
    pub release: String,
    pub namespace: String,
    /// A later file overrides an earlier one.
    pub values: Vec<ValuesFile>,
    pub set: Vec<String>,
    pub set_string: Vec<String>,
    /// Whether messages also hide the values that look harmless.
    pub hides_all_values: bool,
    pub kube_version: Option<String>,
    pub api_versions: Vec<String>,
    pub is_upgrade: bool,
    /// The number of the new revision. Without it, the fields that depend on it count as generated.
    pub revision: Option<i64>,
}

#[derive(Clone)]
pub struct ValuesFile {
    /// What messages call it.
    pub name: String,
    /// YAML or JSON.
    pub text: String,
}

/// The cluster of a dry run.
#[derive(Clone, Copy)]
pub struct HelmServer<'a> {
    pub config: &'a ClientConfig,
    /// The value of `HELM_DRIVER`, if the release is known to need one.
    pub driver: Option<&'a str>,
}

/// Returns the major version of the user's Helm.
pub fn helm_major() -> Option<u32> {
    static MAJOR: LazyLock<Option<u32>> = LazyLock::new(|| {
        let version = run(Command::new("helm").args(["version", "--short"]), &[]).ok()?;
        version.trim_start_matches('v').split('.').next()?.parse().ok()
    });
    *MAJOR
}

/// Has Helm load a chart, and returns its `Chart.yaml`.
pub fn chart_metadata(chart: &Path) -> Result<Value, RenderError> {
    let text = run(Command::new("helm").args(["show", "chart"]).arg(as_argument(chart)), &[])?;
    Ok(yaml::parse(&text).unwrap_or_default())
}

/// Renders a chart without a cluster. It does so twice, to find the fields that the chart generates.
pub fn chart(input: &ChartInput) -> Result<Vec<ChartObject>, RenderError> {
    let mut objects = input.template(input.revision.unwrap_or(1), true)?;
    let again = match input.revision {
        Some(revision) => input.template(revision, false)?,
        None => input.template(2, false).or_else(|_| input.template(1, false))?,
    };

    // Helm prints crds/ before the templates. Its files may have `# Source:` comments of their own.
    let is_template = |rendered: &ChartObject| {
        let is_in_templates =
            rendered.file.as_ref().is_some_and(|file| file.iter().any(|part| part == "templates"));
        is_in_templates && rendered.object.kind() != "CustomResourceDefinition"
            || again.iter().any(|other| other.file == rendered.file)
    };
    let count = objects.iter().position(is_template).unwrap_or(objects.len());

    let (crds, templates) = objects.split_at_mut(count);
    for crd in crds {
        crd.is_in_crds = true;
    }
    generated::replace(templates, again);
    Ok(objects)
}

/// Renders a chart as `helm upgrade --install` would at this moment, which only reads from the cluster. Helm does not
/// return the `crds/` of subcharts.
pub fn chart_on_server(input: &ChartInput, server: HelmServer<'_>) -> Result<Vec<ChartObject>, RenderError> {
    let mut helm = Command::new("helm");
    helm.args(["upgrade", "--install", "--dry-run=server", "--output=json"]);
    helm.args(input.has_values().then_some("--reset-values"));

    let identity = &server.config.impersonate;
    helm.args(identity.user.iter().map(|user| format!("--kube-as-user={user}")));
    helm.args(identity.groups.iter().map(|group| format!("--kube-as-group={group}")));
    helm.envs(server.driver.map(|driver| ("HELM_DRIVER", driver)));
    ChildKubeconfig::new(server.config).map_err(not_prepared)?.apply(&mut helm);

    let output = input.run(helm, &input.chart)?;
    let limits = json::Limits { bytes_max: OUTPUT_BYTES_MAX, ..json::Limits::default() };
    let release = json::parse_within(output.as_bytes(), limits)
        .map_err(|_| RenderError::NotRun("helm printed no release".to_owned()))?;

    let mut objects = Vec::new();
    for file in release["chart"]["files"].items() {
        let name = file["name"].str();
        if name.starts_with("crds/") && matches!(name.rsplit('.').next(), Some("yaml" | "yml" | "json")) {
            let bytes = decode_base64(file["data"].str()).unwrap_or_default();
            let crds = of_template(&format!("./{name}"), &String::from_utf8_lossy(&bytes))?;
            objects.extend(crds.into_iter().map(|crd| ChartObject { is_in_crds: true, ..crd }));
        }
    }

    objects.extend(chart_objects(release["manifest"].str())?);
    for hook in release["hooks"].items() {
        objects.extend(of_template(hook["path"].str(), hook["manifest"].str())?);
    }
    Ok(objects)
}

impl ChartInput {
    pub fn has_values(&self) -> bool {
        !(self.values.is_empty() && self.set.is_empty() && self.set_string.is_empty())
    }

    /// Returns the values as one tree, without the arguments of `--set` that have lists or escapes.
    pub fn merged_values(&self) -> Value {
        let mut values = Value::map();
        for document in self.documents().filter(|document| document.as_map().is_some()) {
            values = merged(&values, &document);
        }

        let plain = self.settings().filter(|argument| !argument.contains(['[', '{', '\\']));
        for (key, text) in plain.flat_map(|argument| argument.split(',')).filter_map(|it| it.split_once('='))
        {
            let value = match json::parse(text.as_bytes()) {
                Ok(typed @ (Value::Null | Value::Bool(_) | Value::Int(_))) => typed,
                _ => text.into(),
            };
            values = FieldPath::parse(key).replace(&values, &value);
        }
        values
    }

    /// Registers the secrets among the values, and returns the texts to hide in Helm's errors, the longest first.
    pub fn learn_values(&self) -> Vec<String> {
        let mut hidden = Vec::new();
        for document in self.documents() {
            redact::learn_values(&document);
            self.collect_hidden(&document, &mut hidden);
        }

        for setting in self.settings().flat_map(|argument| argument.split(',')) {
            let (key, value) = setting.split_once('=').unwrap_or(("", setting));
            redact::learn_values(&value!({"name": key, "value": value}));
            self.collect_hidden(&value.into(), &mut hidden);
        }

        hidden.retain(|value| value.len() >= HIDDEN_BYTES_MIN);
        hidden.order_by_key(|value| std::cmp::Reverse(value.len()));
        hidden
    }

    /// Helm reports a file that is not YAML.
    fn documents(&self) -> impl Iterator<Item = Value> {
        self.values.iter().flat_map(|file| yaml::parse_all(&file.text).unwrap_or_default())
    }

    fn settings(&self) -> impl Iterator<Item = &String> {
        self.set.iter().chain(&self.set_string)
    }

    fn collect_hidden(&self, value: &Value, hidden: &mut Vec<String>) {
        if self.hides_all_values || redact::is_hidden(value.str()) {
            for line in value.str().lines().map(str::trim) {
                let quoted = line.replace('\\', r"\\");
                hidden.extend([line.to_owned(), quoted.replace('"', "\\\""), quoted.replace('\'', r"\'")]);
            }
            hidden.extend(value.as_i64().map(|number| number.to_string()));
        }

        for below in value.items().iter().chain(value.entries().map(|(_, field)| field)) {
            self.collect_hidden(below, hidden);
        }
    }

    fn template(&self, revision: i64, includes_crds: bool) -> Result<Vec<ChartObject>, RenderError> {
        let mut helm = Command::new("helm");
        helm.arg("template");
        helm.args(self.kube_version.iter().map(|version| format!("--kube-version={version}")));
        helm.args(self.api_versions.iter().map(|api| format!("--api-versions={api}")));
        helm.args(self.is_upgrade.then_some("--is-upgrade"));
        helm.args(includes_crds.then_some("--include-crds"));

        if revision == 1 {
            return chart_objects(&self.run(helm, &self.chart)?);
        }
        let directory = ChartDirectory::with_revision(&self.chart, revision).map_err(not_prepared)?;
        chart_objects(&self.run(helm, &directory.path)?)
    }

    fn run(&self, mut helm: Command, chart: &Path) -> Result<String, RenderError> {
        helm.env_remove("HELM_DEBUG").arg(format!("--namespace={}", self.namespace));
        helm.args(self.set.iter().map(|setting| format!("--set={setting}")));
        helm.args(self.set_string.iter().map(|setting| format!("--set-string={setting}")));

        let mut pipes = Vec::new();
        for file in &self.values {
            let pipe = PipedFile::new(file.text.clone().into_bytes()).map_err(not_prepared)?;
            helm.arg(format!("--values={}", pipe.path()));
            pipes.push(pipe);
        }
        helm.args(["--", &self.release]).arg(as_argument(chart));

        let mut result = run(&mut helm, &self.learn_values());
        if let Err(RenderError::Failed(message)) = &mut result {
            for (pipe, file) in pipes.iter().zip(&self.values) {
                *message = message.replace(&format!("{}:", pipe.path()), &format!("{}:", file.name));
            }
        }
        result
    }
}

fn not_prepared(error: std::io::Error) -> RenderError {
    RenderError::NotRun(format!("the input of helm could not be prepared: {error}"))
}
