//! Add-ons whose version does not support the target version of Kubernetes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, OrderBy};
use report::{Finding, ObjectRef};
use view::managed_by::is_upgraded_by_provider;
use view::provider::Provider;

use super::Upgrade;
use super::add_on_changes::VersionChange;
use super::data::UpgradeData;
use super::installations::{installations, running};
use super::platforms::NodePlatforms;
use crate::codes;
use crate::context::CheckContext;
use crate::format::listed;
use crate::rule_file::upgrade_data::version_range::Version;
use crate::rule_file::upgrade_data::{AddOn, Row};
use crate::workload::Template;

/// Whether a version of an add-on supports the target.
enum Support<'a> {
    Yes,
    /// It supports Kubernetes up to this version.
    EndsWith(Version),
    /// It has no row, but a later version of the add-on supports Kubernetes only up to this version.
    LaterEndsWith {
        later: &'a Version,
        last: &'a Version,
    },
    /// It has no row, and nothing in the other rows suggests a problem.
    Probable,
    Unknown,
}

pub(super) fn judge(
    context: &mut CheckContext<'_>,
    upgrade: Upgrade,
    data: UpgradeData<'_>,
    platforms: &NodePlatforms<'_>,
) {
    let view = context.view();
    let mut running = running(view);
    let provider = Provider::named(&platforms.control_plane().name);
    running.retain(|it| !is_upgraded_by_provider(provider, it.template.workload));

    let to = upgrade.to;
    let mut probable = BTreeSet::new();
    let mut unknown = BTreeMap::new();
    for row in data.add_ons() {
        for ((namespace, version), template) in installations(&running, &row.facts) {
            let workload = template.workload;
            let breaking_changes = |to: &Version| match &version {
                Some(from) => VersionChange { add_on: &row.name, template, from, to }.predict(view, data),
                None => Vec::new(),
            };

            if let Some(bundled) =
                bundled_version(&row.facts, &template, version.as_ref(), upgrade, platforms)
            {
                for mut finding in breaking_changes(bundled) {
                    finding.title = format!(
                        "{}; the upgrade to Kubernetes {to} installs {} {bundled}",
                        finding.title, row.name
                    );
                    context.report(finding);
                }
                continue;
            }

            let name = match &version {
                Some(version) => format!("{} {version}", row.name),
                None => format!("{} (no version in its image tag or labels)", row.name),
            };
            let verb = if row.facts.is_tested { "is tested with" } else { "supports" };
            let title = match support(&row.facts, version.as_ref(), &Version::of_kubernetes(to.minor)) {
                Support::EndsWith(last) => format!("{name} {verb} Kubernetes only up to {last}, not {to}"),
                Support::LaterEndsWith { later, last } => {
                    format!(
                        "{name} is older than {later}, which {verb} Kubernetes only up to {last}, not {to}"
                    )
                }
                Support::Yes => continue,
                Support::Probable => {
                    probable.insert(name);
                    continue;
                }
                Support::Unknown => {
                    unknown.insert(ObjectRef::of(workload), name);
                    continue;
                }
            };

            let next = first_supporting(&row.facts, version.as_ref(), upgrade);
            let finding = context.finding(codes::UPGRADE_ADDON_UNSUPPORTED, workload, title);
            let mut finding = finding.evidence(row.evidence());

            // A summary shows only the first step, so the most severe change is part of it.
            let mut changes = next.map(breaking_changes).unwrap_or_default();
            changes.order_by_key(|change| Reverse(change.outcome));
            let mut notes = changes.iter().map(before_upgrading);
            let first_note = notes.next().map(|note| format!("; {note}")).unwrap_or_default();
            finding.remedy = [remedy(row, next, upgrade) + &first_note].into_iter().chain(notes).collect();

            context.report(finding.about([name.as_str(), namespace]));
        }
    }

    let is_unknown = |names: &BTreeSet<String>| {
        format!("support for Kubernetes {to} is unknown for {}", listed(&Vec::from_iter(names)))
    };
    if let Some(first) = unknown.keys().next().cloned() {
        let names: BTreeSet<String> = unknown.values().cloned().collect();
        let finding = context.finding_on(codes::UPGRADE_ADDON_UNKNOWN, first, is_unknown(&names));
        context.report(finding.about(names.iter().map(String::as_str)).affecting(unknown.into_keys()));
    }
    if !probable.is_empty() {
        context.note(format!("{}; the known versions suggest no problem", is_unknown(&probable)));
    }
}

