//! Evaluates the expressions in the fields where the schema allows them.

use crate::error::FieldError;
use crate::expression::{EvalError, Expression, Scope, Template, normalize_numbers};
use crate::fields::{FieldType, ObjectType};
use object::{Key, Value};

/// Evaluates the expressions in an object as far as the scope allows. Unresolved expressions are kept.
pub(crate) fn interpolate(
    value: &Value,
    object_type: &ObjectType,
    scope: &Scope,
) -> Result<Value, FieldError> {
    let mut filled = Value::map();
    for (key, value) in value.entries() {
        let value = match object_type.field_type(key.as_str()) {
            Some(field_type) => {
                interpolate_field(value, field_type, scope).map_err(|error| error.in_field(key.as_str()))?
            }
            None => value.clone(),
        };
        filled.set(&[key.as_str()], value);
    }
    Ok(filled)
}

fn interpolate_field(value: &Value, field_type: FieldType, scope: &Scope) -> Result<Value, FieldError> {
    let by_name = |apply: &dyn Fn(&Value) -> Result<Value, FieldError>| {
        // Keys may contain expressions too, for example label names.
        let entry = |(key, value): (&Key, &Value)| {
            let name = interpolate_string(key.as_str(), scope)?;
            Ok((Key::new(name.str()), apply(value).map_err(|error| error.in_field(key.as_str()))?))
        };
        value.entries().map(entry).collect::<Result<Value, FieldError>>()
    };

    let in_list = |apply: &dyn Fn(&Value) -> Result<Value, FieldError>| {
        let items = value.items().iter().enumerate();
        items.map(|(at, item)| apply(item).map_err(|error| error.in_item(at))).collect()
    };

    match field_type {
        FieldType::Plain | FieldType::Opaque | FieldType::Int(..) | FieldType::Bool => Ok(value.clone()),
        FieldType::Text | FieldType::Scalar | FieldType::Duration | FieldType::OneOf(_) => {
            Ok(interpolate_any(value, scope)?)
        }
        FieldType::Expression | FieldType::Count | FieldType::Items if value.as_str().is_some() => {
            let expression = Expression::parse(value.str())?;
            Ok(Value::from(expression.resolve(scope)?.to_string()))
        }
        FieldType::Expression | FieldType::Count => Ok(value.clone()),
        FieldType::Texts => {
            let mut items = Vec::new();
            for item in value.items() {
                match spread_items(item, scope)? {
                    Some(list) => items.extend(list),
                    None => items.push(interpolate_any(item, scope)?),
                }
            }
            Ok(items.into())
        }
        FieldType::Items
        | FieldType::Any
        | FieldType::Api(_)
        | FieldType::Apis(_)
        | FieldType::ApisByName(_) => Ok(interpolate_any(value, scope)?),
        FieldType::One(object_type) => interpolate(value, object_type, scope),
        FieldType::Many(object_type) if value.as_map().is_some() => interpolate(value, object_type, scope),
        FieldType::Many(object_type) => in_list(&|item| interpolate(item, object_type, scope)),
        FieldType::Scalars => by_name(&|item| Ok(interpolate_any(item, scope)?)),
        FieldType::ItemsByName => by_name(&|item| interpolate_field(item, FieldType::Items, scope)),
        FieldType::ByName(object_type) => by_name(&|item| interpolate(item, object_type, scope)),
    }
}

/// Returns the items if the string is a single expression that evaluates to a list.
fn spread_items(item: &Value, scope: &Scope) -> Result<Option<Vec<Value>>, EvalError> {
    let template = Template::parse(item.str())?;
    let Some(expression) = template.single_expression() else { return Ok(None) };
    let list = expression
        .resolve(scope)?
        .value()
        .and_then(Value::as_list)
        .map(|list| list.iter().map(as_text).collect());
    Ok(list)
}

fn as_text(value: &Value) -> Value {
    Value::from(crate::expression::text(value).replace("{{", "{{\"{{\"}}"))
}

fn interpolate_string(text: &str, scope: &Scope) -> Result<Value, EvalError> {
    if !text.contains("{{") {
        return Ok(Value::from(text));
    }
    let template = Template::parse(text)?;
    Ok(Value::from(&template.resolve(scope)?))
}

/// Interpolates every string in a value. A string that is a single expression takes the type of its result.
pub(crate) fn interpolate_any(value: &Value, scope: &Scope) -> Result<Value, EvalError> {
    match value {
        Value::Str(text) => {
            let single_expression =
                Template::parse(text).ok().and_then(|template| template.single_expression().cloned());
            if let Some(found) = single_expression
                .map(|single_expression| single_expression.resolve(scope))
                .transpose()?
                .and_then(|single_expression| single_expression.value().cloned())
                && !matches!(found, Value::Str(_))
            {
                return Ok(normalize_numbers(&found));
            }
            interpolate_string(text, scope)
        }
        Value::List(list) => list.iter().map(|item| interpolate_any(item, scope)).collect(),
        Value::Map(map) => {
            map.iter().map(|(key, value)| Ok((key.clone(), interpolate_any(value, scope)?))).collect()
        }
        other => Ok(other.clone()),
    }
}
