//! A Helm chart with its release name and values.

use super::chart_files::{CHART_FILE, ChartCopy, ChartFiles};
use super::download::{Downloads, RemoteChart};
use super::manifests::documents;
use super::overlay::post_render;
use super::placeholders::{UNKNOWN_VALUE, replace_encrypted, replace_in_file};
use super::staging::Staging;
use super::tree::{Tree, join, shown};
use super::unit::{Rendered, RenderedObject, Tool, UnitError};
use super::{RenderedChart, Repository, non_empty};
use crate::render::{self, ChartInput, ChartObject, ValuesFile};
use object::yaml::{self, DuplicateKey};
use object::{ObjectExt, Value, value};
use schema::{KubernetesVersion, Schema};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The kind of the only object of a chart that takes the place of a missing dependency.
const MISSING_KIND: &str = "SeaworthyMissingDependency";

#[derive(Clone, Default)]
pub(super) struct Chart {
    pub input: ChartInput,
    /// Values files within a remote chart, which have the lowest precedence.
    pub packaged_values: Vec<String>,
    pub ignores_missing_values: bool,
    pub skips_crds: bool,
    pub skips_schema: bool,
    /// The files of the repository with values, from the lowest precedence to the highest.
    pub values_files: Vec<PathBuf>,
    /// Edits for a kustomization that is applied to the output.
    pub post_renderers: Vec<Value>,
    /// The file to which a failure is attributed.
    file: PathBuf,
    archive: Option<Archive>,
    files: ChartFiles,
}

#[derive(Clone)]
enum Archive {
    Local(PathBuf),
    Remote(RemoteChart),
}

impl Chart {
    /// Opens a directory or a packaged chart.
    pub(super) fn open(tree: &Tree, path: &Path) -> Result<Self, UnitError> {
        let path = tree.resolve(path)?;
        if !tree.is_directory(&path) {
            return Ok(Self { file: path.clone(), archive: Some(Archive::Local(path)), ..Self::default() });
        }

        let mut chart = Self { file: path.join(CHART_FILE), ..Self::default() };
        chart.files.add_chart(tree, &path, Path::new(""), 0)?;
        chart.values_files.extend(chart.files.sources.get(Path::new("values.yaml")).cloned());
        Ok(chart)
    }

    pub(super) fn of_remote(remote: RemoteChart, declared_in: &Path) -> Self {
        Self { file: declared_in.to_owned(), archive: Some(Archive::Remote(remote)), ..Self::default() }
    }

    pub(super) fn remote(&self) -> Option<&RemoteChart> {
        match &self.archive {
            Some(Archive::Remote(remote)) => Some(remote),
            _ => None,
        }
    }

    /// Returns the files of the chart itself.
    pub(super) fn own_files(&self) -> Vec<PathBuf> {
        match &self.archive {
            Some(Archive::Local(path)) => vec![path.clone()],
            _ => self.files.sources.values().cloned().collect(),
        }
    }

    pub(super) fn files(&self) -> Vec<PathBuf> {
        [self.own_files(), self.values_files.clone()].concat()
    }

    pub(super) fn install_as(&mut self, release: &str, namespace: Option<&str>) {
        self.input.release = release.to_owned();
        self.input.namespace = namespace.unwrap_or("default").to_owned();
    }

    /// Reads `kubeVersion` and `apiVersions`, which Argo CD and Kustomize spell alike.
    pub(super) fn set_capabilities(&mut self, settings: &Value) {
        self.input.kube_version = non_empty(&settings["kubeVersion"]).map(str::to_owned);
        self.input.api_versions =
            settings["apiVersions"].items().iter().map(|it| it.str().to_owned()).collect();
    }

    pub(super) fn add_values_file(&mut self, tree: &Tree, file: &Path) -> Result<(), UnitError> {
        if file.iter().any(|name| name.to_string_lossy().ends_with(':')) {
            return Err(UnitError::Unknown(
                "a values file is a URL, which needs a download or a plugin".to_owned(),
            ));
        }
        if self.ignores_missing_values && !tree.exists(file) {
            return Ok(());
        }

        let text = tree.text(file)?;
        self.input
            .values
            .push(ValuesFile { name: shown(file), text: replace_in_file(&text).unwrap_or(text) });
        self.values_files.push(tree.resolve(file)?);
        Ok(())
    }

    /// Adds values that `file` contains as a map or as a string of YAML.
    pub(super) fn add_inline_values(&mut self, values: &Value, file: &Path) {
        if !values.is_empty() {
            let text = values.as_str().map_or_else(|| yaml::to_string(values), str::to_owned);
            self.input.values.push(ValuesFile { name: shown(file), text });
        }
    }

