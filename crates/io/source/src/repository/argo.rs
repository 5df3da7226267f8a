//! Argo CD Applications (argoproj/argo-cd, `docs/operator-manual/application.yaml` and `docs/user-guide`).

use super::catalog::Definition;
use super::chart::{Chart, escaped};
use super::chart_files::CHART_FILE;
use super::download::{RemoteChart, shown_url};
use super::manifests::EXTENSIONS;
use super::overlay::Overlay;
use super::recipe::{Content, Recipe};
use super::tree::{Tree, file_name, has_extension, is_hidden, join, shown};
use super::unit::{CrdPolicy, Tool, UnitError};
use super::{Repository, flux, kustomization, non_empty, scalar_text};
use globset::{GlobBuilder, GlobMatcher};
use object::{ObjectExt, Value, value};
use std::path::{Path, PathBuf};

const SKIP_MARKER: &str = "+argocd:skip-file-rendering";

pub(super) fn sources(spec: &Value) -> &[Value] {
    match spec.get("source") {
        Some(source) if spec["sources"].is_empty() => std::slice::from_ref(source),
        _ => spec["sources"].items(),
    }
}

pub(super) fn prepare(
    repository: &Repository<'_>,
    declared: &Definition,
    recipe: &mut Recipe,
) -> Result<(), UnitError> {
    let spec = &declared.object["spec"];
    let policy = &spec["syncPolicy"];
    recipe.unit.tool = Tool::ArgoCd;
    recipe.unit.crds = CrdPolicy::Replace;
    recipe.unit.prunes =
        policy["automated"]["prune"].bool() && policy["automated"]["enabled"].as_bool() != Some(false);
    recipe.unit.sync_options = policy["syncOptions"].items().iter().map(scalar_text).collect();

    let destination = &spec["destination"];
    let cluster = non_empty(&destination["name"]).unwrap_or_else(|| shown_url(destination["server"].str()));
    recipe.unit.namespace = non_empty(&destination["namespace"]).map(str::to_owned);
    if !matches!(cluster, "" | "in-cluster") && !cluster.starts_with("kubernetes.default") {
        recipe.unit.environment = cluster.trim_end_matches('/').to_owned();
    }

    if sources(spec).is_empty() {
        return Err(UnitError::Unknown("it has neither source nor sources".to_owned()));
    }

    // The files of the other sources belong to this unit even if one source is unusable.
    let mut result = Ok(());
    for source in sources(spec) {
        let only_has_values =
            !source["ref"].is_empty() && source["path"].is_empty() && source["chart"].is_empty();
        if !only_has_values {
            match (Source { repository, declared, fields: source.clone() }).content(recipe) {
                Ok(content) => recipe.add(&repository.tree, content),
                Err(error) => result = Err(error),
            }
        }
    }
    result
}

/// One source of an Application.
struct Source<'a> {
    repository: &'a Repository<'a>,
    declared: &'a Definition,
    fields: Value,
}

