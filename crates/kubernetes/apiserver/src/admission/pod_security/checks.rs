//! Selects the Pod Security checks of a level and version, and provides their helpers.

use super::policy::{Level, LevelVersion};
use super::{baseline, restricted};
use object::Value;
use schema::KubernetesVersion;

/// A failed check.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Violation {
    /// A short summary.
    pub reason: &'static str,
    /// The offending fields, or empty.
    pub detail: String,
}

/// Checks a pod or pod template and returns `None` if it passes.
pub(super) type CheckPod = fn(&Value) -> Option<Violation>;

/// A check, with its implementation for each minor version from which it applies.
pub(super) struct Check {
    pub id: &'static str,
    pub versions: &'static [(u32, CheckPod)],
    /// The baseline check that this check overrides.
    pub replaces: &'static str,
}

/// The last minor version that changed a check.
const NEWEST: u32 = 35;

/// Returns the violations of a level by a pod or pod template.
pub(super) fn run(policy: LevelVersion, server: KubernetesVersion, pod: &Value) -> Vec<Violation> {
    let minor = policy.version.unwrap_or(NEWEST).min(server.minor().into()).min(NEWEST);
    let made =
        |check: &Check| check.versions.iter().rev().find(|(since, _)| *since <= minor).map(|(_, run)| *run);
    let strict: &[Check] = if policy.level == Level::Restricted { &restricted::CHECKS } else { &[] };
    let is_replaced = |id: &str| strict.iter().any(|check| check.replaces == id && made(check).is_some());
    let basic: &[Check] = if policy.level == Level::Privileged { &[] } else { &baseline::CHECKS };
    let basic = basic.iter().filter(|check| !is_replaced(check.id));
    basic.chain(strict).filter_map(|check| made(check)?(pod)).collect()
}

/// Returns all containers of a pod, in the order in which upstream visits them.
pub(super) fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    lists.into_iter().flat_map(|list| pod["spec"][list].items())
}

/// Returns the names of the containers that match a predicate.
pub(super) fn named(pod: &Value, is_bad: impl Fn(&Value) -> bool) -> Vec<&str> {
    containers(pod).filter(|container| is_bad(container)).map(|container| container["name"].str()).collect()
}

/// Writes `container "a"`, `containers "a", "b"`.
pub(super) fn list(noun: &str, items: &[&str]) -> String {
    format!("{}{} {}", noun, if items.len() == 1 { "" } else { "s" }, quoted(items))
}

/// Writes `"a", "b"`.
pub(super) fn quoted(items: &[&str]) -> String {
    format!("\"{}\"", items.join("\", \""))
}

/// Formats the offenders, such as `pod and containers "a", "b"`, or returns `None` if there are none.
pub(super) fn setters(pod: bool, containers: &[&str]) -> Option<String> {
    match (pod, containers) {
        (false, []) => None,
        (true, []) => Some("pod".to_owned()),
        (false, names) => Some(list("container", names)),
        (true, names) => Some(format!("pod and {}", list("container", names))),
    }
}

/// Sorts and deduplicates strings.
pub(super) fn distinct(mut texts: Vec<&str>) -> Vec<&str> {
    texts.sort_unstable();
    texts.dedup();
    texts
}

/// Returns whether the pod has its own user namespace, which makes running as root safe.
pub(super) fn has_own_users(pod: &Value) -> bool {
    pod["spec"]["hostUsers"].as_bool() == Some(false)
}
