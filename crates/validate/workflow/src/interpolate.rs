//! Expressions filled in, wherever the table of fields says that they stand.

use crate::expression::{Expression, Names, Template, plain};
use crate::fields::{Kind, Shape};
use object::{Key, Value};

/// Fills in what is known in a map with known fields; what is not, stays as it was written.
///
/// # Errors
/// With the field and what cannot be computed.
pub(crate) fn fill(value: &Value, shape: &Shape, names: &Names) -> Result<Value, String> {
    let mut filled = Value::map();
    for (key, value) in value.entries() {
        let value = match shape.kind(key.as_str()) {
            Some(kind) => fill_kind(value, kind, names).map_err(|error| within(key, &error))?,
            None => value.clone(),
        };
        filled.set(&[key.as_str()], value);
    }
    Ok(filled)
}

fn within(key: &Key, error: &str) -> String {
    let separator = if error.starts_with([':', '.', '[']) { "" } else { ": " };
    format!(".{}{separator}{error}", key.as_str())
}

fn fill_kind(value: &Value, kind: Kind, names: &Names) -> Result<Value, String> {
    let by_name = |fill: &dyn Fn(&Value) -> Result<Value, String>| {
        // Names may hold expressions, too, as those of labels do.
        let entry = |(key, value): (&Key, &Value)| {
            let name = fill_text(key.as_str(), names)?;
            Ok((Key::new(name.str()), fill(value).map_err(|error| within(key, &error))?))
        };
        value.entries().map(entry).collect::<Result<Value, String>>()
    };
    let in_list = |fill: &dyn Fn(&Value) -> Result<Value, String>| {
        let items = value.items().iter().enumerate();
        items
            .map(|(at, item)| {
                fill(item).map_err(|error| {
                    format!("[{at}]{}{error}", if error.starts_with('.') { "" } else { ": " })
                })
            })
            .collect()
    };
    match kind {
        Kind::Plain | Kind::Int(..) | Kind::Bool => Ok(value.clone()),
        Kind::Text | Kind::Scalar | Kind::Wait | Kind::Word(_) => fill_any(value, names),
        Kind::Code | Kind::Count | Kind::Items if value.as_str().is_some() => {
            let expression = Expression::parse(value.str()).map_err(|flaw| flaw.message)?;
            Ok(Value::from(expression.resolve(names)?.to_string()))
        }
        Kind::Code | Kind::Count => Ok(value.clone()),
        Kind::Texts => {
            let mut items = Vec::new();
            for item in value.items() {
                match listed(item, names)? {
                    Some(list) => items.extend(list),
                    None => items.push(fill_any(item, names)?),
                }
            }
            Ok(items.into())
        }
        Kind::Items | Kind::Any | Kind::Api(_) | Kind::Apis(_) | Kind::ApisByName(_) => {
            fill_any(value, names)
        }
        Kind::One(shape) => fill(value, shape, names),
        Kind::Many(shape) if value.as_map().is_some() => fill(value, shape, names),
        Kind::Many(shape) => in_list(&|item| fill(item, shape, names)),
        Kind::Scalars => by_name(&|item| fill_any(item, names)),
        Kind::ItemsByName => by_name(&|item| fill_kind(item, Kind::Items, names)),
        Kind::ByName(shape) => by_name(&|item| fill(item, shape, names)),
    }
}

/// Gives the items of a list for which an expression stands alone.
fn listed(item: &Value, names: &Names) -> Result<Option<Vec<Value>>, String> {
    let template = Template::parse(item.str()).map_err(|flaw| flaw.message)?;
    let Some(expression) = template.only() else { return Ok(None) };
    let list = expression
        .resolve(names)?
        .value()
        .and_then(Value::as_list)
        .map(|list| list.iter().map(as_text).collect());
    Ok(list)
}

fn as_text(value: &Value) -> Value {
    Value::from(crate::expression::text(value).replace("{{", "{{\"{{\"}}"))
}

fn fill_text(text: &str, names: &Names) -> Result<Value, String> {
    if !text.contains("{{") {
        return Ok(Value::from(text));
    }
    let template = Template::parse(text).map_err(|flaw| flaw.message)?;
    Ok(Value::from(&template.resolve(names)?))
}

/// Fills in every text of a value. One that is a single expression becomes what that gives, if it is no text.
pub(crate) fn fill_any(value: &Value, names: &Names) -> Result<Value, String> {
    match value {
        Value::Str(text) => {
            let only = Template::parse(text).ok().and_then(|template| template.only().cloned());
            if let Some(found) =
                only.map(|only| only.resolve(names)).transpose()?.and_then(|only| only.value().cloned())
                && !matches!(found, Value::Str(_))
            {
                return Ok(plain(&found));
            }
            fill_text(text, names)
        }
        Value::List(list) => list.iter().map(|item| fill_any(item, names)).collect(),
        Value::Map(map) => {
            map.iter().map(|(key, value)| Ok((key.clone(), fill_any(value, names)?))).collect()
        }
        other => Ok(other.clone()),
    }
}
