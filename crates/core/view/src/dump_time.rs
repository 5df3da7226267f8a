//! Estimates when a dump was taken from the timestamps in its objects.

use object::{ObjectExt, Time, Value};
use std::collections::BTreeMap;
use std::time::Duration;

/// Fields that record a past event, in built-in types and in custom resources that follow their conventions.
///
/// Fields with future times are excluded: `renewalTime`, `nextScheduleTime`, `expirationTimestamp`.
/// `deletionTimestamp` is handled separately.
const TIMES: [&str; 28] = [
    "acquireTime",
    "completionTime",
    "completionTimestamp",
    "creationTime",
    "creationTimestamp",
    "eventTime",
    "finishedAt",
    "firstTimestamp",
    "lastHeartbeatTime",
    "lastObservedTime",
    "lastPhaseTransitionTime",
    "lastProbeTime",
    "lastScaleTime",
    "lastScheduleTime",
    "lastSuccessfulTime",
    "lastTimestamp",
    "lastTransitionTime",
    "lastUpdateTime",
    "pingTime",
    "reconciledAt",
    "refreshTime",
    "renewTime",
    "startTime",
    "startTimestamp",
    "startedAt",
    "time",
    "timeAdded",
    "timestamp",
];

/// Values nested deeper than this are ignored.
const DEPTH_MAX: usize = 64;

/// Returns the newest timestamp in `objects`, which is the earliest time at which they can have been read.
///
/// Labels, annotations and data are ignored. The grace period is subtracted from `deletionTimestamp`
/// (`metav1.ObjectMeta`).
pub fn newest_time<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Option<Time> {
    let mut newest = None;
    let mut last_of_kind = BTreeMap::new();

    for object in objects {
        let previous = last_of_kind.insert(object.kind(), object).unwrap_or(&Value::Null);
        newest = newest.max(deletion_requested_at(object)).max(newest_within(object, previous, DEPTH_MAX));
    }
    newest
}

/// Returns when the deletion was requested.
fn deletion_requested_at(object: &Value) -> Option<Time> {
    let metadata = &object["metadata"];
    let gone_at = Time::parse(metadata["deletionTimestamp"].str()).ok()?;
    let grace_s = u64::try_from(metadata["deletionGracePeriodSeconds"].int()).unwrap_or(0);
    Some(gone_at - Duration::from_secs(grace_s))
}

/// The kubelet's default `nodeStatusReportFrequency`.
const HEARTBEAT: Duration = Duration::from_mins(5);
/// Caps a Lease's duration: an API server's Lease lasts an hour but is renewed every 10 seconds.
const RENEWED_WITHIN_MAX: Duration = Duration::from_mins(1);
/// How long listing all resources may take. Objects listed last can be this much newer than the Leases.
const LISTING_MAX: Duration = Duration::from_mins(10);

/// Returns the latest time at which objects whose newest timestamp is `newest` can have been read.
///
/// Leases and node heartbeats are renewed periodically, so the newest one is at most one period old. Returns
/// `None` if there are neither.
pub fn latest_time<'a>(objects: impl IntoIterator<Item = &'a Value>, newest: Time) -> Option<Time> {
    let mut by_leases = None;
    let mut by_nodes = None;
    for object in objects {
        match object.kind() {
            "Lease" => {
                let spec = &object["spec"];
                let seconds = u64::try_from(spec["leaseDurationSeconds"].int()).unwrap_or_default();
                let within = Duration::from_secs(seconds).min(RENEWED_WITHIN_MAX);
                by_leases = by_leases.max(spec["renewTime"].as_time().map(|renewed| renewed + within));
            }
            "Node" => {
                let ready = object.condition("Ready");
                let heartbeat = ready["lastHeartbeatTime"].as_time().filter(|_| ready["status"] != "Unknown");
                by_nodes = by_nodes.max(heartbeat.map(|heartbeat| heartbeat + HEARTBEAT));
            }
            _ => {}
        }
    }
    // Leases are renewed more often, so their bound is tighter.
    let latest = by_leases.or(by_nodes)?;
    // An old Lease may be abandoned. Nodes with old heartbeats that are not Unknown mean that objects were added later.
    (newest <= latest + LISTING_MAX || by_nodes.is_some()).then(|| latest.max(newest))
}

/// Skips what a value shares with `seen`, the same field of an object that has been searched.
fn newest_within(value: &Value, seen: &Value, depth: usize) -> Option<Time> {
    let depth = depth.checked_sub(1)?;

    let of_items = value.items_unlike(seen).filter_map(|(_, item, seen)| newest_within(item, seen, depth));
    let of_entries =
        value.entries_unlike(seen).filter_map(|(key, item, seen)| newest_at(key.as_str(), item, seen, depth));
    of_items.chain(of_entries).max()
}

