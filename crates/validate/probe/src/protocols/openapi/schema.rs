//! Validates a JSON value against an OpenAPI schema.

use super::contract::{entries, resolve, types};
use object::Value;

const DEPTH_MAX: usize = 64;

/// Returns the first violation, worded to follow "the response".
pub(super) fn first_violation(document: &Value, schema: &Value, value: &Value) -> Option<String> {
    violation_at(document, schema, value, "", 0)
}

fn violation_at(
    document: &Value,
    schema: &Value,
    value: &Value,
    pointer: &str,
    depth: usize,
) -> Option<String> {
    let schema = resolve(document, schema);
    if depth > DEPTH_MAX {
        return None;
    }

    let at = if pointer.is_empty() { String::new() } else { format!("field {pointer} ") };
    let inner = |schema: &Value| violation_at(document, schema, value, pointer, depth + 1);
    if let Some(first_violation) = schema["allOf"].items().iter().find_map(inner) {
        return Some(first_violation);
    }
    for choice in ["oneOf", "anyOf"] {
        let choices = schema[choice].items();
        if !choices.is_empty() && choices.iter().all(|schema| inner(schema).is_some()) {
            return Some(format!("{at}matches none of the {choice} schemas"));
        }
    }

    let expected = types(schema);
    let kind = kind(value);
    let fits = expected.contains(kind) || kind == "integer" && expected.contains("number");
    if !expected.is_empty() && !fits {
        return Some(format!(
            "{at}has type {kind}, expected {}",
            expected.into_iter().collect::<Vec<_>>().join(" or ")
        ));
    }

    let choices = schema["enum"].items();
    if !choices.is_empty() && !choices.contains(value) && !value.is_null() {
        return Some(format!("{at}is not one of the enum values"));
    }

    if kind == "object" {
        let missing = schema["required"]
            .items()
            .iter()
            .map(Value::str)
            .find(|name| !value.as_map().is_some_and(|map| map.contains(name)));
        if let Some(name) = missing {
            return Some(format!("{at}is missing the required property {name:?}"));
        }
        return entries(&schema["properties"]).find_map(|(name, schema)| {
            let found = value.as_map()?.get(name)?;
            violation_at(document, schema, found, &format!("{pointer}/{name}"), depth + 1)
        });
    }

    let mut items = value.items().iter().enumerate();
    items.find_map(|(nth, item)| {
        violation_at(document, &schema["items"], item, &format!("{pointer}/{nth}"), depth + 1)
    })
}

fn kind(value: &Value) -> &'static str {
    match value {
        _ if value.is_null() => "null",
        _ if value.as_map().is_some() => "object",
        _ if value.as_str().is_some() => "string",
        _ if value.as_i64().is_some() => "integer",
        _ if value.as_f64().is_some() => "number",
        _ if value.as_bool().is_some() => "boolean",
        _ => "array",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::openapi::contract::breaks;
    use object::{value, yaml};

    fn document(schema: &str) -> Value {
        let text = format!(
            "openapi: 3.0.0\npaths:\n  /orders:\n    get:\n      parameters: [{{name: page, in: query, schema: {{type: integer}}}}]\n      responses:\n        '200': {{content: {{application/json: {{schema: {{$ref: '#/components/schemas/Order'}}}}}}}}\ncomponents: {{schemas: {{Order: {schema}}}}}\n"
        );
        yaml::parse(&text).expect("the test writes YAML")
    }

    const ORDER: &str = "{type: object, required: [id], properties: {id: {type: integer}, state: {type: string, enum: [open, paid]}}}";

    #[test]
    fn schema_violations_include_their_path() {
        let document = document(ORDER);
        let schema = value!({"$ref": "#/components/schemas/Order"});
        for (answer, flaw_expected) in [
            (value!({"id": 7, "state": "paid", "more": true}), None),
            (value!({"id": "7"}), Some("field /id has type string, expected integer")),
            (value!({"state": "paid"}), Some("is missing the required property \"id\"")),
            (value!({"id": 7, "state": "lost"}), Some("field /state is not one of the enum values")),
            (value!([]), Some("has type array, expected object")),
        ] {
            assert_eq!(first_violation(&document, &schema, &answer).as_deref(), flaw_expected, "{answer}");
        }
    }

    #[test]
    fn only_breaking_changes_of_a_new_document_are_reported() {
        let old = document(ORDER);
        let more = ORDER.replace("[id]", "[id, state]").replace("{id:", "{note: {type: string}, id:");
        assert_eq!(breaks(&old, &document(&more)), [""; 0], "more in an answer harms nobody");
        let changed = ORDER.replace("[id]", "[]").replace("enum: [open, paid]", "enum: [open, paid, lost]");
        assert_eq!(
            breaks(&old, &document(&changed)),
            [
                "GET /orders: response 200.id is now optional",
                "GET /orders: response 200.state: enum value \"lost\" was added"
            ]
        );
        assert_eq!(
            breaks(&old, &document(&ORDER.replace("integer", "string"))),
            ["GET /orders: response 200.id changed from integer to string"]
        );
        assert_eq!(breaks(&old, &value!({"openapi": "3.0.0", "paths": {}})), ["GET /orders was removed"]);
    }
}
