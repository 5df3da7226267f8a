//! Finds the objects that a tool deletes because its manifests no longer have them.

use super::plan::Plan;
use super::requests::{Item, Key};
use super::results::{Doubt, Results};
use super::units::{Unit, controller_of};
use super::{Tool, hooks};
use crate::codes;
use object::{GroupVersionResource, ObjectExt};
use report::{Finding, Gap, GapKind, Impact, ObjectRef, Outcome};
use scenario::simulation::abbreviate;
use schema::split_api_version;
use std::collections::BTreeSet;
use view::View;
use view::managed_by::{Deployer, deployer};

/// What a finding about a pruned object says of its tool.
pub(super) struct Pruning {
    pub(super) reason: &'static str,
    pub(super) how_to_keep: &'static str,
}

impl Plan<'_> {
    pub(super) fn pruning(&self, object: &ObjectRef) -> Pruning {
        match self.unit_of(object).tool {
            Tool::Kubectl => Pruning {
                reason: "an object that the manifests no longer have counts as deleted",
                how_to_keep: "keep the object in the manifests",
            },
            Tool::Helm | Tool::Helm3 | Tool::Helm4 => Pruning {
                reason: "Helm deletes the objects that a release no longer has",
                how_to_keep: "annotate the object with helm.sh/resource-policy=keep before the upgrade",
            },
            Tool::Flux => Pruning {
                reason: "Flux deletes the objects that a Kustomization no longer has",
                how_to_keep: "annotate the object with kustomize.toolkit.fluxcd.io/prune=disabled in an earlier change",
            },
            Tool::ArgoCd => Pruning {
                reason: "Argo CD deletes the objects that an Application no longer has",
                how_to_keep: "annotate the object with argocd.argoproj.io/sync-options=Prune=false,Delete=false in \
                              an earlier change",
            },
        }
    }

    /// Decides which objects are deleted, and which are kept.
    pub(super) fn prune(&mut self, results: &mut Results) {
        let wanted: BTreeSet<Key> = self.given.iter().chain(&self.context).map(Key::of).collect();

        for (at, unit) in self.units.iter().enumerate() {
            for item in leftovers(unit, self.cluster, &wanted, results) {
                let key = Key::of(&item.object);
                let is_kept = unit.keeps(&item.object);

                if wanted.contains(&key) {
                    // Flux and Argo CD see by their labels that an object has a new owner.
                    if unit.release.is_some() && !is_kept {
                        let reason =
                            "it leaves its release, so Helm may delete it before it is applied again";
                        results.doubt(Doubt::NotSimulated, item.name(), reason);
                    }
                    continue;
                }

                self.owners.insert(key, at);
                if is_kept {
                    self.kept.push(item);
                } else if unit.source.prunes || unit.release.is_some() {
                    self.deleted.push(item);
                } else {
                    let reason = "the manifests no longer have it, but it is not pruned, so its deletion was not tested";
                    results.doubt(Doubt::NotSimulated, item.name(), reason);
                    self.kept.push(item);
                }
            }
        }

        results.findings.extend(self.pruned().filter_map(|item| self.namespace_in_use(item)));
    }

    /// Reports a deleted Namespace in which the manifests still have objects. Those of other units may not be simulated.
    fn namespace_in_use(&self, item: &Item) -> Option<Finding> {
        let name = item.name();
        if name.kind != "Namespace" || controlplane::SYSTEM_NAMESPACES.contains(&name.name.as_str()) {
            return None;
        }

        let contents = self.given.iter().chain(&self.context).filter(|it| it.namespace() == name.name);
        let contents: Vec<ObjectRef> = contents.map(ObjectRef::of).collect();
        if contents.is_empty() {
            return None;
        }

        let Pruning { reason, how_to_keep } = self.pruning(&name);
        let title =
            format!("would be deleted with {}, which the manifests still have", abbreviate(contents.iter()));
        let mut finding = Finding::new(codes::ARRIVAL_DOWNTIME, Outcome::Fail, name, title);
        finding.impact = Some(Impact::Outage);
        Some(finding.because(reason).remedy(how_to_keep))
    }
}

