//! Renders a Helm chart for a cluster, with the user's `helm template`.

use super::{ChangeOptions, tool};
use crate::failure::Failure;
use crate::files;
use host::files::PipedFile;
use object::{ObjectExt, OrderBy, Value, value, yaml};
use schema::Schema;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use view::View;

const VALUES_BYTES_MAX: u64 = 16 << 20;
/// A shorter value occurs in an error message by chance.
const HIDDEN_BYTES_MIN: usize = 4;

pub(super) struct Chart {
    path: PathBuf,
    /// The name in its `Chart.yaml`.
    pub(super) name: String,
    /// The path and the text of each values file.
    values: Vec<(PathBuf, String)>,
    set: Vec<String>,
    /// The user's hidden values, the longest first. Helm may quote them in an error.
    hidden: Vec<String>,
}

pub(super) struct Rendered {
    pub(super) templates: Vec<Value>,
    /// The objects of the directories `crds/`.
    pub(super) crds: Vec<Value>,
}

pub(super) fn is_chart(path: &Path) -> bool {
    // An archive may also contain plain manifests.
    let is_archive =
        path.is_file() && path.extension().is_some_and(|ending| ending == "tgz" || ending == "gz");
    let holds_chart = || {
        let given = source::read_objects(&[path.to_owned()], None);
        given.is_ok_and(|given| given.problems.iter().any(|problem| problem.is_helm_chart))
    };

    path.join("Chart.yaml").is_file() || is_archive && holds_chart()
}

impl Chart {
    /// Reads the chart's name and the values, so that a mistake is reported before the cluster is read.
    pub(super) fn open(path: &Path, options: &ChangeOptions) -> Result<Self, Failure> {
        let mut hidden = Vec::new();
        let mut values = Vec::new();

        for file in &options.values {
            let text = files::read(file, VALUES_BYTES_MAX)?;
            // Helm reports a file that is not YAML.
            for document in yaml::parse_all(&text).unwrap_or_default() {
                redact::learn_values(&document);
                collect_hidden(&document, &mut hidden);
            }
            values.push((file.clone(), text));
        }

        for setting in options.set.iter().flat_map(|argument| argument.split(',')) {
            let (key, value) = setting.split_once('=').unwrap_or(("", setting));
            redact::learn_values(&value!({"name": key, "value": value}));
            collect_hidden(&value.into(), &mut hidden);
        }

        hidden.retain(|value| value.len() >= HIDDEN_BYTES_MIN);
        hidden.order_by_key(|value| std::cmp::Reverse(value.len()));

        let metadata =
            tool::run(Command::new("helm").args(["show", "chart"]).arg(tool::as_argument(path)), path, &[])?;
        let name = yaml::parse(&metadata).unwrap_or_default()["name"].str().to_owned();
        Ok(Self { path: path.to_owned(), name, values, set: options.set.clone(), hidden })
    }

    pub(super) fn render(&self, view: &View, namespace: &str, release: &str) -> Result<Rendered, Failure> {
        self.require_values(view, namespace, release)?;

        let mut flags =
            vec![format!("--namespace={namespace}"), format!("--kube-version={}", kube_version(view))];
        flags.extend(api_versions(view).iter().map(|api| format!("--api-versions={api}")));
        flags.extend(trial::is_installed(view, namespace, release).then(|| "--is-upgrade".to_owned()));
        flags.extend(self.set.iter().map(|setting| format!("--set={setting}")));

        // Helm prints the contents of crds/ before the templates.
        let templates = self.template(release, &flags)?;
        flags.push("--include-crds".to_owned());
        let mut crds = self.template(release, &flags)?;
        crds.truncate(crds.len().saturating_sub(templates.len()));

        Ok(Rendered { templates, crds })
    }

