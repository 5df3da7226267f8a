//! Finds a field in a Helm template. A template is not YAML, but the indentation of its keys still shows their paths.

use super::documents::{File, node_at, printed};
use super::location;
use super::values::{Values, keys};
use object::{ObjectExt, Value};
use report::Location;
use std::path::Path;
use std::rc::Rc;

pub(super) struct Template {
    path: Rc<Path>,
    /// The lines of the documents that may produce the object.
    lines: Vec<KeyLine>,
}

struct KeyLine {
    number: usize,
    /// The keys from the root to this one.
    keys: Vec<String>,
    /// The text after the colon, without quotes.
    value: String,
    /// Whether it is the first line of an item of a list.
    starts_item: bool,
}

impl Template {
    /// Returns `None` if the file is a plain manifest.
    pub(super) fn of(file: &File, object: &Value) -> Option<Self> {
        if !file.text.contains("{{") || !file.path.iter().any(|part| part == "templates") {
            return None;
        }

        let may_be = |lines: &[KeyLine], keys: &[&str], wanted: &str| {
            let mut values = lines.iter().filter(|line| line.keys == keys).peekable();
            values.peek().is_none() || values.any(|line| line.may_print(wanted))
        };

        let mut documents = key_lines(&file.text);
        documents.retain(|lines| {
            may_be(lines, &["kind"], object.kind()) && may_be(lines, &["metadata", "name"], object.name())
        });
        Some(Self { path: file.path.clone(), lines: documents.into_iter().flatten().collect() })
    }

    pub(super) fn start(&self) -> Option<Location> {
        location(&self.path, self.lines.first().map_or(1, |line| line.number))
    }

    /// Returns the line of the value that the template copies into a field, or else the nearest line of the template.
    pub(super) fn locate(&self, field: &[String], object: &Value, values: &Values) -> Option<Location> {
        let wanted: Vec<String> = keys(field).cloned().collect();
        let item = self.named_item(field, object);
        let searched = item.unwrap_or(&self.lines);
        let lines_at = |keys: &[String]| searched.iter().filter(|line| line.keys == keys).collect::<Vec<_>>();
        let mut lines = lines_at(&wanted);

        // The items of a list and the branches of a condition have the same keys, so the value has to tell them apart.
        if let Some(rendered) = node_at(object, field) {
            let text = printed(rendered);
            lines.retain(|line| line.may_print(&text));
            if lines.iter().any(|line| line.value == text) {
                lines.retain(|line| line.value == text);
            }

            let mut used = lines.iter().flat_map(|line| line.used_values());
            let by_path = used.find_map(|path| values.by_path_and_content(&path, rendered));
            let is_copied =
                lines.iter().all(|line| line.value.starts_with("{{") && !line.value.contains(".Values."));
            let in_values = by_path.or_else(|| values.by_content(field, rendered).filter(|_| is_copied));
            if in_values.is_some() {
                return in_values;
            }
        }

        let ancestors = (1..wanted.len()).rev().map(|length| lines_at(&wanted[..length]));
        let only = [lines].into_iter().chain(ancestors).find(|lines| lines.len() == 1);
        let line = only.map(|lines| lines[0]).or(item.and_then(<[KeyLine]>::first))?;
        location(&self.path, line.number)
    }

    /// Returns the lines of the innermost item on the path of a field that the template names literally, and only once.
    fn named_item(&self, field: &[String], object: &Value) -> Option<&[KeyLine]> {
        let mut item = None;

        for length in (1..=field.len()).filter(|length| field[length - 1].parse::<usize>().is_ok()) {
            let Some(name) = node_at(object, &field[..length]).and_then(|node| node["name"].as_str()) else {
                continue;
            };
            let name_keys: Vec<String> = keys(&field[..length]).cloned().chain(["name".to_owned()]).collect();

            let depth = name_keys.len();
            let lines: &[KeyLine] = item.unwrap_or(self.lines.as_slice());
            let items = lines
                .chunk_by(|_, next| next.keys.len() > depth || next.keys.len() == depth && !next.starts_item);
            let mut named =
                items.filter(|lines| lines.iter().any(|line| line.keys == name_keys && line.value == name));
            if let (Some(only), None) = (named.next(), named.next()) {
                item = Some(only);
            }
        }
        item
    }
}

impl KeyLine {
    /// Returns whether the text around the line's actions fits a rendered value.
    fn may_print(&self, text: &str) -> bool {
        match (self.value.split_once("{{"), self.value.rsplit_once("}}")) {
            (Some((before, _)), Some((_, after))) => {
                text.starts_with(before.trim()) && text.ends_with(after.trim())
            }
            _ => self.value == text || self.value.is_empty() || self.value.starts_with(['|', '>', '[', '{']),
        }
    }

    /// Returns the paths after each `.Values` in the line.
    fn used_values(&self) -> Vec<Vec<String>> {
        let mut paths = Vec::new();
        for rest in self.value.split(".Values.").skip(1) {
            let end = rest.find(|letter: char| !letter.is_alphanumeric() && !"._".contains(letter));
            paths.push(rest[..end.unwrap_or(rest.len())].split('.').map(str::to_owned).collect());
        }
        paths
    }
}

/// Returns for each document the lines that start with a key.
fn key_lines(text: &str) -> Vec<Vec<KeyLine>> {
    let mut documents = Vec::new();
    let mut lines = Vec::new();
    let mut open_keys: Vec<(usize, &str)> = Vec::new();

    for (at, line) in text.lines().enumerate() {
        if line.starts_with("---") {
            documents.push(std::mem::take(&mut lines));
        }

        let content = line.trim_start_matches([' ', '-']);
        let Some((key, value)) = content.split_once(':') else { continue };
        if key.contains([' ', '{', '#']) || !(value.is_empty() || value.starts_with([' ', '{'])) {
            continue;
        }

        let column = line.len() - content.len();
        open_keys.retain(|(outer, _)| *outer < column);
        open_keys.push((column, key.trim_matches(['"', '\''])));

        let value = value.split_once(" #").map_or(value, |(value, _comment)| value);
        lines.push(KeyLine {
            number: at + 1,
            starts_item: line[..column].contains('-'),
            keys: open_keys.iter().map(|(_, key)| (*key).to_owned()).collect(),
            value: value.trim().trim_matches(['"', '\'']).to_owned(),
        });
    }

    documents.push(lines);
    documents
}
