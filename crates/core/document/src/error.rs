//! Errors with a file name and a position.

use object::yaml::{Position, YamlError};
use std::fmt;

/// An error in a file, or in the settings that it was run with.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct DocumentError {
    /// The path as the user gave it.
    pub file: String,
    /// `None` if the error concerns the whole file.
    pub position: Option<Position>,
    pub message: String,
}

impl DocumentError {
    /// Creates an error about the whole file.
    pub fn of_file(file: &str, message: impl Into<String>) -> Self {
        Self { file: file.to_owned(), position: None, message: message.into() }
    }

    pub(crate) fn of_yaml(file: &str, text: &str, error: YamlError) -> Self {
        let YamlError { mut message, line, column, .. } = error;
        let place = text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
        // Cron schedules and glob patterns start with these characters.
        if let Some(first @ ('*' | '@')) = place.chars().nth(column.saturating_sub(1)) {
            message += &format!("; a string that starts with {first} must be quoted");
        }
        Self { position: Some(Position { line, column }), ..Self::of_file(file, message) }
    }
}

impl fmt::Display for DocumentError {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.position {
            Some(Position { line, column }) => write!(out, "{}:{line}:{column}: {}", self.file, self.message),
            None => write!(out, "{}: {}", self.file, self.message),
        }
    }
}

/// Returns the known name that is closest to a misspelled one.
pub fn nearest<'a>(name: &str, known: &[&'a str]) -> Option<&'a str> {
    let typed = name.to_lowercase();
    let distances = known.iter().map(|known| (strsim::levenshtein(&typed, &known.to_lowercase()), *known));
    let (distance, candidate) = distances.min()?;
    (distance <= 2.max(typed.chars().count() / 3)).then_some(candidate)
}

/// Formats an "unknown name" message with a suggestion, or with all known names.
pub fn unknown(what: &str, name: &str, known: &[&str]) -> String {
    format!("unknown {what} {name:?}; {}", suggestion(name, known))
}

/// Suggests the closest known name, or lists all of them.
pub fn suggestion(name: &str, known: &[&str]) -> String {
    match nearest(name, known) {
        Some(meant) => format!("did you mean {meant:?}?"),
        None if known.is_empty() => "none are available".to_owned(),
        None => format!("expected one of: {}", known.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_name_suggests_the_nearest_one() {
        let known = ["replicas", "resource", "relist"];
        assert_eq!(nearest("replica", &known), Some("replicas"));
        assert_eq!(nearest("Relist", &known), Some("relist"));
        assert_eq!(nearest("bananas", &known), None);
        assert_eq!(unknown("field", "x", &[]), "unknown field \"x\"; none are available");
    }
}
