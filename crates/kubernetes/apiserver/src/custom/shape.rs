//! Derives CEL types from a CRD schema.
//!
//! Upstream: `SchemaDeclType` in `k8s.io/apiserver/pkg/cel/common/schemas.go`. The size bounds feed the cost
//! estimate.

use super::schema::Schema;
use cel::{Field, Fields, ListIdentity, REQUEST_BYTES_MAX, Shape, ShapeKind, escape};
use std::sync::Arc;

/// Returns the shape of a schema, or `None` if rules cannot access it. `root` is true for a whole object, and
/// `name` is the type name.
pub(crate) fn shape(schema: &Schema, root: bool, name: &str) -> Option<Shape> {
    let limits = &schema.limits;
    // The largest possible request, less the enclosing quotes or brackets.
    let text_max = REQUEST_BYTES_MAX - 2;
    let declared = |max: Option<i64>| max.map(|max| u64::try_from(max).unwrap_or(0));

    let mut shape = if schema.int_or_string {
        let elements_max = declared(limits.length_max).map_or(text_max, |max| max.saturating_mul(4));
        Shape { elements_max, ..Shape::new(ShapeKind::IntOrString) }
    } else {
        match &*schema.ty {
            "array" => {
                let items = schema.items.as_ref()?;
                let inner = self::shape(items, items.embedded, &format!("{name}.@idx"))?;
                let elements_max = declared(limits.items_max).unwrap_or(text_max / (inner.bytes_min + 1));
                let identity = match &*schema.list_type {
                    "set" => ListIdentity::Set,
                    "map" => ListIdentity::Keys(
                        schema.map_keys.iter().filter_map(|key| escape(key)).map(Into::into).collect(),
                    ),
                    _ => ListIdentity::Place,
                };
                Shape { elements_max, ..Shape::new(ShapeKind::List(Arc::new(inner), identity)) }
            }
            "object" => match schema.additional.as_ref().and_then(|additional| additional.schema.as_ref()) {
                Some(values) if !root => {
                    let inner = self::shape(values, values.embedded, &format!("{name}.@elem"))?;
                    let fitting = text_max / (inner.bytes_min + 6);
                    let elements_max = declared(limits.properties_max).unwrap_or(fitting);
                    Shape { elements_max, ..Shape::new(ShapeKind::Map(Arc::new(inner))) }
                }
                _ => object(schema, root, name),
            },
            "string" => {
                let (form, longest, bytes_min) = match &*schema.format {
                    "byte" => (ShapeKind::Bytes, text_max, 2),
                    "duration" => (ShapeKind::Duration, 32, 3),
                    "date" => (ShapeKind::Date, 12, 12),
                    "date-time" => (ShapeKind::Timestamp, 32, 21),
                    _ => (ShapeKind::String, text_max, 2),
                };
                let texts = limits.enumeration.iter().filter_map(|value| value.as_str());
                let elements_max = match (&form, declared(limits.length_max)) {
                    (ShapeKind::Bytes, Some(max)) => max,
                    // `maxLength` counts characters, each of which takes up to four bytes.
                    (ShapeKind::String, Some(max)) => max.saturating_mul(4),
                    (ShapeKind::String, None) if !limits.enumeration.is_empty() => {
                        texts.map(str::len).max().unwrap_or(0) as u64
                    }
                    _ => longest,
                };
                Shape { elements_max, bytes_min, ..Shape::new(form) }
            }
            "boolean" => Shape::new(ShapeKind::Bool),
            "number" => Shape::new(ShapeKind::Double),
            "integer" => Shape::new(ShapeKind::Int),
            _ => return None,
        }
    };

    shape.nullable = schema.nullable;
    Some(shape)
}

