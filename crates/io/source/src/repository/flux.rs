//! Flux Kustomizations (fluxcd/kustomize-controller, `docs/spec/v1/kustomizations.md`).

use super::artifacts::ARTIFACT_KIND;
use super::catalog::{Catalog, Definition, describe};
use super::kustomization::{self, KUSTOMIZATIONS};
use super::overlay::Overlay;
use super::recipe::{Content, Recipe};
use super::tree::{Tree, has_extension, is_hidden, join, shown};
use super::unit::{Tool, UnitError};
use super::variables::Variables;
use super::{Repository, non_empty, scalar_text, source_ignore};
use object::{Value, value};
use std::path::{Path, PathBuf};

/// The name of the source that `flux bootstrap` creates for the repository, and of the directory with its manifest.
pub(super) const BOOTSTRAP_NAME: &str = "flux-system";

pub(super) fn prepare(
    repository: &Repository<'_>,
    catalog: &Catalog,
    declared: &Definition,
    recipe: &mut Recipe,
) -> Result<(), UnitError> {
    let tree = &repository.tree;
    let spec = &declared.object["spec"];
    recipe.unit.tool = Tool::Flux;
    recipe.unit.prunes = spec["prune"].bool();
    recipe.unit.replaces = spec["force"].bool();
    recipe.unit.namespace = non_empty(&spec["targetNamespace"]).map(str::to_owned);
    read_common_fields(spec, recipe);

    let source = source(repository, catalog, &declared.object, &spec["sourceRef"], recipe);
    let directory = local_path(repository, source, &spec["sourceRef"], spec["path"].str(), &declared.file)?;
    recipe.unit.directory = directory.clone();

    let edits = patches_and_images(spec)
        .with(&["namespace"], &spec["targetNamespace"])
        .with(&["namePrefix"], &spec["namePrefix"])
        .with(&["nameSuffix"], &spec["nameSuffix"])
        .with(&["components"], components(tree, &directory, spec));

    let overlay = match kustomization::file_in(tree, &directory) {
        Some(file) => Overlay::open(repository, &file, edits),
        None => {
            let ignore = source.map_or("", |source| source.object["spec"]["ignore"].str());
            let generated = generate_kustomization(tree, &directory, ignore, recipe)?;
            Overlay::new(repository, &directory.join(KUSTOMIZATIONS[0]), generated, edits)
        }
    };
    recipe.add(tree, Content::Overlay(Box::new(overlay)));
    recipe.variables = variables(catalog, &declared.object, recipe);
    Ok(())
}

/// Reads the fields that a HelmRelease has too.
pub(super) fn read_common_fields(spec: &Value, recipe: &mut Recipe) {
    recipe.common_metadata = spec["commonMetadata"].clone();

    let kubeconfig = &spec["kubeConfig"];
    if let Some(cluster) =
        non_empty(&kubeconfig["secretRef"]["name"]).or(non_empty(&kubeconfig["configMapRef"]["name"]))
    {
        let namespace = recipe.unit.declared_by.as_ref().map_or("", |object| object.namespace.as_str());
        recipe.unit.environment = format!("{}:{namespace}/{cluster}", recipe.unit.environment);
    }
}

/// Finds a source in the environment, or else anywhere in the repository, because the first sources are applied by hand.
pub(super) fn source<'a>(
    repository: &'a Repository<'_>,
    catalog: &'a Catalog,
    from: &Value,
    reference: &Value,
    recipe: &mut Recipe,
) -> Option<&'a Definition> {
    let source = catalog.get(from, reference).or_else(|| repository.layout.sources.get(from, reference))?;
    recipe.outer_files.extend(source.files());
    Some(source)
}

/// Returns the URL of a source, or its name if the repository does not define it.
pub(super) fn url<'a>(source: Option<&'a Definition>, reference: &'a Value) -> &'a str {
    source.and_then(|source| non_empty(&source.object["spec"]["url"])).unwrap_or(reference["name"].str())
}