    pub(super) fn render(
        &self,
        repository: &Repository<'_>,
        tool: Tool,
        assumptions: &mut Vec<String>,
    ) -> Result<Rendered, UnitError> {
        let Repository { tree, downloads, .. } = repository;
        let ChartCopy { mut staging, lacks_schema, .. } = self.copy(tree, downloads.as_deref())?;
        if downloads.is_none() {
            self.add_substitutes(&mut staging)?;
        }

        let input = self.complete_input(repository, &staging)?;
        let mut output = self.template(repository, tool, &input, &staging)?;

        let mut objects = Vec::new();
        for rendered in &mut output {
            // Only `helm test` creates a test hook, whose name is often random.
            if !matches!(
                rendered.object.annotation("helm.sh/hook"),
                Some("test" | "test-success" | "test-failure")
            ) {
                assumptions.extend(rendered.unknown_fields());
            }

            // The text is needed only here, and would double the memory of a unit.
            let text = std::mem::take(&mut rendered.text);
            objects.push(self.located(ChartObject { text, ..rendered.clone() }));
        }
        objects.retain(|it| !(self.skips_crds && it.is_in_crds));
        if lacks_schema {
            assumptions.push("the values were not validated, because values.schema.json is invalid or refers to other files".to_owned());
        }

        for edits in &self.post_renderers {
            // Helm passes neither hooks nor the directory crds/ to a post-renderer.
            let (exempt, templates): (Vec<_>, Vec<_>) = objects
                .into_iter()
                .partition(|it| it.is_in_crds || it.object.annotation("helm.sh/hook").is_some());
            objects = [exempt, post_render(&templates, edits, &self.file)?].concat();
        }

        let chart = RenderedChart {
            objects: output,
            chart: Self { input, ..self.clone() },
            root: tree.root.clone(),
            downloads: downloads.clone(),
        };
        Ok(Rendered { objects, charts: vec![Arc::new(chart)], ..Rendered::default() })
    }

    pub(super) fn copy(&self, tree: &Tree, downloads: Option<&Downloads>) -> Result<ChartCopy, UnitError> {
        let mut copy =
            ChartCopy { staging: Staging::new()?, skips_schema: self.skips_schema, lacks_schema: false };
        match &self.archive {
            Some(Archive::Local(path)) => copy.add_archive(Path::new(""), &tree.bytes(path)?, 0)?,
            Some(Archive::Remote(remote)) => {
                let downloads = downloads.ok_or_else(|| remote.not_downloaded())?;
                copy.add_archive(Path::new(""), &downloads.get(remote)?, 0)?;
            }
            None => {}
        }
        for (path, source) in &self.files.sources {
            copy.add_file(path, &tree.bytes(source)?, 0)?;
        }

        if let Some(downloads) = downloads {
            for (directory, dependency) in &self.files.missing {
                copy.add_archive(directory, &downloads.get(dependency)?, 0)?;
            }
        }
        Ok(copy)
    }

    /// Helm requires even a disabled dependency. A substitute lets Helm itself evaluate the conditions and tags.
    pub(super) fn add_substitutes(&self, staging: &mut Staging) -> Result<(), UnitError> {
        for (index, (directory, dependency)) in self.files.missing.iter().enumerate() {
            let metadata = value!({"apiVersion": "v2", "name": &dependency.name, "version": lowest_version(&dependency.version)});
            let marker = value!({"apiVersion": "v1", "kind": MISSING_KIND, "metadata": {"name": "missing"}, "index": index});
            staging.write(&directory.join(CHART_FILE), yaml::to_string(&metadata).as_bytes())?;
            staging.write(&directory.join("templates/marker.yaml"), yaml::to_string(&marker).as_bytes())?;
        }
        Ok(())
    }

    fn complete_input(
        &self,
        repository: &Repository<'_>,
        staging: &Staging,
    ) -> Result<ChartInput, UnitError> {
        let mut input = ChartInput { chart: staging.root.clone(), ..self.input.clone() };
        input.kube_version = input.kube_version.or_else(|| repository.options.kube_version.clone());
        input.api_versions.extend_from_slice(&repository.options.api_versions);

        // Helm's own default depends on its build, and may be older than the chart allows.
        if input.kube_version.is_none() {
            let schema = Schema::for_version(KubernetesVersion::LATEST);
            input.kube_version = Some(schema.patch_version().to_owned());
            input
                .api_versions
                .extend(schema.resources_by_default().map(|it| format!("{}/{}", it.api_version(), it.kind)));
        }

        for name in self.packaged_values.iter().rev() {
            match fs::read_to_string(staging.root.join(join(Path::new(""), name)?)) {
                Ok(text) => input.values.insert(0, ValuesFile { name: name.clone(), text }),
                Err(_) if self.ignores_missing_values => {}
                Err(_) => {
                    return Err(UnitError::failed(
                        &self.file,
                        format!("the chart has no values file {name}"),
                    ));
                }
            }
        }
        Ok(input)
    }

