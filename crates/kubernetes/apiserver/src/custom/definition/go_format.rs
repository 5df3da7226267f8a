//! Formats parts of a CRD for error messages like upstream's internal types, with Go field names.
//!
//! Upstream: `types.go` and `types_jsonschema.go` in `k8s.io/apiextensions-apiserver/pkg/apis/apiextensions`.

use object::{Value, json};

/// How a field is formatted, including its value when absent.
#[derive(Clone, Copy)]
enum FieldFormat {
    /// A string, never null.
    Text,
    Flag,
    /// Any nullable value.
    Plain,
    Schema,
    Schemas,
    SchemaMap,
    Items,
    Additional,
    Rules,
    List(&'static [(&'static str, &'static str, FieldFormat)]),
    Object(&'static [(&'static str, &'static str, FieldFormat)]),
}

/// The Go name, JSON name and format of each field.
type Fields = &'static [(&'static str, &'static str, FieldFormat)];

const SCHEMA: Fields = &[
    ("ID", "id", FieldFormat::Text),
    ("Schema", "$schema", FieldFormat::Text),
    ("Ref", "$ref", FieldFormat::Plain),
    ("Description", "description", FieldFormat::Text),
    ("Type", "type", FieldFormat::Text),
    ("Nullable", "nullable", FieldFormat::Flag),
    ("Format", "format", FieldFormat::Text),
    ("Title", "title", FieldFormat::Text),
    ("Default", "default", FieldFormat::Plain),
    ("Maximum", "maximum", FieldFormat::Plain),
    ("ExclusiveMaximum", "exclusiveMaximum", FieldFormat::Flag),
    ("Minimum", "minimum", FieldFormat::Plain),
    ("ExclusiveMinimum", "exclusiveMinimum", FieldFormat::Flag),
    ("MaxLength", "maxLength", FieldFormat::Plain),
    ("MinLength", "minLength", FieldFormat::Plain),
    ("Pattern", "pattern", FieldFormat::Text),
    ("MaxItems", "maxItems", FieldFormat::Plain),
    ("MinItems", "minItems", FieldFormat::Plain),
    ("UniqueItems", "uniqueItems", FieldFormat::Flag),
    ("MultipleOf", "multipleOf", FieldFormat::Plain),
    ("Enum", "enum", FieldFormat::Plain),
    ("MaxProperties", "maxProperties", FieldFormat::Plain),
    ("MinProperties", "minProperties", FieldFormat::Plain),
    ("Required", "required", FieldFormat::Plain),
    ("Items", "items", FieldFormat::Items),
    ("AllOf", "allOf", FieldFormat::Schemas),
    ("OneOf", "oneOf", FieldFormat::Schemas),
    ("AnyOf", "anyOf", FieldFormat::Schemas),
    ("Not", "not", FieldFormat::Schema),
    ("Properties", "properties", FieldFormat::SchemaMap),
    ("AdditionalProperties", "additionalProperties", FieldFormat::Additional),
    ("PatternProperties", "patternProperties", FieldFormat::SchemaMap),
    ("Dependencies", "dependencies", FieldFormat::Plain),
    ("AdditionalItems", "additionalItems", FieldFormat::Additional),
    ("Definitions", "definitions", FieldFormat::SchemaMap),
    ("ExternalDocs", "externalDocs", FieldFormat::Plain),
    ("Example", "example", FieldFormat::Plain),
    ("XPreserveUnknownFields", "x-kubernetes-preserve-unknown-fields", FieldFormat::Plain),
    ("XEmbeddedResource", "x-kubernetes-embedded-resource", FieldFormat::Flag),
    ("XIntOrString", "x-kubernetes-int-or-string", FieldFormat::Flag),
    ("XListMapKeys", "x-kubernetes-list-map-keys", FieldFormat::Plain),
    ("XListType", "x-kubernetes-list-type", FieldFormat::Plain),
    ("XMapType", "x-kubernetes-map-type", FieldFormat::Plain),
    ("XValidations", "x-kubernetes-validations", FieldFormat::Rules),
];

const RULE: Fields = &[
    ("Rule", "rule", FieldFormat::Text),
    ("Message", "message", FieldFormat::Text),
    ("MessageExpression", "messageExpression", FieldFormat::Text),
    ("Reason", "reason", FieldFormat::Plain),
    ("FieldPath", "fieldPath", FieldFormat::Text),
    ("OptionalOldSelf", "optionalOldSelf", FieldFormat::Plain),
];

const COLUMN: Fields = &[
    ("Name", "name", FieldFormat::Text),
    ("Type", "type", FieldFormat::Text),
    ("Format", "format", FieldFormat::Text),
    ("Description", "description", FieldFormat::Text),
    ("Priority", "priority", FieldFormat::Plain),
    ("JSONPath", "jsonPath", FieldFormat::Text),
];

const VERSION: Fields = &[
    ("Name", "name", FieldFormat::Text),
    ("Served", "served", FieldFormat::Flag),
    ("Storage", "storage", FieldFormat::Flag),
    ("Deprecated", "deprecated", FieldFormat::Flag),
    ("DeprecationWarning", "deprecationWarning", FieldFormat::Plain),
    ("Schema", "schema", FieldFormat::Object(&[("OpenAPIV3Schema", "openAPIV3Schema", FieldFormat::Schema)])),
    (
        "Subresources",
        "subresources",
        FieldFormat::Object(&[
            ("Status", "status", FieldFormat::Plain),
            (
                "Scale",
                "scale",
                FieldFormat::Object(&[
                    ("SpecReplicasPath", "specReplicasPath", FieldFormat::Text),
                    ("StatusReplicasPath", "statusReplicasPath", FieldFormat::Text),
                    ("LabelSelectorPath", "labelSelectorPath", FieldFormat::Plain),
                ]),
            ),
        ]),
    ),
    ("AdditionalPrinterColumns", "additionalPrinterColumns", FieldFormat::List(COLUMN)),
    (
        "SelectableFields",
        "selectableFields",
        FieldFormat::List(&[("JSONPath", "jsonPath", FieldFormat::Text)]),
    ),
];

pub(super) fn versions(versions: &[Value]) -> String {
    list(versions.iter().map(|version| object(version, VERSION)))
}

pub(super) fn schema(schema: &Value) -> String {
    object(schema, SCHEMA)
}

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

/// Serializes a value like Go's JSON encoder, with HTML escaping.
fn plain(value: &Value) -> String {
    json::to_string(value).replace('<', "\\u003c").replace('>', "\\u003e").replace('&', "\\u0026")
}

fn field(value: &Value, kind: FieldFormat) -> String {
    match (value, kind) {
        (Value::Null, FieldFormat::Text) => "\"\"".to_owned(),
        (Value::Null, FieldFormat::Flag) => "false".to_owned(),
        (Value::Null, _) => "null".to_owned(),
        (_, FieldFormat::Schema) => schema(value),
        (_, FieldFormat::Schemas) => list(value.items().iter().map(schema)),
        (_, FieldFormat::SchemaMap) => {
            let entries = value
                .entries()
                .map(|(key, value)| format!("{}:{}", plain(&key.as_str().into()), schema(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
        }
        (Value::List(_), FieldFormat::Items) => {
            format!("{{\"Schema\":null,\"JSONSchemas\":{}}}", list(value.items().iter().map(schema)))
        }
        (_, FieldFormat::Items) => format!("{{\"Schema\":{},\"JSONSchemas\":null}}", schema(value)),
        (Value::Bool(allows), FieldFormat::Additional) => format!("{{\"Allows\":{allows},\"Schema\":null}}"),
        (_, FieldFormat::Additional) => format!("{{\"Allows\":true,\"Schema\":{}}}", schema(value)),
        (_, FieldFormat::Rules) => list(value.items().iter().map(rule)),
        (_, FieldFormat::List(fields)) => list(value.items().iter().map(|item| object(item, fields))),
        (_, FieldFormat::Object(fields)) => object(value, fields),
        _ => plain(value),
    }
}
