//! Flux ArtifactGenerators, which publish directories of a repository as sources of their own.

use object::{ObjectExt, Value, value};
use std::path::Path;

pub(super) const ARTIFACT_KIND: &str = "ExternalArtifact";

pub(super) fn is_generator(object: &Value) -> bool {
    object.kind() == "ArtifactGenerator" && object.api_version().starts_with("source.extensions.fluxcd.io/")
}

/// Returns an object for each artifact. If the artifact is a directory of one source, its `origin` has `sourceRef` and `path`.
pub(super) fn of(generator: &Value) -> Vec<Value> {
    let mut artifacts = Vec::new();
    for artifact in generator["spec"]["artifacts"].items() {
        let mut origins: Vec<Option<Value>> =
            artifact["copy"].items().iter().map(|copy| origin(generator, copy)).collect();
        origins.dedup();

        let only = if origins.len() == 1 { origins.remove(0) } else { None };
        let metadata = value!({"name": &artifact["name"], "namespace": generator.namespace()});
        artifacts.push(value!({"kind": ARTIFACT_KIND, "metadata": metadata, "origin": only}));
    }
    artifacts
}

/// Finds the directory that becomes the root of the artifact. For `@repo/apps/base/**` and `@artifact/base/`, it is `apps`.
fn origin(generator: &Value, copy: &Value) -> Option<Value> {
    let (alias, from) = copy["from"].str().strip_prefix('@')?.strip_suffix("**")?.split_once('/')?;
    let to = Path::new(copy["to"].str().strip_prefix("@artifact/")?);
    if from.contains('*') || !Path::new(from).ends_with(to) || copy.entries().count() > 2 {
        return None;
    }

    let root = Path::new(from).ancestors().nth(to.iter().count())?.to_str()?;
    let source = generator["spec"]["sources"].items().iter().find(|source| source["alias"] == alias)?;
    (source["kind"] != ARTIFACT_KIND)
        .then(|| value!({"sourceRef": source, "path": root.trim_end_matches('/')}))
}
