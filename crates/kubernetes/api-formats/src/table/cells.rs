//! Helpers that format table cells.

use object::{Quantity, Selector, Value};

/// The cells of a row, in the order of the columns.
pub(super) type Cells = Vec<Value>;

macro_rules! cells {
    ($($cell:expr),* $(,)?) => { vec![$(object::Value::from($cell)),*] };
}
pub(super) use cells;

/// Returns the text, `<none>` if it is empty.
pub(super) fn or_none(text: &str) -> &str {
    if text.is_empty() { "<none>" } else { text }
}

/// Returns a string field, or `absent` if it is not set. An empty string counts as set.
pub(super) fn text_or<'a>(field: &'a Value, absent: &'a str) -> &'a str {
    field.as_str().unwrap_or(absent)
}

/// Joins one field of all items with commas.
pub(super) fn joined(items: &Value, field: &str) -> String {
    joined_with(",", items.items().iter().map(|item| item[field].str()))
}

pub(super) fn joined_with<'a>(separator: &str, texts: impl Iterator<Item = &'a str>) -> String {
    texts.collect::<Vec<_>>().join(separator)
}

/// Joins up to `max` strings with commas and appends the number of the remaining ones. Returns `empty` if
/// there are none.
pub(super) fn first_of(texts: &[String], max: usize, empty: &str) -> String {
    match texts.len() {
        0 => empty.to_owned(),
        count if count > max => format!("{} + {} more...", texts[..max].join(","), count - max),
        _ => texts.join(","),
    }
}

pub(super) fn labels(labels: &Value) -> String {
    let mut pairs: Vec<String> =
        labels.entries().map(|(name, value)| format!("{name}={}", value.str())).collect();
    pairs.sort();
    or_none(&pairs.join(",")).to_owned()
}

/// Writes a label selector, `<none>` if it selects everything or is absent.
pub(super) fn selector(selector: &Value) -> String {
    match Selector::from_label_selector(selector) {
        Ok(selector) => or_none(&selector.to_string()).to_owned(),
        Err(_) => "<error>".to_owned(),
    }
}

/// Writes a quantity in its canonical form.
pub(super) fn quantity(quantity: &Value) -> String {
    match quantity {
        Value::Null => "0".to_owned(),
        Value::Str(text) => Quantity::stored_form(text).unwrap_or_else(|_| text.to_string()),
        other => Quantity::of(other).map_or_else(|_| String::new(), |quantity| quantity.to_string()),
    }
}

/// Counts the entries of a map or the items of a list.
pub(super) fn count(value: &Value) -> usize {
    value.as_map().map_or_else(|| value.items().len(), object::Map::len)
}

/// Returns the first condition of a type.
pub(super) fn condition<'a>(object: &'a Value, name: &str) -> Option<&'a Value> {
    object["status"]["conditions"].items().iter().find(|condition| condition["type"] == name)
}
