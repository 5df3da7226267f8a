//! The way from paths to objects for all commands: plain files are read, and repositories are rendered and divided into
//! environments.

use crate::files::{is_packaged_chart, listed, names, read_all};
use crate::gather::units::{self, Hooks};
use crate::gather::{self, Batch};
use crate::repository::{self, RenderOptions, Unit};
use crate::{Loaded, Objects, Options, Origin, Origins, SourceError};
use object::{ObjectExt, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

/// The flags `--download` and `--environment`.
#[derive(Clone, Debug, Default)]
pub struct RepositoryOptions {
    pub download: bool,
    pub environment: Option<String>,
}

/// The part of some paths that runs in one cluster.
#[derive(Clone, Default)]
pub struct Environment {
    /// It is empty if the paths have no other environment.
    pub name: String,
    /// The paths as they were given.
    paths: Vec<PathBuf>,
    /// The paths that need no rendering. They belong to every environment.
    plain: Vec<PathBuf>,
    /// By the root of their repository.
    units: BTreeMap<PathBuf, Vec<Unit>>,
    /// The CRDs of its custom resources that only other environments have.
    borrowed_crds: Vec<Value>,
}

/// The units have the values of Secrets, so they are left out.
impl fmt::Debug for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Environment").field("name", &self.name).finish_non_exhaustive()
    }
}

/// The units that one path leads to.
struct RenderedPath {
    path: PathBuf,
    root: PathBuf,
    units: Vec<Unit>,
}

impl Environment {
    /// Returns the selected environments, of which there is at least one. `namespace` is for a path that is a chart.
    pub fn all(
        paths: &[PathBuf],
        options: &RepositoryOptions,
        namespace: Option<&str>,
    ) -> Result<Vec<Self>, SourceError> {
        let (shared, rendered) = Self::render(paths, options, namespace, false)?;

        let mut by_name: BTreeMap<String, Self> = BTreeMap::new();
        for RenderedPath { root, units, .. } in rendered {
            for unit in units {
                by_name.entry(unit.environment.clone()).or_insert_with(|| shared.clone()).add(&root, unit);
            }
        }
        if by_name.len() < 2 {
            return Ok(vec![by_name.into_values().next().unwrap_or(shared)]);
        }

        let mut all: Vec<Self> =
            by_name.into_iter().map(|(name, environment)| Self { name, ..environment }).collect();
        share_crds(&mut all);
        all.retain(|it| options.environment.as_ref().is_none_or(|selected| *selected == it.name));
        Ok(all)
    }

    /// Returns the paths together, for a command that works on one cluster.
    ///
    /// # Errors
    /// If a path has several environments, and none is selected.
    pub fn one(
        paths: &[PathBuf],
        options: &RepositoryOptions,
        namespace: Option<&str>,
    ) -> Result<Self, SourceError> {
        let (shared, rendered) = Self::render(paths, options, namespace, false)?;
        shared.with_one_of_each(rendered, options)
    }

    /// Like [`Self::one`], but takes each directory as `kubectl apply` would, whatever deploys it in the repository.
    pub fn of_change(paths: &[PathBuf], options: &RepositoryOptions) -> Result<Self, SourceError> {
        let (shared, rendered) = Self::render(paths, options, None, true)?;
        shared.with_one_of_each(rendered, options)
    }

