//! A change that is not a single chart: plain files, overlays, and what their Flux and Argo CD objects deploy.

use super::ChangeOptions;
use super::units::change_units;
use crate::failure::Failure;
use crate::repository::duplicate_findings;
use object::Value;
use report::{Finding, Gap, ObjectRef};
use source::repository::{Rendering, Tool, Unit, has_unknown_value, is_kustomization};
use source::{Environment, Origins};
use trial::{ChangeUnit, HelmRelease};

pub(super) struct Manifests {
    /// What kubectl applies.
    applied: Vec<Value>,
    /// What other tools apply.
    units: Vec<Unit>,
    /// Whether a path is neither plain files nor an overlay.
    is_repository: bool,
    findings: Vec<Finding>,
    gaps: Vec<Gap>,
    pub(super) origins: Origins,
}

impl Manifests {
    pub(super) fn read(options: &ChangeOptions) -> Result<Self, Failure> {
        let environment = Environment::of_change(&options.paths, &options.repository)?;
        let given = environment.plain_objects()?;
        if let Some(problem) = given.problems.first() {
            return Err(Failure::usage(problem.to_string()).hint(
                "--with takes manifests, or a directory with charts, overlays, or objects of Flux or Argo CD",
            ));
        }

        let mut manifests = Self {
            applied: given.objects.into_iter().map(|placed| placed.object).collect(),
            units: Vec::new(),
            is_repository: environment.rendered_paths().any(|path| !is_kustomization(&path)),
            findings: duplicate_findings(&given.caveats.duplicates),
            gaps: given.caveats.gaps().collect(),
            origins: given.origins,
        };
        for unit in environment.units() {
            manifests.add(unit)?;
        }

        if manifests.objects().next().is_none() {
            return Err(Failure::usage("the paths of --with contain no Kubernetes objects")
                .with_hints(manifests.gaps.first().map(|gap| format!("{}: {}", gap.subject, gap.reason))));
        }
        manifests.applied.iter().for_each(redact::learn);
        Ok(manifests)
    }

    fn add(&mut self, unit: &Unit) -> Result<(), Failure> {
        match &unit.rendering {
            Rendering::Unknown(reason) if unit.declared_by.is_none() => {
                let name = if unit.name == "." { "the directory of --with" } else { &unit.name };
                return Err(Failure::usage(format!("cannot render {name}: {reason}")));
            }
            Rendering::Done(rendered) if unit.tool == Tool::Kubectl => {
                self.applied.extend(rendered.objects.iter().map(|rendered| rendered.object.clone()));
            }
            Rendering::Done(_) => self.units.push(unit.clone()),
            Rendering::Unknown(_) | Rendering::Failed(_) | Rendering::Skipped => {}
        }
        Ok(())
    }

    pub(super) fn objects(&self) -> impl Iterator<Item = &Value> {
        let of_units = self.units.iter().flat_map(Unit::objects).map(|rendered| &rendered.object);
        self.applied.iter().chain(of_units)
    }

    /// Keeps what `kubectl apply` of the paths would send. An upgrade may send it to a real cluster.
    pub(super) fn limit_to_kubectl(&mut self) -> Result<(), Failure> {
        if self.applied.is_empty() || self.is_repository {
            return Err(Failure::usage("an upgrade cannot apply a whole repository").hint(
                "pass manifests, or the directory that contains a Chart.yaml or a kustomization.yaml",
            ));
        }
        if let Some(object) = self.applied.iter().find(|object| has_unknown_value(object)) {
            return Err(Failure::usage(format!(
                "an upgrade cannot apply {}, because it is encrypted",
                ObjectRef::of(object)
            ))
            .hint("pass decrypted manifests"));
        }

        self.units.clear();
        Ok(())
    }

    pub(super) fn change(&self, namespace: &str, release: Option<String>) -> trial::Change {
        let mut units = Vec::new();
        if !self.applied.is_empty() {
            units.push(ChangeUnit {
                release: release.map(|name| HelmRelease { name, crds: None }),
                has_unknown_values: Some(has_unknown_value),
                ..ChangeUnit::new(self.applied.clone(), namespace)
            });
        }
        units.extend(self.units.iter().flat_map(|unit| change_units(unit, namespace)));

        trial::Change {
            units,
            findings: self.findings.clone(),
            gaps: self.gaps.clone(),
            ..trial::Change::new(host::clock::now())
        }
    }
}
