//! Validation of CRD schemas, including compilation of their CEL rules.
//!
//! Upstream: `ValidateCustomResourceDefinitionOpenAPISchema` in `validation.go` of
//! `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation`.

use super::budget::{CostBudget, times};
use super::go_format;
use crate::custom::path;
use crate::custom::rules::{CompiledRule, compile};
use crate::custom::schema::{Rule, Schema};
use crate::custom::shape::{count_max, shape};
use crate::field_error::{FieldError, FieldPath};
use object::Value;
use std::sync::Arc;

const TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];

const REASONS: [&str; 4] =
    ["FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"];

/// State inherited from the enclosing schemas.
#[derive(Clone, Copy)]
struct SchemaContext<'a> {
    /// The reason why defaults are forbidden here, if they are.
    no_default: Option<&'a str>,
    in_metadata: bool,
    /// The enclosing schema below which old and new values cannot be correlated.
    uncorrelated: Option<&'a FieldPath>,
    root: bool,
    /// The maximum number of values of this schema in one object, if bounded.
    count: Option<u64>,
    /// Whether to check rules. False below `allOf` and the other junctors.
    rules: bool,
}

/// Validates the schema of a version. CEL rules are compiled only if `rules` is true.
pub(super) fn validate(schema: &Value, path: &FieldPath, rules: bool) -> Vec<FieldError> {
    let mut checker =
        Checker { about_schema: Vec::new(), about_rules: Vec::new(), budget: CostBudget::default() };
    let context = SchemaContext {
        no_default: None,
        in_metadata: false,
        uncorrelated: None,
        root: true,
        count: Some(1),
        rules,
    };
    checker.schema(schema, path, context);
    let mut errors = checker.about_schema;
    errors.extend(checker.about_rules);
    errors.extend(checker.budget.errors(path));
    errors
}

struct Checker {
    about_schema: Vec<FieldError>,
    about_rules: Vec<FieldError>,
    budget: CostBudget,
}

impl Checker {
    fn forbid(&mut self, path: &FieldPath, name: &str, rule: &str) {
        self.about_schema.push(FieldError::forbidden(&path.child(name), rule));
    }

    fn schema(&mut self, schema: &Value, path: &FieldPath, context: SchemaContext<'_>) {
        if schema.as_map().is_none() {
            return;
        }
        let before = self.about_schema.len();
        self.supported(schema, path, context);
        self.check_children(schema, path, context);
        self.extensions(schema, path);
        if !schema["x-kubernetes-validations"].is_empty() {
            self.rules(schema, path, context, before);
        }
    }

    /// Rejects OpenAPI features that CRDs do not support.
    fn supported(&mut self, schema: &Value, path: &FieldPath, context: SchemaContext<'_>) {
        let ty = schema["type"].str();
        if !ty.is_empty() && !TYPES.contains(&ty) {
            let path = path.child("type");
            self.about_schema.push(FieldError::not_supported(&path, &schema["type"], &TYPES));
        }
        if let Some(detail) = context.no_default.filter(|_| !schema["default"].is_null()) {
            self.forbid(path, "default", &format!("must not be set {detail}"));
        }
        for name in ["id", "additionalItems", "patternProperties", "definitions", "dependencies", "$ref"] {
            if !schema[name].is_empty() {
                self.forbid(path, name, &format!("{name} is not supported"));
            }
        }
        if ty == "null" {
            self.forbid(path, "type", "type cannot be set to null, use nullable as an alternative");
        }
        if !schema["items"].items().is_empty() {
            self.forbid(path, "items", "items must be a schema object and not an array");
        }
        if context.in_metadata && schema["x-kubernetes-embedded-resource"].bool() {
            let rule = "must not be used inside of resource meta";
            self.forbid(path, "x-kubernetes-embedded-resource", rule);
        }
        if schema["uniqueItems"].bool() {
            let rule = "uniqueItems cannot be set to true since the runtime complexity becomes quadratic";
            self.forbid(path, "uniqueItems", rule);
        }
    }

