//! What the files of a repository contain, before anything is rendered.

use super::artifacts::ARTIFACT_KIND;
use super::catalog::{Catalog, Definition};
use super::chart_files::CHART_FILE;
use super::declaration::{Kind, may_declare};
use super::download::shown_url;
use super::kustomization::KUSTOMIZATIONS;
use super::manifests::{EXTENSIONS, missing_path, settings};
use super::placeholders::UNKNOWN_VALUE;
use super::tree::{Tree, file_name, has_extension, is_hidden, join, parent};
use super::unit::UnitError;
use super::{argo, flux};
use crate::{FILES_MAX, SourceError};
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Larger files are dumps or bundles of CRDs, and are not searched for declarations.
const SEARCHED_BYTES_MAX: u64 = 4 << 20;

#[derive(Default)]
pub(super) struct Layout {
    /// The paths that the user gave.
    pub paths: Vec<PathBuf>,
    /// Directories and archives, without subcharts.
    pub charts: BTreeSet<PathBuf>,
    /// The content of each kustomization file, or null if it is unreadable.
    pub kustomizations: BTreeMap<PathBuf, Value>,
    /// The YAML and JSON files that are in the directory of neither a chart nor a kustomization.
    pub loose_files: BTreeSet<PathBuf>,
    pub declarations: Vec<Definition>,
    /// The Flux sources, as they are written.
    pub sources: Catalog,
    /// For each repository that declarations name, those of their paths that exist here.
    existing_paths: Mutex<BTreeMap<String, BTreeSet<String>>>,
}

impl Layout {
    pub(super) fn scan(tree: &Tree, paths: Vec<PathBuf>, paths_only: bool) -> Result<Self, SourceError> {
        let mut starts: BTreeSet<PathBuf> = paths.iter().cloned().collect();
        starts.extend((!paths_only).then(PathBuf::new));

        let mut files = BTreeSet::new();
        for start in &starts {
            files.extend(visible_files(tree, start)?);
        }

        let mut layout = Self { paths, ..Self::default() };
        layout.find_charts(tree, &files);
        files.retain(|file| !layout.is_within(file, &layout.charts));

        for file in files.iter().filter(|file| KUSTOMIZATIONS.contains(&file_name(file))) {
            // A Flux Kustomization may be in a file of this name too.
            let content = settings(tree, file).unwrap_or_default();
            if content.api_version().is_empty() || content.api_version().starts_with("kustomize.config.") {
                layout.kustomizations.insert(file.clone(), content);
            }
        }

        let overlays = layout.kustomizations.keys().map(|file| parent(file).to_owned()).collect();
        for file in files {
            let is_manifest = has_extension(&file, &EXTENSIONS) || layout.paths.contains(&file);
            if is_manifest && !layout.kustomizations.contains_key(&file) {
                layout.find_declarations(tree, &file);
                if !layout.is_within(&file, &overlays) {
                    layout.loose_files.insert(file);
                }
            }
        }

        for declaration in &layout.declarations {
            layout.count_paths(tree, &declaration.object);
        }
        Ok(layout)
    }

    pub(super) fn is_requested(&self, path: &Path) -> bool {
        self.paths.iter().any(|requested| path.starts_with(requested))
    }

    /// Returns whether a path is at or below one of `directories`. For a requested path, only requested directories count.
    fn is_within(&self, path: &Path, directories: &BTreeSet<PathBuf>) -> bool {
        let nearest = path.ancestors().find(|ancestor| directories.contains(*ancestor));
        nearest.is_some_and(|directory| self.is_requested(directory) || !self.is_requested(path))
    }

    fn find_charts(&mut self, tree: &Tree, files: &BTreeSet<PathBuf>) {
        let mut found = BTreeSet::new();
        for file in files {
            if file_name(file) == CHART_FILE && settings(tree, file).unwrap_or_default().kind().is_empty() {
                found.insert(parent(file));
            } else if has_extension(file, &["tgz", "gz"]) && self.paths.contains(file) {
                found.insert(file.as_path());
            }
        }

        // Subcharts sort after their parents.
        for chart in found {
            if !self.is_within(chart, &self.charts) {
                self.charts.insert(chart.to_owned());
            }
        }
    }

    fn find_declarations(&mut self, tree: &Tree, file: &Path) {
        let is_small = tree.root.join(file).metadata().is_ok_and(|about| about.len() <= SEARCHED_BYTES_MAX);
        if !is_small || !tree.text(file).is_ok_and(|text| may_declare(&text)) {
            return;
        }

        for object in tree.manifests(file).values() {
            if Kind::of(object).is_some() {
                self.declarations.push(Definition::written(object, file));
            } else if Catalog::accepts(object) {
                self.sources.add(Definition::written(object, file));
            }
        }
    }

