//! Directories of plain manifests.

use super::Repository;
use super::manifests::identity;
use super::recipe::{Content, Recipe};
use super::tree::{parent, shown};
use super::unit::{Tool, UnitError};
use object::ObjectExt;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Returns one recipe for each directory in which some of the files have manifests.
pub(super) fn recipes<'a>(
    repository: &Repository<'_>,
    files: impl Iterator<Item = &'a PathBuf>,
) -> Vec<Recipe> {
    let mut directories: BTreeMap<&Path, Vec<PathBuf>> = BTreeMap::new();
    for file in files {
        let manifests = repository.tree.manifests(file);
        if !manifests.objects.is_empty() || manifests.error.is_some() {
            directories.entry(parent(file)).or_default().push(file.clone());
        }
    }

    let mut recipes = Vec::new();
    for (directory, files) in directories {
        let mut recipe = Recipe::standalone(repository, directory);
        recipe.add(&repository.tree, Content::Files(files));
        recipes.push(recipe);
    }
    recipes
}

/// A declaration whose source is unknown may deploy one of the directories. If a directory mostly names that declaration's
/// namespace, its objects without one go there too. In `default`, their references would never resolve.
pub(super) fn assume_namespaces(directories: &mut [Recipe], others: &[Recipe]) {
    let mut unknown_units = BTreeMap::new();
    for other in others.iter().filter(|other| other.unit.tool != Tool::Helm && other.own_files.is_empty()) {
        if let (Some(UnitError::Unknown(_)), Some(namespace)) = (&other.error, &other.unit.namespace) {
            unknown_units.insert(namespace, &other.unit.name);
        }
    }

    for directory in directories {
        if directory.unit.namespace.as_ref().is_some_and(|given| given != "default") {
            continue;
        }

        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for object in directory.written().filter(|object| object.kind() != "Namespace") {
            *counts.entry(object.namespace().to_owned()).or_default() += 1;
        }

        if counts.remove("").is_some()
            && let Some((namespace, _)) = counts.into_iter().max_by_key(|(_, count)| *count)
            && let Some(unit) = unknown_units.get(&namespace)
        {
            directory.unit.assumptions.push(format!("it is assumed to have the namespace of {unit}"));
            directory.unit.namespace = Some(namespace);
        }
    }
}

/// Puts directories into one environment, unless they define the same object. Those are separated where their paths diverge, so
/// that `prod/web` and `staging/web` also take `prod/db` and `staging/cache` with them.
pub(super) fn assign_environments(recipes: &mut [Recipe]) {
    let mut last_definitions: BTreeMap<String, &Path> = BTreeMap::new();
    let mut boundaries: BTreeSet<PathBuf> = BTreeSet::new();

    for recipe in &*recipes {
        let directory = recipe.unit.directory.as_path();

        // Applications that share a namespace often each define it.
        for object in recipe.written().filter(|object| object.kind() != "Namespace") {
            if let Some(other) = last_definitions.insert(identity(object), directory)
                && other != directory
            {
                let shared = directory.iter().zip(other).take_while(|(one, another)| one == another).count();
                boundaries
                    .extend([directory, other].map(|path| path.iter().take(shared + 1).collect::<PathBuf>()));
            }
        }
    }

    for recipe in recipes {
        let boundary = recipe.unit.directory.ancestors().find(|ancestor| boundaries.contains(*ancestor));
        recipe.unit.environment = shown(boundary.unwrap_or(Path::new("")));
    }
}
