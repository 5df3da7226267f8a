//! Shifts all timestamps of an object by the same amount, which preserves ages.

use object::{ObjectExt, Time, Value};

/// Values nested deeper than this are not changed.
const DEPTH_MAX: usize = 64;
/// The length of `2026-01-31T09:30:00Z`.
const TIME_BYTES_MIN: usize = 20;

/// Shifts the timestamps that the cluster wrote.
///
/// Labels, annotations, data and specs are not changed, except for Leases and node taints.
pub fn shift_times(object: &mut Value, seconds: i64) {
    let has_own_times = matches!(object.kind(), "Lease" | "Node");
    let moved: Vec<(String, Value)> = object
        .entries()
        .filter_map(|(key, value)| {
            let moved = match key.as_str() {
                "metadata" => metadata(value, seconds),
                "data" | "stringData" | "binaryData" => None,
                "spec" if !has_own_times => None,
                _ => shifted(value, seconds, DEPTH_MAX),
            };
            Some((key.as_str().to_owned(), moved?))
        })
        .collect();
    for (key, value) in moved {
        object.set(&[&key], value);
    }
}

fn metadata(metadata: &Value, seconds: i64) -> Option<Value> {
    let moved = ["creationTimestamp", "deletionTimestamp", "managedFields"].into_iter().filter_map(|key| {
        let value = &metadata[key];
        let moved = match value {
            Value::List(managers) => {
                let one = |manager: &Value| match shifted(&manager["time"], seconds, 1) {
                    Some(time) => manager.clone().with(&["time"], time),
                    None => manager.clone(),
                };
                Some(Value::List(managers.iter().map(one).collect()))
            }
            value => shifted(value, seconds, 1),
        };
        Some((key, moved?))
    });
    let moved: Vec<_> = moved.collect();
    (!moved.is_empty()).then(|| {
        moved.into_iter().fold(metadata.clone(), |metadata, (key, value)| metadata.with(&[key], value))
    })
}

/// Returns `None` if the value has no timestamp, so that it stays shared.
fn shifted(value: &Value, seconds: i64, depth: usize) -> Option<Value> {
    let depth = depth.checked_sub(1)?;
    match value {
        Value::Str(text) => shifted_text(text, seconds).map(Value::from),
        Value::List(list) => {
            let moved: Vec<_> = list.iter().map(|item| shifted(item, seconds, depth)).collect();
            let is_touched = moved.iter().any(Option::is_some);
            let kept = |(new, old): (Option<Value>, &Value)| new.unwrap_or_else(|| old.clone());
            is_touched.then(|| Value::List(moved.into_iter().zip(list.iter()).map(kept).collect()))
        }
        Value::Map(map) => {
            let moved: Vec<_> = map.iter().map(|(_, item)| shifted(item, seconds, depth)).collect();
            let is_touched = moved.iter().any(Option::is_some);
            let kept = |(new, (key, old)): (Option<Value>, (&object::Key, &Value))| {
                (key.clone(), new.unwrap_or_else(|| old.clone()))
            };
            is_touched.then(|| Value::Map(moved.into_iter().zip(map.iter()).map(kept).collect()))
        }
        _ => None,
    }
}

/// Shifts a timestamp in Kubernetes's format; returns `None` for any other text.
fn shifted_text(text: &str, seconds: i64) -> Option<String> {
    let looks_like_one = text.len() >= TIME_BYTES_MIN && text.as_bytes()[10] == b'T' && text.ends_with('Z');
    let time = Time::parse(text).ok().filter(|_| looks_like_one)?;
    let nanos = i64::from(time.subsec_nanos());
    let moved = Time::from_unix_seconds(time.unix_seconds().saturating_add(seconds));
    if !text.contains('.') {
        return Some(moved.rfc3339());
    }
    Some(Time::from_nanos(moved.as_nanos().saturating_add(nanos)).rfc3339_micros())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    fn check(object: Value, expected: Value) {
        let mut moved = object;
        shift_times(&mut moved, 3_600);
        assert_eq!(moved, expected);
    }

    #[test]
    fn timestamps_written_by_the_cluster_are_shifted() {
        check(
            value!({
                "kind": "Pod",
                "metadata": {"creationTimestamp": "2026-01-01T00:00:00Z", "managedFields": [{"time": "2026-01-01T00:00:01Z"}]},
                "status": {"conditions": [{"lastTransitionTime": "2026-01-01T23:30:00Z", "status": "True"}]},
            }),
            value!({
                "kind": "Pod",
                "metadata": {"creationTimestamp": "2026-01-01T01:00:00Z", "managedFields": [{"time": "2026-01-01T01:00:01Z"}]},
                "status": {"conditions": [{"lastTransitionTime": "2026-01-02T00:30:00Z", "status": "True"}]},
            }),
        );
        check(
            value!({"kind": "Lease", "spec": {"renewTime": "2026-01-01T00:00:00.500000Z"}}),
            value!({"kind": "Lease", "spec": {"renewTime": "2026-01-01T01:00:00.500000Z"}}),
        );
        check(
            value!({"kind": "Event", "lastTimestamp": "2026-01-01T00:00:00Z", "eventTime": null, "message": "at 2026"}),
            value!({"kind": "Event", "lastTimestamp": "2026-01-01T01:00:00Z", "eventTime": null, "message": "at 2026"}),
        );
    }

    #[test]
    fn user_data_is_not_shifted() {
        let time = "2026-01-01T00:00:00Z";
        let object = value!({
            "kind": "Deployment", "metadata": {"annotations": {"restartedAt": time}, "labels": {"at": time}},
            "spec": {"template": {"metadata": {"annotations": {"restartedAt": time}}}}, "data": {"time": time},
        });
        check(object.clone(), object);
    }
}