fn support<'a>(add_on: &'a AddOn, version: Option<&Version>, target: &Version) -> Support<'a> {
    let up_to = |last: Option<Version>| {
        last.filter(|last| target.is_after(last)).map_or(Support::Yes, Support::EndsWith)
    };
    if let Some(behind) = add_on.minors_behind_max {
        let Some(minor) = version.and_then(Version::kubernetes_minor) else { return Support::Unknown };
        return up_to(Some(Version::of_kubernetes(minor.saturating_add(behind as u32))));
    }
    if let Some(version) = version {
        if let Some((_, supported)) = add_on.versions.iter().find(|(own, _)| own.contains(version)) {
            return up_to(supported.last.clone());
        }
        let mut rows =
            add_on.versions.iter().filter_map(|(own, supported)| Some((own.first.as_ref()?, supported)));
        match rows.find(|(first, _)| first.is_after(version)).map(|(later, of)| (later, &of.last)) {
            Some((later, Some(last))) if target.is_after(last) => {
                return Support::LaterEndsWith { later, last };
            }
            None if add_on.versions.last().is_some_and(|(_, newest)| newest.contains(target)) => {
                return Support::Probable;
            }
            _ => {}
        }
    }
    let has_limits = add_on.versions.iter().any(|(_, supported)| supported.last.is_some());
    if has_limits { Support::Unknown } else { Support::Probable }
}

/// Returns the version that the platform installs with the upgrade, if the workload is the platform's.
fn bundled_version<'a>(
    add_on: &'a AddOn,
    template: &Template<'_>,
    installed: Option<&Version>,
    upgrade: Upgrade,
    platforms: &NodePlatforms<'_>,
) -> Option<&'a Version> {
    let is_of_platform = |name: &str| {
        (platforms.control_plane().name == name || platforms.pools().iter().any(|pool| pool.is(name)))
            && template.workload.namespace() == "kube-system"
    };

    // The first patch releases of a minor version may still have the old add-on, as K3s 1.32.1 has Traefik 2.
    let current = Version::of_kubernetes(upgrade.from.minor);
    let reached = add_on.bundled.iter().filter(|of| {
        let is_pending = of.kubernetes.contains(&current)
            && installed.is_some_and(|installed| of.version.is_after(installed));

        is_of_platform(&of.platform) && (is_pending || upgrade.reaches_any(&of.kubernetes))
    });

    reached.map(|of| &of.version).max()
}

/// Returns the first later version of an add-on that supports the target.
fn first_supporting<'a>(
    add_on: &'a AddOn,
    version: Option<&Version>,
    upgrade: Upgrade,
) -> Option<&'a Version> {
    let target = Version::of_kubernetes(upgrade.to.minor);
    let fitting = add_on.versions.iter().filter(|(_, kubernetes)| kubernetes.contains(&target));

    let mut firsts = fitting.filter_map(|(own, _)| own.first.as_ref());
    firsts.find(|first| version.is_none_or(|version| first.is_after(version)))
}

/// Words a breaking change of the recommended version as a step of the remedy.
fn before_upgrading(change: &Finding) -> String {
    let others = match change.affected.len() {
        0 | 1 => String::new(),
        count => format!(" (and {} more)", count - 1),
    };

    format!("before that, note that {}{others} {}", change.object, change.title)
}

fn remedy(row: &Row<AddOn>, first: Option<&Version>, upgrade: Upgrade) -> String {
    let name = &row.name;
    let to = upgrade.to;

    match (row.facts.minors_behind_max, first) {
        (Some(0), _) => format!("upgrade {name} to {to} right after the control plane"),
        (Some(_), _) => format!("before the upgrade, upgrade {name} to the cluster's current version"),
        (None, Some(first)) => {
            format!("upgrade {name} to {first}, its first version for Kubernetes {to}, or to a later one")
        }
        (None, None) => {
            format!("look for a release of {name} for Kubernetes {to}; none was known on {}", row.checked)
        }
    }
}
