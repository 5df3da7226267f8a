//! Checks that a schema is structural: every field has a type outside of `allOf`, `anyOf`, `oneOf` and `not`.
//!
//! Upstream: `validation.go` and `complete.go` in `k8s.io/apiextensions-apiserver/pkg/apiserver/schema`.

use crate::custom::schema::Schema;
use crate::field_error::{FieldError, FieldPath};
use object::{OrderBy, Value};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Level {
    Root,
    Item,
    Field,
}

/// Returns the Go name of a field that structural schemas cannot represent. Most such fields are also
/// reported elsewhere.
pub(super) fn unsupported(schema: &Value) -> Option<&'static str> {
    const FIELDS: [(&str, &str); 7] = [
        ("id", "id"),
        ("$schema", "schema"),
        ("$ref", "$ref"),
        ("patternProperties", "patternProperties"),
        ("dependencies", "dependencies"),
        ("additionalItems", "additionalItems"),
        ("definitions", "definitions"),
    ];
    schema.as_map()?;
    let own = FIELDS.iter().find(|(name, _)| !schema[*name].is_empty()).map(|(_, shown)| *shown);
    let within = ["items", "additionalProperties", "not"].into_iter().map(|name| &schema[name]);
    let parts = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|name| schema[name].items());
    let properties = schema["properties"].entries().map(|(_, property)| property);
    own.or_else(|| schema["items"].as_list().map(|_| "items"))
        .or_else(|| within.chain(parts).chain(properties).find_map(unsupported))
}

/// Returns the structural errors, sorted by message.
pub(super) fn validate(schema: &Schema, path: &FieldPath) -> Vec<FieldError> {
    let mut errors = Vec::new();
    invariants(schema, Level::Root, path, &mut errors);
    complete(schema, Some(schema), path, path, &mut errors);
    errors.order_by_key(ToString::to_string);
    errors
}

fn invariants(schema: &Schema, level: Level, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let ty = &*schema.ty;
    if ty == "array" && schema.items.is_none() {
        errors.push(FieldError::required(&path.child("items"), "must be specified"));
    }
    if let Some(items) = &schema.items {
        invariants(items, Level::Item, &path.child("items"), errors);
    }
    for (name, property) in &schema.properties {
        invariants(property, Level::Field, &path.child("properties").key(name.as_str()), errors);
    }

    let type_path = path.child("type");
    let additional_path = path.child("additionalProperties");
    if let Some(additional) = &schema.additional {
        if level == Level::Root {
            errors.push(FieldError::forbidden(&additional_path, "must not be used at the root"));
        }
        if let Some(inner) = &additional.schema {
            invariants(inner, Level::Field, &additional_path, errors);
        }
    }

    let exclusive = [
        (schema.preserve, "x-kubernetes-preserve-unknown-fields"),
        (schema.embedded, "x-kubernetes-embedded-resource"),
    ];
    for (given, name) in exclusive {
        if schema.int_or_string && given {
            let rule = "must be false if x-kubernetes-int-or-string is true";
            errors.push(FieldError::invalid(&path.child(name), &Value::from(true), rule));
        }
    }

    // The `anyOf` that spells out int-or-string may name types, unlike other junctors.
    let first_any_of = schema.all_of.first().is_some_and(|first| is_int_or_string(&first.any_of));
    nested_parts(schema, is_int_or_string(&schema.any_of), first_any_of, level, path, errors);

    if schema.embedded && ty != "object" {
        errors.push(wrong_type(&type_path, ty, "must be object if x-kubernetes-embedded-resource is true"));
    } else if ty.is_empty() && !schema.int_or_string && !schema.preserve {
        let rule = match level {
            Level::Root => "must not be empty at the root",
            Level::Item => "must not be empty for specified array items",
            Level::Field => "must not be empty for specified object fields",
        };
        errors.push(FieldError::required(&type_path, rule));
    }
    if schema.embedded && schema.additional.is_some() {
        let rule = "must not be used if x-kubernetes-embedded-resource is set";
        errors.push(FieldError::forbidden(&additional_path, rule));
    }
    if level == Level::Root && !ty.is_empty() && ty != "object" {
        errors.push(FieldError::invalid(&type_path, &Value::from(ty), "must be object at the root"));
    }

    resource_fields(schema, level, path, errors);

    if schema.embedded && !schema.preserve && schema.properties.is_empty() {
        let rule = "must not be empty if x-kubernetes-embedded-resource is true without \
                    x-kubernetes-preserve-unknown-fields";
        errors.push(FieldError::required(&path.child("properties"), rule));
    }
}

