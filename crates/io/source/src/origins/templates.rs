//! Finds a field in a Helm template. A template is not YAML, but the indentation of its keys still shows their paths.

use super::documents::{File, printed};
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
    pub(super) fn locate(
        &self,
        field: &[String],
        rendered: Option<&Value>,
        values: &Values,
    ) -> Option<Location> {
        let wanted: Vec<String> = keys(field).cloned().collect();
        let mut lines = self.lines_at(&wanted);

        // The items of a list and the branches of a condition have the same keys, so the value has to tell them apart.
        if let Some(rendered) = rendered {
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

        let ancestors = (1..wanted.len()).rev().map(|length| self.lines_at(&wanted[..length]));
        let only = [lines].into_iter().chain(ancestors).find(|lines| lines.len() == 1)?;
        location(&self.path, only[0].number)
    }

    fn lines_at(&self, keys: &[String]) -> Vec<&KeyLine> {
        self.lines.iter().filter(|line| line.keys == keys).collect()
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
            keys: open_keys.iter().map(|(_, key)| (*key).to_owned()).collect(),
            value: value.trim().trim_matches(['"', '\'']).to_owned(),
        });
    }

    documents.push(lines);
    documents
}