    fn check_children(&mut self, schema: &Value, path: &FieldPath, context: SchemaContext<'_>) {
        let additional = &schema["additionalProperties"];
        let is_map = !additional.is_null();
        let bound = |limit: &str| schema[limit].as_i64().map(|max| u64::try_from(max).unwrap_or(0));
        let factor = match schema["type"].str() {
            "object" if is_map => bound("maxProperties"),
            "array" => bound("maxItems"),
            _ => Some(1),
        };
        let inner = SchemaContext { root: false, count: times(context.count, factor), ..context };

        if is_map {
            if !schema["properties"].is_empty() && *additional != true {
                let rule = "additionalProperties and properties are mutual exclusive";
                self.forbid(path, "additionalProperties", rule);
            }
            let message = "inside additionalProperties applying to object metadata";
            let no_default = if context.in_metadata { Some(message) } else { context.no_default };
            self.schema(
                additional,
                &path.child("additionalProperties"),
                SchemaContext { no_default, ..inner },
            );
        }

        let embedded = schema["x-kubernetes-embedded-resource"].bool();
        for (name, property) in schema["properties"].entries() {
            let name = name.as_str();
            let meta = (context.root || embedded) && matches!(name, "metadata" | "kind" | "apiVersion");
            let message = format!("in top-level {name}");
            let no_default = if meta && context.root { Some(&*message) } else { context.no_default };
            let context = SchemaContext { in_metadata: context.in_metadata || meta, no_default, ..inner };
            self.schema(property, &path.child("properties").key(name), context);
        }

        let without_rules = SchemaContext { rules: false, ..inner };
        self.schema(&schema["not"], &path.child("not"), without_rules);
        for name in ["allOf", "oneOf", "anyOf"] {
            for (at, part) in schema[name].items().iter().enumerate() {
                self.schema(part, &path.child(name).index(at), without_rules);
            }
        }

        // Old and new items can be paired only by the keys of a map list.
        let correlated = schema["x-kubernetes-list-type"] == "map";
        let uncorrelated = context.uncorrelated.or(if correlated { None } else { Some(path) });
        self.schema(&schema["items"], &path.child("items"), SchemaContext { uncorrelated, ..inner });
    }

    /// Validates the `x-kubernetes-*` extensions other than rules.
    fn extensions(&mut self, schema: &Value, path: &FieldPath) {
        if schema["x-kubernetes-preserve-unknown-fields"] == false {
            let path = path.child("x-kubernetes-preserve-unknown-fields");
            self.about_schema.push(FieldError::invalid(
                &path,
                &Value::from(false),
                "must be true or undefined",
            ));
        }

        let ty = &schema["type"];
        let list_type = &schema["x-kubernetes-list-type"];
        let map_type = &schema["x-kubernetes-map-type"];
        self.needs_type(schema, "x-kubernetes-map-type", "object", path);
        if !map_type.is_null() && !matches!(map_type.str(), "atomic" | "granular") {
            let path = path.child("x-kubernetes-map-type");
            self.about_schema.push(FieldError::not_supported(&path, map_type, &["atomic", "granular"]));
        }

        self.needs_type(schema, "x-kubernetes-list-type", "array", path);
        let items = &schema["items"];
        if *ty == "array" && *list_type == "set" {
            self.items_of_set(items, &path.child("items"));
        }
        if !list_type.is_null() && !matches!(list_type.str(), "atomic" | "set" | "map") {
            let path = path.child("x-kubernetes-list-type");
            self.about_schema.push(FieldError::not_supported(&path, list_type, &["atomic", "set", "map"]));
        }

        if !schema["x-kubernetes-list-map-keys"].is_empty() && *list_type != "map" {
            let path = path.child("x-kubernetes-list-type");
            let rule = "must be map if x-kubernetes-list-map-keys is non-empty";
            self.about_schema.push(if list_type.is_null() {
                FieldError::required(&path, rule)
            } else {
                FieldError::invalid(&path, list_type, rule)
            });
        }

        if *list_type == "map" {
            self.list_with_keys(schema, path);
        }
        if matches!(list_type.str(), "set" | "map") && items.as_map().is_some() {
            self.items_with_identity(schema, path);
        }
    }