/// Returns whether a field is a timestamp.
pub(crate) fn is_time(key: &str, text: &str) -> bool {
    TIMES.contains(&key) && text.trim_start().starts_with(|first: char| first.is_ascii_digit())
}

fn newest_at(key: &str, value: &Value, seen: &Value, depth: usize) -> Option<Time> {
    match value {
        Value::Str(text) if is_time(key, text) => Time::parse(text).ok(),
        // A PodDisruptionBudget's map from pods to the times at which their evictions were granted.
        Value::Map(pods) if key == "disruptedPods" => {
            pods.iter().filter_map(|(_, time)| Time::parse(time.str()).ok()).max()
        }
        Value::Map(_) if matches!(key, "labels" | "annotations" | "data" | "fieldsV1" | "matchLabels") => {
            None
        }
        Value::Map(_) | Value::List(_) => newest_within(value, seen, depth),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check(object: Value, expected: Option<&str>) {
        assert_eq!(newest_time([&object]).map(Time::rfc3339), expected.map(str::to_owned), "{object:?}");
    }

    #[test]
    fn times_are_sorted_for_the_search() {
        assert!(TIMES.is_sorted());
    }

    #[test]
    fn finds_the_newest_timestamp() {
        check(value!({}), None);
        let created = "2026-01-01T00:00:00Z";
        check(value!({"metadata": {"creationTimestamp": created}}), Some(created));
        let conditions =
            value!([{"lastTransitionTime": "2026-02-01T00:00:00Z"}, {"lastTransitionTime": null}]);
        check(
            value!({"metadata": {"creationTimestamp": created}, "status": {"conditions": conditions}}),
            Some("2026-02-01T00:00:00Z"),
        );
        check(value!({"spec": {"renewTime": "2026-01-01T00:00:01.500000Z"}}), Some("2026-01-01T00:00:01Z"));
        check(value!({"metadata": {"managedFields": [{"time": created}]}}), Some(created));
        check(value!({"status": {"disruptedPods": {"web-0": created}}}), Some(created));
    }

    #[test]
    fn ignores_free_text_and_the_future() {
        check(value!({"metadata": {"annotations": {"time": "2026-01-01T00:00:00Z"}}}), None);
        check(value!({"data": {"time": "2026-01-01T00:00:00Z"}}), None);
        check(value!({"status": {"renewalTime": "2026-01-01T00:00:00Z"}}), None);
        check(value!({"status": {"startTime": "yesterday"}}), None);
    }

    #[test]
    fn leases_and_heartbeats_bound_the_dump_time() {
        let newest = Time::parse("2026-01-01T00:00:00Z").unwrap();
        let check = |object: Value, expected: Option<&str>| {
            let latest = latest_time([&object], newest).map(Time::rfc3339);
            assert_eq!(latest, expected.map(str::to_owned), "{object:?}");
        };
        let lease = |renewed: &str, seconds: i64| value!({"kind": "Lease", "spec": {"renewTime": renewed, "leaseDurationSeconds": seconds}});
        check(lease("2026-01-01T00:00:00.000000Z", 40), Some("2026-01-01T00:00:40Z"));
        check(lease("2026-01-01T00:00:00.000000Z", 3_600), Some("2026-01-01T00:01:00Z"));
        check(lease("2025-12-31T23:55:00.000000Z", 40), Some("2026-01-01T00:00:00Z"));
        check(lease("2025-12-31T20:00:00.000000Z", 40), None);
        let node = |status: &str| {
            let ready =
                value!({"type": "Ready", "status": status, "lastHeartbeatTime": "2026-01-01T00:00:00Z"});
            value!({"kind": "Node", "status": {"conditions": [ready]}})
        };
        check(node("True"), Some("2026-01-01T00:05:00Z"));
        check(node("Unknown"), None);
        let added_later = newest + Duration::from_hours(24);
        assert_eq!(latest_time([&node("True")], added_later), Some(added_later));
        check(value!({"kind": "Pod"}), None);
    }

    #[test]
    fn the_grace_period_is_subtracted_from_a_deletion_timestamp() {
        let metadata =
            value!({"deletionTimestamp": "2026-01-01T00:00:30Z", "deletionGracePeriodSeconds": 30});
        check(value!({"metadata": metadata}), Some("2026-01-01T00:00:00Z"));
    }
}