/// Returns the objects that a unit no longer has. Without a release or a base, only the user knows whether the manifests are
/// complete, so what they lack is a gap.
fn leftovers(unit: &Unit<'_>, cluster: &View, wanted: &BTreeSet<Key>, results: &mut Results) -> Vec<Item> {
    if let Some(release) = unit.release.filter(|release| release.is_installed()) {
        if !release.has_manifests() {
            let reason = "its Secret is not in the input, so its objects were found by their annotations";
            let subject = format!("the manifests of release {}", release.name);

            // Helm annotates every object of a release, so none is missed.
            results.gaps.push(Gap::new(GapKind::NotInInput, subject, reason).affecting_no_claim());
        }
        return release.leftovers(&unit.manifests);
    }

    if unit.source.previous.is_some() {
        return only_in_base(unit, cluster, results);
    }
    if unit.release.is_none() {
        results
            .gaps
            .extend(rest_of_release(unit, wanted).or_else(|| rest_of_deployer(unit, cluster, wanted)));
    }
    Vec::new()
}

fn only_in_base(unit: &Unit<'_>, cluster: &View, results: &mut Results) -> Vec<Item> {
    let remaining: BTreeSet<Key> = unit.manifests.iter().map(Key::of).collect();
    let mut items = Vec::new();

    for old in &unit.previous {
        if remaining.contains(&Key::of(old)) || hooks::events(unit.tool, old).is_some() {
            continue;
        }

        let (group, _) = split_api_version(old.api_version());
        let resource = cluster.resource_of(group, old.kind());
        if let Some(live) = cluster.get(&resource, old.namespace(), old.name()) {
            let (group, version) = split_api_version(live.api_version());
            let resource = GroupVersionResource::new(group, version, &resource.resource);
            items.push(Item { resource, object: live.clone() });
        } else if cluster.readable_in(&resource.to_string(), old.namespace()).is_err() {
            results.doubt(
                Doubt::NotSimulated,
                ObjectRef::of(old),
                "the change removes it, but it is not in the input",
            );
        }
    }
    items
}

fn rest_of_release(unit: &Unit<'_>, wanted: &BTreeSet<Key>) -> Option<Gap> {
    let release = unit.likely_release?;
    let mut rest = release.leftovers(&unit.manifests);
    rest.retain(|item| !wanted.contains(&Key::of(&item.object)));

    let names = abbreviate(rest.iter().map(Item::name));
    let subject = format!("the pruning of release {}", release.name);
    let reason = format!("pass --release if the manifests are the whole release, which also has {names}");
    (!rest.is_empty()).then(|| Gap::new(GapKind::NotSimulated, subject, reason))
}

fn rest_of_deployer(unit: &Unit<'_>, cluster: &View, wanted: &BTreeSet<Key>) -> Option<Gap> {
    let managed = unit.existing.iter().filter(|live| controller_of(live) == Some(unit.tool));
    let mut deployers: Vec<Deployer<'_>> = managed.filter_map(|live| deployer(live)).collect();
    deployers.dedup();
    if deployers.is_empty() {
        return None;
    }

    let mut rest = Vec::new();
    for (_, live) in cluster.snapshot().iter() {
        // Controllers copy labels and annotations to the objects that they create.
        let is_derived = live.owners().next().is_some() || live.kind() == "Endpoints";

        if !is_derived
            && deployer(live).is_some_and(|it| deployers.contains(&it))
            && !wanted.contains(&Key::of(live))
            && !unit.keeps(live)
            && hooks::events(unit.tool, live).is_none()
        {
            rest.push(ObjectRef::of(live));
        }
    }

    let subject = format!("the pruning of {}", abbreviate(rest.iter()));
    let reason = format!("{} may delete the objects that its manifests no longer have", unit.tool.name());
    let remedy = "test the change in its repository with --base, which shows what it removes";
    (!rest.is_empty()).then(|| Gap::new(GapKind::NotSimulated, subject, reason).remedy(remedy))
}
