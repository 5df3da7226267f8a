//! The objects of Flux and Argo CD that declare a unit.

use super::catalog::{Catalog, Definition};
use super::recipe::Recipe;
use super::tree::parent;
use super::unit::Unit;
use super::{Repository, application_set, argo, flux, helm_release};
use crate::gather::is_stored;
use object::{ObjectExt, Value};
use report::ObjectRef;
use std::collections::BTreeSet;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Kustomization,
    Application,
    ApplicationSet,
    HelmRelease,
}

impl Kind {
    /// Returns `None` for other kinds, and for an object that was exported from a cluster.
    pub(super) fn of(object: &Value) -> Option<Self> {
        let kind = match (schema::split_api_version(object.api_version()).0, object.kind()) {
            ("kustomize.toolkit.fluxcd.io", "Kustomization") => Self::Kustomization,
            ("helm.toolkit.fluxcd.io", "HelmRelease") => Self::HelmRelease,
            ("argoproj.io", "Application") => Self::Application,
            ("argoproj.io", "ApplicationSet") => Self::ApplicationSet,
            _ => return None,
        };
        (!is_stored(object) && object["status"].is_empty()).then_some(kind)
    }
}

/// Returns whether a file or template may contain a declaration or a Flux source, which is cheaper than parsing it.
pub(super) fn may_declare(text: &str) -> bool {
    let has = |word: &str| memchr::memmem::find(text.as_bytes(), word.as_bytes()).is_some();
    has(".fluxcd.io/v") || has("argoproj.io/v") && has("repoURL")
}

#[derive(Clone)]
pub(super) struct Declaration {
    pub kind: Kind,
    pub definition: Definition,
    pub environment: String,
    /// See [`Recipe::is_requested`].
    pub is_requested: bool,
    /// False if the object is taken as it is written, because the unit that contains it could not be rendered.
    pub is_rendered: bool,
}

impl Declaration {
    pub(super) fn name(&self) -> String {
        ObjectRef::of(&self.definition.object).to_string()
    }

    /// Returns the names of the declarations that Flux applies first.
    pub(super) fn depends_on(&self) -> Vec<String> {
        let object = &self.definition.object;
        let name = |entry: &Value| {
            let namespace = entry["namespace"].as_str().unwrap_or(object.namespace());
            ObjectRef::new("", object.kind(), namespace, entry["name"].str()).to_string()
        };
        object["spec"]["dependsOn"].items().iter().map(name).collect()
    }

    /// Returns the names of the ConfigMaps, Secrets and chart sources that it needs, and that no unit has produced so far.
    pub(super) fn missing(&self, catalog: &Catalog) -> BTreeSet<String> {
        let object = &self.definition.object;
        let spec = &object["spec"];
        let data = spec["postBuild"]["substituteFrom"].items().iter().chain(spec["valuesFrom"].items());

        let mut names = BTreeSet::new();
        for reference in data.chain([&spec["chartRef"], &spec["chart"]["spec"]["sourceRef"]]) {
            if !reference.is_null() && catalog.get(object, reference).is_none() {
                names.insert(reference["name"].str().to_owned());
            }
        }
        names
    }

    pub(super) fn recipes(&self, repository: &Repository<'_>, catalog: &Catalog) -> Vec<Recipe> {
        let Definition { object, file, .. } = &self.definition;
        let unit = Unit {
            name: self.name(),
            environment: self.environment.clone(),
            directory: parent(file).to_owned(),
            declared_by: Some(ObjectRef::of(object)),
            declared_spec: Some(object["spec"].clone()),
            declared_in: Some(file.clone()),
            ..Unit::default()
        };
        let mut recipe = Recipe::of(unit, self.is_requested);
        recipe.outer_files.extend(self.definition.files());

        let result = match self.kind {
            Kind::Kustomization => flux::prepare(repository, catalog, &self.definition, &mut recipe),
            Kind::HelmRelease => helm_release::prepare(repository, catalog, &self.definition, &mut recipe),
            Kind::Application => argo::prepare(repository, &self.definition, &mut recipe),
            Kind::ApplicationSet => match application_set::applications(repository, &self.definition) {
                Ok(applications) => {
                    let declare = |definition| Self { kind: Kind::Application, definition, ..self.clone() };
                    return applications
                        .into_iter()
                        .flat_map(|it| declare(it).recipes(repository, catalog))
                        .collect();
                }
                Err(error) => Err(error),
            },
        };
        recipe.error = result.err();

        if !self.is_rendered && !recipe.own_files.contains(file) {
            let assumption = "its declaration was read without patches, because the unit that contains it was not rendered";
            recipe.unit.assumptions.push(assumption.to_owned());
        }
        vec![recipe]
    }
}
