//! Defaulting and validation of CustomResourceDefinitions.
//!
//! Upstream: `k8s.io/apiextensions-apiserver/pkg/registry/customresourcedefinition/strategy.go` and
//! `pkg/apis/apiextensions/v1/defaults.go`. The internal type moves fields that all versions share to the top
//! of the spec, so error paths look like `spec.validation.openAPIV3Schema`.

mod approval;
mod budget;
mod defaults;
mod go_format;
mod openapi;
mod spec;
mod structural;

pub(crate) use approval::{Approval, approval};

use super::formats;
use crate::edit::default_to;
use crate::field_error::{FieldError, FieldPath};
use crate::kinds::Strategy;
use object::{ObjectExt, QuantityError, Time, Value, value};

/// The strategy of CustomResourceDefinitions.
pub(crate) struct CrdStrategy;

impl Strategy for CrdStrategy {
    fn default(&self, object: &mut Value) -> Result<(), QuantityError> {
        let kind = object["spec"]["names"]["kind"].str().to_owned();
        let names = &object["spec"]["names"];
        let singular = names["singular"].is_empty();
        let list_kind = names["listKind"].is_empty();
        if !kind.is_empty() && singular {
            object.set(&["spec", "names", "singular"], kind.to_lowercase());
        }
        if !kind.is_empty() && list_kind {
            object.set(&["spec", "names", "listKind"], format!("{kind}List"));
        }
        default_to(object, &["spec", "conversion"], value!({"strategy": "None"}));
        if object["spec"]["conversion"]["webhook"]["clientConfig"]["service"].as_map().is_some() {
            default_to(object, &["spec", "conversion", "webhook", "clientConfig", "service", "port"], 443);
        }
        Ok(())
    }

    fn normalize_status(&self, object: &mut Value) -> Result<(), QuantityError> {
        if object["status"]["storedVersions"].is_empty()
            && object["status"].as_map().is_some()
            && let Some(version) = storage_version(object)
        {
            object.set(&["status", "storedVersions"], vec![version]);
        }
        Ok(())
    }

    fn prepare_create(&self, object: &mut Value, _: Time) {
        let versions: Vec<Value> = storage_version(object).into_iter().collect();
        object.set(
            &["status"],
            value!({"conditions": null, "acceptedNames": {"plural": "", "kind": ""}, "storedVersions": versions}),
        );
    }

    fn prepare_update(&self, new: &mut Value, old: &Value) {
        crate::edit::keep(new, old, &["status"]);
        if let Some(version) = storage_version(new)
            && !new["status"]["storedVersions"].items().contains(&version)
        {
            new.push(&["status", "storedVersions"], version);
        }
    }

    fn validate(&self, object: &Value, errors: &mut Vec<FieldError>) {
        let spec = &object["spec"];
        let name = format!("{}.{}", spec["names"]["plural"].str(), spec["group"].str());
        if object["metadata"]["resourceVersion"].is_empty() && object.name() != name {
            let rule = "must be spec.names.plural+\".\"+spec.group";
            let path = FieldPath::new("metadata").child("name");
            errors.push(FieldError::invalid(&path, &Value::from(object.name()), rule));
        }
        spec::validate(spec, errors);
        spec::validate_stored_versions(object, errors);
        if spec["preserveUnknownFields"].bool() {
            let rule = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in \
                        spec.versions[*].schema instead";
            let path = FieldPath::new("spec").child("preserveUnknownFields");
            errors.push(FieldError::invalid(&path, &Value::from(true), rule));
        }
        if object["metadata"]["resourceVersion"].is_empty() {
            spec::validate_approval(object, errors);
        }
    }

    fn validate_update(&self, new: &Value, old: &Value, errors: &mut Vec<FieldError>) {
        self.validate(new, errors);
        let established = old.is_condition_true("Established");
        let spec = FieldPath::new("spec");
        let fixed: [(&[&str], bool); 4] = [
            (&["scope"], established),
            (&["names", "kind"], established),
            (&["group"], true),
            (&["names", "plural"], true),
        ];
        for (path, counts) in fixed {
            let found = new["spec"].at(path);
            if counts && found != old["spec"].at(path) {
                let path = path.iter().fold(spec.clone(), |path, name| path.child(name));
                errors.push(FieldError::invalid(&path, found, "field is immutable"));
            }
        }
    }

    fn warn(&self, new: &Value, old: Option<&Value>, warnings: &mut Vec<String>) {
        warnings.extend(format_warnings(new, old));
    }
}

fn storage_version(object: &Value) -> Option<Value> {
    let versions = object["spec"]["versions"].items();
    versions.iter().find(|version| version["storage"].bool()).map(|version| version["name"].clone())
}

/// Returns a field's value if it is set and equal in all versions.
fn shared<'a>(spec: &'a Value, field: &str) -> Option<&'a Value> {
    let versions = spec["versions"].items();
    let first = &versions.first()?[field];
    (!first.is_null() && versions.iter().all(|version| version[field] == *first)).then_some(first)
}

/// Returns warnings for unrecognized formats that the old CRD did not have.
fn format_warnings(new: &Value, old: Option<&Value>) -> Vec<String> {
    let formats = |object: &Value| {
        let mut found = Vec::new();
        let spec = &object["spec"];
        match shared(spec, "schema") {
            Some(schema) => unknown_formats(&schema["openAPIV3Schema"], &mut found),
            None => {
                let schemas =
                    spec["versions"].items().iter().map(|version| &version["schema"]["openAPIV3Schema"]);
                schemas.for_each(|schema| unknown_formats(schema, &mut found));
            }
        }
        found
    };
    let known = old.map(formats).unwrap_or_default();
    let new = formats(new).into_iter().filter(|format| !known.contains(format));
    new.map(|format| format!("unrecognized format {format:?}")).collect()
}

fn unknown_formats(schema: &Value, found: &mut Vec<String>) {
    let format = schema["format"].str();
    if !format.is_empty() && !formats::is_recognised(format, schema["type"].str()) {
        found.push(format.to_owned());
    }
    unknown_in(&schema["items"], found);
    for name in ["allOf", "anyOf", "oneOf"] {
        schema[name].items().iter().for_each(|part| unknown_in(part, found));
    }
    unknown_in(&schema["not"], found);
    schema["properties"].entries().for_each(|(_, property)| unknown_in(property, found));
    unknown_in(&schema["additionalProperties"], found);
}

fn unknown_in(schema: &Value, found: &mut Vec<String>) {
    if schema.as_map().is_some() {
        unknown_formats(schema, found);
    }
}