    fn template(&self, release: &str, flags: &[String]) -> Result<Vec<Value>, Failure> {
        let mut helm = Command::new("helm");
        helm.arg("template").args(flags);

        // A values file may be a pipe with decrypted values, which can be read only once and must not stay on the disk.
        let mut copies = Vec::new();
        for (_, text) in &self.values {
            let copy = PipedFile::new(text.clone().into_bytes())
                .map_err(|error| Failure::unchecked(format!("cannot create a temporary file: {error}")))?;
            helm.arg(format!("--values={}", copy.path()));
            copies.push(copy);
        }
        helm.args(["--", release]).arg(tool::as_argument(&self.path));

        let mut failure = match tool::run(&mut helm, &self.path, &self.hidden) {
            Ok(output) => return tool::objects(&output, &self.path),
            Err(error) => Failure::from(error),
        };

        for (copy, (path, _)) in copies.iter().zip(&self.values) {
            failure.message =
                failure.message.replace(&format!("{}:", copy.path()), &format!("{}:", path.display()));
        }
        Err(failure.hint(
            "the chart is rendered with helm template, in which `lookup` finds nothing and dependencies are not \
             downloaded; pass missing values with --values or --set",
        ))
    }

    /// `helm upgrade` without values reuses those of the release, which are never read, because they may be secret.
    fn require_values(&self, view: &View, namespace: &str, name: &str) -> Result<(), Failure> {
        let mut releases = trial::installed_releases(view);
        let has_values = releases.any(|it| it.namespace == namespace && it.name == name && it.has_values);
        if !has_values || !self.values.is_empty() || !self.set.is_empty() {
            return Ok(());
        }

        let command = format!(
            "helm get values {} -n {} -o yaml",
            redact::shell_word(name),
            redact::shell_word(namespace)
        );
        Err(Failure::usage(format!("release {namespace}/{name} has values of its own, but none were given"))
            .hint(format!("pass them with --values FILE; `{command}` prints them"))
            .hint(
                "to test the chart's defaults, as with helm upgrade --reset-values, pass --values /dev/null",
            ))
    }
}

fn collect_hidden(value: &Value, strings: &mut Vec<String>) {
    if redact::is_hidden(value.str()) {
        strings.extend(value.str().lines().map(|line| line.trim().to_owned()));
    }

    for below in value.items().iter().chain(value.entries().map(|(_, field)| field)) {
        collect_hidden(below, strings);
    }
}

fn kube_version(view: &View) -> String {
    let of_kubelets =
        || view.list("nodes").filter_map(|node| node["status"]["nodeInfo"]["kubeletVersion"].as_str()).max();
    let simulated = || Schema::for_version(scenario::simulation::version_of(view).0).patch_version();

    view.kubernetes_version().or_else(of_kubelets).unwrap_or_else(|| simulated()).to_owned()
}

/// Returns the entries of `.Capabilities.APIVersions`: each served API version, alone and with each of its kinds.
fn api_versions(view: &View) -> BTreeSet<String> {
    let schema = Schema::for_version(scenario::simulation::version_of(view).0);
    let mut kinds: Vec<(String, &str)> =
        schema.resources_by_default().map(|it| (it.api_version(), &*it.kind)).collect();

    for spec in view.list("customresourcedefinitions.apiextensions.k8s.io").map(|crd| &crd["spec"]) {
        let served = spec["versions"].items().iter().filter(|version| version["served"].bool());
        let served = served.map(|version| schema::api_version(spec["group"].str(), version["name"].str()));
        kinds.extend(served.map(|api_version| (api_version, spec["names"]["kind"].str())));
    }

    // A dump may have objects without their CRDs.
    let present = view.resources().filter_map(|resource| view.list(resource).next());
    kinds.extend(present.map(|object| (object.api_version().to_owned(), object.kind())));

    let services = view.list("apiservices.apiregistration.k8s.io").map(|service| &service["spec"]);
    let aggregated = services.map(|spec| schema::api_version(spec["group"].str(), spec["version"].str()));
    let all =
        kinds.into_iter().flat_map(|(api_version, kind)| [format!("{api_version}/{kind}"), api_version]);

    // Helm parses the flag as CSV.
    all.chain(aggregated).filter(|entry| !entry.is_empty() && !entry.contains([',', '"', '\n'])).collect()
}
