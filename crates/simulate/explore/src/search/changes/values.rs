//! Proposes other values for a scalar field, and new items for a list.

use super::example::{example, filled, strings};
use super::names::Meaning;
use object::{Quantity, Value};

/// The key that is added to a map or to a configuration file.
pub(crate) const KEY: &str = "example";
/// The value of a string about which nothing is known.
pub(super) const WORD: &str = "example";
/// [`WORD`] in base64.
pub(super) const BASE64: &str = "ZXhhbXBsZQ==";
/// The maximum number of changes of one enum.
const ENUM_VALUES_MAX: usize = 3;

/// Returns the changes of a scalar, each as a list of alternatives. `value` is null if the field is absent.
pub(super) fn others(name: &str, meaning: Meaning, schema: &Value, value: &Value) -> Vec<Vec<Value>> {
    if !schema["enum"].is_empty() {
        let others = schema["enum"].items().iter().filter(|it| *it != value && !it.is_empty());
        return others.take(ENUM_VALUES_MAX).map(|it| vec![it.clone()]).collect();
    }

    let numbers = |numbers: &[i64]| numbers.iter().copied().map(Value::from).collect::<Vec<_>>();
    let alternatives = match (meaning, value) {
        (Meaning::Switch | Meaning::Choice, _) => vec![(!value.bool()).into()],
        (Meaning::Scale, Value::Null) => numbers(&[3, 2, 1]),
        (Meaning::Scale, &Value::Int(count)) => {
            // An odd number of members stays odd, because a quorum needs that.
            let step = 1 + count.rem_euclid(2);
            let up = numbers(&[count.saturating_add(step), count.saturating_add(1)]);
            return if count > step { vec![up, numbers(&[count - step, count - 1])] } else { vec![up] };
        }
        (Meaning::Storage | Meaning::Quantity, _) => {
            let base = if value.is_null() { example(name, schema) } else { value.clone() };
            let doubled = Quantity::of(&base).ok().filter(|it| !it.is_zero()).map(|it| it.times(2).into());
            doubled.into_iter().chain(next_number(base.str())).chain([base]).collect()
        }
        (_, &Value::Int(number)) => numbers(&[number.saturating_add(1), number.saturating_sub(1)]),
        (_, &Value::Float(number)) => vec![(number * 2.0).into(), (number / 2.0).into()],
        (Meaning::Configuration, Value::Null | Value::Str(_)) => vec![with_setting(value.str()).into()],
        (Meaning::Image, Value::Str(_)) => vec![with_other_tag(value.str()).into()],
        (_, Value::Str(_)) if !value.is_empty() => {
            let text = value.str();
            let known = super::names::strings(name).iter().map(|it| Value::from(*it));
            let flipped = text.parse::<bool>().ok().map(|it| Value::from((!it).to_string()));
            let changed = flipped.into_iter().chain(next_number(text)).chain(known);
            changed
                .chain([format!("{text}-2").into()])
                .chain(strings(name, schema).map(Value::from))
                .collect()
        }
        // Without a type, a null in the sample says nothing about the field.
        _ if schema.is_null() => Vec::new(),
        _ => vec![example(name, schema)],
    };

    vec![alternatives]
}

/// Returns alternatives for an item to append to a list.
pub(super) fn new_items(name: &str, schema: &Value, items: &[Value]) -> Vec<Value> {
    let renamed = |text: &str| next_number(text).unwrap_or_else(|| format!("{text}-2").into());
    let copy = items.last().and_then(|last| match last {
        Value::Str(_) => Some(renamed(last.str())),
        Value::Int(number) => Some(number.saturating_add(1).into()),
        _ => Some(last.clone().with(&["name"], renamed(last["name"].as_str()?))),
    });
    let mut new: Vec<Value> = copy.into_iter().chain(schema["enum"].items().iter().cloned()).collect();
    if !schema["properties"].is_empty() && schema["required"].is_empty() {
        new.push(filled(schema, &Value::Null));
    }
    new.extend((!schema.is_null()).then(|| example(name, schema)));
    new.retain(|item| !items.contains(item));
    new
}

/// Returns the text with its last number increased by one: `v1.2.3-alpine` becomes `v1.2.4-alpine`.
fn next_number(text: &str) -> Option<Value> {
    let end = text.rfind(|it: char| it.is_ascii_digit())? + 1;
    let before = text[..end].trim_end_matches(|it: char| it.is_ascii_digit());
    let next = text[before.len()..end].parse::<u64>().ok()?.checked_add(1)?;
    Some(format!("{before}{next}{}", &text[end..]).into())
}

fn with_other_tag(image: &str) -> String {
    let image = image.split_once('@').map_or(image, |(image, _digest)| image);
    let (name, tag) = image.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((image, ""));
    format!("{name}:{}", next_number(tag).as_ref().map_or("1.0.1", Value::str))
}

/// Returns the text of a configuration file with one more setting, in the syntax of the other lines.
fn with_setting(text: &str) -> String {
    let text = text.trim_end();
    if let Ok(json @ Value::Map(_)) = serde_json::from_str::<Value>(text) {
        return json.with(&[KEY], 1).to_string();
    }
    let separator = if text.contains(": ") && !text.contains('=') { ":" } else { " =" };
    format!("{text}{}{KEY}{separator} 1\n", if text.is_empty() { "" } else { "\n" })
}
