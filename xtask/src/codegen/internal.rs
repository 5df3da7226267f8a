//! The table of upstream's internal types, for API server error messages that print a whole struct.
//!
//! Such a struct is printed with the names and in the order of its Go fields, including empty ones. Line formats (fields are
//! separated by spaces):
//! - `struct NAME`: a struct, such as `core.PodSpec`;
//! - ` FIELD SHAPE`, below its struct: a shape is `*`, `[]` or `{}` before another one, or `string`, `number`, `bool`,
//!   `any`, `quantity`, or the name of a struct;
//! - ` - SHAPE`: a struct whose fields are inlined.
//!
//! The types come from one release, because the fields that change between releases are seldom printed.

use std::collections::BTreeMap;

use super::releases::Release;
use super::{Outcome, table};

/// The release whose types are read.
const MINOR: u8 = 36;

const GROUPS: [&str; 12] = [
    "admissionregistration",
    "apps",
    "autoscaling",
    "batch",
    "core",
    "discovery",
    "flowcontrol",
    "networking",
    "node",
    "policy",
    "rbac",
    "storage",
];

/// A Go type declaration: a struct or an alias.
enum TypeDeclaration {
    Struct(Vec<(String, String)>),
    Alias(String),
}

pub fn table(releases: &[Release]) -> Outcome<String> {
    let release = releases.iter().find(|release| release.minor == MINOR);
    let release = release.ok_or_else(|| format!("no module of 1.{MINOR}"))?;
    let mut types = BTreeMap::new();
    for group in GROUPS {
        declarations(group, &release.text(&format!("pkg/apis/{group}/types.go"))?, &mut types);
    }
    let mut content = String::new();
    for (name, declared) in &types {
        let TypeDeclaration::Struct(fields) = declared else { continue };
        let short = name.rsplit('.').next().unwrap_or(name);
        // Error messages never print lists or top-level kinds.
        if fields.iter().any(|(_, shape)| shape == "metav1.TypeMeta" || shape == "metav1.ListMeta") {
            continue;
        }
        content.push_str(&format!("struct {name}\n"));
        for (field, shape) in fields {
            let group = name.strip_suffix(short).unwrap_or("").trim_end_matches('.');
            content.push_str(&format!(" {field} {}\n", resolved(shape, group, &types)));
        }
    }
    Ok(table::with_head("Upstream's internal types.", &["pkg/apis/*/types.go"], &content))
}

/// Reads the declarations of a file; gofmt has put each field on a line of its own.
fn declarations(group: &str, source: &str, types: &mut BTreeMap<String, TypeDeclaration>) {
    let mut open: Option<(String, Vec<(String, String)>)> = None;
    for line in source.lines() {
        let code = line.split("//").next().unwrap_or("").trim_end();
        if let Some((name, fields)) = &mut open {
            if code == "}" {
                types.insert(std::mem::take(name), TypeDeclaration::Struct(std::mem::take(fields)));
                open = None;
            } else if let Some(field) = code.strip_prefix('\t').filter(|code| !code.starts_with('\t')) {
                let words: Vec<&str> = field.split_whitespace().collect();
                match words[..] {
                    [embedded] => fields.push(("-".to_owned(), embedded.to_owned())),
                    [name, shape, ..] => fields.push((name.to_owned(), shape.to_owned())),
                    [] => {}
                }
            }
        } else if let Some(rest) = code.strip_prefix("type ") {
            let words: Vec<&str> = rest.split_whitespace().collect();
            match words[..] {
                [name, "struct", "{"] => open = Some((format!("{group}.{name}"), Vec::new())),
                [name, shape] => {
                    drop(types.insert(format!("{group}.{name}"), TypeDeclaration::Alias(shape.to_owned())))
                }
                _ => {}
            }
        }
    }
}

/// Writes a Go type as a shape.
fn resolved(shape: &str, group: &str, types: &BTreeMap<String, TypeDeclaration>) -> String {
    for (prefix, sign) in [("*", "*"), ("[]", "[]")] {
        if let Some(rest) = shape.strip_prefix(prefix) {
            return if rest == "byte" {
                "bytes".to_owned()
            } else {
                format!("{sign}{}", resolved(rest, group, types))
            };
        }
    }
    if let Some((_, item)) = shape.strip_prefix("map[").and_then(|rest| rest.split_once(']')) {
        return format!("{{}}{}", resolved(item, group, types));
    }
    match shape {
        "string" | "types.UID" | "types.NodeName" => return "string".to_owned(),
        "bool" => return "bool".to_owned(),
        "int" | "int32" | "int64" | "uint32" | "float64" => return "number".to_owned(),
        "resource.Quantity" => return "quantity".to_owned(),
        _ => {}
    }
    let name = match shape.split_once('.') {
        None => format!("{group}.{shape}"),
        Some(("api" | "v1", name)) => format!("core.{name}"),
        Some(_) => shape.to_owned(),
    };
    match types.get(&name) {
        Some(TypeDeclaration::Struct(_)) => name,
        Some(TypeDeclaration::Alias(shape)) => {
            resolved(shape, name.split('.').next().unwrap_or(group), types)
        }
        None => match name.strip_prefix("metav1.") {
            Some(name @ ("ObjectMeta" | "LabelSelector")) => format!("meta.{name}"),
            _ => "any".to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn structs_are_read_with_their_fields_in_order() {
        let source = "type Kind string\n\ntype Box struct {\n\t// A comment.\n\tName string // more\n\tSize\n\tKinds []Kind\n\
                      \tLimits map[Kind]resource.Quantity\n}\n\ntype Size struct {\n\tWidth *int32\n}\n";
        let mut types = BTreeMap::new();
        declarations("core", source, &mut types);
        let Some(TypeDeclaration::Struct(fields)) = types.get("core.Box") else {
            panic!("no struct was read")
        };
        let shapes: Vec<String> = fields
            .iter()
            .map(|(name, shape)| format!("{name} {}", resolved(shape, "core", &types)))
            .collect();
        assert_eq!(shapes, ["Name string", "- core.Size", "Kinds []string", "Limits {}quantity"]);
    }
}
