//! The files of a commit in a temporary directory, and how they differ from the working tree.

use super::git::{Entry, EntryKind, Git, path_of};
use crate::failure::Failure;
use host::files::TempDir;
use object::yaml;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

const CHART_BYTES_MAX: u64 = 1 << 20;

pub(super) struct Snapshot {
    _directory: TempDir,
    pub(super) root: PathBuf,
    pub(super) work_tree: PathBuf,
    /// The regular files that are the same in the working tree.
    unchanged: BTreeSet<PathBuf>,
    /// The regular files that were added, edited or deleted there.
    pub(super) edited: BTreeSet<PathBuf>,
}

struct Link {
    path: PathBuf,
    target: PathBuf,
}

impl Snapshot {
    pub(super) fn take(git: &Git<'_>, commit: &str) -> Result<Self, Failure> {
        let directory = host::files::temporary_directory("base").map_err(unreadable)?;
        let name = git.work_tree.file_name().unwrap_or_default();
        let root = directory.path().canonicalize().map_err(unreadable)?.join(name);
        fs::create_dir_all(&root).map_err(unreadable)?;

        let mut snapshot = Self {
            _directory: directory,
            root,
            work_tree: git.work_tree.to_owned(),
            unchanged: BTreeSet::new(),
            edited: BTreeSet::new(),
        };
        let mut links = Vec::new();
        snapshot.add_commit(git, commit, Path::new(""), &mut links)?;

        let charts: Vec<PathBuf> =
            snapshot.files().filter(|file| file.ends_with("Chart.yaml")).cloned().collect();
        for chart in charts {
            snapshot.add_dependencies(&chart).map_err(unreadable)?;
        }

        for file in git.current_files()? {
            if !snapshot.unchanged.contains(&file)
                && snapshot.is_in_work_tree(&file)
                && !crate::fixes::is_written(&git.work_tree.join(&file))
            {
                snapshot.edited.insert(file);
            }
        }

        // Links come last, so that nothing is written through one.
        for Link { path, target } in links {
            std::os::unix::fs::symlink(target, path).map_err(unreadable)?;
        }
        Ok(snapshot)
    }

    /// Returns the regular files of both versions.
    pub(super) fn files(&self) -> impl Iterator<Item = &PathBuf> {
        self.unchanged.iter().chain(&self.edited)
    }

    /// Returns whether a file was added, edited or deleted in the working tree.
    pub(super) fn has_changed(&self, file: &Path) -> bool {
        if self.unchanged.contains(file) {
            return false;
        }

        let resolve =
            |root: &Path| Some(root.join(file).canonicalize().ok()?.strip_prefix(root).ok()?.to_owned());
        let old = resolve(&self.root);
        old != resolve(&self.work_tree) || old.is_some_and(|target| self.edited.contains(&target))
    }

    /// Returns a path of the command line relative to the working tree, if it is in there.
    pub(super) fn relative(&self, path: &Path) -> Option<PathBuf> {
        Some(path.canonicalize().ok()?.strip_prefix(&self.work_tree).ok()?.to_owned())
    }

    /// Returns the commit's version of a path of the command line, if it has one.
    pub(super) fn counterpart(&self, path: &Path) -> Option<PathBuf> {
        let old = self.root.join(self.relative(path)?).canonicalize().ok()?;
        old.starts_with(&self.root).then_some(old)
    }

    fn add_commit(
        &mut self,
        git: &Git<'_>,
        commit: &str,
        prefix: &Path,
        links: &mut Vec<Link>,
    ) -> Result<(), Failure> {
        let (submodules, files): (Vec<Entry>, Vec<Entry>) =
            git.entries(commit)?.into_iter().partition(|entry| entry.kind == EntryKind::Submodule);

        let mut add = |entry: &Entry, content: &[u8]| -> io::Result<()> {
            let file = prefix.join(&entry.path);
            let path = self.root.join(&file);
            fs::create_dir_all(path.parent().unwrap_or(&self.root))?;

            if entry.kind == EntryKind::Link {
                links.push(Link { path, target: path_of(content).to_owned() });
                return Ok(());
            }

            if self.is_in_work_tree(&file)
                && fs::read(self.work_tree.join(&file)).is_ok_and(|now| now == content)
            {
                self.unchanged.insert(file);
            } else {
                self.edited.insert(file);
            }
            fs::write(path, content)
        };
        git.read(&files, &mut add).map_err(unreadable)?;

        for submodule in submodules {
            let prefix = prefix.join(&submodule.path);
            fs::create_dir_all(self.root.join(&prefix)).map_err(unreadable)?;

            let work_tree = self.work_tree.join(&prefix);
            if work_tree.join(".git").exists() && self.relative(&work_tree).as_ref() == Some(&prefix) {
                let git = Git { work_tree: &work_tree, download: git.download };
                self.add_commit(&git, &git.resolve(&submodule.id)?, &prefix, links)?;
            }
        }
        Ok(())
    }

    /// Copies the archives of `helm dependency build`, which are rarely committed, for the dependencies that have not changed.
    fn add_dependencies(&mut self, chart: &Path) -> io::Result<()> {
        if !self.is_in_work_tree(chart) {
            return Ok(());
        }
        let [old, new] = [&self.root, &self.work_tree].map(|root| {
            let text = host::files::read_text(&root.join(chart), CHART_BYTES_MAX).unwrap_or_default();
            yaml::parse(&text).unwrap_or_default()["dependencies"].clone()
        });

        let directory = chart.with_file_name("charts");
        for dependency in old.items().iter().filter(|dependency| new.items().contains(dependency)) {
            let name = dependency["name"].str();
            let is_local = dependency["repository"].str().starts_with("file:");
            if is_local || archive_of(name, &self.root.join(&directory)).is_some() {
                continue;
            }

            let archive = archive_of(name, &self.work_tree.join(&directory)).map(|file| directory.join(file));
            if let Some(archive) = archive.filter(|archive| self.is_in_work_tree(archive)) {
                fs::create_dir_all(self.root.join(&directory))?;
                fs::copy(self.work_tree.join(&archive), self.root.join(&archive))?;
                self.unchanged.insert(archive);
            }
        }
        Ok(())
    }

    /// Returns whether the working tree has a regular file at a path, with no link on the way.
    fn is_in_work_tree(&self, file: &Path) -> bool {
        let path = self.work_tree.join(file);
        path.is_file() && path.canonicalize().is_ok_and(|real| real == path)
    }
}

/// Finds the file `NAME-VERSION.tgz`.
fn archive_of(chart: &str, directory: &Path) -> Option<String> {
    let mut names =
        fs::read_dir(directory).ok()?.flatten().filter_map(|entry| entry.file_name().into_string().ok());

    names.find(|name| {
        let version = name.strip_prefix(&format!("{chart}-")).and_then(|rest| rest.strip_suffix(".tgz"));
        version.is_some_and(|version| {
            version.trim_start_matches('v').starts_with(|first: char| first.is_ascii_digit())
        })
    })
}

fn unreadable(error: io::Error) -> Failure {
    Failure::unchecked(format!("cannot read the revision of --base: {error}"))
}
