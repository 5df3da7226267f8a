//! Makes the schema of a v1beta1 CRD structural, as v1 requires.
//!
//! The result accepts every object that the old schema accepted. Constraints that v1 cannot express are dropped. See
//! <https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definitions/#specifying-a-structural-schema>.

use object::{Value, value};

const PRESERVE: &str = "x-kubernetes-preserve-unknown-fields";
const INT_OR_STRING: &str = "x-kubernetes-int-or-string";
const JUNCTORS: [&str; 4] = ["allOf", "anyOf", "oneOf", "not"];
/// Keywords that a structural schema must not have.
const UNSUPPORTED: [&str; 8] = [
    "$ref",
    "$schema",
    "id",
    "definitions",
    "dependencies",
    "patternProperties",
    "additionalItems",
    "uniqueItems",
];

/// Converts the schema of a whole object, which may be null. With `preserves`, no field is ever pruned, as with
/// `preserveUnknownFields: true`.
pub(super) fn of_root(schema: &Value, preserves: bool) -> Value {
    let mut root = schema.clone().with(&["type"], "object");
    root.remove(&["additionalProperties"]);
    let mut root = convert(&root, preserves);
    // The API server validates the metadata itself; a schema may restrict only the name.
    if let Some(old) = root.remove(&["properties", "metadata"]) {
        let mut metadata = value!({"type": "object"});
        for name in ["name", "generateName"] {
            metadata.set_or_omit(&["properties", name], &old["properties"][name]);
        }
        root.set(&["properties", "metadata"], metadata);
    }
    for name in ["apiVersion", "kind"] {
        if root["properties"].get(name).is_some() {
            root.set(&["properties", name, "type"], "string");
        }
    }
    root
}

/// Converts one node and those below it. The YAML and JSON parsers limit the depth.
fn convert(old: &Value, preserves: bool) -> Value {
    let mut new = if old.as_map().is_some() { old.clone() } else { Value::map() };
    for keyword in UNSUPPORTED {
        new.remove(&[keyword]);
    }

    let types = |junctor: &str| old[junctor].items().iter().map(|it| it["type"].str()).collect::<Vec<_>>();
    let is_int_or_string = old[INT_OR_STRING].bool()
        || ["anyOf", "oneOf"]
            .iter()
            .any(|it| matches!(types(it)[..], ["integer", "string"] | ["string", "integer"]));

    // In a structural schema, a junctor may validate values but not declare types or fields.
    for junctor in JUNCTORS {
        let parts = if junctor == "not" { std::slice::from_ref(&old[junctor]) } else { old[junctor].items() };
        if !parts.iter().all(has_only_value_checks) {
            new.remove(&[junctor]);
        }
    }

    if is_int_or_string {
        new.remove(&["type"]);
        return new.with(&[INT_OR_STRING], true);
    }

    let additional = new.remove(&["additionalProperties"]).filter(|it| it.as_map().is_some());
    let kind = match old["type"].str() {
        "" if !old["properties"].is_empty() || additional.is_some() => "object",
        "" if !old["items"].is_null() => "array",
        given => given,
    };
    new.set_or_omit(&["type"], kind);

    for (name, property) in old["properties"].entries() {
        new.set(&["properties", name.as_str()], convert(property, preserves));
    }
    if kind == "array" {
        new.set(&["items"], convert(&old["items"], preserves));
    }
    match additional.filter(|_| old["properties"].is_empty()) {
        Some(additional) => new.set(&["additionalProperties"], convert(&additional, preserves)),
        None if kind.is_empty() || kind == "object" && preserves => new.set(&[PRESERVE], true),
        None => {}
    }

    // Since Kubernetes 1.18, each key of a map list must be required or have a default.
    let is_always_set = |key: &Value| {
        old["items"]["required"].items().contains(key)
            || !old["items"]["properties"][key.str()]["default"].is_null()
    };
    if !old["x-kubernetes-list-map-keys"].items().iter().all(is_always_set) {
        new.remove(&["x-kubernetes-list-map-keys"]);
        new.remove(&["x-kubernetes-list-type"]);
    }

    new
}

/// Returns whether a part of a junctor says nothing about the structure of the value.
fn has_only_value_checks(part: &Value) -> bool {
    const CHECKS: [&str; 8] =
        ["required", "enum", "pattern", "format", "minimum", "maximum", "minLength", "maxLength"];
    part.entries().all(|(keyword, _)| CHECKS.contains(&keyword.as_str()))
}
