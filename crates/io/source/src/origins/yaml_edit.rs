//! Changes a document in a YAML file, and keeps the comments and the layout of the rest.
//!
//! The edits know only the usual layouts. Each result is parsed again, so any other layout gives no result rather than a wrong one.

use super::documents::{children, is_scalar, parse};
use object::yaml::{self, Position, Positions};
use object::{Pointer, Value};
use std::ops::Range;

/// The most edits for one change. An edit to an alias never arrives at the wanted value.
const EDITS_MAX: usize = 8;

/// Replaces a range of the text.
struct TextEdit {
    range: Range<usize>,
    text: String,
}

/// A document with its text.
struct Layout<'a> {
    text: &'a str,
    positions: &'a Positions,
}

pub(super) fn values(text: &str) -> Option<Vec<Value>> {
    Some(parse(text)?.into_iter().map(|(value, _)| value).collect())
}

/// Returns the text in which a document has another value.
pub(super) fn replace(text: &str, number: usize, wanted: &Value) -> Option<String> {
    let mut expected = values(text)?;
    *expected.get_mut(number)? = wanted.clone();

    let mut text = text.to_owned();
    for _ in 0..EDITS_MAX {
        let documents = parse(&text)?;
        let (present, positions) = documents.get(number)?;
        if present == wanted {
            return verified(text, &expected);
        }

        let edit = Layout { text: &text, positions }.first_edit("", present, wanted)?;
        text = edit.apply(&text)?;
    }
    None
}

/// Returns the text with a new document before another one and its comments.
pub(super) fn insert(text: &str, number: usize, document: &Value) -> Option<String> {
    let start = document_range(text, number)?.start;
    let mut expected = values(text)?;
    expected.insert(number, document.clone());

    let edit = TextEdit { range: start..start, text: yaml::to_string(document) + "---\n" };
    verified(edit.apply(text)?, &expected)
}

/// Returns the text without a document. The only one stays, because a kustomization may list its file.
pub(super) fn remove(text: &str, number: usize) -> Option<String> {
    let range = document_range(text, number)?;
    let mut expected = values(text).filter(|values| values.len() > 1)?;
    expected.remove(number);

    verified(TextEdit { range, text: String::new() }.apply(text)?, &expected)
}

fn verified(text: String, expected: &[Value]) -> Option<String> {
    (values(&text)? == expected).then_some(text)
}

/// Returns the lines of a document, with the separator after it.
fn document_range(text: &str, number: usize) -> Option<Range<usize>> {
    let first_line = parse(text)?.get(number)?.1.of("").line;

    let mut range = 0..0;
    for (at, line) in text.split_inclusive('\n').enumerate() {
        range.end += line.len();
        if line.starts_with("---") {
            if at >= first_line {
                break;
            }
            range.start = range.end;
        }
    }
    Some(range)
}

impl TextEdit {
    fn apply(&self, text: &str) -> Option<String> {
        let line_break = if text.contains("\r\n") { "\r\n" } else { "\n" };
        let new = self.text.replace('\n', line_break);

        Some([text.get(..self.range.start)?, new.as_str(), text.get(self.range.end..)?].concat())
    }
}

