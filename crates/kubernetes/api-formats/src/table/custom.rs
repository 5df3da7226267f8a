//! The columns that a CustomResourceDefinition declares.
//!
//! Upstream: `pkg/registry/customresource/tableconvertor/tableconvertor.go` of `k8s.io/apiextensions-apiserver`.

use super::cells::Cells;
use super::columns::definition;
use crate::age::since;
use object::{JsonPath, Time, Value, json, value};

/// The cell of one declared column.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct CustomColumn {
    path: JsonPath,
    kind: String,
}

/// Parses `additionalPrinterColumns`. Without any, the table shows the age.
///
/// `name` and `age` are the descriptions of the implicit columns. As upstream, an invalid path drops its
/// column and all later ones.
pub(super) fn read(declared: &Value, name: Value, age: Value) -> (Value, Vec<CustomColumn>) {
    let by_default = value!([
        {"name": "Age", "type": "date", "description": age, "jsonPath": ".metadata.creationTimestamp"}
    ]);
    let declared = if declared.items().is_empty() { &by_default } else { declared };
    let mut definitions = vec![definition("Name", "string", "name", name, 0)];
    let mut columns = Vec::new();
    for column in declared.items() {
        let path = column["jsonPath"].str();
        let Some(read) = JsonPath::parse(path) else { break };
        let description = match column["description"].str() {
            "" => format!("Custom resource definition column (in JSONPath format): {path}"),
            text => text.to_owned(),
        };
        let kind = column["type"].str();
        let format = column["format"].str();
        let priority = column["priority"].int();
        definitions.push(definition(column["name"].str(), kind, format, description.into(), priority));
        columns.push(CustomColumn { path: read, kind: kind.to_owned() });
    }
    (definitions.into(), columns)
}

/// Returns the cells of a custom resource.
pub(super) fn cells(columns: &[CustomColumn], object: &Value, now: Time) -> Cells {
    let mut cells = vec![Value::from(object["metadata"]["name"].str())];
    cells.extend(columns.iter().map(|column| column.cell(object, now)));
    cells
}

impl CustomColumn {
    fn cell(&self, object: &Value, now: Time) -> Value {
        let Some(found) = self.path.first(object) else { return Value::Null };
        match (self.kind.as_str(), &found) {
            ("string", _) => text(&found).into(),
            ("integer", Value::Int(_)) | ("boolean", Value::Bool(_)) => found,
            ("integer", Value::Float(fraction)) => Value::Int(*fraction as i64),
            ("number", Value::Int(_) | Value::Float(_)) => found,
            ("date", Value::Str(text)) if matches!(&**text, "" | "null") => "<unknown>".into(),
            ("date", Value::Str(_)) if found.as_time().is_none() => "<invalid>".into(),
            ("date", Value::Str(_)) => since(&found, now).into(),
            _ => Value::Null,
        }
    }
}

/// Formats any value for a string column, like Go's `fmt` and `encoding/json`.
fn text(value: &Value) -> String {
    match value {
        Value::Null => "<no value>".to_owned(),
        Value::Str(text) => text.to_string(),
        Value::Float(number) => go_float(*number),
        // Go escapes HTML characters, which in JSON occur only inside strings.
        Value::Map(_) | Value::List(_) => {
            let json = json::to_string(value);
            json.replace('&', "\\u0026").replace('<', "\\u003c").replace('>', "\\u003e")
        }
        scalar => json::to_string(scalar),
    }
}

/// Formats a float like Go's `%v`: the shortest exact digits, with an exponent where Go uses one.
fn go_float(number: f64) -> String {
    let scientific = format!("{number:e}");
    let exponent: i32 =
        scientific.split_once('e').and_then(|(_, exponent)| exponent.parse().ok()).unwrap_or(0);
    if (-4..21).contains(&exponent) {
        return number.to_string();
    }
    let (digits, _) = scientific.split_once('e').unwrap_or((&scientific, ""));
    format!("{digits}e{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_as_go_writes_them() {
        for (number, expected) in
            [(1.5, "1.5"), (3.0, "3"), (1e20, "100000000000000000000"), (1e21, "1e+21"), (0.00001, "1e-05")]
        {
            assert_eq!(go_float(number), expected);
        }
    }
}
