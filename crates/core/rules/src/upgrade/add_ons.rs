//! Add-ons whose version does not support the target version of Kubernetes.

use std::collections::BTreeSet;

use object::{ObjectExt, Value};
use report::{Code, Finding};

use super::Upgrade;
use super::data::{AddOn, Row, UpgradeData};
use super::version_range::Version;
use crate::context::CheckContext;
use crate::workload::{DesiredState, Template, templates};

pub(super) fn judge(context: &mut CheckContext<'_>, upgrade: Upgrade, data: UpgradeData<'_>) {
    let (known, mut seen) = (data.add_ons(), BTreeSet::new());
    let mut running: Vec<Template<'_>> =
        templates(context.view()).filter(|of| of.wants == DesiredState::Pods).collect();
    // An add-on often has several workloads with one image. Its finding is about the one with the shortest name.
    running.sort_by_key(|template| template.workload.name().len());
    for template in running {
        for row in &known {
            let Some(tag) = tag_of(&template, &row.facts) else { continue };
            let version = Version::find(tag);
            if seen.insert((&row.name, version.clone()))
                && let Some(finding) = compare(context, template.workload, row, version, upgrade)
            {
                let finding = finding.evidence(row.evidence());
                context.report(finding.about([row.name.as_str(), template.workload.namespace(), tag]));
            }
        }
    }
}

/// Returns the version that a workload of the add-on states, which may be empty.
fn tag_of<'a>(template: &Template<'a>, add_on: &AddOn) -> Option<&'a str> {
    let of_image = |container: &'a Value| {
        let image = container["image"].str().split('@').next()?;
        let (repository, tag) =
            image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));
        let is_it = |name: &String| {
            repository.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
        };
        add_on.images.iter().any(is_it).then_some(tag)
    };
    let workload = template.workload;
    let stated = || workload.label("app.kubernetes.io/version").unwrap_or_default();
    if let Some(tag) = template.spec["containers"].items().iter().find_map(of_image) {
        return Some(if Version::find(tag).is_some() { tag } else { stated() });
    }
    let chart = workload.label("helm.sh/chart")?;
    let is_it = |name: &String| {
        let version = chart.strip_prefix(name).and_then(|rest| rest.strip_prefix('-'));
        version
            .is_some_and(|version| version.trim_start_matches('v').starts_with(|c: char| c.is_ascii_digit()))
    };
    // A chart's other workloads, such as a default backend, have the same labels.
    add_on.charts.iter().any(is_it).then(stated)
}

fn compare(
    context: &CheckContext<'_>,
    workload: &Value,
    row: &Row<AddOn>,
    version: Option<Version>,
    upgrade: Upgrade,
) -> Option<Finding> {
    let (name, add_on, to) = (&row.name, &row.facts, upgrade.to);
    let unknown = |title: String| Some(context.finding(Code::UPGRADE_ADDON_UNKNOWN, workload, title));
    let Some(version) = version else {
        return unknown(format!("the version of {name} is unknown, because its image has no version tag"));
    };
    let unsupported = |last: &Version, remedy: String| {
        let verb = if add_on.is_tested { "is tested with" } else { "supports" };
        let title = format!("{name} {version} {verb} Kubernetes only up to {last}, not {to}");
        Some(context.finding(Code::UPGRADE_ADDON_UNSUPPORTED, workload, title).remedy(remedy))
    };
    let target = Version::of_kubernetes(to.minor);
    if let Some(behind) = add_on.minors_behind_max {
        let last = Version::of_kubernetes(version.minor().saturating_add(behind as u32));
        let remedy = match behind {
            0 => format!("upgrade {name} to {to} right after the control plane"),
            _ => format!("before the upgrade, upgrade {name} to the cluster's current version"),
        };
        return target.is_after(&last).then(|| unsupported(&last, remedy))?;
    }
    let Some((_, supported)) = add_on.versions.iter().find(|(own, _)| own.contains(&version)) else {
        return unknown(format!(
            "Seaworthy does not know which Kubernetes versions {name} {version} supports"
        ));
    };
    let last = supported.last.as_ref().filter(|last| target.is_after(last))?;
    let is_newer = |first: &&Version| first.is_after(&version);
    let fitting = add_on.versions.iter().filter(|(_, kubernetes)| kubernetes.contains(&target));
    let remedy = match fitting.filter_map(|(own, _)| own.first.as_ref()).find(is_newer) {
        Some(first) => {
            format!("upgrade {name} to {first}, its first version for Kubernetes {to}, or to a later one")
        }
        None => {
            format!("look for a release of {name} for Kubernetes {to}; none was known on {}", row.checked)
        }
    };
    unsupported(last, remedy)
}
