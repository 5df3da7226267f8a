//! Decides where each environment starts: first at the roots of Flux and Argo CD, and then at whatever those do not deploy.

use super::catalog::Catalog;
use super::chart::Chart;
use super::chart_files::CHART_FILE;
use super::declaration::{Declaration, Kind};
use super::deployment::{follow, is_selected};
use super::flux::BOOTSTRAP_NAME;
use super::kustomization::included;
use super::layout::visible_files;
use super::manifests::settings;
use super::overlay::Overlay;
use super::recipe::{Content, Recipe};
use super::tree::{FILE_BYTES_MAX, file_name, join, parent, shown};
use super::unit::{Tool, Unit, UnitError};
use super::{Repository, plain};
use crate::SourceError;
use crate::render::ValuesFile;
use object::{ObjectExt, OrderBy, Value};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};

/// For each file with declarations, the files that they deploy as they are written.
type Targets<'a> = BTreeMap<&'a PathBuf, BTreeSet<PathBuf>>;

struct Discovery<'a> {
    repository: &'a Repository<'a>,
    recipes: Vec<Recipe>,
    /// The files that belong to a unit.
    used: BTreeSet<PathBuf>,
}

pub(super) fn units(repository: &Repository<'_>) -> Result<Vec<Unit>, SourceError> {
    let Repository { tree, layout, .. } = repository;
    let mut discovery = Discovery { repository, recipes: Vec::new(), used: BTreeSet::new() };

    let targets = targets(repository);
    discovery.add_roots(&targets)?;

    // What a declaration names, but no root has reached, is switched off. Alone, it would lack its namespace and variables.
    let disabled = targets
        .into_values()
        .flatten()
        .filter(|file| !layout.paths.iter().any(|path| path == parent(file) || path == file));
    discovery.used.extend(disabled);

    // A chart of Applications is a root too, which only rendering reveals.
    let (roots, mut charts): (Vec<_>, Vec<_>) =
        discovery.charts()?.into_iter().partition(|chart| chart.may_declare_units(tree));
    discovery.add_root_charts(roots)?;

    let overlays = outermost_overlays(repository, &|file| discovery.is_available(file));
    discovery.add(overlays)?;

    charts.retain(|chart| !discovery.used.contains(&chart.unit.directory.join(CHART_FILE)));
    discovery.add(charts)?;

    let mut directories =
        plain::recipes(repository, layout.loose_files.iter().filter(|file| discovery.is_available(file)));
    plain::assume_namespaces(&mut directories, &discovery.recipes);
    plain::assign_environments(&mut directories);
    discovery.add(directories)?;

    Ok(discovery.into_units())
}

impl Discovery<'_> {
    fn is_available(&self, file: &Path) -> bool {
        self.repository.layout.is_requested(file) && !self.used.contains(file)
    }

    fn add(&mut self, roots: Vec<Recipe>) -> Result<(), SourceError> {
        self.keep(follow(self.repository, roots)?);
        Ok(())
    }

    fn keep(&mut self, recipes: Vec<Recipe>) {
        self.used.extend(recipes.iter().flat_map(|recipe| recipe.own_files.iter().cloned()));
        self.recipes.extend(recipes);
    }

    /// A chart that another one deploys is no root, so whatever it declares with its default values is dropped.
    fn add_root_charts(&mut self, charts: Vec<Recipe>) -> Result<(), SourceError> {
        let deploys = |recipes: &[Recipe], chart: &Path| recipes.iter().any(|it| it.unit.directory == chart);

        let mut by_root: BTreeMap<PathBuf, Vec<Recipe>> = BTreeMap::new();
        for chart in charts {
            let directory = chart.unit.directory.clone();
            if !by_root.values().any(|recipes| deploys(recipes, &directory)) {
                let recipes = follow(self.repository, vec![chart])?;
                by_root.retain(|earlier, _| !deploys(&recipes, earlier));
                by_root.insert(directory, recipes);
            }
        }

        self.keep(by_root.into_values().flatten().collect());
        Ok(())
    }

    /// Starts at the declarations that reach the most others, so that a declaration is a root only if no other one deploys it.
    fn add_roots(&mut self, targets: &Targets<'_>) -> Result<(), SourceError> {
        if targets.is_empty() {
            return Ok(());
        }
        let repository = self.repository;
        let loose_files = &repository.layout.loose_files;
        let mut overlays = outermost_overlays(repository, &|_| true);

        let mut files: Vec<&PathBuf> = targets.keys().copied().collect();
        let reaches: HashMap<&PathBuf, usize> =
            files.iter().map(|file| (*file, reach(targets, file))).collect();
        files.order_by_key(|file| Reverse(reaches[file]));

        for file in files {
            if self.used.contains(file) {
                continue;
            }

            let mut roots: Vec<Recipe> =
                overlays.extract_if(.., |overlay| overlay.own_files.contains(file)).collect();
            if roots.is_empty() && loose_files.contains(file) {
                let siblings =
                    loose_files.iter().filter(|it| parent(it) == parent(file) && !self.used.contains(*it));
                roots = plain::recipes(repository, siblings);
            }

            for root in roots.iter_mut().filter(|root| file_name(&root.unit.directory) == BOOTSTRAP_NAME) {
                root.unit.environment = shown(parent(&root.unit.directory));
            }
            self.add(roots)?;
        }
        Ok(())
    }

    /// Returns the charts that nothing has deployed so far, with the user's values.
    fn charts(&self) -> Result<Vec<Recipe>, SourceError> {
        let Repository { tree, layout, options, .. } = self.repository;

        let mut values = Vec::new();
        for path in &options.values {
            let text = host::files::read_text(path, FILE_BYTES_MAX).map_err(|error| {
                SourceError::Unreadable { path: path.clone(), reason: std::io::Error::other(error) }
            })?;
            values.push(ValuesFile { name: shown(path), text });
        }

        let mut recipes = Vec::new();
        for path in &layout.charts {
            let file = path.join(CHART_FILE);
            if !self.is_available(&file)
                || settings(tree, &file).is_ok_and(|metadata| metadata["type"] == "library")
            {
                continue;
            }

            let mut recipe = Recipe::standalone(self.repository, path);
            recipe.unit.tool = Tool::Helm;
            recipe.unit.prunes = true;
            if let Err(error) = self.prepare_chart(&values, &mut recipe) {
                recipe.error = Some(error);
                recipe.own_files.extend(visible_files(tree, path)?);
            }
            recipes.push(recipe);
        }
        Ok(recipes)
    }

    fn prepare_chart(&self, values: &[ValuesFile], recipe: &mut Recipe) -> Result<(), UnitError> {
        let Repository { tree, options, .. } = self.repository;
        let mut chart = Chart::open(tree, &recipe.unit.directory)?;
        let release = match &options.release {
            Some(release) => release.clone(),
            None => chart.name(self.repository)?.to_lowercase().replace('_', "-"),
        };

        chart.install_as(&release, options.namespace.as_deref());
        chart.input.values = values.to_vec();
        chart.input.set = options.set.clone();
        for absolute in options.values.iter().filter_map(|path| path.canonicalize().ok()) {
            chart.values_files.extend(tree.resolve(&absolute));
        }

        recipe.unit.release = Some(release);
        recipe.add(tree, Content::Chart(Box::new(chart)));
        Ok(())
    }

    fn into_units(self) -> Vec<Unit> {
        let declared = self.recipes.iter().filter(|recipe| recipe.unit.declared_by.is_some());
        let deployed: BTreeSet<PathBuf> =
            declared.flat_map(|recipe| recipe.own_files.iter().cloned()).collect();

        let mut counts: BTreeMap<(String, String), usize> = BTreeMap::new();
        let mut units = Vec::new();
        for mut recipe in self.recipes {
            // A root that deploys itself is applied by hand only once.
            let is_replaced = recipe.unit.declared_by.is_none() && recipe.cede(&deployed);
            if is_replaced || !is_selected(self.repository, &recipe) {
                continue;
            }

            let mut unit = recipe.unit;
            let count = counts.entry((unit.environment.clone(), unit.name.clone())).or_default();
            *count += 1;
            if *count > 1 {
                unit.name = format!("{} ({count})", unit.name);
            }
            units.push(unit);
        }

        units.order_by(|one, other| (&one.environment, &one.name).cmp(&(&other.environment, &other.name)));
        units
    }
}