    /// Records which paths of a declaration exist here, as evidence for [`Self::require_own`].
    pub(super) fn count_paths(&self, tree: &Tree, declaration: &Value) {
        let mut existing = self.existing_paths.lock().unwrap_or_else(PoisonError::into_inner);
        let mut count = |url: &str, path: &str| {
            if self.has_subdirectory(tree, path) {
                existing.entry(repository_name(url)).or_default().insert(path.to_owned());
            }
        };

        let spec = &declaration["spec"];
        for (holder, field) in [(spec, "path"), (&spec["chart"]["spec"], "chart")] {
            let reference = &holder["sourceRef"];
            if !reference.is_null() && !matches!(reference["kind"].str(), "HelmRepository" | ARTIFACT_KIND) {
                count(flux::url(self.sources.get(declaration, reference), reference), holder[field].str());
            }
        }
        for source in argo::sources(spec) {
            count(source["repoURL"].str(), source["path"].str());
        }
    }

    pub(super) fn has_subdirectory(&self, tree: &Tree, path: &str) -> bool {
        !path.trim_matches(['.', '/']).is_empty()
            && self.locate(tree, path).is_ok_and(|path| tree.exists(&path))
    }

    /// Fails unless a URL, of which a declaration uses `path`, stands for this repository. That is the one of which the most
    /// paths exist here. Git's remotes would not do, because a fork has other ones and an exported revision has none.
    pub(super) fn require_own(&self, tree: &Tree, url: &str, path: &str) -> Result<(), UnitError> {
        let existing = self.existing_paths.lock().unwrap_or_else(PoisonError::into_inner);
        let is_own = match existing.values().map(BTreeSet::len).max() {
            Some(most) => existing.get(&repository_name(url)).is_some_and(|paths| paths.len() == most),
            None => self.has_subdirectory(tree, path),
        };

        if is_own {
            return Ok(());
        }
        Err(UnitError::Unknown(format!("its source {} is another repository", shown_url(url))))
    }

    /// Resolves a path of a declaration. It starts at the root, or else at a requested directory, such as an example in a project.
    pub(super) fn locate(&self, tree: &Tree, path: &str) -> Result<PathBuf, UnitError> {
        if path.contains(UNKNOWN_VALUE) || path.contains("${") {
            return Err(UnitError::Unknown(
                "its path depends on a variable whose value is unknown".to_owned(),
            ));
        }

        let from_root = join(Path::new(""), path.trim_start_matches('/'))?;
        if tree.exists(&from_root) {
            return Ok(from_root);
        }
        let starts = self.paths.iter().filter(|start| !self.charts.contains(*start));
        let nested = starts.map(|start| start.join(&from_root)).find(|path| tree.exists(path));
        Ok(nested.unwrap_or(from_root))
    }

    /// Like [`Self::locate`], but returns the real path, and blames the file `from` if there is none.
    pub(super) fn existing(&self, tree: &Tree, path: &str, from: &Path) -> Result<PathBuf, UnitError> {
        let located = self.locate(tree, path)?;
        if !tree.exists(&located) {
            return Err(missing_path(tree, from, path, format!("the path {path} does not exist")));
        }
        tree.resolve(&located)
    }
}

/// Lists the files at or below a path, except hidden ones, build caches and installed packages.
pub(super) fn visible_files(tree: &Tree, start: &Path) -> Result<Vec<PathBuf>, SourceError> {
    if !tree.is_directory(start) {
        return Ok(vec![start.to_owned()]);
    }

    let enters = |path: &Path| {
        !is_hidden(path) && file_name(path) != "node_modules" && !tree.exists(&path.join("CACHEDIR.TAG"))
    };
    let Ok(mut files) = tree.list(start, &enters) else {
        return Err(SourceError::TooLarge {
            path: tree.root.join(start),
            what: "files".to_owned(),
            limit: FILES_MAX as u64,
        });
    };
    files.retain(|file| !is_hidden(file));
    Ok(files)
}

/// Returns the last segment of a URL, which is the same for SSH and HTTPS.
fn repository_name(url: &str) -> String {
    url.trim_end_matches('/').trim_end_matches(".git").rsplit(['/', ':']).next().unwrap_or(url).to_lowercase()
}
