//! The parsed schema of a CRD version.
//!
//! Upstream: `Structural` of `k8s.io/apiextensions-apiserver/pkg/apiserver/schema` and `JSONSchemaProps`.

use cel::{Pattern, PatternError};
use object::{Key, Text, Value};

/// An OpenAPI v3 schema with the Kubernetes extensions.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schema {
    /// `object`, `array`, `string`, `integer`, `number`, `boolean`, or empty.
    pub ty: Text,
    pub format: Text,
    pub nullable: bool,
    pub has_title: bool,
    pub has_description: bool,
    pub default: Option<Value>,
    /// Sorted by name.
    pub properties: Vec<(Key, Schema)>,
    pub additional: Option<Additional>,
    pub items: Option<Box<Schema>>,
    pub limits: Limits,
    pub all_of: Vec<Schema>,
    pub any_of: Vec<Schema>,
    pub one_of: Vec<Schema>,
    pub not: Option<Box<Schema>>,
    /// `x-kubernetes-int-or-string`
    pub int_or_string: bool,
    /// `x-kubernetes-preserve-unknown-fields`
    pub preserve: bool,
    /// `x-kubernetes-embedded-resource`
    pub embedded: bool,
    /// `x-kubernetes-list-type`, empty if it is not given.
    pub list_type: Text,
    pub map_keys: Vec<Text>,
    /// `x-kubernetes-map-type`, empty if it is not given.
    pub map_type: Text,
    pub rules: Vec<Rule>,
}

/// The value of `additionalProperties`.
#[derive(Clone, Debug)]
pub(crate) struct Additional {
    pub allowed: bool,
    pub schema: Option<Box<Schema>>,
}

/// The value constraints of a schema.
#[derive(Clone, Debug, Default)]
pub(crate) struct Limits {
    pub required: Vec<Text>,
    pub enumeration: Vec<Value>,
    pub maximum: Option<f64>,
    pub exclusive_maximum: bool,
    pub minimum: Option<f64>,
    pub exclusive_minimum: bool,
    pub multiple_of: Option<f64>,
    pub length_max: Option<i64>,
    pub length_min: Option<i64>,
    pub pattern: Option<(Text, Result<Pattern, PatternError>)>,
    pub items_max: Option<i64>,
    pub items_min: Option<i64>,
    pub properties_max: Option<i64>,
    pub properties_min: Option<i64>,
}

/// A rule of `x-kubernetes-validations`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Rule {
    pub rule: Text,
    pub message: Text,
    pub message_expression: Text,
    /// Empty if it is not given.
    pub reason: Text,
    pub field_path: Text,
    pub optional_old_self: Option<bool>,
}

fn text(value: &Value) -> Text {
    value.as_text().cloned().unwrap_or_default()
}

fn texts(value: &Value) -> Vec<Text> {
    value.items().iter().map(text).collect()
}

impl Schema {
    /// Parses a schema. Fields of the wrong type count as absent, since the CRD was already decoded.
    pub fn read(value: &Value) -> Self {
        let list = |name: &str| value[name].items().iter().map(Self::read).collect();
        let boxed = |value: &Value| value.as_map().is_some().then(|| Box::new(Self::read(value)));
        let additional = match &value["additionalProperties"] {
            Value::Bool(allowed) => Some(Additional { allowed: *allowed, schema: None }),
            schema @ Value::Map(_) => Some(Additional { allowed: true, schema: boxed(schema) }),
            _ => None,
        };
        Self {
            ty: text(&value["type"]),
            format: text(&value["format"]),
            nullable: value["nullable"].bool(),
            has_title: !value["title"].is_empty(),
            has_description: !value["description"].is_empty(),
            default: value.get("default").filter(|default| !default.is_null()).cloned(),
            properties: value["properties"]
                .entries()
                .map(|(name, property)| (name.clone(), Self::read(property)))
                .collect(),
            additional,
            items: boxed(&value["items"]),
            limits: Limits::read(value),
            all_of: list("allOf"),
            any_of: list("anyOf"),
            one_of: list("oneOf"),
            not: boxed(&value["not"]),
            int_or_string: value["x-kubernetes-int-or-string"].bool(),
            preserve: value["x-kubernetes-preserve-unknown-fields"].bool(),
            embedded: value["x-kubernetes-embedded-resource"].bool(),
            list_type: text(&value["x-kubernetes-list-type"]),
            map_keys: texts(&value["x-kubernetes-list-map-keys"]),
            map_type: text(&value["x-kubernetes-map-type"]),
            rules: value["x-kubernetes-validations"].items().iter().map(Rule::read).collect(),
        }
    }

    pub fn property(&self, name: &str) -> Option<&Self> {
        let found = self.properties.binary_search_by(|(key, _)| key.as_str().cmp(name)).ok()?;
        Some(&self.properties[found].1)
    }

    /// Returns the schema of a field, or of the values of a map.
    pub fn child(&self, name: &str) -> Option<&Self> {
        self.property(name).or_else(|| self.additional.as_ref()?.schema.as_deref())
    }

    /// Returns whether the schema or one below it has a rule.
    pub fn has_rules(&self) -> bool {
        !self.rules.is_empty()
            || self.items.as_deref().is_some_and(Self::has_rules)
            || self.properties.iter().any(|(_, property)| property.has_rules())
            || self.additional.as_ref().and_then(|more| more.schema.as_deref()).is_some_and(Self::has_rules)
    }

    /// Finds the old item that corresponds to a new item of a `map` list.
    pub fn correlated<'a>(&self, item: &Value, old: &'a [Value]) -> Option<&'a Value> {
        if &*self.list_type != "map" || item.as_map().is_none() {
            return None;
        }
        let key_of = |item: &Value, key: &Text| {
            let default = || self.items.as_ref()?.property(key)?.default.clone();
            item.get(key).cloned().or_else(default)
        };
        old.iter().find(|other| {
            other.as_map().is_some()
                && self.map_keys.iter().all(|key| key_of(item, key) == key_of(other, key))
        })
    }
}

impl Limits {
    fn read(value: &Value) -> Self {
        let pattern = value["pattern"].as_text().filter(|pattern| !pattern.is_empty());
        Self {
            required: texts(&value["required"]),
            enumeration: value["enum"].items().to_vec(),
            maximum: value["maximum"].as_f64(),
            exclusive_maximum: value["exclusiveMaximum"].bool(),
            minimum: value["minimum"].as_f64(),
            exclusive_minimum: value["exclusiveMinimum"].bool(),
            multiple_of: value["multipleOf"].as_f64(),
            length_max: value["maxLength"].as_i64(),
            length_min: value["minLength"].as_i64(),
            pattern: pattern.map(|pattern| (pattern.clone(), Pattern::new(pattern))),
            items_max: value["maxItems"].as_i64(),
            items_min: value["minItems"].as_i64(),
            properties_max: value["maxProperties"].as_i64(),
            properties_min: value["minProperties"].as_i64(),
        }
    }
}

impl Rule {
    fn read(value: &Value) -> Self {
        Self {
            rule: text(&value["rule"]),
            message: text(&value["message"]),
            message_expression: text(&value["messageExpression"]),
            reason: text(&value["reason"]),
            field_path: text(&value["fieldPath"]),
            optional_old_self: value["optionalOldSelf"].as_bool(),
        }
    }

    /// Returns the rule's name in error messages: its `message`, or else its expression.
    pub fn shown(&self) -> &str {
        if self.message.is_empty() { self.rule.trim() } else { self.message.trim() }
    }
}
