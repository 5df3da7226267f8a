//! PVCs of StatefulSets: `<template>-<set>-<ordinal>` (`apps/statefulset/stateful_set_utils.go`).

use object::{ObjectExt, Time, Value};
use view::{Replicas, View};

/// The StatefulSet and ordinal of a PVC.
pub(super) struct StatefulSetSlot<'a> {
    pub(super) set: &'a Value,
    pub(super) ordinal: i64,
}

impl StatefulSetSlot<'_> {
    pub(super) fn replicas(&self) -> i64 {
        Replicas::of(self.set).desired
    }

    fn start(&self) -> i64 {
        self.set["spec"]["ordinals"]["start"].int()
    }

    /// Whether the ordinal is within the desired replicas.
    pub(super) fn is_wanted(&self) -> bool {
        (self.start()..self.start().saturating_add(self.replicas())).contains(&self.ordinal)
    }

    /// Describes the desired replicas: `3 replicas`, `2 replicas starting at ordinal 5`.
    pub(super) fn wanted(&self) -> String {
        let count = report::count_of(self.replicas().unsigned_abs(), "replica");
        if self.start() == 0 { count } else { format!("{count} starting at ordinal {}", self.start()) }
    }

    pub(super) fn pod_name(&self) -> String {
        format!("{}-{}", self.set.name(), self.ordinal)
    }

    /// Whether the StatefulSet is waiting for a pod with a lower ordinal.
    pub(super) fn is_held_back(&self, view: &View) -> bool {
        let is_ready = |ordinal: i64| {
            let pod = view.get("pods", self.set.namespace(), &format!("{}-{ordinal}", self.set.name()));
            pod.is_some_and(Value::is_ready)
        };
        self.set["spec"]["podManagementPolicy"] != "Parallel" && !(self.start()..self.ordinal).all(is_ready)
    }

    /// When `replicas` was last set, according to the managed fields.
    pub(super) fn scaled_at(&self) -> Option<Time> {
        let owns_replicas = |entry: &&Value| !entry["fieldsV1"]["f:spec"]["f:replicas"].is_null();
        let entries = self.set["metadata"]["managedFields"].items().iter();
        entries.filter(owns_replicas).filter_map(|entry| entry["time"].as_time()).max()
    }
}

/// Finds the StatefulSet of a PVC. Of several candidates, prefers one that desires the ordinal.
pub(super) fn place<'a>(view: &'a View, claim: &Value) -> Option<StatefulSetSlot<'a>> {
    let mut best = None;
    let (named, _) = claim.name().rsplit_once('-')?;
    // `data-shop-db-0` may be claim `data` of set `shop-db`, or claim `data-shop` of set `db`.
    let names = named.match_indices('-').map(|(at, _)| &named[at + 1..]);
    for set in names.filter_map(|name| view.get("statefulsets.apps", claim.namespace(), name)) {
        for template in set["spec"]["volumeClaimTemplates"].items() {
            let Some(ordinal) = ordinal(claim.name(), template.name(), set.name()) else { continue };
            let place = StatefulSetSlot { set, ordinal };
            if place.is_wanted() || best.is_none() {
                best = Some(place);
            }
        }
    }
    best
}

/// Parses the ordinal, which is decimal without leading zeros.
fn ordinal(claim: &str, template: &str, set: &str) -> Option<i64> {
    let digits = claim.strip_prefix(template)?.strip_prefix('-')?.strip_prefix(set)?.strip_prefix('-')?;
    let is_plain =
        digits.bytes().all(|digit| digit.is_ascii_digit()) && (digits == "0" || !digits.starts_with('0'));
    if is_plain { digits.parse().ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::ordinal;

    #[test]
    fn only_an_exact_name_has_an_ordinal() {
        let check = |claim, expected| assert_eq!(ordinal(claim, "data", "postgres"), expected, "{claim}");
        check("data-postgres-0", Some(0));
        check("data-postgres-12", Some(12));
        for lookalike in [
            "data-postgres",
            "data-postgres-",
            "data-postgres-00",
            "data-postgres-01",
            "data-postgres-0-0",
            "data-postgres-a",
            "data-postgres--1",
            "data-postgres-+1",
            "my-data-postgres-0",
            "data-postgres2-0",
            "datapostgres-0",
            "data-postgres-99999999999999999999",
        ] {
            check(lookalike, None);
        }
    }
}
