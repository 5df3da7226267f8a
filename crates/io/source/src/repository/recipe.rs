//! A unit together with the instructions for rendering it.

use super::Repository;
use super::chart::Chart;
use super::declaration::{Kind, may_declare};
use super::kustomization::Layer;
use super::manifests::{Manifests, identity};
use super::overlay::Overlay;
use super::tree::{Tree, parent, shown};
use super::unit::{Rendered, Rendering, Tool, Unit, UnitError};
use super::variables::Variables;
use crate::LoadProblem;
use object::{ObjectExt, Value};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

#[derive(Clone)]
pub(super) enum Content {
    Files(Vec<PathBuf>),
    Overlay(Box<Overlay>),
    Chart(Box<Chart>),
}

#[derive(Clone, Default)]
pub(super) struct Recipe {
    pub unit: Unit,
    /// Only an Argo CD Application can have several.
    contents: Vec<Content>,
    /// The files of the contents.
    pub own_files: BTreeSet<PathBuf>,
    /// The files of the unit's declaration, variables and values.
    pub outer_files: BTreeSet<PathBuf>,
    /// The files that contain objects rather than templates or patches.
    pub resources: Vec<Arc<Manifests>>,
    layers: Vec<Layer>,
    pub variables: Option<Variables>,
    /// The labels and annotations that Flux adds to every object.
    pub common_metadata: Value,
    pub error: Option<UnitError>,
    /// Whether the unit is at or below the user's paths, or is deployed from there.
    pub is_requested: bool,
}

impl Recipe {
    /// Starts a unit that neither Flux nor Argo CD deploys.
    pub(super) fn standalone(repository: &Repository<'_>, directory: &Path) -> Self {
        let unit = Unit {
            name: shown(directory),
            environment: shown(directory),
            directory: directory.to_owned(),
            namespace: repository.options.namespace.clone(),
            ..Unit::default()
        };
        Self::of(unit, repository.layout.is_requested(directory))
    }

    pub(super) fn of(unit: Unit, is_requested: bool) -> Self {
        Self { unit, is_requested, ..Self::default() }
    }

    pub(super) fn add(&mut self, tree: &Tree, content: Content) {
        match &content {
            Content::Files(files) => {
                self.own_files.extend(files.iter().cloned());
                self.own_files.extend(files.iter().filter_map(|file| tree.resolve(file).ok()));
                self.resources.extend(files.iter().map(|file| tree.manifests(file)));
            }
            Content::Overlay(overlay) => {
                let offset = self.resources.len();
                for layer in &overlay.references.layers {
                    let resources = layer.resources.start + offset..layer.resources.end + offset;
                    self.layers.push(Layer { resources, ..layer.clone() });
                }
                self.own_files.extend(overlay.files());
                self.resources.extend(overlay.references.resources.iter().map(|file| tree.manifests(file)));
            }
            Content::Chart(chart) => {
                self.own_files.extend(chart.files());
                self.unit.values_files.extend(chart.values_files.iter().rev().cloned());
            }
        }
        self.contents.push(content);
    }

    /// Returns this recipe and, if it cannot be rendered as a whole, those of its independent parts.
    pub(super) fn with_parts(self, repository: &Repository<'_>) -> Vec<Self> {
        let name = self.unit.name.clone();
        let mut divided = BTreeSet::new();
        let mut pending = vec![self];
        let mut recipes = Vec::new();

        while let Some(mut whole) = pending.pop() {
            if let [Content::Overlay(overlay)] = &whole.contents[..]
                && divided.insert(overlay.file.clone())
            {
                for content in overlay.parts(repository) {
                    let directory = parent(&content.file).to_owned();
                    let unit = Unit {
                        name: format!("{name} (part {})", shown(&directory)),
                        directory,
                        ..whole.unit.clone()
                    };
                    let mut part = Self {
                        outer_files: whole.outer_files.iter().chain([&overlay.file]).cloned().collect(),
                        variables: whole.variables.clone(),
                        common_metadata: whole.common_metadata.clone(),
                        ..Self::of(unit, whole.is_requested)
                    };
                    part.add(&repository.tree, Content::Overlay(Box::new(content)));

                    whole.own_files.retain(|file| *file == overlay.file || !part.own_files.contains(file));
                    whole.resources.clear();
                    pending.push(part);
                }
            }
            recipes.push(whole);
        }
        recipes
    }

    /// Gives up the files that other units deploy, and returns whether nothing is left.
    pub(super) fn cede(&mut self, deployed: &BTreeSet<PathBuf>) -> bool {
        if let ([Content::Files(_)], Rendering::Done(rendered)) =
            (&self.contents[..], &mut self.unit.rendering)
        {
            rendered.objects.retain(|it| it.file.as_ref().is_none_or(|file| !deployed.contains(file)));
        }
        self.own_files.is_subset(deployed)
    }

    /// Returns the objects as they are written in the files.
    pub(super) fn written(&self) -> impl Iterator<Item = &Value> {
        self.resources.iter().flat_map(|manifests| manifests.values())
    }

