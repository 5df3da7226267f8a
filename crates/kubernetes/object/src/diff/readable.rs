//! Human-readable diffs.

use super::{Change, Step, changes};
use crate::Value;
use std::fmt::Write;

/// Values longer than this many characters are truncated.
const VALUE_LENGTH_MAX: usize = 120;

/// Formats one line per change: `spec.replicas: 2 → 3`, `+ path: new`, `- path: old`.
///
/// List items are named by their identifying field: `spec.containers[name=web].image`. Long values are
/// truncated.
pub fn readable(old: &Value, new: &Value) -> String {
    let mut text = String::new();
    for change in changes(old, new) {
        line(&change, &mut text);
        text.push('\n');
    }
    text
}

impl Change<'_> {
    /// Returns the path in readable form: `spec.containers[name=web].image`.
    pub fn place(&self) -> String {
        path(&self.path)
    }
}

fn line(change: &Change<'_>, out: &mut String) {
    let place = change.place();
    // Writing to a string cannot fail.
    let _ = match (change.old, change.new) {
        (Some(old), Some(new)) => write!(out, "{place}: {} → {}", short(old), short(new)),
        (Some(old), None) => write!(out, "- {place}: {}", short(old)),
        (None, Some(new)) => write!(out, "+ {place}: {}", short(new)),
        (None, None) => Ok(()),
    };
}

fn path(steps: &[Step<'_>]) -> String {
    let mut text = String::new();
    for step in steps {
        let _ = match step {
            Step::Field(name) if is_word(name) => {
                let joint = if text.is_empty() { "" } else { "." };
                write!(text, "{joint}{name}")
            }
            Step::Field(name) => write!(text, "[{name:?}]"),
            Step::Item { known_by: Some((field, value)), .. } => match value.as_str() {
                Some(name) if !name.contains([']', '"']) && !name.contains(char::is_control) => {
                    write!(text, "[{field}={name}]")
                }
                _ => write!(text, "[{field}={value}]"),
            },
            Step::Item { at, known_by: None } => write!(text, "[{at}]"),
        };
    }
    if text.is_empty() { "(whole)".to_owned() } else { text }
}

fn is_word(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_')
}

fn short(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(VALUE_LENGTH_MAX) {
        Some((cut, _)) => format!("{}…", &text[..cut]),
        None => text,
    }
}