impl Source<'_> {
    fn content(mut self, recipe: &mut Recipe) -> Result<Content, UnitError> {
        let Repository { tree, layout, .. } = self.repository;

        if let Some(name) = non_empty(&self.fields["chart"]) {
            // Argo CD writes OCI registries without a scheme.
            let url = self.fields["repoURL"].str();
            let url = if url.contains("://") { url.to_owned() } else { format!("oci://{url}") };
            let remote = RemoteChart::new(&url, name, &scalar_text(&self.fields["targetRevision"]));
            return self.helm(Chart::of_remote(remote, &self.declared.file), recipe);
        }

        let path = self.fields["path"].str();
        require_working_tree(self.repository, &self.fields, path)?;
        let directory = layout.existing(tree, path, &self.declared.file)?;
        recipe.unit.directory = directory.clone();
        self.read_overrides(&directory, recipe)?;

        let content = self.local_content(&directory, recipe);
        if content.is_err() {
            recipe.own_files.extend(tree.list(&directory, &|path| !is_hidden(path))?);
        }
        content
    }

    /// Applies the files through which Argo CD Image Updater and similar tools set parameters.
    fn read_overrides(&mut self, directory: &Path, recipe: &mut Recipe) -> Result<(), UnitError> {
        let tree = &self.repository.tree;
        for name in
            [".argocd-source.yaml".to_owned(), format!(".argocd-source-{}.yaml", self.declared.object.name())]
        {
            let file = join(directory, &name)?;
            if !tree.exists(&file) {
                continue;
            }
            recipe.own_files.insert(file.clone());

            for (tool, settings) in super::manifests::settings(tree, &file)?.entries() {
                for (key, value) in settings.entries() {
                    self.fields.set(&[tool.as_str(), key.as_str()], value);
                }
            }
        }
        Ok(())
    }

    fn local_content(&self, directory: &Path, recipe: &mut Recipe) -> Result<Content, UnitError> {
        let tree = &self.repository.tree;
        if !self.fields["plugin"].is_null() {
            return Err(UnitError::Unknown(
                "it needs an Argo CD plugin, and plugins are never run".to_owned(),
            ));
        }

        let options = &self.fields["directory"];
        let is_plain =
            options["recurse"].bool() || !options["include"].is_empty() || !options["exclude"].is_empty();
        match kustomization::file_in(tree, directory) {
            Some(file) if !is_plain && self.fields["helm"].is_empty() => {
                let edits = kustomize_edits(tree, directory, &self.fields["kustomize"]);
                Ok(Content::Overlay(Box::new(Overlay::open(self.repository, &file, edits))))
            }
            _ if !is_plain && tree.exists(&directory.join(CHART_FILE)) => {
                self.helm(Chart::open(tree, directory)?, recipe)
            }
            _ => directory_files(tree, directory, options).map(Content::Files),
        }
    }

    fn helm(&self, mut chart: Chart, recipe: &mut Recipe) -> Result<Content, UnitError> {
        let tree = &self.repository.tree;
        let helm = &self.fields["helm"];
        let release = non_empty(&helm["releaseName"]).unwrap_or(self.declared.object.name());
        chart.install_as(release, non_empty(&helm["namespace"]).or(recipe.unit.namespace.as_deref()));
        chart.set_capabilities(helm);
        chart.ignores_missing_values = helm["ignoreMissingValueFiles"].bool();
        chart.skips_crds = helm["skipCrds"].bool();
        chart.skips_schema = helm["skipSchemaValidation"].bool();

        for file in helm["valueFiles"].items().iter().map(Value::str) {
            if chart.remote().is_some() && !file.starts_with('$') && !file.contains("://") {
                chart.packaged_values.push(file.to_owned());
            } else {
                let path = self.values_path(file, &recipe.unit.directory)?;
                recipe.own_files.insert(path.clone());
                chart.add_values_file(tree, &path)?;
            }
        }

        let inline = helm.get("valuesObject").unwrap_or(&helm["values"]);
        chart.add_inline_values(inline, &self.declared.file);
        if !inline.is_empty() {
            recipe.unit.values_files.push(self.declared.file.clone());
        }

        for parameter in helm["parameters"].items() {
            let value = self.with_build_variables(&scalar_text(&parameter["value"]));
            if value.contains("ARGOCD_") {
                recipe
                    .unit
                    .assumptions
                    .push(format!("Argo CD computes the parameter {}", parameter["name"].str()));
            }

            let is_list = value.starts_with('{') && value.ends_with('}');
            let value = if is_list { value } else { value.replace("\\,", ",").replace(',', "\\,") };
            let flags = if parameter["forceString"].bool() {
                &mut chart.input.set_string
            } else {
                &mut chart.input.set
            };
            flags.push(format!("{}={value}", parameter["name"].str()));
        }
        for parameter in helm["fileParameters"].items() {
            let file = self.values_path(parameter["path"].str(), &recipe.unit.directory)?;
            recipe.own_files.insert(file.clone());
            chart.input.set_string.push(format!(
                "{}={}",
                parameter["name"].str(),
                escaped(&tree.text(&file)?)
            ));
        }
        Ok(Content::Chart(Box::new(chart)))
    }

    fn with_build_variables(&self, text: &str) -> String {
        let application = &self.declared.object;
        let namespace = application["spec"]["destination"]["namespace"].str();

        let mut text = text.to_owned();
        for (name, value) in [("ARGOCD_APP_NAMESPACE", namespace), ("ARGOCD_APP_NAME", application.name())] {
            text = text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value);
        }
        text
    }

    /// Resolves a path that starts at the chart, at the root (`/`), or at the root of another source (`$name/`).
    fn values_path(&self, path: &str, directory: &Path) -> Result<PathBuf, UnitError> {
        let Repository { tree, layout, .. } = self.repository;
        let path = self.with_build_variables(path);
        if path.contains('*') || path.contains("ARGOCD_") {
            return Err(UnitError::Unknown(
                "the name of a values file has a wildcard or a variable".to_owned(),
            ));
        }

        let Some((name, rest)) = path.strip_prefix('$').and_then(|path| path.split_once('/')) else {
            return if path.starts_with('/') { layout.locate(tree, &path) } else { join(directory, &path) };
        };
        let Some(source) = sources(&self.declared.object["spec"]).iter().find(|source| source["ref"] == name)
        else {
            return Err(UnitError::failed(&self.declared.file, format!("no source has the ref {name}")));
        };
        require_working_tree(self.repository, source, rest)?;
        layout.locate(tree, rest)
    }
}

