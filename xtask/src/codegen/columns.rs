//! Generates the table of printer columns, which `kubectl get` shows.
//!
//! Upstream registers the columns in Go code, one list per kind, and takes most descriptions from the field
//! documentation. Both files have one entry per line, so they are parsed line by line. An unrecognized line
//! is an error.

use std::collections::BTreeMap;

use super::Outcome;
use super::enums::short_name;
use super::gotext::quoted;
use super::releases::Release;
use super::table::with_head;

const PRINTERS: &str = "pkg/printers/internalversion/printers.go";
const DOCUMENTATION: &str = "pkg/generated/openapi/zz_generated.openapi.go";

/// How far a field's name and its description are indented in [`DOCUMENTATION`].
const FIELD_INDENT: usize = 5;
const DESCRIPTION_INDENT: usize = 7;

/// A row of the table, and the field whose documentation describes the column.
struct Column {
    head: String,
    described_by: Option<String>,
}

/// Generates the table from a single release.
pub fn table(release: &Release) -> Outcome<String> {
    let source = release.text(PRINTERS)?;
    let error_at = |line: &str| format!("1.{} {PRINTERS}: {line}", release.minor);
    let texts = field_texts(release)?;

    // Column lists by variable name, the list that each print function uses, and the kind that it prints.
    let mut lists: BTreeMap<&str, Vec<Column>> = BTreeMap::new();
    let mut current_list = None;
    let mut printers: Vec<(&str, &str)> = Vec::new();
    let mut kinds: BTreeMap<&str, &str> = BTreeMap::new();

    for line in source.lines() {
        let code = line.trim();
        if let Some((name, _)) = code.split_once("[]metav1.TableColumnDefinition{") {
            current_list = Some(name.split_whitespace().next().ok_or_else(|| error_at(line))?);
        } else if code.starts_with("{Name: ") {
            let column = column(code, &source).ok_or_else(|| error_at(line))?;
            lists.entry(current_list.ok_or_else(|| error_at(line))?).or_default().push(column);
        } else if let Some((_, call)) = code.split_once("h.TableHandler(") {
            let (list, printer) = call.split_once(", ").ok_or_else(|| error_at(line))?;
            printers.push((printer.trim_end_matches(')'), list));
        } else if let Some((printer, parameters)) =
            code.strip_prefix("func print").and_then(|rest| rest.split_once('('))
        {
            let kind = parameters.split_once('*').and_then(|(_, rest)| rest.split_once(','));
            let kind = kind.and_then(|(ty, _)| ty.split_once('.'));
            kinds.extend(kind.map(|(_, kind)| (printer, kind)));
        }
    }

    let mut content = String::new();
    let mut used: Vec<&String> =
        lists.values().flatten().filter_map(|column| column.described_by.as_ref()).collect();
    used.sort();
    used.dedup();
    for name in used {
        // Some names are misspelt upstream, which gives an empty description.
        if let Some(text) = texts.get(name) {
            content.push_str(&format!("text {name} \"{text}\"\n"));
        }
    }

    for (printer, list) in printers {
        let kind = printer.strip_prefix("print").and_then(|name| kinds.get(name));
        let kind = kind.ok_or_else(|| error_at(printer))?;
        if kind.ends_with("List") {
            continue;
        }
        content.push_str(&format!("kind {kind}\n"));
        for column in lists.get(list).ok_or_else(|| error_at(list))? {
            let text = column.described_by.as_deref().filter(|name| texts.contains_key(*name));
            content.push_str(&format!("{}{}\n", column.head, text.unwrap_or_default()));
        }
    }
    Ok(with_head("The columns of tables for people.", &[PRINTERS, DOCUMENTATION], &content))
}

/// Reads `{Name: "Node", Type: "string", Priority: 1, Description: apiv1.PodSpec{}.SwaggerDoc()["nodeName"]},`.
fn column(code: &str, source: &str) -> Option<Column> {
    let code = code.strip_prefix('{')?.strip_suffix("},")?;
    let (head, description) = code.split_once("Description: ")?;
    let value = |name: &str| head.split_once(name).and_then(|(_, rest)| quoted(rest));
    let priority = head.split_once("Priority: ").and_then(|(_, rest)| rest.split(',').next()).unwrap_or("0");
    let head =
        format!("{}|{}|{}|{priority}|", value("Name: ")?, value("Type: ")?, value("Format: ").unwrap_or(""));
    if description.starts_with('"') {
        return Some(Column { head: head + description, described_by: None });
    }
    // `apiv1.Event{}.InvolvedObject.SwaggerDoc()` is the documentation of the type of that field.
    let description = description.replace("Event{}.InvolvedObject", "ObjectReference{}");
    let (ty, field) = description.split_once("{}.SwaggerDoc()[")?;
    let (package, ty) = ty.split_once('.')?;
    let import = source.lines().find_map(|line| line.trim().strip_prefix(package)?.strip_prefix(' '))?;
    let mut path = quoted(import)?.rsplit('/');
    let version = path.next()?;
    let group = path.next()?;
    Some(Column { head, described_by: Some(format!("{group}.{version}.{ty}.{}", quoted(field)?)) })
}

/// Reads the documentation of all fields, by the type's short name and the field's; escaped as Go does it.
fn field_texts(release: &Release) -> Outcome<BTreeMap<String, String>> {
    let source = release.text(DOCUMENTATION)?;
    let mut texts = BTreeMap::new();
    let mut owner = None;
    let mut field = None;
    for line in source.lines() {
        let code = line.trim_start_matches('\t');
        let indent = line.len() - code.len();
        if let Some(rest) = line.strip_prefix("func schema_") {
            owner = rest.split_once('(').and_then(|(function, _)| short_name(function));
            field = None;
        } else if indent == FIELD_INDENT && code.ends_with(": {") {
            field = quoted(code);
        } else if indent == DESCRIPTION_INDENT
            && let Some(text) = code.strip_prefix("Description: \"").and_then(|rest| rest.strip_suffix("\","))
            && let (Some(owner), Some(field)) = (&owner, field)
        {
            // The list of enum values appears only in the published schema.
            let text = text.split(r"\n\nPossible enum values:").next().unwrap_or(text);
            texts.insert(format!("{owner}.{field}"), text.to_owned());
        }
    }
    Ok(texts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_column_has_the_source_of_its_description() {
        let source = "\tapiv1 \"k8s.io/api/core/v1\"\n";
        let check = |code: &str, expected: Option<(&str, Option<&str>)>| {
            let read = column(code, source);
            let read = read.as_ref().map(|column| (&*column.head, column.described_by.as_deref()));
            assert_eq!(read, expected);
        };
        check(
            r#"{Name: "Node", Type: "string", Priority: 1, Description: apiv1.PodSpec{}.SwaggerDoc()["nodeName"]},"#,
            Some(("Node|string||1|", Some("core.v1.PodSpec.nodeName"))),
        );
        check(
            r#"{Name: "Ready", Type: "string", Format: "name", Description: "How ready."},"#,
            Some((r#"Ready|string|name|0|"How ready.""#, None)),
        );
        check(r#"{Name: "Node", Type: "string", Description: nowhere.A{}.SwaggerDoc()["b"]},"#, None);
        check(r#"{Name: "Node", Type: "string"},"#, None);
    }
}
