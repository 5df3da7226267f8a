//! The input as it would be after a change, for the rules about add-ons and for the losses and the upgrade that follow.
//!
//! The simulated copy itself will not do: while it ran, Jobs finished and other problems of the cluster may have gone.

use super::apply::Comparison;
use super::hooks;
use super::plan::Plan;
use super::requests::essence;
use crate::references::is_custom_version;
use object::{ObjectExt, Value};
use rules::harm::{by_workload, object_of};
use std::collections::BTreeSet;
use std::time::Duration;
use store::{Indexes, Snapshot};
use view::View;

/// A Deployment owns ReplicaSets, which own pods.
const OWNER_DEPTH: usize = 2;

/// The kind, the namespace and the name of an object.
type Key<'a> = (&'a str, &'a str, &'a str);

/// Returns the input with the objects that the change has created, changed or deleted, and with their new pods.
pub(super) fn of(plan: &Plan<'_>, comparison: &Comparison) -> View {
    let input = plan.cluster;
    let after = &comparison.after;

    // A workload may use the ServiceAccount or the ConfigMap of a hook.
    let remaining_hooks =
        plan.hooks.iter().filter(|hook| hooks::remains(plan.unit_of(&hook.name()).tool, &hook.object));

    let sent = plan.first.iter().chain(&plan.objects).chain(remaining_hooks).filter(|item| {
        match (item.find(&comparison.before), item.find(after)) {
            // The values in a manifest are masked, whereas the input keeps the addresses among them.
            (Some(_), _) if item.object.kind() == "Secret" => false,
            (old, new) => old.map(essence) != new.map(essence),
        }
    });
    let pruned = plan.pruned().filter(|item| comparison.reached.contains(&item.name()));
    let pruned: BTreeSet<Key<'_>> = pruned.map(|item| key(&item.object)).collect();
    let mut touched: BTreeSet<Key<'_>> = sent.map(|item| key(&item.object)).chain(pruned.clone()).collect();

    // Manifests without pods stay so, because only then does a simulation start their workloads.
    if input.count("pods") > 0 {
        let volumes = after.list("persistentvolumeclaims").chain(after.list("persistentvolumes"));
        let known = comparison.before.snapshot().iter().map(|(_, object)| key(object));
        let known: BTreeSet<Key<'_>> =
            known.filter(|(kind, ..)| kind.starts_with("PersistentVolume")).collect();
        let new_volumes: Vec<Key<'_>> = volumes.map(key).filter(|volume| !known.contains(volume)).collect();

        touched.extend(side_effects(comparison).into_iter().map(key));
        add_dependents(&mut touched, [input, after]);
        touched.extend(new_volumes);
    }

    let mut snapshot = input.snapshot().clone();
    for (resource, object) in input.snapshot().iter().filter(|(_, object)| touched.contains(&key(object))) {
        snapshot.remove(resource, object.namespace(), object.name());
    }

    let indexes = Indexes::kubernetes();
    let elapsed = after.now().unix_seconds() - input.now().unix_seconds();
    for (resource, object) in after.snapshot().iter() {
        if touched.contains(&key(object)) && !pruned.contains(&key(object)) {
            let mut object = object.clone();
            view::shift_times(&mut object, -elapsed);

            // The copy has recreated this custom resource, and no operator has written its status.
            if is_custom_version(object.api_version())
                && let Some(live) = input.snapshot().get(resource, object.namespace(), object.name())
            {
                object.set_or_omit(&["metadata", "uid"], &live["metadata"]["uid"]);
                object.set_or_omit(&["status"], &live["status"]);
            }
            snapshot.insert(resource, object, &indexes).expect("the copy has stored the object");
        }
    }

    for owner in 0..plan.units.len() {
        update_release(&mut snapshot, plan, owner, &indexes);
    }

    // A run derives its UIDs from the seed and the time, so the next one would repeat those of the new pods.
    let later = input.clone().at(input.now() + Duration::from_secs(1)).up_to(input.latest());
    with_api_versions(
        later.with_snapshot(snapshot).with_served_kinds(input.known_kinds().collect()),
        plan.sent().map(|item| &item.object),
    )
}

/// Returns what the change has affected without naming it: new nodes, the workloads that were preempted or scaled, and the objects
/// that count or list pods.
fn side_effects(comparison: &Comparison) -> Vec<&Value> {
    let Comparison { before, control, after, .. } = comparison;
    let mut affected = Vec::new();

    affected.extend(after.list("nodes").filter(|node| before.get("nodes", "", node.name()).is_none()));

    let replaced = super::effects::replaced_pods(comparison);
    let [without, with] = [control, after].map(|view| by_workload(view, view.list("pods")));
    for (workload, pods) in &without {
        let differs = replaced.contains_key(workload) || with.get(workload).map(Vec::len) != Some(pods.len());
        if differs && !matches!(workload.kind.as_str(), "CronJob" | "Job") {
            affected.extend(object_of(before, workload));
        }
    }

    for (resource, field) in [
        ("endpointslices.discovery.k8s.io", "endpoints"),
        ("poddisruptionbudgets.policy", "status"),
        ("resourcequotas", "status"),
    ] {
        for object in before.snapshot().list(resource, None) {
            let [without, with] =
                [control, after].map(|view| view.snapshot().get(resource, object.namespace(), object.name()));
            if without.map(|it| &it[field]) != with.map(|it| &it[field]) {
                affected.push(object);
            }
        }
    }
    affected
}

/// Records in a view which API versions some manifests use, so that an upgrade that removes one reports them. The stored
/// objects do not show this.
fn with_api_versions<'a>(view: View, manifests: impl IntoIterator<Item = &'a Value>) -> View {
    let manifests: Vec<&Value> = manifests.into_iter().collect();
    let replaced: BTreeSet<Key<'_>> = manifests.iter().copied().map(key).collect();

    let mut recorded = view.converted_manifests().to_vec();
    recorded.retain(|(_, earlier)| !replaced.contains(&key(earlier)));
    recorded.extend(manifests.iter().map(|&manifest| (manifest.api_version().into(), manifest.clone())));

    view.with_converted_manifests(recorded)
}

fn key(object: &Value) -> Key<'_> {
    (object.kind(), object.namespace(), object.name())
}

fn add_dependents<'a>(touched: &mut BTreeSet<Key<'a>>, views: [&'a View; 2]) {
    for _ in 0..OWNER_DEPTH {
        for (_, object) in views.into_iter().flat_map(|view| view.snapshot().iter()) {
            if object.owners().any(|owner| touched.contains(&(owner.kind, object.namespace(), owner.name))) {
                touched.insert(key(object));
            }
        }
    }
}

/// Gives the Helm release its new manifests, so that the API versions of the old ones no longer count.
fn update_release(snapshot: &mut Snapshot, plan: &Plan<'_>, owner: usize, indexes: &Indexes) {
    let Some(release) = &plan.units[owner].release else { return };
    let manifests =
        plan.objects.iter().filter(|item| plan.owner(&item.name()) == owner).map(|item| item.object.clone());
    let manifests: Value = manifests.filter(|manifest| manifest.kind() != "Secret").collect();

    for installed in super::helm::installed_releases(plan.cluster) {
        if installed.namespace == release.namespace && installed.name == release.name {
            let resource = plan.cluster.resource_of("", installed.storage.kind());
            let updated = installed.storage.clone().with(&["release", "objects"], &manifests);
            snapshot.insert(&resource, updated, indexes).expect("the input has the release");
        }
    }
}
