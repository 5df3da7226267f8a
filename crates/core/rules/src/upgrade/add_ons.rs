//! Add-ons whose version does not support the target version of Kubernetes.

use std::collections::{BTreeMap, BTreeSet};

use object::{ObjectExt, Value};
use report::{Code, ObjectRef};

use super::Upgrade;
use super::data::UpgradeData;
use crate::context::CheckContext;
use crate::format::listed;
use crate::rule_file::upgrade_data::version_range::Version;
use crate::rule_file::upgrade_data::{AddOn, Row};
use crate::workload::{DesiredState, Template, templates};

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

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade, data: UpgradeData<'_>) {
    let is_of_user =
        |of: &Template<'_>| of.wants == DesiredState::Pods && !is_upgraded_by_provider(of.workload);
    let mut running: Vec<Template<'_>> = templates(context.view()).filter(is_of_user).collect();
    // An add-on often has several workloads with one image. Its finding is about the one with the shortest name.
    running.sort_by_key(|template| template.workload.name().len());

    let to = upgrade.to;
    let mut probable = BTreeSet::new();
    let mut unknown = BTreeMap::new();
    for row in data.add_ons() {
        for ((namespace, version), workload) in installations(&running, &row.facts) {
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

            let finding = context.finding(Code::UPGRADE_ADDON_UNSUPPORTED, workload, title);
            let finding = finding.remedy(remedy(row, version.as_ref(), upgrade)).evidence(row.evidence());
            context.report(finding.about([name.as_str(), namespace]));
        }
    }

    let is_unknown = |names: &BTreeSet<String>| {
        format!("support for Kubernetes {to} is unknown for {}", listed(&Vec::from_iter(names)))
    };
    if let Some(first) = unknown.keys().next().cloned() {
        let names: BTreeSet<String> = unknown.values().cloned().collect();
        let finding = context.finding_on(Code::UPGRADE_ADDON_UNKNOWN, first, is_unknown(&names));
        context.report(finding.about(names.iter().map(String::as_str)).affecting(unknown.into_keys()));
    }
    if !probable.is_empty() {
        context.note(format!("{}; the known versions suggest no problem", is_unknown(&probable)));
    }
}

/// Returns whether GKE, AKS or RKE2 ships the workload, and so upgrades it with the control plane.
fn is_upgraded_by_provider(workload: &Value) -> bool {
    workload.label("addonmanager.kubernetes.io/mode") == Some("Reconcile")
        || workload.label("kubernetes.azure.com/managedby") == Some("aks")
        || workload.annotation("meta.helm.sh/release-name").is_some_and(|name| name.starts_with("rke2-"))
}

/// Returns the first workload for each namespace and version of an add-on.
fn installations<'a>(
    running: &[Template<'a>],
    add_on: &AddOn,
) -> BTreeMap<(&'a str, Option<Version>), &'a Value> {
    let mut found = BTreeMap::new();
    for template in running {
        let mut images = template.spec["containers"].items().iter().map(|container| container["image"].str());
        if let Some(tag) = images.find_map(|image| tag_if_add_on(image, add_on)) {
            let version = Version::find(tag).or_else(|| version_in_labels(template, add_on));
            found.entry((template.workload.namespace(), version)).or_insert(template.workload);
        }
    }
    // A chart's other workloads, such as a default backend, have the same labels as the add-on itself.
    let by_image: BTreeSet<&str> = found.keys().map(|(namespace, _)| *namespace).collect();
    for template in running.iter().filter(|of| !by_image.contains(of.workload.namespace())) {
        if chart(template).is_some_and(|chart| version_if_add_on(chart, add_on).is_some()) {
            let key = (template.workload.namespace(), version_in_labels(template, add_on));
            found.entry(key).or_insert(template.workload);
        }
    }
    found
}

/// Returns the tag of an image of the add-on, which may be empty.
fn tag_if_add_on<'a>(image: &'a str, add_on: &AddOn) -> Option<&'a str> {
    let image = image.split('@').next()?;
    let (repository, tag) =
        image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));
    let without_architecture = ["-amd64", "-arm64"].iter().find_map(|suffix| repository.strip_suffix(suffix));
    let repository = without_architecture.unwrap_or(repository);
    let is_match = |name: &String| {
        let Some((prefix, end)) =
            repository.len().checked_sub(name.len()).and_then(|at| repository.split_at_checked(at))
        else {
            return false;
        };
        // A registry without nested paths has `calico/node` as `calico-node`.
        let is_same = |(own, known)| own == known || known == '/' && matches!(own, '-' | '_');
        (prefix.is_empty() || prefix.ends_with('/') || prefix.ends_with("/mirrored-"))
            && end.chars().zip(name.chars()).all(is_same)
    };
    add_on.images.iter().any(is_match).then_some(tag)
}

fn label<'a>(template: &Template<'a>, key: &str) -> Option<&'a str> {
    template.workload.label(key).or_else(|| template.labels[key].as_str())
}

fn chart<'a>(template: &Template<'a>) -> Option<&'a str> {
    label(template, "helm.sh/chart").or_else(|| label(template, "chart"))
}

/// Returns the version in a label such as `istiod-1.22.3`, if the chart is the add-on's.
fn version_if_add_on<'a>(chart: &'a str, add_on: &AddOn) -> Option<&'a str> {
    let versions = add_on.charts.iter().filter_map(|name| chart.strip_prefix(name)?.strip_prefix('-'));
    versions.into_iter().find(|rest| rest.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()))
}

fn version_in_labels(template: &Template<'_>, add_on: &AddOn) -> Option<Version> {
    let chart_version = match chart(template) {
        // The labels of another chart have the version of that chart's application.
        Some(chart) => Some(version_if_add_on(chart, add_on)?),
        None => None,
    };
    let stated = label(template, "app.kubernetes.io/version").and_then(Version::find);
    stated.or_else(|| Version::find(chart_version.filter(|_| add_on.has_chart_version)?))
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

fn remedy(row: &Row<AddOn>, version: Option<&Version>, upgrade: Upgrade) -> String {
    let name = &row.name;
    let to = upgrade.to;
    let target = Version::of_kubernetes(upgrade.to.minor);
    let fitting = row.facts.versions.iter().filter(|(_, kubernetes)| kubernetes.contains(&target));
    let mut firsts = fitting.filter_map(|(own, _)| own.first.as_ref());
    let first = firsts.find(|first| version.is_none_or(|version| first.is_after(version)));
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
