//! Which checks a level has in which release, and what they are made of.

use super::policy::{Level, LevelVersion};
use super::{baseline, restricted};
use object::Value;
use schema::KubernetesVersion;

/// What a check found.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Violation {
    /// In a word or two.
    pub reason: &'static str,
    /// Where; may be empty.
    pub detail: String,
}

/// Gives nothing for a good pod, which may also be a template.
pub(super) type CheckPod = fn(&Value) -> Option<Violation>;

/// One check, and from which minor version on it is made how.
pub(super) struct Check {
    pub id: &'static str,
    pub versions: &'static [(u32, CheckPod)],
    /// The baseline's check that this one stands instead of.
    pub replaces: &'static str,
}

/// The last release that changed a check.
const NEWEST: u32 = 35;

/// Finds what a pod or a template does that a level forbids.
pub(super) fn run(asked: LevelVersion, server: KubernetesVersion, pod: &Value) -> Vec<Violation> {
    let minor = asked.version.unwrap_or(NEWEST).min(server.minor().into()).min(NEWEST);
    let made =
        |check: &Check| check.versions.iter().rev().find(|(since, _)| *since <= minor).map(|(_, run)| *run);
    let strict: &[Check] = if asked.level == Level::Restricted { &restricted::CHECKS } else { &[] };
    let is_replaced = |id: &str| strict.iter().any(|check| check.replaces == id && made(check).is_some());
    let basic: &[Check] = if asked.level == Level::Privileged { &[] } else { &baseline::CHECKS };
    let basic = basic.iter().filter(|check| !is_replaced(check.id));
    basic.chain(strict).filter_map(|check| made(check)?(pod)).collect()
}

/// Gives all containers of a pod, in the order in which upstream visits them.
pub(super) fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    lists.into_iter().flat_map(|list| pod["spec"][list].items())
}

/// Gives the names of the containers that a test is true for.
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

/// Joins who did something: `pod and containers "a", "b"`; nothing if nobody did.
pub(super) fn setters(pod: bool, containers: &[&str]) -> Option<String> {
    match (pod, containers) {
        (false, []) => None,
        (true, []) => Some("pod".to_owned()),
        (false, names) => Some(list("container", names)),
        (true, names) => Some(format!("pod and {}", list("container", names))),
    }
}

/// Sorts texts and drops what occurs twice.
pub(super) fn distinct(mut texts: Vec<&str>) -> Vec<&str> {
    texts.sort_unstable();
    texts.dedup();
    texts
}

/// Tells whether the pod's users are not those of its node, so that root is harmless.
pub(super) fn has_own_users(pod: &Value) -> bool {
    pod["spec"]["hostUsers"].as_bool() == Some(false)
}
