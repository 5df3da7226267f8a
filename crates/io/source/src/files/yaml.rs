//! YAML documents.

use super::json;
use crate::gather::{Document, File, SyntaxError};
use object::Value;
use object::yaml::{Limits, NODES_MAX, YamlError, parse_documents};

/// Without aliases, a text has no more nodes than bytes.
const NODES_PER_BYTE_MAX: usize = 1;

/// What troubleshoot writes over addresses and credentials in a support bundle, without regard to YAML syntax.
const REDACTED: &str = "***HIDDEN***";

/// Returns how many nodes all documents of a file may have together, with aliases counted as often as they are used.
pub(super) fn nodes_allowed(file: &str) -> usize {
    NODES_MAX.max(file.len().saturating_mul(NODES_PER_BYTE_MAX))
}

/// Returns whether a whole text parses.
pub(super) fn is_well_formed(text: &str) -> bool {
    parse_documents(text, limits(text, nodes_allowed(text))).is_ok()
}

/// Reads a document that starts after `lines_before` lines. `nodes_left` is the file's remaining node budget,
/// and becomes `None` when a document exceeds it.
pub(super) fn read(text: &str, lines_before: usize, nodes_left: &mut Option<usize>, file: &mut File<'_>) {
    let error = match parse_documents(text, limits(text, nodes_left.unwrap_or_default())) {
        // Unquoted, the marker would be an alias.
        Err(_) if text.contains(REDACTED) => {
            return read(&text.replace(REDACTED, "___HIDDEN___"), lines_before, nodes_left, file);
        }
        Err(error) if error.is_node_limit() => {
            *nodes_left = None;
            file.drop_objects();
            let message =
                format!("YAML aliases expand to more than {NODES_MAX} nodes, so the file was skipped");
            YamlError { message, ..error }
        }
        Err(error) => error,
        Ok(documents) => {
            *nodes_left =
                nodes_left.map(|left| left - documents.iter().map(|document| document.nodes).sum::<usize>());
            for document in documents {
                let line = document.line + lines_before;
                match document.value.as_str().filter(|text| json::is_likely(text)) {
                    // JSON in shell quotes.
                    Some(text) => json::read(text, line - 1, file),
                    None => {
                        let item_lines = item_lines(text, lines_before, &document.value);
                        file.add(Document { item_lines, ..Document::whole(document.value, line) });

                        for duplicate in document.duplicate_keys {
                            file.add_duplicate_key(duplicate.key, duplicate.line + lines_before);
                        }
                    }
                }
            }
            return;
        }
    };

    let hint = if text.contains("{{") {
        "; if this is a template, render it first, for example with helm template"
    } else {
        ""
    };
    let message = format!("{}{hint}", error.message);
    file.broken(
        SyntaxError { line: error.line + lines_before, column: error.column, message },
        &[named_kind(text)],
    );
}

/// Returns the line of each item of a List or a sequence in block style, or nothing if they cannot be found.
///
/// The parser can record the position of every node, but that is too slow for a dump of a large cluster.
fn item_lines(text: &str, lines_before: usize, document: &Value) -> Vec<usize> {
    let is_sequence = document.as_list().is_some();
    let count = if is_sequence { document.items().len() } else { document["items"].items().len() };
    if count == 0 {
        return Vec::new();
    }
    let content = (lines_before + 1..).zip(text.lines()).filter_map(|(number, line)| {
        let rest = line.trim_start();
        let is_content = !rest.is_empty() && !rest.starts_with('#') && !line.starts_with("---");
        is_content.then_some((number, line.len() - rest.len(), rest.trim_end()))
    });
    let mut content = content.peekable();
    if !is_sequence {
        let top = content.peek().map(|(_, indent, _)| *indent);
        content.find(|(_, indent, line)| Some(*indent) == top && line.starts_with("items:"));
    }
    let depth = content.peek().map_or(0, |(_, indent, _)| *indent);
    let is_item = |(_, indent, line): &(usize, usize, &str)| {
        *indent == depth && (*line == "-" || line.starts_with("- "))
    };
    let items = content.filter(|(_, indent, _)| *indent <= depth).take_while(is_item);
    let lines: Vec<usize> = items.map(|(number, ..)| number).collect();
    if lines.len() == count { lines } else { Vec::new() }
}

fn limits(text: &str, nodes_max: usize) -> Limits {
    Limits { bytes_max: text.len(), nodes_max, ..Limits::default() }
}

/// Guesses the `apiVersion` and `kind` of a document that does not parse.
fn named_kind(text: &str) -> (String, String) {
    let of = |field: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
        let value = line.unwrap_or_default().split(" #").next().unwrap_or_default();
        value.trim().trim_matches(['"', '\'']).to_owned()
    };
    (of("apiVersion"), of("kind"))
}
