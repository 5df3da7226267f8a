//! The parameters that a `TestTrigger` passes to its workflows.

use super::error::TestkubeError;
use crate::task::TemplatePart;
use object::JsonPath;
use object::Value;
use regex::Regex;
use std::sync::LazyLock;

/// `(index .Spec.Containers 0)` of a Go template.
static INDEX: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\(?index +([\w.]+) +(\d+)\)?").expect("it is a pattern"));

pub(super) fn read(spec: &Value) -> Result<Vec<(String, Vec<TemplatePart>)>, TestkubeError> {
    let event =
        spec["event"].as_str().filter(|event| !event.starts_with("deployment-")).unwrap_or("modified");
    let own = [
        ("RESOURCE", TemplatePart::Resource),
        ("NAME", TemplatePart::field(".metadata.name")),
        ("NAMESPACE", TemplatePart::field(".metadata.namespace")),
        ("EVENT_TYPE", TemplatePart::Text(event.to_owned())),
    ];
    let mut all = Vec::from(own.map(|(name, piece)| (format!("WATCHER_EVENT_{name}"), vec![piece])));
    for (name, value) in spec["actionParameters"]["config"].entries() {
        let name = name.as_str();
        let text = crate::trigger::plain(value);
        let wrong = || TestkubeError::UnsupportedParameter { name: name.to_owned() };
        all.push((name.to_owned(), pieces(&text).ok_or_else(wrong)?));
    }
    Ok(all)
}

fn pieces(text: &str) -> Option<Vec<TemplatePart>> {
    let (mut rest, open, close) =
        text.strip_prefix("jsonpath=").map_or((text, "{{", "}}"), |rest| (rest, "{", "}"));
    let mut pieces = Vec::new();
    while let Some((before, after)) = rest.split_once(open) {
        let (field, after) = after.split_once(close)?;
        let path = if open == "{" {
            field.trim().trim_start_matches('$').to_owned()
        } else {
            of_template(field.trim())?
        };
        let path = JsonPath::parse(&path).filter(|_| path.starts_with('.'))?;
        pieces.extend([TemplatePart::Text(before.to_owned()), TemplatePart::Field(path)]);
        rest = after;
    }
    pieces.push(TemplatePart::Text(rest.to_owned()));
    Some(pieces)
}

/// Converts a Go template's struct field path to a JSONPath.
fn of_template(field: &str) -> Option<String> {
    let field = INDEX.replace(field, "${1}[${2}]");
    let mut path = String::new();
    for key in field.strip_prefix('.').filter(|keys| !keys.contains([' ', '|']))?.split('.') {
        let is_of_metadata =
            ["Name", "Namespace", "Labels", "Annotations", "UID", "Generation"].contains(&key);
        if path.is_empty() && is_of_metadata {
            path.push_str(".metadata");
        }
        let key = match key {
            _ if [".labels", ".annotations", ".data"].iter().any(|map| path.ends_with(map)) => key.to_owned(),
            "ObjectMeta" => "metadata".to_owned(),
            "UID" => "uid".to_owned(),
            _ => key.split_at_checked(1).map(|(first, rest)| first.to_lowercase() + rest)?,
        };
        path.push_str(&format!(".{key}"));
    }
    Some(path)
}