    /// Returns the name in `Chart.yaml`.
    pub(super) fn name(&self, repository: &Repository<'_>) -> Result<String, UnitError> {
        let text = match self.archive {
            Some(_) => {
                let copy = self.copy(&repository.tree, repository.downloads.as_deref())?;
                Tree::new(copy.staging.root.clone()).text(Path::new(CHART_FILE))?
            }
            None => repository.tree.text(&self.file)?,
        };
        Ok(yaml::parse(&text).unwrap_or_default()["name"].str().to_owned())
    }

    fn template(
        &self,
        repository: &Repository<'_>,
        tool: Tool,
        input: &ChartInput,
        staging: &Staging,
    ) -> Result<Vec<ChartObject>, UnitError> {
        let error = match render::chart(input) {
            Ok(objects) => return self.require_dependencies(&objects).map(|()| objects),
            Err(error) => staging.error(&self.file, error),
        };

        // With Argo CD and Kustomize, `lookup` never finds anything.
        if tool == Tool::Helm && may_need_lookup(&error, staging) {
            return Err(error.possibly_because("`lookup` finds nothing without a cluster"));
        }

        // A template may have failed because it uses a missing dependency. Without the templates, Helm shows if one is enabled.
        if !self.files.missing.is_empty() && !repository.options.download {
            let removed = fs::remove_dir_all(staging.root.join("templates"));
            match removed.ok().and_then(|()| render::chart(input).ok()) {
                Some(objects) => self.require_dependencies(&objects)?,
                None => return Err(error.possibly_because("its dependencies need --download")),
            }
        }

        let mut texts = input.values.iter().map(|file| &file.text).chain(&input.set).chain(&input.set_string);
        if texts.any(|text| text.contains(UNKNOWN_VALUE)) {
            return Err(error.possibly_because("some values are encrypted or not in the repository"));
        }
        Err(error)
    }

    fn require_dependencies(&self, objects: &[ChartObject]) -> Result<(), UnitError> {
        let marker = objects.iter().find(|rendered| rendered.object.kind() == MISSING_KIND);
        let enabled =
            marker.and_then(|marker| self.files.missing.values().nth(marker.object["index"].int() as usize));
        enabled.map_or(Ok(()), |dependency| Err(dependency.not_downloaded()))
    }

    fn located(&self, rendered: ChartObject) -> RenderedObject {
        let parsed = documents(&rendered.text, &self.file).unwrap_or_default();
        let duplicates = parsed.into_iter().flat_map(|document| document.duplicate_keys);

        let mut object = rendered.object;
        replace_encrypted(&mut object);
        RenderedObject {
            object,
            file: rendered.file.and_then(|file| self.files.sources.get(&file).cloned()),
            is_in_crds: rendered.is_in_crds,
            generated: rendered.generated,
            duplicate_keys: duplicates.map(|duplicate| DuplicateKey { line: 0, ..duplicate }).collect(),
        }
    }
}

/// Returns whether Helm failed while it executed a template that calls `lookup`.
fn may_need_lookup(error: &UnitError, staging: &Staging) -> bool {
    let UnitError::Failed(problem) = error else { return false };
    let is_executing = ["execution error", "executing"].iter().any(|words| problem.message.contains(words));

    // Helm's paths start with the name of the chart.
    let copy = Tree::new(staging.root.clone());
    let mut files = problem.message.split([' ', '(', '"', ':']).filter_map(|word| word.split_once('/'));

    is_executing
        && files.any(|(_, file)| copy.text(Path::new(file)).is_ok_and(|text| render::calls_lookup(&text)))
}

/// Returns a version that satisfies a range such as `^1.2.3` or `2.x.x`.
fn lowest_version(range: &str) -> String {
    let first =
        range.trim_start_matches(['^', '~', '>', '<', '=', ' ']).split([' ', ',']).next().unwrap_or_default();
    let parts: Vec<&str> =
        first.split('.').map(|part| if matches!(part, "" | "x" | "X" | "*") { "0" } else { part }).collect();
    parts.join(".")
}

/// Escapes a value for `--set`, so that Helm takes it literally.
pub(super) fn escaped(value: &str) -> String {
    value.replace('\\', "\\\\").replace(',', "\\,").replace('{', "\\{")
}