    /// Checks that an extension is used on the type it requires.
    fn needs_type(&mut self, schema: &Value, name: &str, wanted: &str, path: &FieldPath) {
        let ty = &schema["type"];
        if schema[name].is_null() || *ty == wanted {
            return;
        }
        let path = path.child("type");
        let rule = format!("must be {wanted} if {name} is specified");
        self.about_schema.push(if ty.is_empty() {
            FieldError::required(&path, &rule)
        } else {
            FieldError::invalid(&path, ty, &rule)
        });
    }

    fn items_of_set(&mut self, items: &Value, path: &FieldPath) {
        let rule = "must be atomic as item of a list with x-kubernetes-list-type=set";
        let (name, found) = match items["type"].str() {
            "array" if !matches!(items["x-kubernetes-list-type"].str(), "" | "atomic") => {
                ("x-kubernetes-list-type", &items["x-kubernetes-list-type"])
            }
            // Upstream also shows the type of the list here.
            "object" if items["x-kubernetes-map-type"] != "atomic" => {
                ("x-kubernetes-map-type", &items["x-kubernetes-list-type"])
            }
            _ => return,
        };
        self.about_schema.push(FieldError::invalid(&path.child(name), found, rule));
    }

    fn list_with_keys(&mut self, schema: &Value, path: &FieldPath) {
        let keys = &schema["x-kubernetes-list-map-keys"];
        let items = &schema["items"];
        let keys_path = path.child("x-kubernetes-list-map-keys");
        if keys.is_empty() {
            let rule = "must not be empty if x-kubernetes-list-type is map";
            self.about_schema.push(FieldError::required(&keys_path, rule));
        }
        if items.is_null() {
            let rule = "must have a schema if x-kubernetes-list-type is map";
            self.about_schema.push(FieldError::required(&path.child("items"), rule));
            return;
        }
        if items["type"] != "object" {
            let rule = "must be object if parent array's x-kubernetes-list-type is map";
            let found = items["type"].str();
            self.about_schema.push(FieldError::invalid(&path.child("items").child("type"), found, rule));
            return;
        }
        for (at, key) in keys.items().iter().enumerate() {
            let property = &items["properties"][key.str()];
            if property.is_null() {
                let rule = "entries must all be names of item properties";
                self.about_schema.push(FieldError::invalid(&keys_path, keys, rule));
            } else if matches!(property["type"].str(), "array" | "object") {
                let path = path.child("items").child("properties").key(key.str()).child("type");
                let rule = "must be a scalar type if parent array's x-kubernetes-list-type is map";
                self.about_schema.push(FieldError::invalid(&path, &items["type"], rule));
            }
            if keys.items()[..at].contains(key) {
                let rule = "must not contain duplicate entries";
                self.about_schema.push(FieldError::invalid(&keys_path, keys, rule));
            }
        }
    }

    fn items_with_identity(&mut self, schema: &Value, path: &FieldPath) {
        let list_type = schema["x-kubernetes-list-type"].str();
        let items = &schema["items"];
        let path = path.child("items");
        if items["nullable"].bool() {
            let rule = format!("cannot be nullable when x-kubernetes-list-type is {list_type}");
            self.forbid(&path, "nullable", &rule);
        }
        if list_type != "map" {
            return;
        }
        let detail = "this property is in x-kubernetes-list-map-keys, so it";
        for key in schema["x-kubernetes-list-map-keys"].items() {
            let property = &items["properties"][key.str()];
            let path = path.child("properties").key(key.str());
            if property.is_null() {
                continue;
            }
            if !items["required"].items().contains(key) && property["default"].is_null() {
                let rule = format!("{detail} must have a default or be a required property");
                self.about_schema.push(FieldError::required(&path.child("default"), &rule));
            }
            if property["nullable"].bool() {
                self.forbid(&path, "nullable", &format!("{detail} cannot be nullable"));
            }
        }
    }

