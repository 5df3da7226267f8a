//! Describes a unit of a repository for the simulation.

use object::Value;
use source::repository::{self, CrdPolicy, Tool, Unit};
use trial::{ChangeUnit, HelmRelease};

/// Returns the unit, followed by its CRDs if they are applied apart from its release.
pub(super) fn change_units(unit: &Unit, default_namespace: &str) -> Vec<ChangeUnit> {
    let namespace = unit.namespace.as_deref().unwrap_or(default_namespace);
    let objects = |is_in_crds: bool| -> Vec<Value> {
        let selected = unit.objects().iter().filter(|it| it.is_in_crds == is_in_crds);
        selected.map(|it| it.object.clone()).collect()
    };

    let mut main = ChangeUnit {
        tool: tool_of(unit),
        prunes: unit.prunes,
        replaces: unit.replaces,
        sync_options: unit.sync_options.clone(),
        has_unknown_values: Some(repository::has_unknown_value),
        ..ChangeUnit::new(objects(false), namespace)
    };
    let crds = if unit.crds == CrdPolicy::Skip { Vec::new() } else { objects(true) };

    match unit.release.clone().filter(|_| unit.tool == Tool::Helm) {
        Some(name) if unit.crds == CrdPolicy::Replace => {
            main.release = Some(HelmRelease { name, crds: Some(Vec::new()) });
            return vec![main, ChangeUnit { tool: trial::Tool::Flux, ..ChangeUnit::new(crds, namespace) }];
        }
        Some(name) => main.release = Some(HelmRelease { name, crds: Some(crds) }),
        None => main.manifests.extend(crds),
    }
    vec![main]
}

fn tool_of(unit: &Unit) -> trial::Tool {
    match unit.tool {
        Tool::Kubectl => trial::Tool::Kubectl,
        Tool::Flux => trial::Tool::Flux,
        Tool::ArgoCd => trial::Tool::ArgoCd,
        // Flux has its own version of Helm.
        Tool::Helm if unit.declared_by.is_some() => trial::Tool::Helm,
        Tool::Helm => trial::Tool::helm(source::render::helm_major()),
    }
}
