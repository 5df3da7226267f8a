//! Renders units, and follows the declarations in them until no new unit appears.

use super::Repository;
use super::catalog::{Catalog, Definition};
use super::declaration::{Declaration, Kind};
use super::recipe::Recipe;
use super::unit::{RenderedObject, Rendering, UnitError};
use crate::SourceError;
use object::ObjectExt;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// A chart can declare releases of itself without end.
const UNITS_MAX: usize = 20_000;
const ROUNDS_MAX: usize = 100;
/// Each tool needs about 100 MB.
const TOOLS_MAX: usize = 8;

#[derive(Default)]
struct Deployment {
    finished: Vec<Recipe>,
    skipped: Vec<Recipe>,
    waiting: Vec<Declaration>,
    /// By environment.
    catalogs: BTreeMap<String, Catalog>,
    /// The `dependsOn` of each declaration so far, by its environment and name.
    dependencies: BTreeMap<(String, String), Vec<String>>,
}

/// Returns the recipes of `roots` and of everything that they deploy.
pub(super) fn follow(repository: &Repository<'_>, roots: Vec<Recipe>) -> Result<Vec<Recipe>, SourceError> {
    let too_large = |what: &str, limit: usize| SourceError::TooLarge {
        path: repository.tree.root.clone(),
        what: what.to_owned(),
        limit: limit as u64,
    };

    let mut deployment = Deployment::default();
    let mut batch = deployment.admit(repository, roots);
    for _ in 0..ROUNDS_MAX {
        if deployment.finished.len() + batch.len() > UNITS_MAX {
            return Err(too_large("units", UNITS_MAX));
        }

        render_all(repository, &mut batch);
        for recipe in batch {
            deployment.record(repository, recipe);
        }

        if deployment.waiting.is_empty() {
            deployment.finished.append(&mut deployment.skipped);
            return Ok(deployment.finished);
        }
        batch = deployment.next_batch(repository);
    }
    Err(too_large("levels of units that deploy each other", ROUNDS_MAX))
}

/// Returns whether a unit belongs in the result.
pub(super) fn is_selected(repository: &Repository<'_>, recipe: &Recipe) -> bool {
    let mut files = recipe.own_files.iter().chain(&recipe.unit.values_files);
    recipe.is_requested || files.any(|file| repository.layout.is_requested(file))
}

impl Deployment {
    /// Returns the recipes that must be rendered, and keeps the others.
    fn admit(&mut self, repository: &Repository<'_>, recipes: Vec<Recipe>) -> Vec<Recipe> {
        let tree = &repository.tree;
        let mut batch = Vec::new();

        for mut recipe in recipes.into_iter().flat_map(|recipe| recipe.with_parts(repository)) {
            recipe.unit.inputs = &recipe.own_files | &recipe.outer_files;

            let is_wanted = is_selected(repository, &recipe)
                && ((repository.is_wanted)(&recipe.unit.inputs) || !recipe.needs_tool(tree));
            if is_wanted || recipe.may_declare_units(tree) {
                batch.push(recipe);
            } else {
                self.skipped.push(recipe);
            }
        }
        batch
    }

    fn record(&mut self, repository: &Repository<'_>, recipe: Recipe) {
        let environment = &recipe.unit.environment;
        let catalog = self.catalogs.entry(environment.clone()).or_default();

        // Without the declarations of a unit that was not rendered, their directories would be read with no variables at all.
        let is_rendered = matches!(recipe.unit.rendering, Rendering::Done(_));
        let written =
            recipe.resources.iter().filter(|_| !is_rendered).flat_map(|manifests| &manifests.objects);

        for rendered in recipe.unit.objects().iter().chain(written) {
            if is_rendered && Catalog::accepts(&rendered.object) {
                catalog.add(definition(&recipe, rendered));
            }
            let Some(kind) =
                Kind::of(&rendered.object).filter(|kind| is_rendered || *kind != Kind::HelmRelease)
            else {
                continue;
            };

            let definition = definition(&recipe, rendered);
            let is_requested = recipe.is_requested
                || definition.own_files.iter().any(|file| repository.layout.is_requested(file));
            let declaration =
                Declaration { kind, definition, environment: environment.clone(), is_requested, is_rendered };

            // An Application from a template was not among the files.
            if kind == Kind::Application {
                repository.layout.count_paths(&repository.tree, &rendered.object);
            }

            // The root of an environment usually declares itself again.
            if let Entry::Vacant(entry) = self.dependencies.entry((environment.clone(), declaration.name())) {
                entry.insert(declaration.depends_on());
                self.waiting.push(declaration);
            }
        }
        self.finished.push(recipe);
    }

    fn waits_for_itself(&self, declaration: &Declaration) -> bool {
        let mut reached = BTreeSet::new();
        let mut pending = declaration.depends_on();
        while let Some(name) = pending.pop() {
            if reached.insert(name.clone())
                && let Some(next) = self.dependencies.get(&(declaration.environment.clone(), name))
            {
                pending.extend_from_slice(next);
            }
        }
        reached.contains(&declaration.name())
    }

    fn next_batch(&mut self, repository: &Repository<'_>) -> Vec<Recipe> {
        let missing: Vec<BTreeSet<String>> =
            self.waiting.iter().map(|it| it.missing(&self.catalogs[&it.environment])).collect();

        let names: BTreeSet<String> = missing.iter().flatten().cloned().collect();
        let providers: Vec<Recipe> =
            self.skipped.extract_if(.., |recipe| recipe.may_define_any(&names)).collect();
        if !providers.is_empty() {
            return providers;
        }

        // If every declaration misses something, those go first that are the most likely to provide it to the others.
        let rank = |declaration: &Declaration, names: &BTreeSet<String>| {
            (!names.is_empty()).then_some((declaration.kind, names.len()))
        };
        let first =
            self.waiting.iter().zip(&missing).map(|(declaration, names)| rank(declaration, names)).min();

        let mut recipes = Vec::new();
        for (declaration, names) in std::mem::take(&mut self.waiting).into_iter().zip(&missing) {
            if Some(rank(&declaration, names)) == first {
                for mut recipe in declaration.recipes(repository, &self.catalogs[&declaration.environment]) {
                    if self.waits_for_itself(&declaration) {
                        let message = format!(
                            "{} waits for itself through dependsOn, so Flux never applies it",
                            declaration.name()
                        );
                        recipe.error = Some(UnitError::failed(&declaration.definition.file, message));
                    }
                    recipes.push(recipe);
                }
            } else {
                self.waiting.push(declaration);
            }
        }
        self.admit(repository, recipes)
    }
}

fn definition(recipe: &Recipe, rendered: &RenderedObject) -> Definition {
    let mut object = rendered.object.clone();
    if let Some(namespace) = recipe.unit.namespace.as_ref().filter(|_| object.namespace().is_empty()) {
        object.set(&["metadata", "namespace"], namespace);
    }

    let mut own_files = recipe.files_of(&object, rendered.file.as_ref());
    own_files.dedup();
    let file = own_files.first().or(recipe.unit.declared_in.as_ref()).cloned().unwrap_or_default();
    Definition { object, file, own_files, outer_files: recipe.outer_files.iter().cloned().collect() }
}

fn render_all(repository: &Repository<'_>, recipes: &mut [Recipe]) {
    let threads =
        std::thread::available_parallelism().map_or(1, usize::from).min(TOOLS_MAX).min(recipes.len());
    let queue = Mutex::new(recipes.iter_mut());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();

    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while let Some(recipe) = next() {
                    recipe.render(repository);
                }
            });
        }
    });
}