    /// Returns an environment of the plain paths, and the units of the others.
    fn render(
        paths: &[PathBuf],
        options: &RepositoryOptions,
        namespace: Option<&str>,
        paths_only: bool,
    ) -> Result<(Self, Vec<RenderedPath>), SourceError> {
        let mut shared = Self { paths: paths.to_vec(), ..Self::default() };
        let mut rendered = Vec::new();
        let follows_applications = options.download || options.environment.is_some();

        for path in paths.iter().flat_map(|path| listed(path)) {
            let is_chart = path.join("Chart.yaml").is_file() || is_packaged_chart(&path);
            let is_built = paths_only && repository::is_kustomization(&path);
            if !is_chart && !is_built && !repository::needs_rendering(&path, follows_applications) {
                shared.plain.push(path);
                continue;
            }

            let root = if is_built { repository::root_with_bases(&path) } else { repository::root_of(&path) };
            let namespace = namespace.filter(|_| is_chart).map(str::to_owned);
            let flags = RenderOptions {
                download: options.download,
                download_own_bases: is_built,
                namespace,
                paths_only,
                ..RenderOptions::default()
            };
            let units = repository::read(&root, std::slice::from_ref(&path), &flags, &|_| true)?;
            rendered.push(RenderedPath { path, root, units });
        }

        // The flag may be meant for other paths of the command, such as those of --with.
        let known = environments_of(rendered.iter().flat_map(|path| &path.units));
        match &options.environment {
            Some(name) if !known.is_empty() && !known.contains(name) => {
                Err(SourceError::NoSuchEnvironment { name: name.clone(), path: names(paths), known })
            }
            _ => Ok((shared, rendered)),
        }
    }

    fn with_one_of_each(
        mut self,
        rendered: Vec<RenderedPath>,
        options: &RepositoryOptions,
    ) -> Result<Self, SourceError> {
        for path in rendered.into_iter().filter(|path| !path.units.is_empty()) {
            let selected = path.select(options)?;

            for unit in path.units.into_iter().filter(|unit| unit.environment == selected) {
                self.add(&path.root, unit);
            }
        }
        Ok(self)
    }

    fn add(&mut self, root: &Path, unit: Unit) {
        let units = self.units.entry(root.to_owned()).or_default();

        // Two paths may lead to the same unit.
        if !units.iter().any(|known| known.name == unit.name) {
            units.push(unit);
        }
    }

    pub fn units(&self) -> impl Iterator<Item = &Unit> {
        self.units.values().flatten()
    }

    /// Returns the paths that are more than plain files.
    pub fn rendered_paths(&self) -> impl Iterator<Item = PathBuf> {
        self.paths.iter().flat_map(|path| listed(path)).filter(|path| !self.plain.contains(path))
    }

    /// Returns whether any path is more than plain files.
    pub fn is_rendered(&self) -> bool {
        !self.units.is_empty()
    }

    /// Returns whether one of its units has objects in a namespace.
    pub fn uses_namespace(&self, namespace: &str) -> bool {
        self.units().any(|unit| {
            let is_default = unit.namespace.as_deref().unwrap_or("default") == namespace;
            let mut written = unit.objects().iter().map(|rendered| rendered.object.namespace());
            written.any(|written| written == namespace || written.is_empty() && is_default)
        })
    }

    /// Builds a view, like [`read_paths`](crate::read_paths).
    pub fn load(&self, options: &Options<'_>) -> Result<Loaded, SourceError> {
        let mut batch = self.read_plain(options)?;
        self.add_units(&mut batch, Hooks::Included);

        let mut notes = Vec::new();
        for crd in &self.borrowed_crds {
            if !batch.objects.iter().any(|given| is_crd(&given.object) && given.object.name() == crd.name()) {
                notes.push(format!("CRD {} is taken from another environment", crd.name()));
                units::add_object(&mut batch, crd.name().to_owned(), crd.clone());
            }
        }

        let origin = Origin::Manifests { path: names(&self.paths), files: batch.files() };
        let mut loaded = gather::gather(batch, origin, options)?;
        loaded.origins = self.origins(loaded.origins);
        loaded.notes.extend(notes);
        Ok(loaded)
    }

    /// Returns the objects that would be in a cluster, like [`read_objects`](crate::read_objects). Hooks are left out.
    pub fn objects(&self) -> Result<Objects, SourceError> {
        let mut batch = self.read_plain(&Options::default())?;
        self.add_units(&mut batch, Hooks::Omitted);

        let objects = gather::objects(batch);
        Ok(Objects { origins: self.origins(objects.origins), ..objects })
    }

