//! Helm charts, Kustomize overlays and Flux repositories. Their files are not manifests until a tool has rendered them, so
//! each gets one line that says how, instead of an error for every template and patch.

use crate::LoadProblem;
use crate::gather::{Batch, Note, is_stored};
use object::{ObjectExt, Value, yaml};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The names that kustomize accepts for its file.
pub(super) const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Fields of a kustomization that leave its resources as they are.
const PLAIN_FIELDS: [&str; 4] = ["apiVersion", "kind", "metadata", "resources"];

/// Expressions that only Helm templates have.
const HELM_WORDS: [&str; 5] = [".Values", ".Release.", ".Chart.", "{{ include ", "{{- include "];

/// The files seen so far that need rendering.
#[derive(Debug, Default)]
pub(super) struct Unrendered {
    /// Directories with a `Chart.yaml`.
    charts: BTreeSet<PathBuf>,
    /// Files that could not be parsed and have Helm expressions.
    templates: BTreeSet<PathBuf>,
    /// Directories with a kustomization.
    kustomizations: BTreeSet<PathBuf>,
    /// The kustomizations that modify their resources or take them from elsewhere, excluding components.
    overlays: BTreeSet<PathBuf>,
    /// Directories that a kustomization includes.
    included: BTreeSet<PathBuf>,
}

impl Unrendered {
    /// Records a file if it is a `Chart.yaml` or a kustomization.
    pub(super) fn see(&mut self, name: &str, text: &str) {
        let path = Path::new(name);
        let file = path.file_name().and_then(|file| file.to_str()).unwrap_or_default();
        if file != "Chart.yaml" && !KUSTOMIZATIONS.contains(&file) {
            return;
        }
        let (Ok(value), Some(directory)) = (yaml::parse(text), path.parent()) else { return };
        if file == "Chart.yaml" {
            if value.kind().is_empty() && !value["name"].is_null() {
                self.charts.insert(directory.to_owned());
            }
        } else if value.api_version().is_empty() || value.api_version().starts_with("kustomize.config.") {
            let resources =
                || ["resources", "bases", "components"].into_iter().flat_map(|field| value[field].items());
            let is_elsewhere =
                |resource: &Value| resource.str().starts_with("..") || resource.str().contains([':', '?']);
            let changes = value
                .entries()
                .any(|(key, field)| !PLAIN_FIELDS.contains(&key.as_str()) && !field.is_empty());
            if changes || resources().any(is_elsewhere) {
                self.overlays.insert(directory.to_owned());
            }
            self.included.extend(resources().map(|resource| joined(directory, resource.str())));
            if value.kind() == "Component" {
                self.included.insert(directory.to_owned());
            }
            self.kustomizations.insert(directory.to_owned());
        }
    }

    /// Records a file that could not be parsed if it is a Helm template.
    pub(super) fn see_broken(&mut self, name: &str, text: &str) {
        let is_expression =
            |line: &str| line.contains("{{") && HELM_WORDS.iter().any(|word| line.contains(word));
        if text.lines().any(is_expression) {
            self.templates.insert(name.into());
        }
    }

    /// Replaces what was read from unrendered files by one problem per tool. `paths` are the paths that the
    /// user gave.
    pub(super) fn settle(self, batch: &mut Batch, paths: &[PathBuf]) {
        let mut problems = Vec::new();
        let mut roots = flux(batch, paths, &mut problems);
        let is_new = |path: &&PathBuf, roots: &[PathBuf]| !roots.iter().any(|root| path.starts_with(root));

        // Subcharts sort after their parents.
        let before = roots.len();
        for chart in &self.charts {
            if is_new(&chart, &roots) {
                roots.push(chart.clone());
            }
        }
        if let [first, others @ ..] = &roots[before..] {
            // A packaged chart is rendered from its archive.
            let chart = shown(first.ancestors().find(|path| path.is_file()).unwrap_or(first));
            let command = format!("helm template {chart} > rendered.yaml");
            let problem = problem(&chart, "an unrendered Helm chart", others.len(), &command);
            problems.push(LoadProblem { is_helm_chart: true, ..problem });
        }
        let templates: Vec<PathBuf> =
            self.templates.iter().filter(|file| is_new(file, &roots)).cloned().collect();
        if let [first, others @ ..] = &templates[..] {
            let command = "helm template CHART > rendered.yaml";
            problems.push(problem(&shown(first), "an unrendered Helm template", others.len(), command));
        }
        roots.extend(templates);

        if self.overlays.iter().any(|overlay| is_new(&overlay, &roots)) {
            let all: Vec<PathBuf> =
                self.kustomizations.iter().filter(|path| is_new(path, &roots)).cloned().collect();
            let tops: Vec<&PathBuf> = all.iter().filter(|path| !self.included.contains(*path)).collect();
            let top = shown(tops.first().copied().unwrap_or(&all[0]));
            let command = format!("kubectl kustomize {top} > rendered.yaml");
            problems.push(problem(&top, "a Kustomize overlay", tops.len().saturating_sub(1), &command));
            roots.extend(all);
            roots.extend(self.included);
        }
        if !problems.is_empty() {
            batch.forget(|file| roots.iter().any(|root| Path::new(file).starts_with(root)));
            batch.problems.extend(problems);
        }
    }
}

/// Finds Flux objects that were never in a cluster, and returns the paths that only Flux can render.
///
/// A single file with such objects may well be rendered output. It is read as it is, with a note.
fn flux(batch: &mut Batch, paths: &[PathBuf], problems: &mut Vec<LoadProblem>) -> Vec<PathBuf> {
    let is_flux = |object: &Value| {
        matches!(object.kind(), "Kustomization" | "HelmRelease")
            && object.api_version().contains(".toolkit.fluxcd.io/")
            && !is_stored(object)
    };
    let found: Vec<_> = batch.objects.iter().filter(|given| is_flux(&given.object)).collect();
    let kustomization = found.iter().find(|given| given.object.kind() == "Kustomization");
    let Some(first) = kustomization.or(found.first()) else { return Vec::new() };
    let file = &batch.files[first.place.file];
    let object = &first.object;
    let helm = "helm template with the chart and values of each HelmRelease";
    let command = match kustomization {
        Some(_) => format!(
            "flux build kustomization {} --path {} --kustomization-file {} --dry-run, and {helm}",
            object.name(),
            object["spec"]["path"].as_str().unwrap_or("."),
            file.name
        ),
        None => helm.to_owned(),
    };
    let Some(root) = paths.iter().find(|path| file.is_discovered && Path::new(&file.name).starts_with(path))
    else {
        batch.notes.add(&file.name, Note::UnrenderedFlux { command });
        return Vec::new();
    };
    problems.push(problem(&shown(root), "a Flux repository", 0, &command));
    vec![root.clone()]
}

fn problem(file: &str, what: &str, others: usize, command: &str) -> LoadProblem {
    let others = if others == 0 { String::new() } else { format!(" (the first of {})", others + 1) };
    let message = format!("this is {what}{others}; render it first: {command}");
    LoadProblem { file: file.to_owned(), message, ..LoadProblem::default() }
}

fn shown(path: &Path) -> String {
    if path.as_os_str().is_empty() { ".".to_owned() } else { path.display().to_string() }
}

/// Resolves a relative path without the file system, because it may be inside an archive.
fn joined(directory: &Path, relative: &str) -> PathBuf {
    let mut path = directory.to_owned();
    for name in relative.split('/').filter(|name| !matches!(*name, "" | ".")) {
        if name != ".." || path.file_name().is_none() || !path.pop() {
            path.push(name);
        }
    }
    path
}
