//! Events of `events.k8s.io/v1` are stored as those of the core group.
//!
//! Upstream: `pkg/apis/events/v1/conversion.go`.

use object::Value;

/// The field names in the core group and in `events.k8s.io`.
const NAMES: [(&str, &str); 7] = [
    ("involvedObject", "regarding"),
    ("message", "note"),
    ("source", "deprecatedSource"),
    ("firstTimestamp", "deprecatedFirstTimestamp"),
    ("lastTimestamp", "deprecatedLastTimestamp"),
    ("count", "deprecatedCount"),
    ("reportingComponent", "reportingController"),
];

fn renamed(mut object: Value, names: impl Iterator<Item = (&'static str, &'static str)>) -> Value {
    for (from, to) in names {
        if let Some(found) = object.remove(&[from]) {
            object.set(&[to], found);
        }
    }
    object
}

/// Returns an event in the form of the core group.
pub fn to_core(object: Value) -> Value {
    renamed(object, NAMES.iter().map(|(core, other)| (*other, *core)))
}

/// Converts a core Event to `events.k8s.io/v1`, which omits empty strings.
pub fn from_core(object: Value) -> Value {
    let mut object = renamed(object, NAMES.iter().copied());
    crate::edit::omit_zeros(&mut object, &["reportingController", "reportingInstance"]);
    object
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn event_conversion_preserves_content() {
        let event = value!({"regarding": {"name": "a"}, "note": "Started", "reason": "Started"});
        let stored = to_core(event.clone());
        assert_eq!(stored["involvedObject"]["name"], "a");
        assert_eq!(stored["message"], "Started");
        assert_eq!(from_core(stored), event);
    }
}
