//! Parts of definitions as error messages show them: the fields of the real server's internal types, by their Go
//! names.
//!
//! Upstream: `types.go` and `types_jsonschema.go` in `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions`.

use object::{Value, json};

/// How a field is written: what stands there when it is absent, or what it is made of.
#[derive(Clone, Copy)]
enum Kind {
    /// Text, never null.
    Text,
    Flag,
    /// Anything that may be null.
    Plain,
    Schema,
    Schemas,
    SchemaMap,
    Items,
    Additional,
    Rules,
    List(&'static [(&'static str, &'static str, Kind)]),
    Object(&'static [(&'static str, &'static str, Kind)]),
}

/// Go's name, the name in JSON, and how it is written.
type Fields = &'static [(&'static str, &'static str, Kind)];

const SCHEMA: Fields = &[
    ("ID", "id", Kind::Text),
    ("Schema", "$schema", Kind::Text),
    ("Ref", "$ref", Kind::Plain),
    ("Description", "description", Kind::Text),
    ("Type", "type", Kind::Text),
    ("Nullable", "nullable", Kind::Flag),
    ("Format", "format", Kind::Text),
    ("Title", "title", Kind::Text),
    ("Default", "default", Kind::Plain),
    ("Maximum", "maximum", Kind::Plain),
    ("ExclusiveMaximum", "exclusiveMaximum", Kind::Flag),
    ("Minimum", "minimum", Kind::Plain),
    ("ExclusiveMinimum", "exclusiveMinimum", Kind::Flag),
    ("MaxLength", "maxLength", Kind::Plain),
    ("MinLength", "minLength", Kind::Plain),
    ("Pattern", "pattern", Kind::Text),
    ("MaxItems", "maxItems", Kind::Plain),
    ("MinItems", "minItems", Kind::Plain),
    ("UniqueItems", "uniqueItems", Kind::Flag),
    ("MultipleOf", "multipleOf", Kind::Plain),
    ("Enum", "enum", Kind::Plain),
    ("MaxProperties", "maxProperties", Kind::Plain),
    ("MinProperties", "minProperties", Kind::Plain),
    ("Required", "required", Kind::Plain),
    ("Items", "items", Kind::Items),
    ("AllOf", "allOf", Kind::Schemas),
    ("OneOf", "oneOf", Kind::Schemas),
    ("AnyOf", "anyOf", Kind::Schemas),
    ("Not", "not", Kind::Schema),
    ("Properties", "properties", Kind::SchemaMap),
    ("AdditionalProperties", "additionalProperties", Kind::Additional),
    ("PatternProperties", "patternProperties", Kind::SchemaMap),
    ("Dependencies", "dependencies", Kind::Plain),
    ("AdditionalItems", "additionalItems", Kind::Additional),
    ("Definitions", "definitions", Kind::SchemaMap),
    ("ExternalDocs", "externalDocs", Kind::Plain),
    ("Example", "example", Kind::Plain),
    ("XPreserveUnknownFields", "x-kubernetes-preserve-unknown-fields", Kind::Plain),
    ("XEmbeddedResource", "x-kubernetes-embedded-resource", Kind::Flag),
    ("XIntOrString", "x-kubernetes-int-or-string", Kind::Flag),
    ("XListMapKeys", "x-kubernetes-list-map-keys", Kind::Plain),
    ("XListType", "x-kubernetes-list-type", Kind::Plain),
    ("XMapType", "x-kubernetes-map-type", Kind::Plain),
    ("XValidations", "x-kubernetes-validations", Kind::Rules),
];

const RULE: Fields = &[
    ("Rule", "rule", Kind::Text),
    ("Message", "message", Kind::Text),
    ("MessageExpression", "messageExpression", Kind::Text),
    ("Reason", "reason", Kind::Plain),
    ("FieldPath", "fieldPath", Kind::Text),
    ("OptionalOldSelf", "optionalOldSelf", Kind::Plain),
];

const COLUMN: Fields = &[
    ("Name", "name", Kind::Text),
    ("Type", "type", Kind::Text),
    ("Format", "format", Kind::Text),
    ("Description", "description", Kind::Text),
    ("Priority", "priority", Kind::Plain),
    ("JSONPath", "jsonPath", Kind::Text),
];

const VERSION: Fields = &[
    ("Name", "name", Kind::Text),
    ("Served", "served", Kind::Flag),
    ("Storage", "storage", Kind::Flag),
    ("Deprecated", "deprecated", Kind::Flag),
    ("DeprecationWarning", "deprecationWarning", Kind::Plain),
    ("Schema", "schema", Kind::Object(&[("OpenAPIV3Schema", "openAPIV3Schema", Kind::Schema)])),
    (
        "Subresources",
        "subresources",
        Kind::Object(&[
            ("Status", "status", Kind::Plain),
            (
                "Scale",
                "scale",
                Kind::Object(&[
                    ("SpecReplicasPath", "specReplicasPath", Kind::Text),
                    ("StatusReplicasPath", "statusReplicasPath", Kind::Text),
                    ("LabelSelectorPath", "labelSelectorPath", Kind::Plain),
                ]),
            ),
        ]),
    ),
    ("AdditionalPrinterColumns", "additionalPrinterColumns", Kind::List(COLUMN)),
    ("SelectableFields", "selectableFields", Kind::List(&[("JSONPath", "jsonPath", Kind::Text)])),
];

/// Writes the versions of a definition.
pub(super) fn versions(versions: &[Value]) -> String {
    list(versions.iter().map(|version| object(version, VERSION)))
}

/// Writes a schema.
pub(super) fn schema(schema: &Value) -> String {
    object(schema, SCHEMA)
}

/// Writes a rule.
pub(super) fn rule(rule: &Value) -> String {
    object(rule, RULE)
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(","))
}

fn object(value: &Value, fields: Fields) -> String {
    let fields = fields.iter().map(|(name, key, kind)| format!("\"{name}\":{}", field(&value[*key], *kind)));
    format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
}

/// Writes a value as Go's encoder does, which escapes what could end a script.
fn plain(value: &Value) -> String {
    json::to_string(value).replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
}

fn field(value: &Value, kind: Kind) -> String {
    match (value, kind) {
        (Value::Null, Kind::Text) => "\"\"".to_owned(),
        (Value::Null, Kind::Flag) => "false".to_owned(),
        (Value::Null, _) => "null".to_owned(),
        (_, Kind::Schema) => schema(value),
        (_, Kind::Schemas) => list(value.items().iter().map(schema)),
        (_, Kind::SchemaMap) => {
            let entries = value
                .entries()
                .map(|(key, value)| format!("{}:{}", plain(&key.as_str().into()), schema(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
        }
        (Value::List(_), Kind::Items) => {
            format!("{{\"Schema\":null,\"JSONSchemas\":{}}}", list(value.items().iter().map(schema)))
        }
        (_, Kind::Items) => format!("{{\"Schema\":{},\"JSONSchemas\":null}}", schema(value)),
        (Value::Bool(allows), Kind::Additional) => format!("{{\"Allows\":{allows},\"Schema\":null}}"),
        (_, Kind::Additional) => format!("{{\"Allows\":true,\"Schema\":{}}}", schema(value)),
        (_, Kind::Rules) => list(value.items().iter().map(rule)),
        (_, Kind::List(fields)) => list(value.items().iter().map(|item| object(item, fields))),
        (_, Kind::Object(fields)) => object(value, fields),
        _ => plain(value),
    }
}
