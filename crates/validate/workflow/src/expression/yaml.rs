//! The layout of `toyaml`, which is the default of the Go library `gopkg.in/yaml.v3`.

use object::{Value, json, yaml};

const INDENT: usize = 4;

/// Formats a value as YAML. Unlike kubectl, it indents by four spaces, and indents lists too.
pub(super) fn to_string(value: &Value) -> String {
    block(value, 0, INDENT) + "\n"
}

/// Formats a value whose first line is already at `column`. The lines of a long text start at `text_column`.
fn block(value: &Value, column: usize, text_column: usize) -> String {
    let lines: Vec<String> = match value {
        _ if !has_children(value) => return scalar(value, text_column),
        Value::List(items) => {
            items.iter().map(|item| format!("- {}", block(item, column + 2, column + 2))).collect()
        }
        _ => {
            let inner = (column / INDENT + 1) * INDENT;
            let entry = |(key, item): (&object::Key, &Value)| {
                let gap = if has_children(item) { new_line(inner) } else { " ".to_owned() };
                let key = Value::from(key.as_str());
                let key = if key.str().contains('\n') { json::to_string(&key) } else { scalar(&key, inner) };
                format!("{key}:{gap}{}", block(item, inner, inner))
            };
            value.entries().map(entry).collect()
        }
    };
    lines.join(&new_line(column))
}

fn has_children(value: &Value) -> bool {
    !value.items().is_empty() || value.entries().next().is_some()
}

fn new_line(column: usize) -> String {
    format!("\n{}", " ".repeat(column))
}

fn scalar(value: &Value, column: usize) -> String {
    let written = yaml::to_string(value);
    match written.trim_end_matches('\n').split_once('\n') {
        None => written.trim_end_matches('\n').to_owned(),
        Some((header @ ("|" | "|-"), _)) => {
            std::iter::once(header).chain(value.str().lines()).collect::<Vec<_>>().join(&new_line(column))
        }
        Some(_) => json::to_string(value),
    }
}