fn object(schema: &Schema, root: bool, name: &str) -> Shape {
    let mut fields = Vec::new();
    let mut bytes_min = 2;
    for (key, property) in &schema.properties {
        let key = key.as_str();
        if root && matches!(key, "kind" | "apiVersion" | "metadata") {
            continue;
        }
        let Some(inner) = shape(property, property.embedded, &format!("{name}.{key}")) else { continue };
        if schema.limits.required.iter().any(|required| **required == *key) && property.default.is_none() {
            bytes_min += key.len() as u64 + inner.bytes_min + 4;
        }
        if let Some(escaped) = escape(key) {
            fields.push(Field { name: escaped.into(), key: key.into(), shape: Arc::new(inner) });
        }
    }
    if root {
        // Every object has these fields, regardless of its schema.
        let text = Arc::new(Shape::text(REQUEST_BYTES_MAX - 2));
        let field = |name: &str, shape: &Arc<Shape>| Field {
            name: name.into(),
            key: name.into(),
            shape: shape.clone(),
        };
        let named = vec![field("name", &text), field("generateName", &text)];
        let metadata = ShapeKind::Object(Arc::new(Fields::new(&format!("{name}.metadata"), named)));
        fields.push(field("metadata", &Arc::new(Shape::new(metadata))));
        fields.extend(["kind", "apiVersion"].map(|name| field(name, &text)));
    }
    Shape { bytes_min, ..Shape::new(ShapeKind::Object(Arc::new(Fields::new(name, fields)))) }
}

/// Returns how many values of a shape fit into one request, the fallback bound for their number.
pub(crate) fn count_max(shape: &Shape) -> u64 {
    REQUEST_BYTES_MAX / (shape.bytes_min + 1)
}

#[cfg(test)]
mod tests {
    use super::{Schema, shape};
    use cel::{COST_MAX, Environment, Val};
    use object::json;
    use std::fmt::Write;

    /// Replays upstream's type errors, cost estimates and results for rules on a schema that uses every
    /// feature.
    #[test]
    fn schema_determines_rule_types_and_costs() {
        let mut lines = include_str!("../../tests/fixtures/rules.jsonl").lines();
        let read = |line: &str| json::parse(line.as_bytes()).expect("a recorded line is JSON");
        let frame = read(lines.next().expect("the first line has the schema"));
        let declared = shape(&Schema::read(&frame["schema"]), false, "selfType").expect("a type");
        let environment = Environment::new().with("self", declared.clone()).with("oldSelf", declared.clone());

        let mut differences = String::new();
        let mut equal = 0;

        for row in lines.map(read) {
            let source = row["expr"].str();
            let (expected, actual) = match environment.compile(source) {
                Err(issues) => (row["error"].str().to_owned(), issues.to_string()),
                Ok(program) => {
                    let bind = |name: &str| Some(Val::bind(&frame[name], &declared).expect("it fits"));
                    let inputs = [bind("self"), bind("oldSelf")];
                    let outcome = program.evaluate(&inputs, COST_MAX);
                    let value = match &outcome.value {
                        Ok(value) => value.as_bool().map_or_else(|| "…".to_owned(), |flag| flag.to_string()),
                        Err(detail) => format!("fault {detail}"),
                    };
                    let (min, max) = program.cost();
                    let actual = format!("{} {min} {max} {value}", program.output());

                    let estimate = row["estimate"].items();
                    let detail = row["evalError"].str();
                    let value = row["value"].str();
                    let value = match value {
                        "" => format!("fault {detail}"),
                        "true" | "false" => value.to_owned(),
                        _ => "…".to_owned(),
                    };
                    let head = if estimate.is_empty() { row["error"].str() } else { row["type"].str() };
                    let of = |at: usize| estimate.get(at).map_or("", |bound| bound.str());
                    (format!("{head} {} {} {value}", of(0), of(1)), actual)
                }
            };

            if expected == actual {
                equal += 1;
            } else {
                writeln!(differences, "{source}\n  expected {expected}\n  actual   {actual}").expect("text");
            }
        }

        assert!(differences.is_empty(), "{equal} are equal, but:\n{differences}");
    }
}
