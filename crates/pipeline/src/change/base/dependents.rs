//! What may depend on a change, although it is not among the manifests of its environment.

use super::Environments;
use super::pairs::{Pair, is_plain};
use object::{ObjectExt, Value, value};
use report::{Gap, GapKind, ObjectRef, abbreviate};
use source::repository::{Rendering, Unit, is_kustomization};
use std::collections::BTreeSet;
use std::path::Path;
use trial::ChangeUnit;

/// The fields of a Flux or Argo CD object that say what it needs and creates in the cluster to which it deploys.
const OF_DESTINATION: [&[&str]; 7] = [
    &["destination", "namespace"],
    &["install", "createNamespace"],
    &["releaseName"],
    &["serviceAccountName"],
    &["source", "path"],
    &["syncPolicy", "syncOptions"],
    &["targetNamespace"],
];

const NAMES_MAX: usize = 3;

/// Returns the objects that deploy some units from another cluster, reduced to their references into that of the units.
pub(super) fn remote_deployers(units: &[&Unit]) -> Vec<Value> {
    let objects = units.iter().flat_map(|unit| unit.objects());
    let local: BTreeSet<[&str; 2]> = objects.map(|it| [it.object.kind(), it.object.name()]).collect();
    let mut deployers = Vec::new();

    for unit in units {
        let Some((name, spec)) = unit.declared_by.as_ref().zip(unit.declared_spec.as_ref()) else { continue };
        if local.contains(&[name.kind.as_str(), name.name.as_str()]) {
            continue;
        }

        let mut reduced = Value::map();
        for path in OF_DESTINATION.into_iter().filter(|path| !spec.at(path).is_null()) {
            reduced.set(path, spec.at(path));
        }

        let metadata = value!({"namespace": &name.namespace, "name": &name.name});
        deployers.push(value!({"apiVersion": &name.api_version, "kind": &name.kind, "metadata": metadata, "spec": reduced}));
    }
    deployers
}

/// Returns a gap if a change deletes objects that a unit which was not rendered may use.
pub(super) fn unverified_removals(changed: &[ChangeUnit], units: &[&Unit]) -> Option<Gap> {
    let manifests = changed.iter().flat_map(|unit| &unit.manifests);
    let remaining: BTreeSet<[&str; 3]> = manifests.map(|it| [it.kind(), it.namespace(), it.name()]).collect();
    let mut removed = BTreeSet::new();
    let mut users = BTreeSet::new();

    for unit in changed.iter().filter(|unit| unit.prunes || unit.release.is_some()) {
        let previous = unit.previous.iter().flatten();

        for old in previous.filter(|it| !remaining.contains(&[it.kind(), it.namespace(), it.name()])) {
            // Pods can use these only in their own namespace.
            let is_local = matches!(old.kind(), "ConfigMap" | "PersistentVolumeClaim" | "Secret");
            let namespace =
                if old.namespace().is_empty() { unit.namespace.as_str() } else { old.namespace() };

            for user in units.iter().filter(|user| !matches!(user.rendering, Rendering::Done(_))) {
                if !is_local || user.namespace.as_deref().is_none_or(|own| own == namespace) {
                    removed.insert(ObjectRef::of(old));
                    users.insert(user.shown_name());
                }
            }
        }
    }

    let subject = format!("the removal of {}", abbreviate(&removed, NAMES_MAX));
    let reason =
        format!("{} could not be rendered, and may depend on what is removed", abbreviate(&users, NAMES_MAX));
    (!removed.is_empty()).then(|| Gap::new(GapKind::NotVerified, subject, reason))
}

/// Returns a gap if plain directories were split off for defining the same object. The others may run beside any of them.
pub(super) fn unverified_split(name: &str, environments: &Environments, root: &Path) -> Option<Gap> {
    const UNASSIGNED: &str = ".";

    let is_directory = |unit: &Unit| is_plain(unit) && !is_kustomization(&root.join(&unit.directory));
    let mut plain = BTreeSet::new();
    for (environment, pairs) in environments {
        if pairs.iter().map(Pair::unit).any(is_directory) {
            plain.insert(environment.as_str());
        }
    }

    let is_split = plain.contains(UNASSIGNED) && plain.remove(name) && !plain.is_empty();
    let reason = format!(
        "some directories define the same objects, so environment {name} was tested apart from {}",
        abbreviate(&plain, NAMES_MAX)
    );
    let gap = Gap::new(GapKind::NotVerified, "references between directories", reason);
    is_split.then(|| gap.remedy("name the directories of one cluster with --with"))
}
