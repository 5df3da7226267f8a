//! Clients that use a removed API version, and objects stored in one.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value, json};
use report::{Evidence, ObjectRef, count_of};
use schema::{KubernetesVersion, Schema, split_api_version};

use super::Upgrade;
use super::removed::removed_in;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;

/// Field managers that are upgraded with the control plane. Their entries in `managedFields` keep the API version of the day
/// on which they were written, and the user has nothing to change.
const CONTROL_PLANE: [&str; 5] = [
    "api-priority-and-fairness-config-consumer-v1",
    "api-priority-and-fairness-config-producer-v1",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

const MANIFEST: &str = "a manifest in the input";

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade) {
    let mut used: BTreeMap<(String, String), BTreeMap<String, ObjectRef>> = BTreeMap::new();
    let mut manifests: BTreeMap<(String, String), Vec<ObjectRef>> = BTreeMap::new();
    let mut lost: BTreeMap<(String, String), Vec<ObjectRef>> = BTreeMap::new();

    let mut note = |object: &Value, api_version: &str, client: &str| {
        let is_gone = is_removed(api_version, object.kind(), upgrade)
            || client == MANIFEST && was_removed_earlier(api_version, object.kind(), upgrade);
        if is_gone && !CONTROL_PLANE.contains(&client) {
            let key = (api_version.to_owned(), object.kind().to_owned());
            manifests
                .entry(key.clone())
                .or_default()
                .extend((client == MANIFEST).then(|| ObjectRef::of(object)));
            used.entry(key).or_default().entry(client.to_owned()).or_insert_with(|| ObjectRef::of(object));
        }
    };

    for (api_version, object) in context.view().converted_manifests() {
        note(object, api_version, MANIFEST);
    }

    for (_, object) in context.view().snapshot().iter() {
        for entry in object["metadata"]["managedFields"].items() {
            note(object, entry["apiVersion"].str(), entry["manager"].str());
        }

        // An API server serves an object that it has stored in any version, but a manifest is sent as it is.
        let is_manifest = object.uid().is_empty() && object["metadata"]["resourceVersion"].is_null();
        if is_manifest && !is_unreadable(object.api_version(), object.kind(), upgrade) {
            note(object, object.api_version(), MANIFEST);
        }

        let applied = object.annotation("kubectl.kubernetes.io/last-applied-configuration");
        if let Some(applied) = applied.and_then(|text| json::parse(text.as_bytes()).ok()) {
            note(object, applied.api_version(), "the last applied manifest");
        }

        if is_unreadable(object.api_version(), object.kind(), upgrade) {
            let key = (object.api_version().to_owned(), object.kind().to_owned());
            lost.entry(key).or_default().push(ObjectRef::of(object));
        }
    }

    for ((api_version, kind), clients) in used {
        let named: Vec<&str> = clients.keys().map(String::as_str).collect();
        let title = format!(
            "{kind} {api_version} is used by {}, but Kubernetes {} no longer serves this API version",
            listed(&named),
            upgrade.to
        );
        let Some(object) = clients.values().next().cloned() else { continue };
        let finding = context.finding_on(codes::UPGRADE_API_REMOVED, object, title);
        let manifests = manifests.remove(&(api_version.clone(), kind.clone())).unwrap_or_default();
        let affected: BTreeSet<ObjectRef> = clients.into_values().chain(manifests).collect();
        context.report(finding.about([api_version.as_str(), kind.as_str()]).affecting(affected));
    }

    report_lost(context, upgrade, lost);
}

/// Reports the stored objects that the new version cannot read, by API version and kind.
fn report_lost(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    lost: BTreeMap<(String, String), Vec<ObjectRef>>,
) {
    for ((api_version, kind), objects) in lost {
        let count = count_of(objects.len() as u64, "object");
        let title = format!("Kubernetes {} cannot read {count} stored as {kind} {api_version}", upgrade.to);
        let evidence = Evidence::new("/apiVersion", api_version.as_str());
        let finding =
            context.finding_on(codes::UPGRADE_OBJECTS_LOST, objects[0].clone(), title).evidence(evidence);
        context.report(finding.about([api_version.as_str(), kind.as_str()]).affecting(objects));
    }
}

/// Returns whether the old version can serve an API version, even if only with a flag, and the new version
/// cannot.
fn is_removed(api_version: &str, kind: &str, upgrade: Upgrade) -> bool {
    if upgrade.from.supported().is_none()
        && let Some(minor) = removed_in(api_version, kind)
    {
        return upgrade.reaches(minor);
    }
    let Some((from, to)) = upgrade.tables() else { return false };
    let (group, version) = split_api_version(api_version);
    let old = Schema::for_version(from);
    let new = Schema::for_version(to);
    old.resource_for_kind(group, version, kind).is_some()
        && new.resource_for_kind(group, version, kind).is_none()
}

/// Returns whether an API version of a built-in kind was removed before the cluster's current version.
fn was_removed_earlier(api_version: &str, kind: &str, upgrade: Upgrade) -> bool {
    let since =
        |from: &KubernetesVersion| is_removed(api_version, kind, Upgrade { from: (*from).into(), ..upgrade });
    let earlier = |version: &&KubernetesVersion| u32::from(version.minor()) < upgrade.from.minor;
    removed_in(api_version, kind).is_some_and(|minor| minor <= upgrade.to.minor)
        || KubernetesVersion::SUPPORTED.iter().filter(earlier).any(since)
}

/// Returns whether some minor version on the way shares no API version of a kind with its predecessor, and so
/// cannot read the stored objects.
fn is_unreadable(api_version: &str, kind: &str, upgrade: Upgrade) -> bool {
    let (group, _) = split_api_version(api_version);
    let versions = |release| {
        let resources = Schema::for_version(release).resources().iter();
        let of_kind = resources.filter(|resource| *resource.group == *group && *resource.kind == *kind);
        of_kind.map(|resource| resource.version.clone()).collect::<BTreeSet<_>>()
    };
    let Some((from, to)) = upgrade.tables() else { return false };
    let versions_passed = &KubernetesVersion::SUPPORTED[from.index()..=to.index()];
    let loses_all_versions = |pair: &[KubernetesVersion]| {
        let old = versions(pair[0]);
        !old.is_empty() && old.is_disjoint(&versions(pair[1]))
    };
    is_removed(api_version, kind, upgrade) && versions_passed.windows(2).any(loses_all_versions)
}
