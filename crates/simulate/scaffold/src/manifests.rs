//! The manifests of an operator: as kustomize makes them where it is meant to, else as they lie.

use crate::failure::Failure;
use object::{ObjectExt, Value, yaml};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The most files and folders that are looked at.
const FILES_MAX: usize = 10_000;
const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Gives the objects that a file or a folder deploys; notes what was passed over.
pub(super) fn read(path: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, Failure> {
    if !path.is_dir() {
        return read_file(path);
    }
    if path.join("Chart.yaml").is_file() {
        return Err(Failure::usage(format!(
            "{} is a chart, and templates are no manifests yet",
            path.display()
        ))
        .hint("helm template --include-crds --namespace NAME CHART | seaworthy guest new -"));
    }
    let is_kustomized = |folder: &PathBuf| KUSTOMIZATIONS.iter().any(|name| folder.join(name).is_file());
    match [path.to_owned(), path.join("default")].into_iter().find(is_kustomized) {
        Some(folder) => kustomize(&folder),
        None => read_folder(path, notes),
    }
}

fn read_file(path: &Path) -> Result<Vec<Value>, Failure> {
    let read = source::read_objects(&[path.to_owned()], None)?;
    match read.troubles.first() {
        Some(trouble) => Err(Failure::usage(trouble.to_string())),
        None => Ok(read.objects.into_iter().map(|placed| placed.object).collect()),
    }
}

/// Reads the files below a folder, if it is there, one by one: patches lie among them, named like what they patch. Of two
/// objects with one name the longer is taken.
pub(super) fn read_folder(folder: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, Failure> {
    let (mut waiting, mut found) = (vec![folder.to_owned()], BTreeMap::<_, Value>::new());
    for _ in 0..FILES_MAX {
        let Some(path) = waiting.pop() else { return Ok(found.into_values().collect()) };
        waiting.extend(std::fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.path()));
        waiting.sort();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_manifest = [".yaml", ".yml", ".json"].iter().any(|end| name.ends_with(end));
        if !is_manifest || name.starts_with("kustomiz") {
            continue;
        }
        let read =
            read_file(&path).map_err(|failure| notes.push(format!("passed over: {}", failure.message)));
        for object in read.unwrap_or_default() {
            let key = (object.api_version().to_owned(), object.kind().to_owned(), object.full_name());
            let known = found.entry(key).or_default();
            if object.to_string().len() > known.to_string().len() {
                *known = object;
            }
        }
    }
    Err(Failure::usage(format!("{} has more than {FILES_MAX} files", folder.display()))
        .hint("name the folder with the manifests"))
}

fn kustomize(folder: &Path) -> Result<Vec<Value>, Failure> {
    let failed = |why: &str| {
        Failure::usage(format!("kustomize could not build {}: {why}", folder.display()))
            .hint("name a file with all manifests instead, such as dist/install.yaml of make build-installer")
    };
    let output =
        [("kustomize", "build"), ("kubectl", "kustomize")].into_iter().find_map(|(program, verb)| {
            let mut command = Command::new(program);
            let ran =
                host::process::output(command.args([verb, "."]).current_dir(folder), Duration::from_mins(10));
            Some(ran)
                .filter(|ran| !ran.as_ref().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound))
        });
    let output = output.ok_or_else(|| failed("neither kustomize nor kubectl is installed"))?;
    let output = output.map_err(|error| failed(&error.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim()));
    }
    yaml::parse_all(&String::from_utf8_lossy(&output.stdout)).map_err(|error| failed(&error.to_string()))
}
