//! Searches the operator's repository for what its manifests lack: samples, CRDs and kubebuilder's `PROJECT` file.

use crate::manifests;
use object::{OrderBy, Value, yaml};
use std::collections::VecDeque;
use std::path::{Path, PathBuf};

/// Files that mark the root of a repository.
const ROOT_MARKERS: [&str; 3] = ["PROJECT", "go.mod", ".git"];
/// The maximum number of directories between the manifests and the root.
const ANCESTORS_MAX: usize = 5;
/// The maximum number of directory entries that are visited. Shallow ones come first.
const ENTRIES_MAX: usize = 30_000;
/// The maximum size of a file with samples, and of a file with CRDs.
const SAMPLE_BYTES_MAX: u64 = 128 << 10;
const CRD_BYTES_MAX: u64 = 16 << 20;
/// Directories with other people's files, or with templates.
const SKIPPED: [&str; 6] =
    ["vendor", "node_modules", "third_party", "testdata", "templates", "seaworthy-explore"];
/// Parts of the names of directories that contain samples, best first.
const SAMPLE_DIRECTORIES: [&str; 6] = ["sample", "example", "deploy", "manifests", "doc", "test"];

pub(crate) struct Project {
    root: PathBuf,
    /// The manifest files below the root, with their sizes.
    files: Vec<(PathBuf, u64)>,
}

/// The objects in one file of the repository.
pub(crate) struct File {
    /// The path below the root of the repository.
    pub(crate) path: PathBuf,
    /// How far the file is from the usual places of samples; kubebuilder's `config/samples` has 0.
    pub(crate) distance: usize,
    pub(crate) objects: Vec<Value>,
}

impl Project {
    /// Finds the repository that contains `manifests`. Outside a repository, only `manifests` itself is searched.
    pub(crate) fn around(manifests: &Path) -> Self {
        let start = if manifests == Path::new("-") { Path::new(".") } else { manifests };
        let absolute = start.canonicalize().unwrap_or_default();
        let is_root = |directory: &&Path| ROOT_MARKERS.iter().any(|name| directory.join(name).exists());
        let root = absolute.ancestors().take(ANCESTORS_MAX + 1).find(is_root).unwrap_or(manifests).to_owned();
        let mut waiting = VecDeque::from([root.clone()]);
        let mut files = Vec::new();
        let mut left = ENTRIES_MAX;
        while let Some(directory) = waiting.pop_front() {
            let mut entries: Vec<_> =
                std::fs::read_dir(directory).into_iter().flatten().flatten().take(left).collect();
            left -= entries.len();
            entries.order_by_key(std::fs::DirEntry::file_name);
            for entry in entries {
                let name = entry.file_name().to_string_lossy().into_owned();
                // Symbolic links are not followed, so the search stays in the repository.
                match entry.metadata() {
                    _ if name.starts_with('.') || SKIPPED.contains(&&*name) => {}
                    Ok(it) if it.is_dir() => waiting.push_back(entry.path()),
                    Ok(it) if it.is_file() && manifests::is_manifest(&name) => {
                        files.push((entry.path(), it.len()))
                    }
                    _ => {}
                }
            }
        }
        Self { root, files }
    }

    /// Returns the kinds that `PROJECT` lists, in the order in which they were added to the project.
    pub(crate) fn kinds(&self) -> Vec<String> {
        let text = std::fs::read_to_string(self.root.join("PROJECT")).unwrap_or_default();
        let project = yaml::parse(&text).unwrap_or_default();
        project["resources"].items().iter().map(|it| it["kind"].str().to_owned()).collect()
    }

    /// Returns the directories of the Helm charts below the working directory: first those whose names suggest an operator,
    /// then the least nested.
    pub(crate) fn charts(&self) -> impl Iterator<Item = PathBuf> + use<> {
        let own = self.root.file_name().unwrap_or_default().to_string_lossy();
        let files = self.files.iter().filter(|(path, _)| path.ends_with("Chart.yaml"));
        let mut charts: Vec<PathBuf> = files
            .filter_map(|(path, _)| path.parent()?.strip_prefix(&self.root).ok().map(Path::to_owned))
            .collect();

        charts.order_by_key(|path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            !["operator", "controller", &own].iter().any(|end| name.ends_with(end))
        });

        let root = self.root.clone();
        let here = std::env::current_dir().and_then(|path| path.canonicalize()).unwrap_or_default();
        charts
            .into_iter()
            .filter_map(move |chart| Some(Path::new(".").join(root.join(chart).strip_prefix(&here).ok()?)))
    }

    /// Returns the files that may contain samples of the API groups.
    pub(crate) fn samples(&self, groups: &[&str]) -> Vec<File> {
        let prefixes: Vec<String> = groups.iter().map(|group| format!("{group}/")).collect();
        self.read(SAMPLE_BYTES_MAX, |text| prefixes.iter().any(|prefix| text.contains(prefix)))
    }

    /// Returns the files that may contain CRDs.
    pub(crate) fn crds(&self) -> Vec<File> {
        self.read(CRD_BYTES_MAX, |text| text.contains("apiextensions.k8s.io/"))
    }

    /// Reads the files whose text `is_wanted`. Invalid files are skipped, because the user did not name them.
    fn read(&self, bytes_max: u64, is_wanted: impl Fn(&str) -> bool) -> Vec<File> {
        let small = self.files.iter().filter(|(_, bytes)| *bytes <= bytes_max).map(|(path, _)| path);
        let wanted = small.filter(|path| std::fs::read_to_string(path).is_ok_and(|text| is_wanted(&text)));
        let read = |path: &PathBuf| {
            let objects = manifests::read(path, None, &mut Vec::new()).ok()?;
            let path = path.strip_prefix(&self.root).ok()?;
            Some(File { path: path.to_owned(), distance: distance(path), objects })
        };
        wanted.filter_map(read).collect()
    }
}

fn distance(path: &Path) -> usize {
    let directory = path.parent().map(Path::to_string_lossy).unwrap_or_default();
    if directory.starts_with("config/samples") || directory.starts_with("samples") {
        return 0;
    }
    // Samples and examples are equally good, and so is a file in the root directory.
    let position =
        SAMPLE_DIRECTORIES.iter().position(|part| directory.contains(part) || directory.is_empty());
    position.unwrap_or(SAMPLE_DIRECTORIES.len()).max(1)
}
