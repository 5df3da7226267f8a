//! Normalizes timestamps that another tool has reformatted.

use crate::dump_time::is_time;
use object::{Key, ObjectExt, Time, Value};
use std::collections::BTreeMap;

/// Values nested deeper than this are not changed.
const DEPTH_MAX: usize = 64;

/// Rewrites the timestamps of objects in Kubernetes's format.
///
/// YAML libraries write `2026-03-10 10:00:00`, and spreadsheets drop the seconds. A time without a zone is
/// read as UTC. Other values are not changed.
pub fn mend_times<'a>(objects: impl IntoIterator<Item = &'a mut Value>) {
    let mut last_of_kind = BTreeMap::new();

    for object in objects {
        let previous = last_of_kind.get(object.kind()).copied().unwrap_or(&Value::Null);
        if needs_normalizing("", object, previous, DEPTH_MAX) {
            *object = normalized("", object, DEPTH_MAX);
        }

        let object = &*object;
        last_of_kind.insert(object.kind(), object);
    }
}

/// The fast path: almost no object needs a change. `normal` is the same field of an object that is normalized already.
fn needs_normalizing(key: &str, value: &Value, normal: &Value, depth: usize) -> bool {
    match value {
        Value::Str(text) => is_time(key, text) && plain(text).is_some(),
        _ if depth == 0 || is_free(key) => false,
        Value::List(_) => {
            value.items_unlike(normal).any(|(_, item, normal)| needs_normalizing("", item, normal, depth - 1))
        }
        Value::Map(_) => value
            .entries_unlike(normal)
            .any(|(key, item, normal)| needs_normalizing(key.as_str(), item, normal, depth - 1)),
        _ => false,
    }
}

fn normalized(key: &str, value: &Value, depth: usize) -> Value {
    match value {
        Value::Str(text) if is_time(key, text) => plain(text).map_or_else(|| value.clone(), Value::from),
        _ if depth == 0 || is_free(key) => value.clone(),
        Value::List(list) => Value::List(list.iter().map(|item| normalized("", item, depth - 1)).collect()),
        Value::Map(map) => {
            let of = |(key, item): (&Key, &Value)| (key.clone(), normalized(key.as_str(), item, depth - 1));
            Value::Map(map.iter().map(of).collect())
        }
        _ => value.clone(),
    }
}

/// Returns whether a field contains arbitrary user data.
fn is_free(key: &str) -> bool {
    matches!(key, "labels" | "annotations" | "data" | "stringData" | "fieldsV1" | "matchLabels")
}

/// Returns the normalized timestamp, or `None` if the text is already normalized or is not a timestamp.
fn plain(text: &str) -> Option<String> {
    if Time::parse(text).is_ok() {
        return None;
    }
    let text = text.trim().trim_end_matches("UTC").trim_end();
    let (date, clock) = text.split_once(['T', 't', ' '])?;
    let clock = clock.trim().replace(['z', ' '], "");
    let zone = clock.find(['Z', '+', '-']).unwrap_or(clock.len());
    let (clock, zone) = clock.split_at(zone);
    let seconds = if clock.len() == "10:00".len() { ":00" } else { "" };
    let zone = match zone.len() {
        0 => "Z".to_owned(),
        // +0000, as many libraries write it.
        5 => format!("{}:{}", &zone[..3], &zone[3..]),
        _ => zone.to_owned(),
    };
    Some(Time::parse(&format!("{date}T{clock}{seconds}{zone}")).ok()?.rfc3339())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn timestamps_in_other_formats_are_parsed() {
        let check = |text: &str, expected: &str| {
            let mut objects = vec![value!({"status": {"conditions": [{"lastTransitionTime": text}]}}); 2];
            mend_times(&mut objects);

            for object in objects {
                assert_eq!(object["status"]["conditions"][0]["lastTransitionTime"].str(), expected, "{text}");
            }
        };
        let at_ten = "2026-03-10T10:00:00Z";
        for text in [
            at_ten,
            "2026-03-10 10:00:00",
            "2026-03-10T10:00:00",
            "2026-03-10 10:00:00+00:00",
            "2026-03-10 11:00:00 +0100",
            "2026-03-10 10:00:00 UTC",
            "2026-03-10 10:00",
            "2026-03-10t10:00:00z",
        ] {
            check(text, at_ten);
        }
        for text in ["10/03/2026 10:00", "yesterday", "", "2026-03-10", "2026-13-10 10:00:00"] {
            check(text, text);
        }
    }

    #[test]
    fn user_data_is_unchanged() {
        let object =
            value!({"data": {"time": "2026-03-10 10:00:00"}, "spec": {"note": "2026-03-10 10:00:00"}});
        let mut normalized = object.clone();
        mend_times([&mut normalized]);
        assert_eq!(normalized, object);
    }
}
