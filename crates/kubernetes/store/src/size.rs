//! Computes the size of an object's JSON without serializing it.

use object::{Key, Value};

/// An upper bound for the size of an object that has not been measured.
pub(crate) const UNKNOWN: usize = usize::MAX;

/// Returns an upper bound for the size of the JSON of `new` that is within `limit`, or `None` if the JSON is longer.
///
/// `old` is an earlier version with its upper bound. Subtrees that both versions share are not counted again. Floats
/// count as 24 bytes, the most that their shortest exact form needs.
pub(crate) fn bound(new: &Value, old: Option<(&Value, usize)>, limit: usize) -> Option<usize> {
    let fits = |bytes: &usize| *bytes <= limit;
    // Nearly every object is far below the limit, so the cheap bounds come first.
    old.filter(|(_, bytes)| fits(bytes))
        .map(|(old, bytes)| bytes.saturating_add(growth(new, old)))
        .filter(fits)
        .or_else(|| Some(length(new, longest_string)).filter(fits))
        .or_else(|| Some(length(new, exact_string)).filter(fits))
}

/// Returns an upper bound for the number of bytes by which `new` is longer than `old`.
fn growth(new: &Value, old: &Value) -> usize {
    let added = |item: &Value| 1 + length(item, longest_string);
    match (new, old) {
        _ if new.same(old) => 0,
        (Value::Map(new), Value::Map(old)) => {
            let mut bytes = 0;
            let mut in_step = old.iter();
            for (key, item) in new.iter() {
                // Most versions have the same keys.
                let before = in_step.next().filter(|(other, _)| *other == key).map(|(_, before)| before);
                bytes += match before.or_else(|| old.get(key.as_str())) {
                    Some(before) if item.same(before) => 0,
                    Some(before) => growth(item, before),
                    None => longest_string(key.as_str()) + 1 + added(item),
                };
            }
            bytes
        }
        (Value::List(new), Value::List(old)) => {
            let changed: usize = new.iter().zip(old.iter()).map(|(new, old)| growth(new, old)).sum();
            changed + new.iter().skip(old.len()).map(added).sum::<usize>()
        }
        _ => length(new, longest_string),
    }
}

fn length(value: &Value, string_length: impl Fn(&str) -> usize + Copy) -> usize {
    match value {
        Value::Null | Value::Bool(true) => 4,
        Value::Bool(false) => 5,
        Value::Int(number) => digits(number.unsigned_abs()) + usize::from(*number < 0),
        Value::UInt(number) => digits(*number),
        Value::Float(_) => 24,
        Value::Str(text) => string_length(text),
        Value::List(list) => {
            let items: usize = list.iter().map(|item| length(item, string_length)).sum();
            2 + list.len().saturating_sub(1) + items
        }
        Value::Map(map) => {
            let entry =
                |(key, item): (&Key, &Value)| string_length(key.as_str()) + 1 + length(item, string_length);
            2 + map.len().saturating_sub(1) + map.iter().map(entry).sum::<usize>()
        }
    }
}

fn digits(number: u64) -> usize {
    number.checked_ilog10().map_or(1, |log| log as usize + 1)
}

/// Returns an upper bound for a string's size: six bytes per byte, as for control characters.
fn longest_string(text: &str) -> usize {
    2 + text.len().saturating_mul(6)
}

fn exact_string(text: &str) -> usize {
    2 + text.bytes().map(escaped_length).sum::<usize>()
}

fn escaped_length(byte: u8) -> usize {
    match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' | 0x08 | 0x0c => 2,
        0..0x20 => 6,
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::value;

    #[test]
    fn sizes_match_the_json_length() {
        let cases = [
            (value!(null), "null"),
            (value!({"a": 1, "b": [true, false, null], "c": {}}), r#"{"a":1,"b":[true,false,null],"c":{}}"#),
            (value!({"a": 1, "b": [true]}), r#"{"a":1,"b":[true]}"#),
            (value!([0, 9, 10, (-10)]), "[0,9,10,-10]"),
            (value!([0, 9]), "[0,9]"),
            (Value::UInt(u64::MAX), "18446744073709551615"),
            (Value::Int(i64::MIN), "-9223372036854775808"),
            (value!("line\n\"quoted\"\u{1}é"), "\"line\\n\\\"quoted\\\"\\u0001é\""),
        ];
        for (value, json) in &cases {
            let earlier = cases.iter().map(|(old, json)| Some((old, json.len())));
            for old in earlier.chain([None]) {
                assert!(bound(value, old, json.len()).is_some(), "{json} fits its own length");
                assert_eq!(bound(value, old, json.len() - 1), None, "{json} after {old:?}");
            }
        }
    }
}