    /// Returns the objects of the plain paths, with the problems, caveats and origins of the [`Self::units`] too.
    pub fn plain_objects(&self) -> Result<Objects, SourceError> {
        let mut batch = self.read_plain(&Options::default())?;
        let plain = batch.objects.len();
        self.add_units(&mut batch, Hooks::Included);
        batch.objects.truncate(plain);

        let objects = gather::objects(batch);
        Ok(Objects { origins: self.origins(objects.origins), ..objects })
    }

    fn read_plain(&self, options: &Options<'_>) -> Result<Batch, SourceError> {
        if !self.plain.is_empty() {
            read_all(&self.plain, options.progress, options.logs)
        } else if self.is_rendered() {
            Ok(Batch::default())
        } else {
            Err(SourceError::Empty { path: names(&self.paths).into(), skipped: 0 })
        }
    }

    fn add_units(&self, batch: &mut Batch, hooks: Hooks) {
        for (root, of_root) in &self.units {
            units::add(batch, root, of_root, hooks);
        }
    }

    fn origins(&self, plain: Origins) -> Origins {
        self.units.iter().fold(plain, |origins, (root, units)| Origins::of_units(root, units).or(&origins))
    }

    fn rendered_objects(&self) -> impl Iterator<Item = &Value> {
        self.units().flat_map(Unit::objects).map(|rendered| &rendered.object)
    }
}

impl RenderedPath {
    /// Returns the name of the environment that is meant.
    fn select(&self, options: &RepositoryOptions) -> Result<String, SourceError> {
        let known = environments_of(self.units.iter());
        if let Some(name) = options.environment.as_ref().filter(|name| known.contains(name)) {
            return Ok(name.clone());
        }

        // An overlay means itself, and not the others in its subdirectories.
        let overlay = self.path.canonicalize().ok().filter(|path| repository::is_kustomization(path));
        let own = environments_of(
            self.units.iter().filter(|unit| Some(self.root.join(&unit.directory)) == overlay),
        );

        match (&known[..], &own[..]) {
            ([only], _) | (_, [only]) => Ok(only.clone()),
            _ => Err(SourceError::SeveralEnvironments { path: self.path.display().to_string(), known }),
        }
    }
}

fn environments_of<'a>(units: impl Iterator<Item = &'a Unit>) -> Vec<String> {
    let names: BTreeSet<&String> = units.map(|unit| &unit.environment).collect();
    names.into_iter().cloned().collect()
}

fn is_crd(object: &Value) -> bool {
    object.kind() == "CustomResourceDefinition"
}

fn share_crds(environments: &mut [Environment]) {
    let crds = SharedCrds::among(environments.iter().flat_map(Environment::rendered_objects));
    for environment in environments {
        environment.borrowed_crds = crds.used_by(environment.rendered_objects());
    }
}

/// The CRDs of a repository whose definitions all agree, by kind. They are often installed from a directory of their own, so
/// every environment may use them.
pub struct SharedCrds(BTreeMap<String, Vec<Value>>);

impl SharedCrds {
    pub fn among<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let mut by_kind: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for crd in objects.filter(|object| is_crd(object)) {
            let kind = format!("{}.{}", crd["spec"]["names"]["kind"].str(), crd["spec"]["group"].str());
            by_kind.entry(kind).or_default().push(crd.clone());
        }

        by_kind.retain(|_, crds| crds.iter().all(|crd| crd["spec"] == crds[0]["spec"]));
        Self(by_kind)
    }

    pub fn used_by<'a>(&self, objects: impl Iterator<Item = &'a Value>) -> Vec<Value> {
        let kind_of = |object: &Value| {
            format!("{}.{}", object.kind(), schema::split_api_version(object.api_version()).0)
        };
        let used: BTreeSet<String> = objects.map(kind_of).collect();

        used.iter().filter_map(|kind| self.0.get(kind)?.first()).cloned().collect()
    }
}