/// Checks the schemas of `kind`, `apiVersion` and `metadata`.
fn resource_fields(schema: &Schema, level: Level, path: &FieldPath, errors: &mut Vec<FieldError>) {
    let is_resource = level == Level::Root || schema.embedded;
    for name in ["kind", "apiVersion"] {
        if let Some(property) =
            schema.property(name).filter(|property| is_resource && &*property.ty != "string")
        {
            let path = path.child("properties").key(name).child("type");
            errors.push(FieldError::invalid(&path, &Value::from(&*property.ty), "must be string"));
        }
    }
    if let Some(metadata) = schema.property("metadata") {
        let path = path.child("properties").key("metadata");
        if is_resource && &*metadata.ty != "object" {
            errors.push(FieldError::invalid(
                &path.child("type"),
                &Value::from(&*metadata.ty),
                "must be object",
            ));
        }
        if level == Level::Root && !restricts_names_only(metadata) {
            let rule = "must not specify anything other than name and generateName, but metadata is implicitly specified";
            errors.push(FieldError::forbidden(&path, rule));
        }
    }
}

fn wrong_type(path: &FieldPath, found: &str, rule: &str) -> FieldError {
    if found.is_empty() {
        FieldError::required(path, rule)
    } else {
        FieldError::invalid(path, &Value::from(found), rule)
    }
}

/// Returns whether the `metadata` schema restricts only names.
fn restricts_names_only(metadata: &Schema) -> bool {
    let named = metadata.properties.iter().all(|(name, _)| matches!(name.as_str(), "name" | "generateName"));
    let limits = &metadata.limits;
    named
        && metadata.additional.is_none()
        && metadata.items.is_none()
        && !metadata.preserve
        && !metadata.embedded
        && !metadata.nullable
        && metadata.rules.is_empty()
        && metadata.all_of.is_empty()
        && metadata.any_of.is_empty()
        && metadata.one_of.is_empty()
        && metadata.not.is_none()
        && metadata.map_type.is_empty()
        && limits.required.is_empty()
        && limits.properties_max.is_none()
        && limits.properties_min.is_none()
}

/// Recognizes the only `anyOf` that may declare types: integer or string.
fn is_int_or_string(any_of: &[Schema]) -> bool {
    let is = |schema: &Schema, ty: &str| {
        &*schema.ty == ty && schema.properties.is_empty() && schema.limits.pattern.is_none()
    };
    matches!(any_of, [first, second] if is(first, "integer") && is(second, "string"))
}

/// Validates a schema's junctors and its pattern.
fn nested_parts(
    schema: &Schema,
    skip_any_of: bool,
    skip_first: bool,
    level: Level,
    path: &FieldPath,
    errors: &mut Vec<FieldError>,
) {
    if !skip_any_of {
        for (at, part) in schema.any_of.iter().enumerate() {
            nested(part, false, level, &path.child("anyOf").index(at), errors);
        }
    }
    for (at, part) in schema.all_of.iter().enumerate() {
        nested(part, skip_first && at == 0, level, &path.child("allOf").index(at), errors);
    }
    for (at, part) in schema.one_of.iter().enumerate() {
        nested(part, false, level, &path.child("oneOf").index(at), errors);
    }
    if let Some(part) = &schema.not {
        nested(part, false, level, &path.child("not"), errors);
    }
    if let Some((written, Err(error))) = &schema.limits.pattern {
        let rule = format!("must be a valid regular expression, but isn't: {error}");
        errors.push(FieldError::invalid(&path.child("pattern"), &Value::from(&**written), &rule));
    }
}

