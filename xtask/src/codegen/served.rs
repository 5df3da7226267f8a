//! Determines which group-versions a release serves by default.
//!
//! Upstream defines this in the lists that `DefaultAPIResourceConfigSource` in `pkg/controlplane/instance.go`
//! enables and disables. Since 1.24 only stable versions are enabled (KEP-3136). The lists must account for
//! every group-version in the release's discovery documents.

use std::collections::{BTreeMap, BTreeSet};

use super::Outcome;
use super::gotext::quoted;
use super::releases::Release;

const SOURCE: &str = "pkg/controlplane/instance.go";

/// The list of beta resources that were on before KEP-3136. From 1.29 to 1.31 it has both resources of
/// `flowcontrol.apiserver.k8s.io/v1beta3`, so the whole group-version is on.
const LEGACY: &str = "legacyBetaEnabledByDefaultResources";

/// The import paths of upstream's API types and their registrations.
const DIRECTORIES: [&str; 2] = ["k8s.io/api/", "k8s.io/kubernetes/pkg/apis/"];

/// Groups of the delegate servers `apiextensions-apiserver` and `kube-aggregator`. Their stable versions are
/// enabled by default (`pkg/apiserver/apiserver.go` in both).
const DELEGATED: [&str; 2] = ["apiextensions.k8s.io", "apiregistration.k8s.io"];

/// Returns those of `listed` (group and version) that the release serves by default.
pub fn by_default(release: &Release, listed: &[(String, String)]) -> Outcome<BTreeSet<(String, String)>> {
    let source = release.text(SOURCE)?;
    let directories = import_directories(&source);

    let mut defaults = BTreeMap::new();
    let mut legacy = BTreeSet::new();
    let mut is_enabled = None;
    for line in source.lines().map(str::trim) {
        if line.ends_with("EnabledByDefault = []schema.GroupVersion{") {
            is_enabled = Some(true);
        } else if line.ends_with("DisabledByDefault = []schema.GroupVersion{") {
            is_enabled = Some(false);
        } else if line == "}" {
            is_enabled = None;
        } else if let (Some(is_enabled), Some(alias)) =
            (is_enabled, line.strip_suffix(".SchemeGroupVersion,"))
        {
            let directory =
                directories.get(alias).ok_or_else(|| format!("{SOURCE}: no import named {alias}"))?;
            defaults.insert(directory.clone(), is_enabled);
        } else if let Some((alias, _)) = line.split_once(".SchemeGroupVersion.WithResource(") {
            let directory =
                directories.get(alias).ok_or_else(|| format!("{SOURCE}: no import named {alias}"))?;
            legacy.insert(directory.clone());
        } else if line.contains(".EnableResources(") && !line.contains(LEGACY) {
            return Err(format!(
                "1.{} {SOURCE} turns single resources on, which the tables cannot say",
                release.minor
            ));
        }
    }

    defaults.extend(legacy.into_iter().map(|directory| (directory, true)));

    let mut served = BTreeSet::new();
    for (group, version) in listed {
        let is_enabled = if DELEGATED.contains(&group.as_str()) {
            !version.contains("alpha") && !version.contains("beta")
        } else {
            let key = (directory_of(group).to_owned(), version.clone());
            *defaults
                .get(&key)
                .ok_or_else(|| format!("1.{} {SOURCE} is silent on {group}/{version}", release.minor))?
        };
        if is_enabled {
            served.insert((group.clone(), version.clone()));
        }
    }
    Ok(served)
}

/// Maps the names under which `FOLDER/VERSION` of an API is imported to directory and version.
fn import_directories(source: &str) -> BTreeMap<String, (String, String)> {
    source
        .lines()
        .filter_map(|line| {
            let alias = line.split_whitespace().next()?;
            let path = quoted(line)?;
            let path = DIRECTORIES.iter().find_map(|directory| path.strip_prefix(directory))?;
            let (directory, version) = path.split_once('/')?;
            Some((alias.to_owned(), (directory.to_owned(), version.to_owned())))
        })
        .collect()
}

/// The directory of `k8s.io/api` that contains a group.
fn directory_of(group: &str) -> &str {
    match group {
        "" => "core",
        "internal.apiserver.k8s.io" => "apiserverinternal",
        _ => group.split('.').next().unwrap_or(group),
    }
}
