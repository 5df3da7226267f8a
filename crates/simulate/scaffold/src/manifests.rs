//! Reads an operator's manifests, through kustomize if there is a kustomization.

use crate::error::{KustomizeError, ScaffoldError};
use object::{ObjectExt, Value, yaml};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The maximum number of directory entries that are visited.
pub(crate) const FILES_MAX: usize = 10_000;
const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Returns the objects that a file or directory deploys, and adds a note for each skipped file.
pub(crate) fn read(path: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, ScaffoldError> {
    if !path.is_dir() {
        return read_file(path);
    }
    if path.join("Chart.yaml").is_file() {
        return Err(ScaffoldError::HelmChart { path: path.to_owned() });
    }
    let is_kustomized =
        |directory: &PathBuf| KUSTOMIZATIONS.iter().any(|name| directory.join(name).is_file());
    match [path.to_owned(), path.join("default")].into_iter().find(is_kustomized) {
        Some(directory) => kustomize(&directory),
        None => read_directory(path, notes),
    }
}

fn read_file(path: &Path) -> Result<Vec<Value>, ScaffoldError> {
    let read = source::read_objects(&[path.to_owned()], None)
        .map_err(|error| ScaffoldError::Source(Box::new(error)))?;
    match read.troubles.into_iter().next() {
        Some(trouble) => Err(ScaffoldError::Manifest(Box::new(trouble))),
        None => Ok(read.objects.into_iter().map(|placed| placed.object).collect()),
    }
}

/// Reads each manifest below a directory, if it exists. Patches have the name of the object that they patch,
/// so of two objects with one name the larger wins.
pub(crate) fn read_directory(directory: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, ScaffoldError> {
    let (mut waiting, mut found) = (vec![directory.to_owned()], BTreeMap::<_, Value>::new());
    for _ in 0..FILES_MAX {
        let Some(path) = waiting.pop() else { return Ok(found.into_values().collect()) };
        waiting.extend(std::fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.path()));
        waiting.sort();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_manifest = [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end));
        if !is_manifest || name.starts_with("kustomiz") {
            continue;
        }
        let read = read_file(&path).map_err(|error| notes.push(format!("skipped a file: {error}")));
        for object in read.unwrap_or_default() {
            let key = (object.api_version().to_owned(), object.kind().to_owned(), object.full_name());
            let known = found.entry(key).or_default();
            if object.to_string().len() > known.to_string().len() {
                *known = object;
            }
        }
    }
    Err(ScaffoldError::TooManyFiles { path: directory.to_owned() })
}

fn kustomize(directory: &Path) -> Result<Vec<Value>, ScaffoldError> {
    let failed = |source| ScaffoldError::Kustomize { path: directory.to_owned(), source };
    let output =
        [("kustomize", "build"), ("kubectl", "kustomize")].into_iter().find_map(|(program, verb)| {
            tracing::debug!(program, path = %directory.display(), "building a kustomization");
            let mut command = Command::new(program);
            let ran = host::process::output(
                command.args([verb, "."]).current_dir(directory),
                Duration::from_mins(10),
            );
            Some(ran)
                .filter(|ran| !ran.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound))
        });
    let output = output.ok_or_else(|| failed(KustomizeError::NotInstalled))?;
    let output = output.map_err(|error| failed(KustomizeError::Process(error)))?;
    if !output.status.success() {
        return Err(failed(KustomizeError::Failed {
            stderr: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        }));
    }
    yaml::parse_all(&String::from_utf8_lossy(&output.stdout))
        .map_err(|error| failed(KustomizeError::InvalidOutput(Box::new(error))))
}
