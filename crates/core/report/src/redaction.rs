//! Redacts a report through its serialized form, so that no field can be missed.

use std::borrow::Cow;
use std::collections::BTreeMap;

use redact::Audience;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::Report;

/// The fields that programs match. They hold no secret, even if one happens to be the same word.
const FIXED: [&str; 21] = [
    "event",
    "decision",
    "schema_version",
    "tool",
    "command",
    "code",
    "identity",
    "outcome",
    "becomes",
    "result",
    "standing",
    "status",
    "kind",
    "layer",
    "stages",
    "goal",
    "impact",
    "caused_by",
    "ranking",
    "basis",
    "loss_codes",
];
/// The fields with the names of objects and files, which are useless unless they are exact.
const NAMING: [&str; 9] =
    ["source", "source_diff", "name", "namespace", "location", "file", "directory", "apply", "next"];

/// What a field holds.
#[derive(Clone, Copy, PartialEq)]
enum Content {
    Fixed,
    Name,
    /// It may quote anything. A new field is of this kind.
    FreeText,
}

type Rewrite<'a> = &'a mut dyn FnMut(&str, Content) -> String;

impl Report {
    /// Returns the report for the terminal and for report files, which has the hidden values after `--show-values`.
    pub fn for_local_output(&self) -> Cow<'_, Self> {
        let Some(unresolved) = &self.unresolved else { return Cow::Borrowed(self) };

        let local = unresolved.resolved(Audience::Local);
        Cow::Owned(match &self.merged {
            Some(merged) => local.with_merged(merged.for_local_output().into_owned()),
            None => local,
        })
    }

    /// Returns the report as anyone may see it.
    pub(crate) fn redacted(self) -> Self {
        // Most texts recur in a large report.
        let mut done = BTreeMap::new();
        let redacted = self.rewritten(&mut |text, content| match content {
            Content::Fixed => redact::printable(text).into_owned(),
            Content::Name => redact::text(text),
            Content::FreeText => {
                done.entry(text.to_owned()).or_insert_with(|| redact::free_text(text)).clone()
            }
        });

        if !redact::shows_values_locally() {
            return redacted;
        }
        let for_anyone = redacted.resolved(Audience::Anyone);
        Self { unresolved: Some(Box::new(redacted)), ..for_anyone }
    }

    fn resolved(&self, audience: Audience) -> Self {
        self.clone().rewritten(&mut |text, _| audience.resolve(text).into_owned())
    }

    fn rewritten(mut self, rewrite: Rewrite<'_>) -> Self {
        let terms = self.terms.clone();
        let runbook = self.runbook.take().map(|runbook| rewritten(runbook, rewrite));
        Self { runbook, terms, ..rewritten(self, rewrite) }
    }
}

fn rewritten<T: Serialize + DeserializeOwned>(value: T, rewrite: Rewrite<'_>) -> T {
    let mut tree = serde_json::to_value(&value).expect("a report has only string keys");
    if !rewrite_tree(&mut tree, Content::FreeText, rewrite) {
        return value;
    }

    // `from_value` would compile a second parser for every type of the report.
    serde_json::from_str(&tree.to_string()).expect("only free text has changed")
}

/// Returns whether anything has changed.
fn rewrite_tree(tree: &mut Value, content: Content, rewrite: Rewrite<'_>) -> bool {
    let mut has_changed = false;

    match tree {
        Value::String(text) => {
            let shown = rewrite(text, content);
            has_changed = shown != *text;
            *text = shown;
        }
        Value::Array(items) => {
            for item in items {
                has_changed |= rewrite_tree(item, content, rewrite);
            }
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                let own = match name.as_str() {
                    name if content == Content::Fixed || FIXED.contains(&name) => Content::Fixed,
                    name if NAMING.contains(&name) => Content::Name,
                    _ => content,
                };
                has_changed |= rewrite_tree(field, own, rewrite);
            }
        }
        _ => {}
    }
    has_changed
}
