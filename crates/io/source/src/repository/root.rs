//! Decides whether a path is part of a repository, and where that repository starts.

use super::chart_files::CHART_FILE;
use super::kustomization::{self, KUSTOMIZATIONS, included, is_remote, only_lists};
use super::layout::{Layout, visible_files};
use super::manifests::settings;
use super::tree::{Tree, file_name, join, parent};
use object::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Returns the canonical path of the Git work tree around a path. Without one, it is the nearest directory that also contains the
/// bases and local dependencies of the kustomizations and charts below the path.
pub fn root_of(path: &Path) -> PathBuf {
    let Ok(path) = super::canonical(path) else { return path.to_owned() };
    if let Some(work_tree) = path.ancestors().find(|directory| directory.join(".git").exists()) {
        return work_tree.to_owned();
    }
    if !path.is_dir() {
        return parent(&path).to_owned();
    }

    let tree = Tree::new(PathBuf::from("/"));
    let mut files = visible_files(&tree, &path).unwrap_or_default();
    files.retain(|file| KUSTOMIZATIONS.contains(&file_name(file)) || file_name(file) == CHART_FILE);

    widened(path, &tree, files)
}

/// Like [`root_of`], for an overlay that the user asks to build. As with `kubectl kustomize`, its bases may be in other checkouts.
pub(crate) fn root_with_bases(overlay: &Path) -> PathBuf {
    let tree = Tree::new(PathBuf::from("/"));
    let file = super::canonical(overlay).ok().and_then(|overlay| kustomization::file_in(&tree, &overlay));

    widened(root_of(overlay), &tree, Vec::from_iter(file))
}

/// Returns the nearest directory at or above `root` that contains whatever some kustomizations and charts include.
fn widened(mut root: PathBuf, tree: &Tree, mut pending: Vec<PathBuf>) -> PathBuf {
    let mut seen = BTreeSet::new();
    while let Some(file) = pending.pop() {
        if file.is_symlink() || !seen.insert(file.clone()) {
            continue;
        }
        while !file.starts_with(&root) && root.pop() {}

        let content = settings(tree, &file).unwrap_or_default();
        let dependencies = content["dependencies"].items().iter();
        let local =
            dependencies.filter_map(|dependency| dependency["repository"].str().strip_prefix("file://"));
        for reference in included(&content).chain(local) {
            let Ok(directory) = join(parent(&file), reference) else { continue };
            let Ok(directory) = directory.canonicalize() else { continue };

            pending.extend(kustomization::file_in(tree, &directory));
            pending.extend(Some(directory.join(CHART_FILE)).filter(|chart| chart.is_file()));
        }
    }
    root
}

/// Returns whether a directory has a chart, an overlay or a declaration of Flux or Argo CD. Dumps and plain manifests have none.
///
/// Applications may be ordinary manifests among others. Unless `follows_applications` is set, they count only if the files
/// cannot be read as one cluster.
pub fn needs_rendering(path: &Path, follows_applications: bool) -> bool {
    let Some(directory) = path.canonicalize().ok().filter(|path| path.is_dir()) else { return false };
    let Ok(layout) = Layout::scan(&Tree::new(directory), vec![PathBuf::new()], true) else { return false };

    let has_flux =
        layout.declarations.iter().any(|it| it.object["apiVersion"].str().contains(".toolkit.fluxcd.io/"));
    if has_flux || !layout.charts.is_empty() || layout.kustomizations.values().any(is_overlay) {
        return true;
    }

    let is_one_cluster =
        || crate::read_objects(&[path.to_owned()], None).is_ok_and(|given| given.problems.is_empty());
    !layout.declarations.is_empty() && (follows_applications || !is_one_cluster())
}

/// Returns whether a file makes its directory a chart or an overlay.
pub(crate) fn configures_tool(file: &Path, text: &str) -> bool {
    let content = || object::yaml::parse(text).unwrap_or_default();

    match file_name(file) {
        CHART_FILE => !content()["name"].is_null(),
        name if KUSTOMIZATIONS.contains(&name) => content()["spec"].is_null() && is_overlay(&content()),
        _ => false,
    }
}

fn is_overlay(kustomization: &Value) -> bool {
    let is_elsewhere = |reference: &str| reference.starts_with("..") || is_remote(reference);
    !only_lists(kustomization) || included(kustomization).any(is_elsewhere)
}
