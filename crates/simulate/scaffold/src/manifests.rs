//! Reads an operator's manifests, through kustomize or Helm if they need that.

use crate::convert;
use crate::error::{KustomizeError, ScaffoldError};
use object::{ObjectExt, Value, yaml};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The maximum number of directory entries that are visited.
pub(crate) const FILES_MAX: usize = 10_000;
const KUSTOMIZATIONS: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// Where the kustomization that installs the operator may be, if not in kubebuilder's `default`.
const OVERLAYS: [&str; 4] = ["installation", "install", "overlays/default", "kustomize/overlays/default"];

pub(crate) fn is_chart(path: &Path) -> bool {
    path.join("Chart.yaml").is_file()
}

pub(crate) fn is_manifest(file_name: &str) -> bool {
    [".yaml", ".yml", ".json"].iter().any(|end| file_name.ends_with(end))
        && !file_name.starts_with("kustomiz")
}

/// Returns whether two manifests describe one object. A manifest without a namespace fits any namespace.
pub(crate) fn is_same(one: &Value, other: &Value) -> bool {
    let namespaces = [one.namespace(), other.namespace()];
    (one.kind(), one.name()) == (other.kind(), other.name())
        && (namespaces[0] == namespaces[1] || namespaces.contains(&""))
}

/// Returns whether the kind of an object is namespaced. `others` may contain its CRD.
pub(crate) fn is_namespaced(object: &Value, others: &[Value]) -> bool {
    let (group, version) = schema::split_api_version(object.api_version());
    let built_in = schema::Schema::for_version(schema::KubernetesVersion::LATEST);
    let is_cluster_scoped =
        |it: &Value| it["spec"]["names"]["kind"] == object["kind"] && it["spec"]["scope"] == "Cluster";
    match built_in.resource_for_kind(group, version, object.kind()) {
        Some(resource) => resource.namespaced,
        None => !others.iter().any(is_cluster_scoped),
    }
}

/// Returns the objects that a file or directory deploys, in current API versions. Adds a note for each skipped file and
/// each converted API version. A chart is installed in `namespace`.
pub(crate) fn read(
    path: &Path,
    namespace: Option<&str>,
    notes: &mut Vec<String>,
) -> Result<Vec<Value>, ScaffoldError> {
    let written =
        if is_chart(path) { render_chart(path, namespace, notes)? } else { read_as_written(path, notes)? };
    let mut objects = Vec::new();
    let mut converted = BTreeSet::new();
    for object in &written {
        match convert::to_current(object) {
            None => objects.push(object.clone()),
            // Some operators ship each CRD in both versions.
            Some(new)
                if written.iter().any(|it| it.api_version() == new.api_version() && is_same(it, &new)) => {}
            Some(new) => {
                converted.insert(object.api_version());
                objects.push(new);
            }
        }
    }
    notes.extend(
        converted.iter().map(|old| format!("objects in {} were converted from {old} to v1", path.display())),
    );
    Ok(objects)
}

fn read_as_written(path: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, ScaffoldError> {
    if !path.is_dir() {
        return read_file(path);
    }
    let is_kustomized =
        |directory: &PathBuf| KUSTOMIZATIONS.iter().any(|name| directory.join(name).is_file());
    if let Some(directory) = [path.to_owned(), path.join("default")].into_iter().find(is_kustomized) {
        return kustomize(&directory);
    }
    // Such an overlay is only a guess, and an old one may not build with today's kustomize.
    let built =
        OVERLAYS.map(|overlay| path.join(overlay)).into_iter().find(is_kustomized).map(|it| kustomize(&it));
    match built {
        Some(Ok(objects)) => return Ok(objects),
        Some(Err(error)) => {
            notes.push(format!("the files in {} are read as they are, because {error}", path.display()))
        }
        None => {}
    }
    read_directory(path, notes)
}

fn read_file(path: &Path) -> Result<Vec<Value>, ScaffoldError> {
    let read = source::read_objects(&[path.to_owned()], None)
        .map_err(|error| ScaffoldError::Source(Box::new(error)))?;
    match read.problems.into_iter().next() {
        Some(first) => Err(ScaffoldError::Manifest(Box::new(first))),
        None => Ok(read.objects.into_iter().map(|placed| placed.object).collect()),
    }
}

/// Reads each manifest below a directory, if it exists. Patches have the name of the object that they patch,
/// so of two objects with one name the larger wins.
pub(crate) fn read_directory(directory: &Path, notes: &mut Vec<String>) -> Result<Vec<Value>, ScaffoldError> {
    let mut waiting = vec![directory.to_owned()];
    let mut found = BTreeMap::<_, Value>::new();
    for _ in 0..FILES_MAX {
        let Some(path) = waiting.pop() else { return Ok(found.into_values().collect()) };
        waiting.extend(std::fs::read_dir(&path).into_iter().flatten().flatten().map(|entry| entry.path()));
        waiting.sort();
        if !is_manifest(&path.file_name().unwrap_or_default().to_string_lossy()) {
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

/// Renders a chart with its default values.
fn render_chart(
    chart: &Path,
    namespace: Option<&str>,
    notes: &mut Vec<String>,
) -> Result<Vec<Value>, ScaffoldError> {
    let failed = |reason: String| ScaffoldError::HelmChart { path: chart.to_owned(), reason };
    let about = yaml::parse(&std::fs::read_to_string(chart.join("Chart.yaml")).unwrap_or_default())
        .unwrap_or_default();

    let mut helm = Command::new("helm");
    helm.args(["template", "--include-crds", "--no-hooks"])
        .arg(format!("--kube-version={}.0", schema::KubernetesVersion::LATEST))
        .arg(format!("--namespace={}", namespace.unwrap_or("default")))
        .args(["--", about["name"].as_str().unwrap_or("operator"), "."])
        .current_dir(chart);

    let output =
        host::process::output(&mut helm, Duration::from_mins(10)).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => failed("helm is not installed".to_owned()),
            _ => failed(error.to_string()),
        })?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim().to_owned()));
    }

    notes.push(format!("the Helm chart in {} is rendered with its default values", chart.display()));
    let objects = yaml::parse_all(&String::from_utf8_lossy(&output.stdout))
        .map_err(|error| failed(error.to_string()))?;
    Ok(objects.into_iter().filter(|object| !object.kind().is_empty()).collect())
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