    /// Validates CEL rules. They are compiled only if this schema and its children have no other errors.
    fn rules(&mut self, schema: &Value, path: &FieldPath, context: SchemaContext<'_>, before: usize) {
        let read = Schema::read(schema);
        let rules = schema["x-kubernetes-validations"].items();
        for (at, (raw, rule)) in rules.iter().zip(&read.rules).enumerate() {
            let path = path.child("x-kubernetes-validations").index(at);
            self.wording(raw, rule, &read, &path);
        }
        if self.about_schema.len() > before || !context.rules {
            return;
        }
        let Some(shape) = shape(&read, context.root || read.embedded, "selfType").map(Arc::new) else {
            return;
        };
        let count = context.count.unwrap_or_else(|| count_max(&shape));
        for (at, (raw, rule)) in rules.iter().zip(&read.rules).enumerate() {
            let compiled = compile(rule, &read, &shape);
            let path = path.child("x-kubernetes-validations").index(at);
            self.compiled(&compiled, raw, &path, context, count);
        }
    }

    fn wording(&mut self, raw: &Value, rule: &Rule, schema: &Schema, path: &FieldPath) {
        let lines = |text: &str| text.contains(['\n', '\r']);
        let source = rule.rule.trim();
        let message = rule.message.trim();
        let invalid = |name: &str, detail: &str| FieldError::invalid(&path.child(name), &raw[name], detail);
        let required = |name: &str, detail: &str| FieldError::required(&path.child(name), detail);
        let errors = &mut self.about_schema;
        if source.is_empty() {
            errors.push(required("rule", "rule is not specified"));
        } else if !rule.message.is_empty() && message.is_empty() {
            errors.push(invalid("message", "must be non-empty if specified"));
        } else if lines(message) {
            errors.push(invalid("message", "must not contain line breaks"));
        } else if lines(source) && message.is_empty() {
            errors.push(required("message", "message must be specified if rule contains line breaks"));
        }
        if !rule.message_expression.is_empty() && rule.message_expression.trim().is_empty() {
            errors.push(required("messageExpression", "messageExpression must be non-empty if specified"));
        }
        if !rule.reason.is_empty() && !REASONS.contains(&&*rule.reason) {
            errors.push(FieldError::not_supported(&path.child("reason"), &raw["reason"], &REASONS));
        }
        if rule.field_path.is_empty() {
            return;
        }
        if rule.field_path.trim().is_empty() {
            errors.push(invalid("fieldPath", "must be non-empty if specified"));
        }
        if lines(&rule.field_path) {
            errors.push(invalid("fieldPath", "must not contain line breaks"));
        }
        if path::resolve(&rule.field_path, schema, true).is_err() {
            errors.push(invalid("fieldPath", "must be a valid path"));
        }
    }

    fn compiled(
        &mut self,
        compiled: &CompiledRule,
        raw: &Value,
        path: &FieldPath,
        context: SchemaContext<'_>,
        count: u64,
    ) {
        let rule_path = path.child("rule");
        match &compiled.program {
            Ok(program) => {
                // The rule runs once for each value that the schema can have in an object.
                let cost = program.cost().1.saturating_mul(count);
                self.about_rules.extend(self.budget.add(cost, &rule_path, "estimated rule cost"));
            }
            Err(error) => {
                self.about_rules.push(FieldError::invalid_shown(
                    &rule_path,
                    &go_format::rule(raw),
                    &error.to_string(),
                ));
            }
        }

        let message_path = path.child("messageExpression");
        match &compiled.message {
            Some(Ok(program)) => {
                let cost = program.cost().1;
                let name = "estimated messageExpression cost";
                self.about_rules.extend(self.budget.add(cost, &message_path, name));
            }
            Some(Err(error)) => {
                self.about_rules.push(FieldError::invalid_shown(
                    &message_path,
                    &go_format::rule(raw),
                    &error.to_string(),
                ));
            }
            None => {}
        }

        if compiled.uses_old_self {
            if let Some(above) = context.uncorrelated {
                let rule = format!(
                    "oldSelf cannot be used on the uncorrelatable portion of the schema within {above}"
                );
                self.about_rules.push(FieldError::invalid(&rule_path, &raw["rule"], &rule));
            }
        } else if compiled.rule.optional_old_self.is_some() {
            let path = path.child("optionalOldSelf");
            let rule = "may not be set if oldSelf is not used in rule";
            self.about_rules.push(FieldError::invalid(&path, &raw["optionalOldSelf"], rule));
        }
    }
}