/// Validates a schema inside a junctor, which may constrain values but not declare them.
fn nested(schema: &Schema, skip_any_of: bool, level: Level, path: &FieldPath, errors: &mut Vec<FieldError>) {
    nested_parts(schema, skip_any_of, false, level, path, errors);
    if let Some(items) = &schema.items {
        nested(items, false, level, &path.child("items"), errors);
    }
    for (name, property) in &schema.properties {
        nested(property, false, Level::Field, &path.child("properties").key(name.as_str()), errors);
    }
    let forbidden = [
        ("type", !schema.ty.is_empty(), "must be empty to be structural"),
        ("additionalProperties", schema.additional.is_some(), "must be undefined to be structural"),
        ("default", schema.default.is_some(), "must be undefined to be structural"),
        ("title", schema.has_title, "must be empty to be structural"),
        ("description", schema.has_description, "must be empty to be structural"),
        ("nullable", schema.nullable, "must be false to be structural"),
        ("x-kubernetes-preserve-unknown-fields", schema.preserve, "must be false to be structural"),
        ("x-kubernetes-embedded-resource", schema.embedded, "must be false to be structural"),
        ("x-kubernetes-int-or-string", schema.int_or_string, "must be false to be structural"),
        ("x-kubernetes-list-map-keys", !schema.map_keys.is_empty(), "must be empty to be structural"),
        ("x-kubernetes-list-type", !schema.list_type.is_empty(), "must be undefined to be structural"),
        ("x-kubernetes-map-type", !schema.map_type.is_empty(), "must be undefined to be structural"),
        ("x-kubernetes-validations", !schema.rules.is_empty(), "must be empty to be structural"),
    ];
    for (name, given, rule) in forbidden {
        if given {
            errors.push(FieldError::forbidden(&path.child(name), rule));
        }
    }
    if schema.property("metadata").is_some() {
        let path = path.child("properties").key("metadata");
        errors.push(FieldError::forbidden(&path, "must not be specified in a nested context"));
    }
}

/// Checks that fields used in junctors are declared outside them. `at` is the path of the declaration and
/// `by` that of the use.
fn complete(
    demands: &Schema,
    declared: Option<&Schema>,
    at: &FieldPath,
    by: &FieldPath,
    errors: &mut Vec<FieldError>,
) {
    if let Some(part) = &demands.not {
        check_mentioned_fields(part, declared, at, &by.child("not"), errors);
    }
    for (name, parts) in [("allOf", &demands.all_of), ("anyOf", &demands.any_of), ("oneOf", &demands.one_of)]
    {
        for (number, part) in parts.iter().enumerate() {
            check_mentioned_fields(part, declared, at, &by.child(name).index(number), errors);
        }
    }
}

fn check_mentioned_fields(
    demands: &Schema,
    declared: Option<&Schema>,
    at: &FieldPath,
    by: &FieldPath,
    errors: &mut Vec<FieldError>,
) {
    let missing =
        |at: &FieldPath, by: &FieldPath| FieldError::required(at, &format!("because it is defined in {by}"));
    let Some(schema) = declared else {
        errors.push(missing(at, by));
        return;
    };
    complete(demands, declared, at, by, errors);
    if let Some(items) = &demands.items {
        check_mentioned_fields(
            items,
            schema.items.as_deref(),
            &at.child("items"),
            &by.child("items"),
            errors,
        );
    }
    for (name, property) in &demands.properties {
        let name = name.as_str();
        let at = at.child("properties").key(name);
        let by = by.child("properties").key(name);
        check_mentioned_fields(property, schema.property(name), &at, &by, errors);
    }
}
