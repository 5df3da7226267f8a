//! Builds a kustomization with `kubectl kustomize`, after the edits that Flux or Argo CD would make to it.

use super::chart::Chart;
use super::download::{RemoteChart, not_downloaded};
use super::kustomization::{self, KUSTOMIZATIONS, References, included, is_remote, only_lists};
use super::manifests::{identity, settings};
use super::placeholders::replace_in_file;
use super::staging::Staging;
use super::tree::{Tree, join, parent, shown};
use super::unit::{RenderedObject, Tool, UnitError};
use super::{Repository, non_empty, scalar_text};
use crate::render::{self, RenderError};
use object::{ObjectExt, Value, value, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The file through which the output of Helm reaches Kustomize.
const HELM_OUTPUT: &str = "seaworthy-helm-output.yaml";

/// The fields of a kustomization that modify each object without regard to the others.
const PER_OBJECT_FIELDS: [&str; 6] =
    ["namespace", "images", "labels", "commonLabels", "commonAnnotations", "patches"];

#[derive(Clone)]
pub(super) struct Overlay {
    /// The kustomization file, which does not exist if Flux generates it.
    pub file: PathBuf,
    pub references: References,
    pub charts: Vec<InflatedChart>,
    original: Value,
    edits: Value,
}

/// An entry of `helmCharts`. It is rendered like any other chart, because `--enable-helm` would bypass the checks on charts.
#[derive(Clone)]
pub(super) struct InflatedChart {
    pub chart: Chart,
    kustomization: PathBuf,
}

impl Overlay {
    /// Reads a kustomization file. `edits` has the same fields: its lists are appended, and anything else is set.
    pub(super) fn open(repository: &Repository<'_>, file: &Path, edits: Value) -> Self {
        let original = settings(&repository.tree, file);
        let mut overlay = Self::new(repository, file, original.clone().unwrap_or_default(), edits);
        if let Err(error) = original {
            overlay.references.error = Some(error);
        }
        overlay
    }

    pub(super) fn new(repository: &Repository<'_>, file: &Path, original: Value, edits: Value) -> Self {
        let mut references = References::of(&repository.tree, file, edited(&original, &edits));

        let mut charts = Vec::new();
        for (file, kustomization) in &references.kustomizations {
            for entry in kustomization["helmCharts"].items() {
                match inflated_chart(repository, file, kustomization, entry) {
                    Ok(chart) => charts.push(chart),
                    Err(error) => references.error = Some(error),
                }
            }
        }

        if references.error.is_none() && !repository.options.download {
            let is_named = repository.layout.paths.iter().any(|path| path == parent(file));
            let is_requested = is_named && repository.options.download_own_bases;

            let base = references.remote.first().filter(|_| !is_requested).map(|url| not_downloaded(url));
            references.error = base
                .or_else(|| charts.iter().find_map(|it| it.chart.remote()).map(RemoteChart::not_downloaded));
        }
        Self { file: file.to_owned(), references, charts, original, edits }
    }

    pub(super) fn files(&self) -> Vec<PathBuf> {
        let References { kustomizations, files, links, .. } = &self.references;
        let own = kustomizations.keys().chain(files).chain(links.keys()).cloned();
        own.chain(self.charts.iter().flat_map(|inflated| inflated.chart.files())).collect()
    }

    /// Splits a kustomization that cannot be built here, if its resources are independent of each other. Otherwise, one remote
    /// base would hide a whole cluster.
    pub(super) fn parts(&self, repository: &Repository<'_>) -> Vec<Self> {
        if !matches!(self.references.error, Some(UnitError::Unknown(_))) {
            return Vec::new();
        }

        let mut rest = edited(&self.original, &self.edits);
        let mut edits = Value::map();
        for field in PER_OBJECT_FIELDS {
            edits.set(&[field], rest.remove(&[field]));
        }

        // A patch without a target fails in every part that lacks its object.
        let is_portable = |patch: &Value| !patch["target"].is_empty() && patch["path"].is_empty();
        if !only_lists(&rest) || !edits["patches"].items().iter().all(is_portable) {
            return Vec::new();
        }

        // The images of a base are replaced first, and then again by the kustomization that includes it.
        let images = edits.remove(&["images"]).unwrap_or_default();
        let part = |file: &Path, mut content: Value| {
            for image in images.items() {
                content.push(&["images"], image);
            }
            Self::new(repository, file, content, edits.clone())
        };

        let tree = &repository.tree;
        let mut parts = Vec::new();
        let mut files = Vec::new();
        for reference in included(&self.original).filter(|reference| !is_remote(reference)) {
            let Ok(path) = join(parent(&self.file), reference).and_then(|path| tree.resolve(&path)) else {
                continue;
            };
            match kustomization::file_in(tree, &path) {
                Some(file) => parts.push(match settings(tree, &file) {
                    Ok(content) => part(&file, content),
                    Err(_) => Self::open(repository, &file, Value::Null),
                }),
                None => files.push(reference),
            }
        }

        if !files.is_empty() {
            parts.push(part(&self.file, value!({"resources": files})));
        }
        parts
    }

    /// Returns the objects if Kustomize would only concatenate the files, and would find no fault with them.
    pub(super) fn concatenated(&self, tree: &Tree) -> Option<Vec<RenderedObject>> {
        let References { kustomizations, resources, remote, error, .. } = &self.references;
        if error.is_some() || !remote.is_empty() || !kustomizations.values().all(only_lists) {
            return None;
        }

        let mut objects = Vec::new();
        for manifests in resources.iter().map(|file| tree.manifests(file)) {
            if manifests.error.is_some() || manifests.has_other_content {
                return None;
            }
            objects.extend_from_slice(&manifests.objects);
        }

        let mut seen = BTreeSet::new();
        let are_ordinary = objects.iter().all(|written| {
            written.duplicate_keys.is_empty()
                && !written.object.name().is_empty()
                && written.object.annotation("config.kubernetes.io/local-config").is_none()
                && seen.insert(identity(&written.object))
        });
        are_ordinary.then_some(objects)
    }

    pub(super) fn render(
        &self,
        repository: &Repository<'_>,
        tool: Tool,
        assumptions: &mut Vec<String>,
    ) -> Result<Vec<RenderedObject>, UnitError> {
        if let Some(error) = &self.references.error {
            return Err(error.clone());
        }

        // kubectl applies objects in the order in which Kustomize prints them, whereas Flux and Argo CD sort them.
        let tree = &repository.tree;
        if tool != Tool::Kubectl
            && let Some(objects) = self.concatenated(tree)
        {
            return Ok(objects);
        }

        let staging = self.stage(repository, assumptions)?;
        match self.build(&staging, tool) {
            Ok(objects) => Ok(objects
                .into_iter()
                .map(|object| RenderedObject { object, ..RenderedObject::default() })
                .collect()),
            Err(RenderError::NotInstalled(reason)) => {
                self.concatenated(tree).ok_or(UnitError::NoTool(reason))
            }
            Err(error) => Err(self.explain(tree, &staging, error)),
        }
    }

    fn explain(&self, tree: &Tree, staging: &Staging, mut error: RenderError) -> UnitError {
        // Kustomize names neither the file nor the line of these mistakes.
        for manifests in self.references.resources.iter().map(|file| tree.manifests(file)) {
            if let Some(error) = manifests.error.clone().or_else(|| manifests.duplicate_key()) {
                return error;
            }
        }

        let mut defined_in = BTreeMap::new();
        for file in &self.references.resources {
            // Bases may give equal objects different names or namespaces, so Kustomize must have complained.
            for object in tree.manifests(file).values() {
                if let Some(first) = defined_in.insert(identity(object), file)
                    && is_reported_twice(&error, object)
                {
                    let message = format!(
                        "{} {} is also defined in {}",
                        object.kind(),
                        object.full_name(),
                        shown(first)
                    );
                    return UnitError::failed(file, message);
                }
            }
        }

        // For each base on the way to the mistake, Kustomize first explains that the directory is not a file.
        if let RenderError::Failed(message) = &mut error
            && let Some(at) = message.rfind("couldn't make target").or_else(|| message.rfind("recursed "))
        {
            *message = format!("kubectl failed: {}", message[at..].trim_start_matches("recursed "));
        }

        let error =
            staging.error(if tree.exists(&self.file) { &self.file } else { parent(&self.file) }, error);
        if self.references.remote.is_empty() {
            error
        } else {
            error.possibly_because("it depends on a download")
        }
    }

    fn stage(
        &self,
        repository: &Repository<'_>,
        assumptions: &mut Vec<String>,
    ) -> Result<Staging, UnitError> {
        let mut staging = Staging::new()?;
        for file in &self.references.files {
            let bytes = repository.tree.bytes(file)?;
            let replaced = std::str::from_utf8(&bytes).ok().and_then(replace_in_file);
            staging.write(file, &replaced.map_or(bytes, String::into_bytes))?;
        }

        // Kustomize gets each kustomization as it was parsed here, so that it cannot find other references in the text.
        for (file, kustomization) in &self.references.kustomizations {
            let mut inflated = Vec::new();
            for entry in self.charts.iter().filter(|entry| entry.kustomization == *file) {
                inflated.extend(entry.chart.render(repository, Tool::Kubectl, assumptions)?.objects);
            }

            let mut kustomization = kustomization.clone();
            if kustomization.remove(&["helmCharts"]).is_some() {
                kustomization.push(&["resources"], HELM_OUTPUT);
                staging.write(&parent(file).join(HELM_OUTPUT), as_yaml(&inflated).as_bytes())?;
            }
            staging.write(file, kustomization.to_string().as_bytes())?;
        }

        for (link, target) in &self.references.links {
            staging.link(link, target)?;
        }
        Ok(staging)
    }

    fn build(&self, staging: &Staging, tool: Tool) -> Result<Vec<Value>, RenderError> {
        let mut kubectl = Command::new("kubectl");
        kubectl.arg("kustomize").arg(staging.root.join(parent(&self.file)));

        // Flux lets a kustomization use any file of the repository, and Argo CD can be configured to.
        if matches!(tool, Tool::Flux | Tool::ArgoCd) {
            kubectl.arg("--load-restrictor=LoadRestrictionsNone");
        }
        let protocols = if self.references.remote.is_empty() { "none" } else { "https:http:ssh" };
        kubectl.env("GIT_ALLOW_PROTOCOL", protocols).env("GIT_TERMINAL_PROMPT", "0");

        render::objects(&render::run_on_copy(&mut kubectl, &staging.root)?)
    }
}

/// Applies the Kustomize post-renderer of a HelmRelease, which is declared in `file`.
pub(super) fn post_render(
    objects: &[RenderedObject],
    edits: &Value,
    file: &Path,
) -> Result<Vec<RenderedObject>, UnitError> {
    let kustomization = edited(&value!({"resources": [HELM_OUTPUT]}), edits);
    let mut staging = Staging::new()?;
    staging.write(Path::new(HELM_OUTPUT), as_yaml(objects).as_bytes())?;
    staging.write(Path::new(KUSTOMIZATIONS[0]), kustomization.to_string().as_bytes())?;

    let mut patched = Vec::new();
    for object in render::kustomize(&staging.root).map_err(|error| staging.error(file, error))? {
        let before =
            objects.iter().find(|it| it.object.kind() == object.kind() && it.object.name() == object.name());
        patched.push(RenderedObject { object, ..before.cloned().unwrap_or_default() });
    }
    Ok(patched)
}

fn is_reported_twice(error: &RenderError, object: &Value) -> bool {
    let message = error.to_string();
    let id = message.rsplit_once("already registered id: ").map_or("", |(_, id)| id);
    id.starts_with(&format!("{}.", object.kind())) && id.contains(&format!("/{}.", object.name()))
}

fn as_yaml(objects: &[RenderedObject]) -> String {
    yaml::to_string_all(objects.iter().map(|rendered| &rendered.object))
}

fn edited(kustomization: &Value, edits: &Value) -> Value {
    let mut result = kustomization.clone();
    for (key, edit) in edits.entries().filter(|(_, edit)| !edit.is_empty()) {
        let key = key.as_str();
        match edit {
            Value::List(added) => {
                // An image or a number of replicas replaces the entry with the same name.
                let is_replaced = |old: &Value| {
                    !old["name"].is_null() && added.iter().any(|new| new["name"] == old["name"])
                };
                let kept = kustomization[key].items().iter().filter(|old| !is_replaced(old));
                result.set(&[key], kept.chain(added.iter()).cloned().collect::<Value>());
            }
            Value::Map(added) => {
                for (name, value) in added.iter() {
                    result.set(&[key, name.as_str()], value);
                }
            }
            _ => result.set(&[key], edit),
        }
    }
    result
}

fn inflated_chart(
    repository: &Repository<'_>,
    file: &Path,
    kustomization: &Value,
    entry: &Value,
) -> Result<InflatedChart, UnitError> {
    let tree = &repository.tree;
    let name = entry["name"].str();
    let home = join(parent(file), non_empty(&kustomization["helmGlobals"]["chartHome"]).unwrap_or("charts"))?;
    let local = join(&home, name)?;

    let mut chart = match non_empty(&entry["repo"]) {
        Some(url) if !tree.exists(&local) => {
            Chart::of_remote(RemoteChart::new(url, name, &scalar_text(&entry["version"])), file)
        }
        _ => Chart::open(tree, &local)?,
    };
    let namespace = non_empty(&entry["namespace"]).or(non_empty(&kustomization["namespace"]));
    chart.install_as(non_empty(&entry["releaseName"]).unwrap_or("release-name"), namespace);
    chart.set_capabilities(entry);
    chart.skips_crds = !entry["includeCRDs"].bool();

    if non_empty(&entry["valuesMerge"]).is_some_and(|mode| mode != "override") {
        return Err(UnitError::Unknown("helmCharts supports only the default of valuesMerge".to_owned()));
    }
    if let Some(values) = non_empty(&entry["valuesFile"]) {
        chart.add_values_file(tree, &join(parent(file), values)?)?;
    }
    chart.add_inline_values(&entry["valuesInline"], file);
    for values in entry["additionalValuesFiles"].items() {
        chart.add_values_file(tree, &join(parent(file), values.str())?)?;
    }

    Ok(InflatedChart { chart, kustomization: file.to_owned() })
}