/// Resolves a path within a source, provided that the source is the working tree.
pub(super) fn local_path(
    repository: &Repository<'_>,
    source: Option<&Definition>,
    reference: &Value,
    path: &str,
    from: &Path,
) -> Result<PathBuf, UnitError> {
    let Repository { tree, layout, .. } = repository;
    if reference.is_empty() {
        return Err(UnitError::Unknown("it has no sourceRef".to_owned()));
    }

    if reference["kind"] == ARTIFACT_KIND {
        let Some(artifact) = source
            .map(|source| &source.object)
            .filter(|it| it.get("apiVersion").is_none() && !it["origin"].is_null())
        else {
            return Err(UnitError::Unknown(format!(
                "{} is not a directory of this repository",
                describe(reference)
            )));
        };
        let upstream = &artifact["origin"]["sourceRef"];
        let path = format!("{}/{path}", artifact["origin"]["path"].str());
        return local_path(repository, layout.sources.get(artifact, upstream), upstream, &path, from);
    }

    let is_bootstrapped = reference["name"] == BOOTSTRAP_NAME && tree.exists(&layout.locate(tree, path)?);
    if !is_bootstrapped {
        layout.require_own(tree, url(source, reference), path)?;
    }

    if let Some(source) = source.filter(|_| reference["kind"] == "GitRepository") {
        let spec = &source.object["spec"];
        if let Some(revision) =
            ["commit", "semver", "tag"].into_iter().find_map(|field| non_empty(&spec["ref"][field]))
        {
            return Err(pinned(revision));
        }
        if !spec["include"].is_empty() {
            return Err(UnitError::Unknown(format!("{} includes other repositories", describe(reference))));
        }
    }
    layout.existing(tree, path, from)
}

pub(super) fn pinned(revision: &str) -> UnitError {
    UnitError::Unknown(format!("it deploys revision {revision}, and not the working tree"))
}

/// Converts the fields that a post-renderer has too. The result names no file, because Flux accepts only inline patches.
pub(super) fn patches_and_images(spec: &Value) -> Value {
    let mut patches = Vec::new();
    for entry in spec["patches"].items().iter().chain(spec["patchesJson6902"].items()) {
        patches.push(value!({"patch": scalar_text(&entry["patch"]), "target": &entry["target"]}));
    }
    for patch in spec["patchesStrategicMerge"].items() {
        patches.push(value!({"patch": object::yaml::to_string(patch)}));
    }
    value!({"patches": patches, "images": &spec["images"]})
}

/// Reads `components` and `ignoreMissingComponents`, which Argo CD has too.
pub(super) fn components(tree: &Tree, directory: &Path, spec: &Value) -> Value {
    let exists = |component: &Value| join(directory, component.str()).is_ok_and(|path| tree.exists(&path));
    spec["components"]
        .items()
        .iter()
        .filter(|it| !spec["ignoreMissingComponents"].bool() || exists(it))
        .cloned()
        .collect()
}

/// Lists all YAML files below a directory. A subdirectory with a kustomization is listed instead of its files.
fn generate_kustomization(
    tree: &Tree,
    directory: &Path,
    ignore: &str,
    recipe: &mut Recipe,
) -> Result<Value, UnitError> {
    let is_overlay = |path: &Path| kustomization::file_in(tree, path).is_some();
    let mut paths = tree.list(directory, &|path| !is_hidden(path) && !is_overlay(path))?;
    paths.retain(|path| !is_hidden(path) && (has_extension(path, &["yaml", "yml"]) || is_overlay(path)));

    // Ignored files still belong to this unit, and must not become units of their own.
    recipe.own_files.extend(paths.iter().filter(|path| !tree.is_directory(path)).cloned());
    recipe.outer_files.extend(source_ignore::apply(tree, ignore, &mut paths));

    let relative = paths.iter().filter_map(|path| path.strip_prefix(directory).ok());
    let resources: Vec<String> = relative.map(|path| format!("./{}", shown(path))).collect();
    Ok(value!({"resources": resources}))
}

fn variables(catalog: &Catalog, kustomization: &Value, recipe: &mut Recipe) -> Option<Variables> {
    let post_build = &kustomization["spec"]["postBuild"];
    if post_build["substitute"].is_empty() && post_build["substituteFrom"].is_empty() {
        return None;
    }

    // A Kustomization may manage its own variables, after someone has applied them once.
    let mut own = Catalog::default();
    for manifests in &recipe.resources {
        for object in manifests.values().filter(|object| Catalog::accepts(object)) {
            own.add(Definition::written(object, &manifests.file));
        }
    }

    let mut variables = Variables::default();
    for reference in post_build["substituteFrom"].items() {
        match catalog.get(kustomization, reference).or_else(|| own.get(kustomization, reference)) {
            Some(definition) => {
                variables.values.extend(definition.data());
                recipe.outer_files.extend(definition.files());
            }
            None => variables.is_incomplete = true,
        }
    }
    for (name, value) in post_build["substitute"].entries() {
        redact::learn_variable(name.as_str(), value.str());
        variables.values.insert(name.as_str().to_owned(), scalar_text(value));
    }
    Some(variables)
}
