//! What a chart declares, as far as that can be read without Helm.

use super::archive::CHART_BYTES_MAX;
use super::directory::{ChartDirectory, entries};
use host::files::read_text;
use object::{Value, yaml};
use std::io;
use std::path::Path;

const SUBCHART_DEPTH_MAX: usize = 5;

/// What two versions of a chart are compared by.
#[derive(Default, PartialEq)]
pub struct ChartContents {
    /// Its `Chart.yaml`.
    pub metadata: Value,
    /// Its default values, with those of its subcharts.
    pub defaults: Value,
    /// The text of all templates.
    pub templates: String,
}

impl ChartContents {
    /// Reads a chart. Invalid files are left to Helm to report.
    pub fn read(chart: &Path) -> io::Result<Self> {
        Self::read_to_depth(chart, SUBCHART_DEPTH_MAX)
    }

    /// Returns whether the chart may read from the cluster. Through `tpl`, values can be templates too.
    pub fn uses_lookup(&self, values: &Value) -> bool {
        calls_lookup(&self.templates) || has_lookup(&merged(&self.defaults, values))
    }

    fn read_to_depth(chart: &Path, depth: usize) -> io::Result<Self> {
        let directory = ChartDirectory::open(chart)?;
        let parse = |name: &str| yaml::parse(&text_of(&directory.path.join(name))).unwrap_or_default();
        let mut contents =
            Self { metadata: parse("Chart.yaml"), defaults: parse("values.yaml"), ..Self::default() };

        let mut pending = entries(&directory.path.join("templates"));
        while let Some(path) = pending.pop() {
            contents.templates += &text_of(&path);
            if !path.is_symlink() {
                pending.extend(entries(&path));
            }
        }

        for path in entries(&directory.path.join("charts")) {
            if depth > 0
                && let Ok(subchart) = Self::read_to_depth(&path, depth - 1)
            {
                contents.add(&subchart);
            }
        }
        Ok(contents)
    }

    fn add(&mut self, subchart: &Self) {
        let name = subchart.metadata["name"].str();
        let declared = self.metadata["dependencies"].items().iter().filter(|entry| entry["name"] == name);

        let mut defaults = Value::map();
        defaults.set_or_omit(&["global"], &subchart.defaults["global"]);
        for key in declared.filter_map(|entry| entry["alias"].as_str()).chain([name]) {
            defaults.set(&[key], &subchart.defaults);
        }

        self.defaults = merged(&defaults, &self.defaults);
        self.templates += &subchart.templates;
    }
}

/// Merges two trees of values, of which the second wins.
pub(super) fn merged(base: &Value, over: &Value) -> Value {
    if base.as_map().is_none() || over.as_map().is_none() {
        return over.clone();
    }

    let mut result = base.clone();
    for (key, value) in over.entries() {
        result.set(&[key.as_str()], merged(&base[key.as_str()], value));
    }
    result
}

/// Returns whether a template has the function `lookup`, outside comments and strings.
pub(crate) fn calls_lookup(template: &str) -> bool {
    for rest in template.split("{{").skip(1) {
        let action = rest.split_once("}}").map_or(rest, |(action, _)| action).trim_start_matches(['-', ' ']);
        if action.starts_with("/*") {
            continue;
        }

        let code: String = action.split('"').step_by(2).collect();
        let mut words = code.split(|letter: char| letter.is_whitespace() || "()|=".contains(letter));
        if words.any(|word| word == "lookup") {
            return true;
        }
    }
    false
}

fn has_lookup(value: &Value) -> bool {
    calls_lookup(value.str())
        || value.items().iter().any(has_lookup)
        || value.entries().any(|(_, field)| has_lookup(field))
}

fn text_of(path: &Path) -> String {
    if path.is_file() { read_text(path, CHART_BYTES_MAX).unwrap_or_default() } else { String::new() }
}

#[cfg(test)]
mod tests {
    use super::calls_lookup;

    #[test]
    fn only_the_function_lookup_counts() {
        for call in ["{{lookup `v1` $kind}}", "{{- $old := (lookup\n  \"v1\" $kind).data }}"] {
            assert!(calls_lookup(call), "{call}");
        }
        for text in [
            "nslookup $host",
            "{{- /* lookup it */}}",
            "{{ .Values.lookup }}",
            "{{ fail \"no lookup here\" }}",
        ] {
            assert!(!calls_lookup(text), "{text}");
        }
    }
}
