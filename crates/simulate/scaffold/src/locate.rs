//! Finds the manifests in a repository whose user has not named them.

use crate::manifests;
use crate::operator::main_container;
use crate::project::Project;
use object::ObjectExt;
use std::path::{Path, PathBuf};

/// Where operators keep their manifests, by the conventions of kubebuilder, the Operator SDK and others.
const USUAL: [&str; 11] = [
    "config",
    "deploy",
    "manifests",
    "deployments/kubernetes",
    "artifacts",
    "k8s",
    "kubernetes",
    "install",
    "deployment",
    "deployments",
    "dist",
];
/// The maximum number of charts that are rendered.
const CHARTS_MAX: usize = 5;

/// Returns the first usual directory in the working directory, or else the first Helm chart, that deploys a controller.
/// If none does, returns one that at least exists, whose error then says what is wrong.
pub fn default_path() -> PathBuf {
    let usual = USUAL.into_iter().map(PathBuf::from).filter(|path| path.is_dir());
    let candidates: Vec<PathBuf> =
        usual.chain(Project::around(Path::new(".")).charts().take(CHARTS_MAX)).collect();

    let deploys = |path: &&PathBuf| {
        let objects = manifests::read(path, None, &mut Vec::new()).unwrap_or_default();
        objects
            .iter()
            .any(|it| matches!(it.kind(), "Deployment" | "StatefulSet") && main_container(it).is_some())
    };
    let chart = || {
        candidates
            .iter()
            .find(|path| manifests::is_chart(path) && manifests::read(path, None, &mut Vec::new()).is_err())
    };
    let found = candidates.iter().find(deploys).or_else(chart).or(candidates.first());
    found.cloned().unwrap_or_else(|| USUAL[0].into())
}