/// A revision that looks like neither a version nor a commit is taken for the branch that is checked out.
fn require_working_tree(repository: &Repository<'_>, source: &Value, path: &str) -> Result<(), UnitError> {
    repository.layout.require_own(&repository.tree, source["repoURL"].str(), path)?;

    let revision = scalar_text(&source["targetRevision"]);
    let is_commit = revision.len() >= 7 && revision.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_version = revision
        .trim_start_matches('v')
        .split_once('.')
        .is_some_and(|(major, _)| major.parse::<u32>().is_ok());
    if is_commit || is_version { Err(flux::pinned(&revision)) } else { Ok(()) }
}

fn kustomize_edits(tree: &Tree, directory: &Path, settings: &Value) -> Value {
    let mut edits = value!({"components": flux::components(tree, directory, settings)});
    for field in ["namePrefix", "nameSuffix", "namespace", "commonAnnotations", "patches"] {
        edits.set(&[field], &settings[field]);
    }

    if !settings["commonLabels"].is_empty() {
        let labels = value!({
            "pairs": &settings["commonLabels"],
            "includeSelectors": !settings["labelWithoutSelector"].bool(),
            "includeTemplates": settings["labelIncludeTemplates"].bool(),
        });
        edits.push(&["labels"], labels);
    }
    for entry in settings["replicas"].items() {
        let count = scalar_text(&entry["count"]).parse::<i64>().ok();
        edits.push(&["replicas"], value!({"name": &entry["name"], "count": count}));
    }
    for image in settings["images"].items() {
        edits.push(&["images"], image_edit(image.str()));
    }
    edits
}

/// Parses an argument of `kustomize edit set image`: `[old=]name[:tag][@digest]`.
fn image_edit(text: &str) -> Value {
    let (old, image) = text.split_once('=').unwrap_or(("", text));
    let (image, digest) = image.split_once('@').unwrap_or((image, ""));
    let (name, tag) = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));

    let old = if old.is_empty() { name } else { old };
    value!({"name": old, "newName": name, "newTag": tag, "digest": digest})
}

fn directory_files(tree: &Tree, directory: &Path, options: &Value) -> Result<Vec<PathBuf>, UnitError> {
    let include = non_empty(&options["include"]).map(|pattern| glob(pattern, true)).transpose()?;
    let exclude = non_empty(&options["exclude"]).map(|pattern| glob(pattern, true)).transpose()?;

    let mut files = Vec::new();
    for file in tree.list(directory, &|path| options["recurse"].bool() && file_name(path) != ".git")? {
        let relative = file.strip_prefix(directory).unwrap_or(&file);
        let matches = |pattern: &GlobMatcher| pattern.is_match(relative);
        if !include.as_ref().is_none_or(matches)
            || exclude.as_ref().is_some_and(matches)
            || tree.is_directory(&file)
        {
            continue;
        }
        if has_extension(&file, &["jsonnet"]) {
            return Err(UnitError::Unknown(format!("{} is Jsonnet, which is not evaluated", shown(&file))));
        }

        let is_manifest = has_extension(&file, &EXTENSIONS) || options["disableExtensionFilter"].bool();
        if is_manifest && !tree.text(&file)?.contains(SKIP_MARKER) {
            files.push(file);
        }
    }
    Ok(files)
}

pub(super) fn glob(pattern: &str, star_matches_slash: bool) -> Result<GlobMatcher, UnitError> {
    match GlobBuilder::new(pattern).literal_separator(!star_matches_slash).build() {
        Ok(glob) => Ok(glob.compile_matcher()),
        Err(error) => Err(UnitError::Unknown(error.to_string())),
    }
}