    /// Returns whether rendering may reveal more units.
    pub(super) fn may_declare_units(&self, tree: &Tree) -> bool {
        let has_template = |content: &Content| match content {
            Content::Chart(chart) => {
                let mut templates =
                    chart.own_files().into_iter().filter(|it| it.iter().any(|name| name == "templates"));
                templates.any(|file| tree.text(&file).is_ok_and(|text| may_declare(&text)))
            }
            _ => false,
        };
        self.written().any(|object| Kind::of(object).is_some()) || self.contents.iter().any(has_template)
    }

    pub(super) fn may_define_any(&self, names: &BTreeSet<String>) -> bool {
        self.written().any(|object| names.contains(object.name()))
            || self.layers.iter().flat_map(|layer| &layer.generated).any(|name| names.contains(name))
    }

    pub(super) fn needs_tool(&self, tree: &Tree) -> bool {
        self.contents.iter().any(|content| match content {
            Content::Files(_) => false,
            Content::Overlay(overlay) => {
                self.unit.tool == Tool::Kubectl || overlay.concatenated(tree).is_none()
            }
            Content::Chart(_) => true,
        })
    }

    /// Returns the unit's files that can affect one of its objects, starting with the file that defines it.
    pub(super) fn files_of(&self, object: &Value, known_file: Option<&PathBuf>) -> Vec<PathBuf> {
        let is_same = |written: &Value| written.name() == object.name() && written.kind() == object.kind();

        let mut files: Vec<PathBuf> = known_file.into_iter().cloned().collect();
        let mut indexes = Vec::new();
        for (index, manifests) in self.resources.iter().enumerate() {
            let is_source = known_file.map_or_else(
                || manifests.values().any(is_same),
                |it| it.as_os_str() == manifests.file.as_os_str(),
            );
            if is_source {
                indexes.push(index);
                files.push(manifests.file.clone());
            }
        }

        let mut is_traced = !indexes.is_empty();
        let can_be_generated = matches!(object.kind(), "ConfigMap" | "Secret");
        for layer in &self.layers {
            let generates =
                can_be_generated && layer.generated.iter().any(|name| object.name().starts_with(name));
            let is_outermost = layer.resources.len() == self.resources.len();
            if generates || is_outermost || indexes.iter().any(|index| layer.resources.contains(index)) {
                files.extend_from_slice(&layer.files);
            }
            is_traced |= generates;
        }

        if !is_traced {
            files.extend(self.own_files.iter().cloned());
        }
        files
    }

    pub(super) fn render(&mut self, repository: &Repository<'_>) {
        let mut assumptions = Vec::new();
        let objects = self.objects(repository, &mut assumptions);

        self.unit.lacks_tool = matches!(objects, Err(UnitError::NoTool(_)));
        self.unit.rendering = match (objects, self.unit.assumptions.first()) {
            (Ok(rendered), _) => Rendering::Done(rendered),
            (Err(error), Some(assumption)) => error.possibly_because(assumption).into(),
            (Err(error), None) => error.into(),
        };

        self.unit.assumptions.extend(assumptions);
        if !matches!(self.unit.rendering, Rendering::Done(_)) {
            self.unit.assumptions.clear();
        }
    }

    fn objects(
        &self,
        repository: &Repository<'_>,
        assumptions: &mut Vec<String>,
    ) -> Result<Rendered, UnitError> {
        if let Some(error) = &self.error {
            return Err(error.clone());
        }

        let mut rendered = Rendered::default();
        for content in &self.contents {
            let objects = match content {
                Content::Overlay(overlay) => overlay.render(repository, self.unit.tool, assumptions)?,
                Content::Chart(chart) => {
                    let of_chart = chart.render(repository, self.unit.tool, assumptions)?;
                    rendered.charts.extend(of_chart.charts);
                    of_chart.objects
                }
                Content::Files(files) => {
                    let mut objects = Vec::new();
                    for manifests in files.iter().map(|file| repository.tree.manifests(file)) {
                        rendered.problems.extend(self.problem_of(&manifests)?);
                        objects.extend_from_slice(&manifests.objects);
                    }
                    objects
                }
            };

            // If several sources of an Application have an object, the last one wins.
            let replaced: BTreeSet<String> = objects.iter().map(|it| identity(&it.object)).collect();
            rendered.objects.retain(|earlier| !replaced.contains(&identity(&earlier.object)));
            rendered.objects.extend(objects);
        }

        if let Some(variables) = &self.variables {
            assumptions.extend(variables.substitute(&mut rendered.objects, &self.unit.directory)?);
        }
        for object in rendered.objects.iter_mut().map(|it| &mut it.object) {
            for field in ["labels", "annotations"] {
                for (key, value) in self.common_metadata[field].entries() {
                    object.set(&["metadata", field, key.as_str()], value);
                }
            }
            redact::learn(object);
        }
        Ok(rendered)
    }

    /// kubectl applies the other files of a directory if one is unreadable, but Argo CD applies none.
    fn problem_of(&self, manifests: &Manifests) -> Result<Option<LoadProblem>, UnitError> {
        match manifests.error.clone() {
            None => Ok(None),
            Some(error) if self.unit.tool != Tool::Kubectl => Err(error),
            Some(UnitError::Failed(problem)) => Ok(Some(problem)),
            Some(UnitError::Unknown(message) | UnitError::NoTool(message)) => {
                Ok(Some(LoadProblem { file: shown(&manifests.file), message, ..LoadProblem::default() }))
            }
        }
    }
}
