//! The columns of built-in kinds, read from the committed table.

use object::{Value, json, value};
use std::collections::BTreeMap;

const COLUMNS: &str = include_str!("../../tables/columns.txt");

/// Returns the column definitions by kind, in wire form.
pub(super) fn by_kind() -> BTreeMap<&'static str, Value> {
    read(COLUMNS).unwrap_or_else(|line| panic!("a committed table is broken: columns.txt: {line}"))
}

/// Parses the table, or returns its first malformed line.
fn read(text: &str) -> Result<BTreeMap<&str, Value>, &str> {
    let mut texts = BTreeMap::new();
    let mut kinds: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    let mut kind = "";
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        if let Some(rest) = line.strip_prefix("text ") {
            let (name, text) = rest.split_once(' ').ok_or(line)?;
            texts.insert(name, literal(text).ok_or(line)?);
        } else if let Some(name) = line.strip_prefix("kind ") {
            kind = name;
        } else {
            let columns = kinds.entry(kind).or_default();
            columns.push(column(line, &texts).ok_or(line)?);
        }
    }
    Ok(kinds.into_iter().map(|(kind, columns)| (kind, Value::from(columns))).collect())
}

/// Parses `NAME|TYPE|FORMAT|PRIORITY|DESCRIPTION`. The description is a quoted string, the name of one, or
/// empty.
fn column(line: &str, texts: &BTreeMap<&str, Value>) -> Option<Value> {
    let mut parts = line.splitn(5, '|');
    let name = parts.next()?;
    let ty = parts.next()?;
    let format = parts.next()?;
    let priority: i64 = parts.next()?.parse().ok()?;
    let description = match parts.next()? {
        "" => Value::from(""),
        text if text.starts_with('"') => literal(text)?,
        name => texts.get(name)?.clone(),
    };
    Some(definition(name, ty, format, description, priority))
}

/// Parses a Go string literal. Upstream's descriptions use only escapes that JSON also has.
fn literal(text: &str) -> Option<Value> {
    json::parse(text.as_bytes()).ok()
}

pub(super) fn definition(name: &str, ty: &str, format: &str, description: Value, priority: i64) -> Value {
    value!({"name": name, "type": ty, "format": format, "description": description, "priority": priority})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_errors_name_the_line() {
        assert_eq!(
            read("kind Pod\nName|string|name|0|\"a\""),
            read("# x\nkind Pod\nName|string|name|0|\"a\"")
        );
        assert_eq!(read("kind Pod\nName|string|name"), Err("Name|string|name"));
        assert_eq!(read("kind Pod\nName|string||0|core.v1.Pod"), Err("Name|string||0|core.v1.Pod"));
    }

    #[test]
    fn descriptions_are_literals_or_references() {
        let read =
            read("text a.b \"x\\ny\"\nkind Pod\nA|string|name|0|a.b\nB|integer||1|\n").expect("it is right");
        let expected = value!([
            {"name": "A", "type": "string", "format": "name", "description": "x\ny", "priority": 0},
            {"name": "B", "type": "integer", "format": "", "description": "", "priority": 1},
        ]);
        assert_eq!(read["Pod"], expected);
    }
}