impl Layout<'_> {
    /// Returns an edit that removes one difference between two values of a node.
    fn first_edit(&self, pointer: &str, present: &Value, wanted: &Value) -> Option<TextEdit> {
        let start = self.offset(self.positions.of(pointer));
        if is_scalar(present) || is_scalar(wanted) || present.is_empty() {
            return Some(TextEdit { range: start..self.flow_end(start), text: self.flow(wanted) });
        }

        let below = |step: &str| format!("{pointer}{}", Pointer::from_tokens([step]));
        let key_start = |step: &str| self.offset(self.positions.of_key(&below(step)));
        let value_end = |step: &str| self.flow_end(self.offset(self.positions.of(&below(step))));

        let mut removed = None;
        for (step, old) in children(present) {
            match children(wanted).find(|(other, _)| *other == step) {
                Some((_, new)) if new != old => return self.first_edit(&below(&step), old, new),
                Some(_) => {}
                None => removed = Some(step),
            }
        }

        let is_flow = self.text[start..].starts_with(['{', '[']);
        if let Some(list) = present.as_list() {
            let item = wanted.items().get(list.len())?;
            let last = (list.len() - 1).to_string();
            if is_flow {
                let end = value_end(&last);
                return Some(TextEdit { range: end..end, text: format!(", {}", self.flow(item)) });
            }

            let dash = self.text[..key_start(&last)].rfind('-')?;
            let end = self.block_end(dash);
            let lines = format!("\n{}", yaml::to_string(&vec![item.clone()].into()).trim_end());
            return Some(TextEdit { range: end..end, text: self.indented(&lines, dash) });
        }

        let added = children(wanted).find(|(key, _)| present.get(key).is_none());
        Some(match (removed, added) {
            (Some(old), Some((key, value))) => {
                TextEdit { range: key_start(&old)..value_end(&old), text: self.flow_entry(&key, value) }
            }
            (Some(old), None) if is_flow => {
                let rest = self.text[value_end(&old)..].trim_start_matches([',', ' ']);
                let is_last = rest.trim_start().starts_with('}');
                let from = if is_last { self.text[..key_start(&old)].rfind(',')? } else { key_start(&old) };
                TextEdit { range: from..self.text.len() - rest.len(), text: String::new() }
            }
            (Some(old), None) => {
                let from = self.text[..key_start(&old)].trim_end().len();
                TextEdit { range: from..self.block_end(key_start(&old)), text: String::new() }
            }
            (None, added) => {
                let (key, value) = added?;
                let first = children(present).map(|(key, _)| key_start(&key)).min()?;
                let text = if is_flow {
                    self.flow_entry(&key, value) + ", "
                } else {
                    self.indented(&yaml::to_string(&Value::map().with(&[key.as_str()], value)), first)
                };
                TextEdit { range: first..first, text }
            }
        })
    }

    fn offset(&self, position: Position) -> usize {
        let line: usize =
            self.text.split_inclusive('\n').take(position.line.saturating_sub(1)).map(str::len).sum();
        let column: usize =
            self.text[line..].chars().take(position.column.saturating_sub(1)).map(char::len_utf8).sum();
        line + column
    }

    fn column(&self, offset: usize) -> usize {
        offset - self.text[..offset].rfind('\n').map_or(0, |at| at + 1)
    }

    /// Indents what follows each line break to the column of an offset.
    fn indented(&self, lines: &str, offset: usize) -> String {
        lines.replace('\n', &format!("\n{}", " ".repeat(self.column(offset))))
    }

    /// Returns the end of the last line that is indented below a key or a dash.
    fn block_end(&self, start: usize) -> usize {
        let column = self.column(start);
        let mut offset = start;
        let mut end = start;

        for line in self.text[start..].split_inclusive('\n') {
            let content = line.trim_start();
            if !content.is_empty() && !content.starts_with('#') {
                if offset > start && line.len() - content.len() <= column {
                    break;
                }
                end = offset + line.trim_end().len();
            }
            offset += line.len();
        }
        end
    }

    /// Returns the end of a scalar on one line, or of a collection in flow style.
    fn flow_end(&self, start: usize) -> usize {
        let rest = &self.text[start..];
        let mut depth = 0;
        let mut quote = None;

        for (at, letter) in rest.char_indices() {
            match letter {
                _ if quote == Some(letter) => quote = None,
                _ if quote.is_some() => {}
                '"' | '\'' => quote = Some(letter),
                '{' | '[' => depth += 1,
                '}' | ']' if depth > 0 => depth -= 1,
                '}' | ']' | ',' | '#' | '\n' if depth == 0 => return start + rest[..at].trim_end().len(),
                _ => {}
            }
        }
        self.text.len()
    }

    /// Writes a value on one line. A file in JSON stays JSON.
    fn flow(&self, value: &Value) -> String {
        if value.as_list().is_some() {
            let items: Vec<String> = value.items().iter().map(|item| self.flow(item)).collect();
            return format!("[{}]", items.join(", "));
        }
        if value.as_map().is_some() {
            let entries: Vec<String> =
                children(value).map(|(key, field)| self.flow_entry(&key, field)).collect();
            return format!("{{{}}}", entries.join(", "));
        }

        let is_json = self.text.trim_start_matches(['{', '[', ' ', '\t', '\r', '\n']).starts_with('"');
        let plain = yaml::to_string(value).trim_end().to_owned();
        if is_json || plain.contains([',', '[', ']', '{', '}', '\n']) { value.to_string() } else { plain }
    }

    fn flow_entry(&self, key: &str, value: &Value) -> String {
        format!("{}: {}", self.flow(&key.into()), self.flow(value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_layout_are_kept() {
        for (before, after) in [
            ("# é\na:   1  # one\nb: 'x'\n", "# é\na:   2  # one\nb: 'x'\n"),
            ("a:\r\n    b: 1\r\n", "a:\r\n    c:\r\n    - d: 2\r\n    b: 1\r\n"),
            ("a:\n  min: 1 # why\n  z: 1\n", "a:\n  max: 1 # why\n  z: 1\n"),
            ("a:\n  b: 1\n  c: 2\nd: 3", "a:\n  b: 1\nd: 3"),
            ("a:\n  - b: 1\n    c: 2\n\n# d\nd: 3\n", "a:\n  - b: 1\n    c: 2\n  - e: 4\n\n# d\nd: 3\n"),
            ("a: {é: 'x, z', c: [1], d: []}\n", "a: {f: 1, é: w, c: [1, {e: 2}], d: [3]}\n"),
            ("a: {b: 1, c: 2, d: 3}\n", "a: {c: 2}\n"),
            (r#"{"a": {"b": 1}}"#, r#"{"a": {"c": "d", "b": 1}}"#),
        ] {
            assert_eq!(replace(before, 0, &yaml::parse(after).unwrap()).as_deref(), Some(after));
        }
    }

    #[test]
    fn documents_are_inserted_and_removed_with_their_comments() {
        let text = "a: 1\n---\n# b\nb: 2\n---\nc: 3\n";

        assert_eq!(remove(text, 1).unwrap(), "a: 1\n---\nc: 3\n");
        assert_eq!(remove("a: 1\n", 0), None);
        assert_eq!(
            insert(text, 1, &yaml::parse("d: 4").unwrap()).unwrap(),
            text.replace("# b", "d: 4\n---\n# b")
        );
    }
}