fn targets<'a>(repository: &'a Repository<'_>) -> Targets<'a> {
    let sources = repository.layout.sources.by_directory();
    let none = Catalog::default();

    let mut targets = Targets::new();
    for written in &repository.layout.declarations {
        let Some(kind) = Kind::of(&written.object) else { continue };
        let declaration = Declaration {
            kind,
            definition: written.clone(),
            environment: String::new(),
            is_requested: false,
            is_rendered: false,
        };

        // Each cluster may have its own source of the same name, so those in the same directory go first.
        let nearby = sources.get(parent(&written.file)).unwrap_or(&none);
        let recipes = declaration.recipes(repository, nearby);
        let files: Vec<PathBuf> = recipes.into_iter().flat_map(|recipe| recipe.own_files).collect();

        // The release of a remote chart starts no environment.
        if kind != Kind::HelmRelease || !files.is_empty() {
            targets.entry(&written.file).or_default().extend(files);
        }
    }
    targets
}

/// Counts the files with declarations that a file deploys, directly or not, including itself.
fn reach(targets: &Targets<'_>, file: &PathBuf) -> usize {
    let mut reached = BTreeSet::new();
    let mut pending = vec![file];
    while let Some(next) = pending.pop() {
        if let Some(deployed) = targets.get(&next)
            && reached.insert(next)
        {
            pending.extend(deployed);
        }
    }
    reached.len()
}

/// Returns the kustomizations that are neither components nor included by another candidate.
fn outermost_overlays(repository: &Repository<'_>, is_candidate: &dyn Fn(&Path) -> bool) -> Vec<Recipe> {
    let Repository { tree, layout, .. } = repository;
    let mut candidates: Vec<(&PathBuf, &Value)> =
        layout.kustomizations.iter().filter(|(file, _)| is_candidate(file)).collect();

    let mut bases = BTreeSet::new();
    for (file, content) in &candidates {
        let transformers =
            content["transformers"].items().iter().chain(content["generators"].items()).map(Value::str);
        for reference in included(content).chain(transformers) {
            bases.extend(join(parent(file), reference).and_then(|path| tree.resolve(&path)));
        }
    }

    // A base that is left over after all overlays is part of a cycle, which must be reported.
    candidates.order_by_key(|(file, _)| bases.contains(parent(file)));

    let mut reached = BTreeSet::new();
    let mut recipes = Vec::new();
    for (file, content) in candidates {
        let is_named = layout.paths.iter().any(|path| path == parent(file));
        if reached.contains(file) {
            continue;
        }

        let mut recipe = Recipe::standalone(repository, parent(file));
        recipe.add(tree, Content::Overlay(Box::new(Overlay::open(repository, file, Value::Null))));
        reached.extend(recipe.own_files.iter().cloned());
        if is_named || content.kind() != "Component" {
            recipes.push(recipe);
        }
    }
    recipes
}
